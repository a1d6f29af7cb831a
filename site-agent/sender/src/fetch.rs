//! Fetches a segment's bytes from the hub, with one request per stream.
//!
//! They are written to a temporary file, which is used only if its hash matches the ledger entry.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use archive::footage_files::SegmentEncoder;
use archive::{Archive, SegmentEntry};
use bytes::BytesMut;
use service::disk_calls::{self, DiskFile};
use tokio::task::spawn_blocking;
use wire::entry::part_lengths;
use wire::proto::{Chunk, Fetch, Fetched, FetchedCode};
use wire::{SegmentNumber, frame};

use super::context::priority;
use super::limits::ByteLimit;

/// A hub that takes longer may be busy, or too old for this request.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);
const RESPONSE_BYTES_MAX: usize = 1 << 20;

/// The hub's response.
pub(crate) enum FetchResponse {
    /// Path of the received file. Its hash is correct; it isn't synced yet.
    Received(PathBuf),
    NotHeld,
    /// The hub's operator must approve the transfer first; contains what to do.
    NeedsApproval(String),
    /// The hub can't provide it now; contains the reason.
    Unavailable(String),
}

/// The hub permits a limited daily amount for repairs; everything else needs an approval.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FetchReason {
    /// The local copy is damaged or its disk is unavailable.
    Repair,
    /// It was recorded elsewhere, or by an earlier machine of the site.
    Restore,
}

/// Limits the receive rate. QUIC flow control then slows down the hub.
pub(crate) struct RateLimiter {
    bucket: ByteLimit,
    /// Bytes per second; unlimited if `None`.
    rate: Option<f64>,
}

impl RateLimiter {
    /// `bits` per second.
    pub(crate) fn new(bits: Option<f64>) -> Self {
        Self { bucket: ByteLimit::new(wire::clock::now()), rate: bits.map(|bits| bits / 8.0) }
    }

    async fn wait(&mut self, bytes: usize) {
        while let Err(wait) = self.bucket.take(wire::clock::now(), self.rate, bytes) {
            tokio::time::sleep(wait).await;
        }
    }
}

/// Requests a segment's bytes. An error doesn't mean that the hub lacks them.
pub(crate) async fn fetch(
    connection: &quinn::Connection,
    archive: &Archive,
    (wanted, reason): (&SegmentEntry, FetchReason),
    limiter: &mut RateLimiter,
) -> anyhow::Result<FetchResponse> {
    let opened = tokio::time::timeout(RESPONSE_TIMEOUT, connection.open_bi()).await;
    let (mut send, receive) = opened.context("the hub accepts no more streams")?.context("open stream")?;
    send.set_priority(priority::FETCH).context("set priority")?;
    let (ledger, repair) = (Some(wanted.ledger.to_proto()), reason == FetchReason::Repair);
    let request = Fetch { ledger, seq: wanted.seq.0, repair, recall: None };
    frame::write(&mut send, &request).await.context("send request")?;
    send.finish().context("send request")?;
    let mut reader = frame::Reader::new(receive, RESPONSE_BYTES_MAX);
    let answer =
        tokio::time::timeout(RESPONSE_TIMEOUT, reader.next::<Fetched>()).await.context("no response")?;
    let answer = answer.context("read response")?.context("the hub closed the stream")?;
    match answer.code() {
        FetchedCode::NotHeld => return Ok(FetchResponse::NotHeld),
        FetchedCode::Held => {}
        FetchedCode::NeedsApproval => return Ok(FetchResponse::NeedsApproval(answer.detail)),
        FetchedCode::NotYours | FetchedCode::Unspecified => {
            return Ok(FetchResponse::Unavailable(answer.detail));
        }
    }
    let length = wanted.segment.bytes;
    ensure!(answer.bytes == length, "the hub has {} bytes instead of {length}", answer.bytes);
    let number = SegmentNumber(wanted.segment.number);
    let encoder = archive.encoder(&wanted.ledger)?;
    let (archive, ledger) = (archive.clone(), wanted.ledger.clone());
    let path = spawn_blocking(move || archive.incoming_path(&ledger, number, length)).await?;
    let path = path.context("allocate disk space")?;
    match receive_file(&mut reader, &path, encoder, wanted, limiter).await {
        Ok(()) => Ok(FetchResponse::Received(path)),
        Err(error) => {
            // If this fails, the next start deletes it.
            let _ = spawn_blocking(move || disk_calls::remove_file(&path)).await;
            Err(error)
        }
    }
}

async fn receive_file(
    reader: &mut frame::Reader<quinn::RecvStream>,
    path: &Path,
    mut encoder: SegmentEncoder,
    wanted: &SegmentEntry,
    limiter: &mut RateLimiter,
) -> anyhow::Result<()> {
    let own_path = path.to_owned();
    let file = spawn_blocking(move || DiskFile::create(&own_path)).await?;
    let file = Arc::new(file.with_context(|| format!("create {}", path.display()))?);
    let (mut hasher, mut left) = (blake3::Hasher::new(), wanted.segment.bytes);
    let (mut parts, mut unwritten) = (VecDeque::from_iter(part_lengths(&wanted.segment)), BytesMut::new());
    while left > 0 {
        let chunk = tokio::time::timeout(RESPONSE_TIMEOUT, reader.next::<Chunk>())
            .await
            .context("the hub stopped sending")?;
        let data = chunk.context("receive segment")?.context("the hub closed the stream")?.data;
        let length = data.len() as u64;
        ensure!(length > 0 && length <= left, "received {length} bytes, but expected {left}");
        limiter.wait(data.len()).await;
        left -= length;
        hasher.update(&data);
        unwritten.extend_from_slice(&data);
        while let Some(length) = parts.pop_front_if(|length| *length <= unwritten.len() as u64) {
            let (file, part) = (file.clone(), unwritten.split_to(length as usize).freeze());
            let written =
                spawn_blocking(move || file.write_all(&encoder.encode(&part)).map(|()| encoder)).await?;
            encoder = written.with_context(|| format!("write {}", path.display()))?;
        }
    }
    if !unwritten.is_empty() || hasher.finalize().as_bytes().as_slice() != wanted.segment.hash {
        bail!("the received bytes don't match the hash in the ledger");
    }
    Ok(())
}
