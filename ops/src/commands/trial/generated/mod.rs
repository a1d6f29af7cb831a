//! A camera for those who have none at hand: RTSP on loopback, with the packets in the connection.
//!
//! As from a real camera, all clients get the same frames, and a new one has to wait for a keyframe. It runs in this process,
//! so it survives the recorder. The daemons' RTSP server can't do this job, since it serves an archive.

mod h264;
mod picture;

use std::io::{ErrorKind, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use rtp_types::RtpPacketBuilder;
use rtsp_types::{Data, Message, Method, ParseError, Request, Response, StatusCode, Version, headers};

const FPS: u64 = 25;
const FRAME_US: u64 = 1_000_000 / FPS;
const CONNECTIONS_MAX: usize = 32;
const REQUEST_BYTES_MAX: usize = 8192;
const SILENCE_MAX: Duration = Duration::from_secs(60);
const PAYLOAD_BYTES_MAX: usize = 1400;
const DESCRIPTION: &str = "v=0\r\no=- 0 0 IN IP4 127.0.0.1\r\ns=Generated picture\r\nt=0 0\r\nm=video 0 RTP/AVP 96\r\n\
    a=rtpmap:96 H264/90000\r\na=fmtp:96 packetization-mode=1\r\na=control:video\r\n";

/// Serves the picture until the process ends.
pub(super) fn serve() -> anyhow::Result<SocketAddr> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).context("can't listen on 127.0.0.1")?;
    let address = listener.local_addr()?;
    // Each connection holds a reference.
    let zone = Arc::new(input::zone::of_machine());
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten().filter(|_| Arc::strong_count(&zone) <= CONNECTIONS_MAX) {
            let connection = Connection { stream, zone: zone.clone(), next_frame: None, sequence: 0 };
            std::thread::spawn(move || connection.run());
        }
    });
    Ok(address)
}

struct Connection {
    stream: TcpStream,
    zone: Arc<TimeZone>,
    /// While it plays. Frames are numbered from 1970 on, and each second begins with a keyframe.
    next_frame: Option<u64>,
    sequence: u16,
}

impl Connection {
    /// An error ends the connection, and the client is the one to report it.
    fn run(mut self) -> anyhow::Result<()> {
        self.stream.set_nodelay(true)?;
        self.stream.set_write_timeout(Some(SILENCE_MAX))?;
        let (mut received, mut buffer) = (Vec::new(), [0; 2048]);
        loop {
            let pause = self.send_due_frames()?;
            self.stream.set_read_timeout(Some(pause.unwrap_or(SILENCE_MAX)))?;
            match self.stream.read(&mut buffer) {
                Ok(0) => return Ok(()),
                Ok(length) => received.extend_from_slice(&buffer[..length]),
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock && pause.is_some() => {}
                Err(error) => return Err(error.into()),
            }
            while !received.is_empty() {
                let (message, length) = match Message::<Vec<u8>>::parse(&received) {
                    Ok(parsed) => parsed,
                    Err(ParseError::Incomplete(_)) if received.len() < REQUEST_BYTES_MAX => break,
                    Err(_) => bail!("not an RTSP request"),
                };
                received.drain(..length);
                if let Message::Request(request) = message {
                    let mut answer = Vec::new();
                    self.answer(&request).write(&mut answer)?;
                    self.stream.write_all(&answer)?;
                }
            }
        }
    }

    fn answer(&mut self, request: &Request<Vec<u8>>) -> Response<&'static str> {
        let header = |name: &headers::HeaderName| request.header(name).map_or("", |value| value.as_str());
        let head = |status| {
            let head = Response::builder(Version::V1_0, status).header(headers::CSEQ, header(&headers::CSEQ));
            head.header(headers::SERVER, "Holdfast's generated picture")
        };
        let (ok, in_session) = (head(StatusCode::Ok), head(StatusCode::Ok).header(headers::SESSION, "1"));
        match request.method() {
            Method::Options => {
                ok.header(headers::PUBLIC, "OPTIONS, DESCRIBE, SETUP, PLAY, TEARDOWN").build("")
            }
            Method::Describe => ok.header(headers::CONTENT_TYPE, "application/sdp").build(DESCRIPTION),
            Method::Setup if header(&headers::TRANSPORT).contains("/TCP") => {
                in_session.header(headers::TRANSPORT, "RTP/AVP/TCP;unicast;interleaved=0-1").build("")
            }
            Method::Setup => head(StatusCode::UnsupportedTransport).build(""),
            Method::Play => {
                self.next_frame = Some(now_us() / FRAME_US + 1);
                in_session.build("")
            }
            Method::Teardown => {
                self.next_frame = None;
                ok.build("")
            }
            Method::GetParameter | Method::SetParameter => in_session.build(""),
            _ => head(StatusCode::MethodNotAllowed).build(""),
        }
    }

    /// Returns the time until the next one, which is never zero.
    fn send_due_frames(&mut self) -> anyhow::Result<Option<Duration>> {
        while let Some(frame) = self.next_frame {
            let now = now_us();
            if frame.abs_diff(now / FRAME_US) > 5 * FPS {
                // The clock was set, or the machine has slept.
                self.next_frame = Some((now / FRAME_US).next_multiple_of(FPS));
            } else if frame * FRAME_US > now {
                return Ok(Some(Duration::from_micros(frame * FRAME_US - now)));
            } else {
                self.send(frame)?;
                self.next_frame = Some(frame + 1);
            }
        }
        Ok(None)
    }

    fn send(&mut self, frame: u64) -> anyhow::Result<()> {
        let time = self.zone.to_datetime(Timestamp::from_second((frame / FPS).try_into()?)?).time();
        let shown = picture::draw(frame, time);
        let units = match (frame % FPS) as u8 {
            0 => h264::parameter_sets()
                .into_iter()
                .chain([h264::keyframe(&shown, (frame / FPS % 2) as u16)])
                .collect(),
            number => vec![h264::difference(&shown, &picture::draw(frame - 1, time), number)],
        };
        let payloads: Vec<_> = units.iter().flat_map(|unit| payloads(unit)).collect();
        let mut bytes = Vec::new();
        for (at, payload) in payloads.iter().enumerate() {
            let packet = RtpPacketBuilder::<&[u8], &[u8]>::new()
                .payload_type(96)
                .marker_bit(at + 1 == payloads.len())
                .sequence_number(self.sequence)
                .timestamp((frame * (u64::from(media::VIDEO_TIMESCALE) / FPS)) as u32)
                .payload(payload.as_slice());
            Data::new(0, packet.write_vec()?).write(&mut bytes)?;
            self.sequence = self.sequence.wrapping_add(1);
        }
        Ok(self.stream.write_all(&bytes)?)
    }
}

fn now_us() -> u64 {
    wire::clock::wall().0.unsigned_abs()
}

/// The NAL unit itself, or its fragments (RFC 6184, 5.8).
fn payloads(unit: &[u8]) -> Vec<Vec<u8>> {
    if unit.len() <= PAYLOAD_BYTES_MAX {
        return vec![unit.to_vec()];
    }
    let pieces = unit[1..].chunks(PAYLOAD_BYTES_MAX);
    let last = pieces.len() - 1;
    let fragment = |(at, piece): (usize, &[u8])| {
        let flags = (u8::from(at == 0) << 7) | (u8::from(at == last) << 6);
        [&[(unit[0] & 0xe0) | 28, flags | (unit[0] & 0x1f)][..], piece].concat()
    };
    pieces.enumerate().map(fragment).collect()
}
