//! The reference shop's cameras. They repeat a clip whose pictures are padded to the sizes of real ones, so nothing is encoded meanwhile.
//!
//! Every picture ends with the time at which it was taken, which is the same in all streams and sessions of a camera. Like an
//! embedded camera, each holds about two seconds for a slow client, and then skips to the next keyframe. Only every second camera
//! shows that in the numbers of its packets.

use std::net::Ipv4Addr;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt, SeedableRng};
use socket2::SockRef;
use testbed::rig::CAMERA_PORT;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use wan::netns::Netns;
use wire::UnixMicros;
use wire::clock::wall;

use crate::canned_camera::{Clip, refusal, take_request};

pub(crate) const CAMERAS: [&str; 8] =
    ["cam-1", "cam-2", "cam-3", "cam-4", "cam-5", "cam-6", "cam-7", "cam-8"];
pub(crate) const MAIN: Stream = Stream { name: "main", kbit: 4000, size: "1920x1080" };
pub(crate) const SUB: Stream = Stream { name: "sub", kbit: 400, size: "640x360" };
pub(crate) const FRAMES_PER_S: usize = 20;
pub(crate) const FRAME_US: i64 = 1_000_000 / FRAMES_PER_S as i64;
/// A keyframe is as large as so many other frames: 120 kB in a main stream with one keyframe a second.
const KEYFRAME_WEIGHT: usize = 6;
/// Larger than the packets of most cameras, which saves the recorder CPU time. TCP divides them alike.
const PAYLOAD_BYTES: usize = 16_000;
/// How long a picture waits for room in the socket, which holds about as much again.
const HELD: Duration = Duration::from_secs(1);
const STAMP_DIGITS: usize = 16;
/// In rain, pictures are so many times as large.
const RAIN_FACTOR: usize = 10;
/// The last byte of the first camera's address.
const FIRST_HOST: u8 = 101;

/// One of the streams that each camera offers.
#[derive(Clone, Copy)]
pub(crate) struct Stream {
    pub(crate) name: &'static str,
    pub(crate) kbit: u32,
    size: &'static str,
}

/// The server of all cameras, which ends when this is dropped.
pub(crate) struct Cameras {
    _runtime: Runtime,
}

/// What the cameras are like.
pub(crate) struct Model<'a> {
    pub(crate) streams: &'a [Stream],
    pub(crate) keyframe_s: u32,
    /// The user and the password that they demand, with a colon between them.
    pub(crate) login: Option<&'a str>,
    /// When it rains. It may be empty.
    pub(crate) rain: Range<UnixMicros>,
}

/// The address of the camera with this index, in the /24 of `neighbour`.
pub(crate) fn address_of(index: usize, neighbour: Ipv4Addr) -> Ipv4Addr {
    let [first, second, third, _] = neighbour.octets();
    Ipv4Addr::new(first, second, third, FIRST_HOST + index as u8)
}

impl Stream {
    pub(crate) fn url(self, address: Ipv4Addr, camera: &str) -> String {
        format!("rtsp://{address}:{CAMERA_PORT}/{camera}/{}", self.name)
    }
}

impl Cameras {
    /// Serves every camera at every address of a network namespace.
    pub(crate) fn start(namespace: &str, model: &Model<'_>) -> anyhow::Result<Self> {
        let &Model { streams, keyframe_s, login, .. } = model;
        let rain = model.rain.clone();
        let login: Option<Arc<str>> = login.map(|login| format!("Basic {}", BASE64.encode(login)).into());
        let clips = streams.iter().map(|stream| Ok((*stream, padded_clip(*stream, keyframe_s)?)));
        let clips: Arc<[(Stream, Clip)]> = clips.collect::<anyhow::Result<_>>()?;
        let listen = || std::net::TcpListener::bind((Ipv4Addr::UNSPECIFIED, CAMERA_PORT));
        let listener = Netns::Named(namespace.to_owned()).inside(listen)??;
        // Cameras use Linux's default, which fills a modem's queue, whatever this machine uses.
        SockRef::from(&listener).set_tcp_congestion(b"cubic").context("give the cameras CUBIC")?;
        listener.set_nonblocking(true)?;
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let listener = runtime.block_on(async { TcpListener::from_std(listener) })?;
        runtime.spawn(async move {
            loop {
                match listener.accept().await {
                    Ok((socket, _)) => {
                        drop(tokio::spawn(serve(socket, clips.clone(), login.clone(), rain.clone())))
                    }
                    Err(error) => return eprintln!("the cameras take no more connections: {error}"),
                }
            }
        });
        Ok(Self { _runtime: runtime })
    }
}

/// Reads when a recorded picture was taken.
pub(crate) fn stamp_of(picture: &[u8]) -> Option<UnixMicros> {
    let digits = picture.last_chunk::<STAMP_DIGITS>()?;
    std::str::from_utf8(digits).ok()?.parse().ok().map(UnixMicros)
}

/// Makes a clip that has the stream's rate once it is stamped. The padding follows the end of each slice, and has no start codes.
fn padded_clip(stream: Stream, keyframe_s: u32) -> anyhow::Result<Clip> {
    let mut clip = Clip::encode(&format!("color=gray:size={}:rate={FRAMES_PER_S}", stream.size), keyframe_s)?;
    let frame_bytes = (stream.kbit * 125 * keyframe_s) as usize / (clip.pictures.len() + KEYFRAME_WEIGHT - 1);
    let mut random = Xoshiro256PlusPlus::seed_from_u64(stream.kbit.into());
    for (index, picture) in clip.pictures.iter_mut().enumerate() {
        let bytes = frame_bytes * if index == 0 { KEYFRAME_WEIGHT } else { 1 } - STAMP_DIGITS;
        ensure!(picture.len() <= bytes, "ffmpeg's pictures are too large for the {} stream", stream.name);
        picture.resize_with(bytes, || random.random::<u8>().max(4));
    }
    Ok(clip)
}

