//! QUIC with nothing behind it: bytes from memory, which the receiver discards. Endpoints and threads are Holdfast's.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use bytes::Bytes;
use wire::transport::QuicThreads;

use crate::fleet::bare::{ListenArgs, listen};
use crate::fleet::site::{Hub, Site};
use crate::loopback::Installation;

const CHUNK_BYTES: usize = 256 << 10;
/// How many of its packets the receiver takes at a time.
const READ_CHUNKS: usize = 64;

/// Answers each stream with its length, until stopped.
pub(crate) fn receive(args: &ListenArgs) -> anyhow::Result<bool> {
    listen(args, |incoming| async {
        let connection = incoming.await.context("accept")?;
        while let Ok((mut answer, mut stream)) = connection.accept_bi().await {
            let (mut chunks, mut bytes) = (vec![Bytes::new(); READ_CHUNKS], 0_u64);
            while let Some(count) = stream.read_chunks(&mut chunks).await? {
                bytes += chunks[..count].iter().map(|chunk| chunk.len() as u64).sum::<u64>();
            }
            answer.write_all(&bytes.to_be_bytes()).await?;
        }
        Ok(())
    })
}

/// Returns when the receiver has confirmed all bytes.
pub(super) fn send(installation: &Installation, bytes: u64) -> anyhow::Result<()> {
    let quic = QuicThreads::start(1).context("start QUIC's threads")?;
    let hub = Hub { address: installation.address, quic: quic.handle(), counts: Arc::default(), bare: true };
    let site = &installation.sites[0];
    let site = Site::new(site.id.clone(), &site.folder, 0, Duration::MAX)?;
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        let connection = site.connect(&hub).await?;
        let (mut stream, mut answer) = connection.open_bi().await?;
        let chunk = Bytes::from(vec![0; CHUNK_BYTES]);
        for sent in (0..bytes).step_by(CHUNK_BYTES) {
            stream.write_chunk(chunk.slice(..usize::try_from(bytes - sent)?.min(CHUNK_BYTES))).await?;
        }
        stream.finish()?;
        let mut received = [0; 8];
        answer.read_exact(&mut received).await?;
        ensure!(u64::from_be_bytes(received) == bytes, "bare QUIC has lost bytes");
        Ok(())
    })
}
