//! An RTSP client that only counts the frames of the video track, so that a hundred of them take little processor time.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddrV4, TcpStream};
use std::time::Duration;

use anyhow::{Context, ensure};
use base64::Engine;
use serde::Serialize;

const BUFFER_BYTES: usize = 128 << 10;
const SILENCE_MAX: Duration = Duration::from_secs(20);
const KEEP_ALIVE_FRAMES: u64 = 250;

pub(super) struct Source {
    pub(super) address: SocketAddrV4,
    pub(super) path: String,
    pub(super) token: Option<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) struct Count {
    pub(super) frames: u64,
    /// By the steps between timestamps, since a server may leave frames out without skipping a sequence number.
    pub(super) frames_missed: u64,
    pub(super) packets_missed: u64,
    pub(super) bytes: u64,
}

/// For a camera with a steady frame rate and no B-frames. Pure.
struct Counter {
    frame_90k: u32,
    count: Count,
    sequence: Option<u16>,
    timestamp: Option<u32>,
}

impl Counter {
    /// Returns whether the packet ends a frame.
    fn add(&mut self, packet: &[u8]) -> anyhow::Result<bool> {
        let [_, flags, s0, s1, t0, t1, t2, t3] =
            *packet.first_chunk().context("an RTP packet is too short")?;
        let (sequence, timestamp) = (u16::from_be_bytes([s0, s1]), u32::from_be_bytes([t0, t1, t2, t3]));
        if let Some(before) = self.sequence.replace(sequence) {
            self.count.packets_missed += u64::from(sequence.wrapping_sub(before).wrapping_sub(1));
        }
        self.count.bytes += packet.len() as u64;
        if flags & 0x80 == 0 || self.timestamp == Some(timestamp) {
            return Ok(false);
        }
        if let Some(before) = self.timestamp.replace(timestamp) {
            let steps = timestamp.wrapping_sub(before).saturating_add(self.frame_90k / 2) / self.frame_90k;
            self.count.frames_missed += u64::from(steps.saturating_sub(1));
        }
        self.count.frames += 1;
        Ok(true)
    }
}

pub(super) struct Viewer {
    connection: BufReader<TcpStream>,
    url: String,
    /// Sent with every request.
    headers: String,
    requests: u32,
    packet: Vec<u8>,
    counter: Counter,
}

struct Response {
    head: String,
    body: String,
}

impl Response {
    fn header(&self, name: &str) -> Option<&str> {
        let mut headers = self.head.lines().filter_map(|line| line.split_once(':'));
        headers.find(|(other, _)| other.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
    }
}

impl Viewer {
    /// Over TCP.
    pub(super) fn play(source: &Source, fps: u32) -> anyhow::Result<Self> {
        let connection = TcpStream::connect(source.address).context("connect to the RTSP server")?;
        connection.set_read_timeout(Some(SILENCE_MAX))?;
        let login = |token| base64::engine::general_purpose::STANDARD.encode(format!("token:{token}"));
        let headers = source.token.as_ref().map(|token| format!("Authorization: Basic {}\r\n", login(token)));
        let url = format!("rtsp://{}/{}", source.address, source.path);
        let frame_90k = media::VIDEO_TIMESCALE / fps;
        let mut viewer = Self {
            connection: BufReader::with_capacity(BUFFER_BYTES, connection),
            url: url.clone(),
            headers: headers.unwrap_or_default(),
            requests: 0,
            packet: Vec::new(),
            counter: Counter { frame_90k, count: Count::default(), sequence: None, timestamp: None },
        };
        let description = viewer.ask("DESCRIBE", &url, "Accept: application/sdp\r\n")?;
        let mut video = description.body.lines().skip_while(|line| !line.starts_with("m=video"));
        let control =
            video.find_map(|line| line.strip_prefix("a=control:")).context("there is no video track")?;
        let base = description.header("Content-Base").unwrap_or(&url).trim_end_matches('/');
        let track = if control.contains("://") { control.to_owned() } else { format!("{base}/{control}") };
        let setup = viewer.ask("SETUP", &track, "Transport: RTP/AVP/TCP;unicast;interleaved=0-1\r\n")?;
        let session = setup.header("Session").and_then(|session| session.split(';').next());
        viewer.headers += &format!("Session: {}\r\n", session.context("there is no session")?);
        viewer.ask("PLAY", &url, "")?;
        Ok(viewer)
    }

    /// Waits for the end of a frame, and returns the count so far.
    pub(super) fn next_frame(&mut self) -> anyhow::Result<Count> {
        while self.next_message()?.is_some() || !self.ends_frame()? {}
        if self.counter.count.frames.is_multiple_of(KEEP_ALIVE_FRAMES) {
            self.send("OPTIONS", &self.url.clone(), "")?;
        }
        Ok(self.counter.count)
    }

    fn ends_frame(&mut self) -> anyhow::Result<bool> {
        match self.packet.is_empty() {
            true => Ok(false),
            false => self.counter.add(&self.packet),
        }
    }

    fn send(&mut self, method: &str, url: &str, more: &str) -> std::io::Result<()> {
        self.requests += 1;
        let request =
            format!("{method} {url} RTSP/1.0\r\nCSeq: {}\r\n{}{more}\r\n", self.requests, self.headers);
        self.connection.get_mut().write_all(request.as_bytes())
    }

    fn ask(&mut self, method: &str, url: &str, more: &str) -> anyhow::Result<Response> {
        self.send(method, url, more)?;
        loop {
            if let Some(response) = self.next_message().with_context(|| format!("{method} {url}"))? {
                return Ok(response);
            }
        }
    }

    /// `None` for a packet. It is then in `packet`, unless it is RTCP.
    fn next_message(&mut self) -> anyhow::Result<Option<Response>> {
        if *self.connection.fill_buf()?.first().context("the server has closed the connection")? == b'$' {
            let mut head = [0; 4];
            self.connection.read_exact(&mut head)?;
            let [_, channel, high, low] = head;
            self.packet.resize(u16::from_be_bytes([high, low]).into(), 0);
            self.connection.read_exact(&mut self.packet)?;
            if channel != 0 {
                self.packet.clear();
            }
            return Ok(None);
        }
        let mut response = Response { head: String::new(), body: String::new() };
        while !response.head.ends_with("\r\n\r\n") {
            ensure!(self.connection.read_line(&mut response.head)? > 0, "a response is incomplete");
        }
        let length = response.header("Content-Length").map_or(Ok(0), str::parse)?;
        self.connection.by_ref().take(length).read_to_string(&mut response.body)?;
        let status = response.head.lines().next().unwrap_or_default();
        ensure!(status.starts_with("RTSP/1.0 200"), "{status} {}", response.body);
        Ok(Some(response))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_frames_and_packets_are_counted_across_a_wrap() {
        let mut counter =
            Counter { frame_90k: 3600, count: Count::default(), sequence: None, timestamp: None };
        let packets: [(u16, u32, bool); 5] = [
            (65_534, u32::MAX, false),
            (65_535, u32::MAX, true),
            (0, 3610, true),
            (1, 14_390, true),
            (4, 18_000, true),
        ];
        for (sequence, timestamp, is_last) in packets {
            let packet =
                [&[0x80, u8::from(is_last) << 7][..], &sequence.to_be_bytes(), &timestamp.to_be_bytes()];
            assert_eq!(counter.add(&packet.concat()).unwrap(), is_last);
        }
        assert_eq!(counter.count, Count { frames: 4, frames_missed: 2, packets_missed: 2, bytes: 40 });
    }
}
