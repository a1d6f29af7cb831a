//! What cameras without an encoder have in common: a clip that they repeat, and their answers to RTSP requests.

use std::process::Command;

use anyhow::{Context, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;

/// H.264 video that begins with its only keyframe.
pub(crate) struct Clip {
    description: String,
    /// One slice each.
    pub(crate) pictures: Vec<Vec<u8>>,
}

impl Clip {
    /// Encodes the beginning of one of ffmpeg's generated sources.
    pub(crate) fn encode(source: &str, seconds: u32) -> anyhow::Result<Self> {
        let arguments = format!(
            "-v error -f lavfi -i {source} -t {seconds} -pix_fmt yuv420p -c:v libx264 -profile:v baseline \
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

    /// The answer to a request, for a session over TCP.
    pub(crate) fn answer(&self, request: &str) -> anyhow::Result<String> {
        let mut words = request.split(' ');
        let method = words.next().unwrap_or_default();
        let url = words.next().unwrap_or_default();
        let rest = match method {
            "DESCRIBE" => format!(
                "Content-Base: {url}/\r\nContent-Type: application/sdp\r\nContent-Length: {}\r\n\r\n{}",
                self.description.len(),
                self.description
            ),
            "SETUP" => "Session: 1\r\nTransport: RTP/AVP/TCP;unicast;interleaved=0-1\r\n\r\n".to_owned(),
            _ => "\r\n".to_owned(),
        };
        Ok(format!("RTSP/1.0 200 OK\r\n{}\r\n{rest}", number_line(request)?))
    }
}

/// The answer to a request that lacks the right login.
pub(crate) fn refusal(request: &str) -> anyhow::Result<String> {
    let number = number_line(request)?;
    Ok(format!("RTSP/1.0 401 Unauthorized\r\n{number}\r\nWWW-Authenticate: Basic realm=\"camera\"\r\n\r\n"))
}

fn number_line(request: &str) -> anyhow::Result<&str> {
    let line = request.lines().find(|line| line.to_ascii_lowercase().starts_with("cseq:"));
    line.context("a request without a number")
}

/// Takes the first complete request out of what was received. Passes over the client's reports.
pub(crate) fn take_request(received: &mut Vec<u8>) -> Option<String> {
    while let [b'$', _, high, low, ..] = received[..] {
        let length = 4 + usize::from(u16::from_be_bytes([high, low]));
        (length <= received.len()).then(|| received.drain(..length))?;
    }
    let end = received.windows(4).position(|bytes| bytes == b"\r\n\r\n")? + 4;
    Some(String::from_utf8_lossy(received.drain(..end).as_slice()).into_owned())
}
