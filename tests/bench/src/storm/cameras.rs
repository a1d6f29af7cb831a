//! One RTSP server for the cameras of all sites. Every session gets the same second of tiny H.264 pictures again and again.

use std::net::SocketAddr;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};

const PICTURES_PER_S: u32 = 5;
/// Probes of all cameras connect at once when the lines return.
const BACKLOG: u32 = 4096;

/// A second of video that begins with a keyframe.
pub(super) struct Clip {
    description: String,
    /// One slice each, which fits into a packet.
    pictures: Vec<Vec<u8>>,
}

impl Clip {
    pub(super) fn encode() -> anyhow::Result<Self> {
        let arguments = format!(
            "-v error -f lavfi -i testsrc=size=48x32:rate={PICTURES_PER_S} -t 1 -pix_fmt yuv420p -c:v libx264 -profile:v baseline \
             -threads 1 -crf 40 -f h264 -"
        );
        let output =
            Command::new("ffmpeg").args(arguments.split_whitespace()).output().context("run ffmpeg")?;
        ensure!(output.status.success(), "ffmpeg: {}", String::from_utf8_lossy(&output.stderr));
        let bytes = output.stdout;
        let starts: Vec<_> = (0..bytes.len()).filter(|at| bytes[*at..].starts_with(&[0, 0, 1])).collect();
        let unit = |(start, end): (&usize, &usize)| {
            bytes[start + 3..*end].strip_suffix(&[0]).unwrap_or(&bytes[start + 3..*end])
        };
        let units: Vec<_> =
            starts.iter().zip(starts.iter().skip(1).chain([&bytes.len()])).map(unit).collect();
        let of_kinds = |kinds: [u8; 2]| units.iter().filter(move |unit| kinds.contains(&(unit[0] & 0x1f)));
        let sets: Vec<_> = of_kinds([7, 8]).map(|set| BASE64.encode(set)).collect();
        let description = format!(
            "v=0\r\no=- 1 1 IN IP4 127.0.0.1\r\ns=camera\r\nt=0 0\r\nm=video 0 RTP/AVP 96\r\na=rtpmap:96 H264/90000\r\n\
             a=fmtp:96 packetization-mode=1;sprop-parameter-sets={}\r\na=control:video\r\n",
            sets.join(",")
        );
        Ok(Self { description, pictures: of_kinds([1, 5]).map(|slice| slice.to_vec()).collect() })
    }

    fn packet(&self, number: u32) -> anyhow::Result<Vec<u8>> {
        let picture = &self.pictures[number as usize % self.pictures.len()];
        let (length, time) = (u16::try_from(12 + picture.len())?, number * (90_000 / PICTURES_PER_S));
        let head = [&b"$\0"[..], &length.to_be_bytes(), &[0x80, 0x80 | 96], &number.to_be_bytes()[2..]];
        Ok([&head.concat()[..], &time.to_be_bytes(), &[0, 0, 0, 1], picture].concat())
    }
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
                stream.write_all(&clip.packet(number)?).await?;
                next_picture = Some(number + 1);
            }
        }
        while let Some(request) = take_request(&mut received) {
            let mut words = request.split(' ');
            let (method, url) = (words.next().unwrap_or_default(), words.next().unwrap_or_default());
            let number = request.lines().find(|line| line.to_ascii_lowercase().starts_with("cseq:"));
            let rest = match method {
                "DESCRIBE" => format!(
                    "Content-Base: {url}/\r\nContent-Type: application/sdp\r\nContent-Length: {}\r\n\r\n{}",
                    clip.description.len(),
                    clip.description
                ),
                "SETUP" => "Session: 1\r\nTransport: RTP/AVP/TCP;unicast;interleaved=0-1\r\n\r\n".to_owned(),
                _ => "\r\n".to_owned(),
            };
            let answer =
                format!("RTSP/1.0 200 OK\r\n{}\r\n{rest}", number.context("a request without a number")?);
            stream.write_all(answer.as_bytes()).await?;
            if method == "PLAY" {
                next_picture = Some(0);
                ticks.reset_immediately();
            }
        }
    }
}

/// Passes over the client's reports.
fn take_request(received: &mut Vec<u8>) -> Option<String> {
    while let [b'$', _, high, low, ..] = received[..] {
        let length = 4 + usize::from(u16::from_be_bytes([high, low]));
        (length <= received.len()).then(|| received.drain(..length))?;
    }
    let end = received.windows(4).position(|bytes| bytes == b"\r\n\r\n")? + 4;
    Some(String::from_utf8_lossy(received.drain(..end).as_slice()).into_owned())
}
