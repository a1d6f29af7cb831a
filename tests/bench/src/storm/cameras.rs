//! One RTSP server for the cameras of all sites. Every session gets the same second of tiny H.264 pictures again and again.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::ensure;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};

use crate::canned_camera::{Clip, take_request};

const PICTURES_PER_S: u32 = 5;
/// Probes of all cameras connect at once when the lines return.
const BACKLOG: u32 = 4096;

/// A second of video, each of whose pictures fits into a packet.
pub(super) fn encode_clip() -> anyhow::Result<Clip> {
    Clip::encode(&format!("testsrc=size=48x32:rate={PICTURES_PER_S}"), 1)
}

fn packet(clip: &Clip, number: u32) -> anyhow::Result<Vec<u8>> {
    let picture = &clip.pictures[number as usize % clip.pictures.len()];
    let (length, time) = (u16::try_from(12 + picture.len())?, number * (90_000 / PICTURES_PER_S));
    let head = [&b"$\0"[..], &length.to_be_bytes(), &[0x80, 0x80 | 96], &number.to_be_bytes()[2..]];
    Ok([&head.concat()[..], &time.to_be_bytes(), &[0, 0, 0, 1], picture].concat())
}

/// Serves on the present runtime until that ends.
pub(super) fn start(clip: Clip) -> anyhow::Result<SocketAddr> {
    let socket = TcpSocket::new_v4()?;
    socket.bind(([127, 0, 0, 1], 0).into())?;
    let (listener, clip) = (socket.listen(BACKLOG)?, Arc::new(clip));
    let address = listener.local_addr()?;
    tokio::spawn(async move {
        loop {
            match listener.accept().await {
                Ok((stream, _)) => drop(tokio::spawn(serve(stream, clip.clone()))),
                Err(error) => return eprintln!("the cameras take no more connections: {error}"),
            }
        }
    });
    Ok(address)
}

async fn serve(mut stream: TcpStream, clip: Arc<Clip>) -> anyhow::Result<()> {
    stream.set_nodelay(true)?;
    let (mut received, mut next_picture) = (Vec::with_capacity(512), None);
    let mut ticks = tokio::time::interval(Duration::from_secs(1) / PICTURES_PER_S);
    loop {
        tokio::select! {
            read = stream.read_buf(&mut received) => ensure!(read? > 0, "the client has left"),
            _ = ticks.tick(), if next_picture.is_some() => {
                let number = next_picture.unwrap_or_default();
                stream.write_all(&packet(&clip, number)?).await?;
                next_picture = Some(number + 1);
            }
        }
        while let Some(request) = take_request(&mut received) {
            stream.write_all(clip.answer(&request)?.as_bytes()).await?;
            if request.starts_with("PLAY ") {
                next_picture = Some(0);
                ticks.reset_immediately();
            }
        }
    }
}