async fn serve(
    mut socket: TcpStream,
    clips: Arc<[(Stream, Clip)]>,
    login: Option<Arc<str>>,
    rain: Range<UnixMicros>,
) -> anyhow::Result<()> {
    socket.set_nodelay(true)?;
    let mut received = Vec::with_capacity(512);
    let mut session: Option<Session<'_>> = None;
    loop {
        let pause = session.as_ref().map(|session| session.next_taken().since(wall()));
        tokio::select! {
            read = socket.read_buf(&mut received) => ensure!(read? > 0, "the client has left"),
            () = tokio::time::sleep(pause.unwrap_or_default()), if pause.is_some() => {
                let packets = session.as_mut().map(|session| session.next_packets(wall()));
                socket.write_all(&packets.unwrap_or_default()).await?;
            }
        }
        while let Some(request) = take_request(&mut received) {
            if login
                .as_deref()
                .is_some_and(|login| !request.contains(login) && !request.starts_with("OPTIONS "))
            {
                socket.write_all(refusal(&request)?.as_bytes()).await?;
                continue;
            }
            let url = request.split(' ').nth(1).unwrap_or_default();
            let (stream, clip) =
                clips.iter().find(|(stream, _)| url.contains(stream.name)).unwrap_or(&clips[0]);
            socket.write_all(clip.answer(&request)?.as_bytes()).await?;
            if request.starts_with("PLAY ") {
                let camera =
                    CAMERAS.iter().position(|camera| url.contains(camera)).context("no such camera")?;
                // Linux doubles it.
                SockRef::from(&socket).set_send_buffer_size(stream.kbit as usize * 125 / 2)?;
                session =
                    Some(Session { rain: rain.clone(), ..Session::new(&clip.pictures, camera, wall()) });
            } else if request.starts_with("TEARDOWN ") || request.starts_with("PAUSE ") {
                session = None;
            }
        }
    }
}

/// What one client is sent. Pure.
struct Session<'a> {
    pictures: &'a [Vec<u8>],
    /// When the camera took its frame 0. It spreads the cameras' keyframes evenly.
    phase_us: i64,
    shows_skips: bool,
    rain: Range<UnixMicros>,
    next_frame: usize,
    next_packet: u16,
}

impl<'a> Session<'a> {
    /// Begins with the camera's next keyframe.
    fn new(pictures: &'a [Vec<u8>], camera: usize, now: UnixMicros) -> Self {
        let phase_us = FRAME_US * (pictures.len() * camera) as i64 / CAMERAS.len() as i64;
        let mut session = Self {
            pictures,
            phase_us,
            shows_skips: camera % 2 == 1,
            rain: now..now,
            next_frame: 0,
            next_packet: 0,
        };
        session.skip_to_keyframe(now);
        session
    }

    fn skip_to_keyframe(&mut self, now: UnixMicros) {
        let last_taken = ((now.0 - self.phase_us) / FRAME_US) as usize;
        self.next_frame = (last_taken + 1).next_multiple_of(self.pictures.len());
    }

    fn next_taken(&self) -> UnixMicros {
        UnixMicros(self.phase_us + self.next_frame as i64 * FRAME_US)
    }

    /// The interleaved RTP packets of the next picture, or none if that has waited too long.
    fn next_packets(&mut self, now: UnixMicros) -> Vec<u8> {
        let taken = self.next_taken();
        if now.since(taken) > HELD {
            self.skip_to_keyframe(now);
            self.next_packet = self.next_packet.wrapping_add(self.shows_skips.into());
            return Vec::new();
        }
        let picture = &self.pictures[self.next_frame % self.pictures.len()];
        let times = if self.rain.contains(&taken) { RAIN_FACTOR } else { 1 };
        let body =
            [&picture[1..].repeat(times)[..], format!("{:0STAMP_DIGITS$}", taken.0).as_bytes()].concat();
        let count = body.len().div_ceil(PAYLOAD_BYTES);
        let ticks = (self.next_frame * (90_000 / FRAMES_PER_S)) as u32;
        let mut packets = Vec::with_capacity(body.len() + 18 * count);
        for (index, piece) in body.chunks(PAYLOAD_BYTES).enumerate() {
            let is_first = u8::from(index == 0);
            let is_last = u8::from(index + 1 == count);
            // The header of a fragmentation unit, as in RFC 6184.
            let fragment = [(picture[0] & 0x60) | 28, (is_first << 7) | (is_last << 6) | (picture[0] & 0x1f)];
            let head = if count == 1 { &picture[..1] } else { &fragment[..] };
            let length = (12 + head.len() + piece.len()) as u16;
            for part in [
                &b"$\0"[..],
                &length.to_be_bytes(),
                &[0x80, (is_last << 7) | 96],
                &self.next_packet.to_be_bytes(),
                &ticks.to_be_bytes(),
                &[0, 0, 0, 1],
                head,
                piece,
            ] {
                packets.extend_from_slice(part);
            }
            self.next_packet = self.next_packet.wrapping_add(1);
        }
        self.next_frame += 1;
        packets
    }
}
