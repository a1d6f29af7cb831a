//! A proxy between a recorder and a camera that counts, alters and loses.

use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard};

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};

/// The faults to inject into each connection.
#[derive(Clone, Default)]
pub(crate) struct ProxyFaults {
    /// In what the camera answers, this text is replaced by that one of the same length.
    pub(crate) replace: Option<(&'static str, &'static str)>,
    /// These packets of the first interleaved channel, counted from 0 in each connection, are lost.
    pub(crate) lose: Range<usize>,
    /// After so many packets of it nothing comes any more, though the connection stays.
    pub(crate) stall_after: Option<usize>,
    /// Packets to corrupt, by interleaved channel and index, counted from 0 in each connection.
    pub(crate) spoil: &'static [(u8, usize, Spoil)],
    /// Packets to insert before a packet, as earlier parts of its frame or message.
    pub(crate) insert: Option<Insert>,
    /// The connection ends instead of passing on a request with this method.
    pub(crate) hang_up_on: Option<&'static str>,
}

/// Changes an RTP packet.
pub(crate) type Spoil = fn(&mut [u8]);

/// RTP packets that the camera didn't send.
#[derive(Clone)]
pub(crate) struct Insert {
    /// The interleaved channel.
    pub(crate) channel: u8,
    /// After so many of its frames or messages.
    pub(crate) after: usize,
    /// The payload of each inserted packet.
    pub(crate) payloads: Vec<Vec<u8>>,
}

impl Insert {
    /// The packets, as they go in front of `next`.
    fn packets(&self, next: &[u8]) -> Vec<u8> {
        let mut packets = Vec::new();
        for (number, payload) in (0..).zip(&self.payloads) {
            let length = u16::try_from(RTP_HEADER_BYTES + payload.len()).expect("a packet's length");
            let mut header = next[4..4 + RTP_HEADER_BYTES].to_vec();
            header[1] &= 0x7f; // the frame goes on
            renumber(&mut header, number);
            packets.extend([b'$', self.channel]);
            packets.extend(length.to_be_bytes());
            packets.extend([header.as_slice(), payload].concat());
        }
        packets
    }
}

const RTP_HEADER_BYTES: usize = 12;

/// Gives an RTP packet a later sequence number.
fn renumber(packet: &mut [u8], by: u16) {
    let number = u16::from_be_bytes([packet[2], packet[3]]).wrapping_add(by);
    packet[2..4].copy_from_slice(&number.to_be_bytes());
}

/// The proxy's observations.
#[derive(Clone, Default)]
pub(crate) struct ProxyObservations {
    /// How many connections were made.
    pub(crate) connections: usize,
    /// The requests' methods, in order.
    pub(crate) methods: Vec<String>,
    /// How many DESCRIBE requests brought credentials.
    pub(crate) log_ins: usize,
}

/// A listening proxy; ends when dropped.
pub(crate) struct Proxy {
    port: u16,
    seen: Arc<Mutex<ProxyObservations>>,
    task: tokio::task::JoinHandle<()>,
}

impl Proxy {
    /// Listens at a free port for the camera server at `port`.
    pub(crate) async fn start(port: u16, meddling: ProxyFaults) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("listen");
        let own = listener.local_addr().expect("an address").port();
        let seen = Arc::<Mutex<ProxyObservations>>::default();
        let task = tokio::spawn(serve(listener, port, meddling, seen.clone()));
        Self { port: own, seen, task }
    }

    pub(crate) fn port(&self) -> u16 {
        self.port
    }

    pub(crate) fn seen(&self) -> ProxyObservations {
        lock(&self.seen).clone()
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.task.abort();
    }
}

fn lock(seen: &Mutex<ProxyObservations>) -> MutexGuard<'_, ProxyObservations> {
    seen.lock().expect("no test panics while it counts")
}

async fn serve(listener: TcpListener, port: u16, meddling: ProxyFaults, seen: Arc<Mutex<ProxyObservations>>) {
    let mut connections = tokio::task::JoinSet::new(); // ends them with the proxy
    while let Ok((client, _)) = listener.accept().await {
        lock(&seen).connections += 1;
        let Ok(camera) = TcpStream::connect(("127.0.0.1", port)).await else { continue };
        let ((from_client, to_client), (from_camera, to_camera)) = (client.into_split(), camera.into_split());
        connections.spawn(requests(from_client, to_camera, meddling.hang_up_on, seen.clone()));
        connections.spawn(answers(from_camera, to_client, meddling.clone()));
    }
}

async fn requests(
    mut from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
    hang_up_on: Option<&str>,
    seen: Arc<Mutex<ProxyObservations>>,
) {
    let mut pending = Vec::new();
    while from.read_buf(&mut pending).await.is_ok_and(|read| read > 0) {
        while let Some(length) = message_length(&pending) {
            let request: Vec<u8> = pending.drain(..length).collect();
            if request[0] != b'$' {
                note(&String::from_utf8_lossy(&request), &mut lock(&seen));
            }
            if hang_up_on.is_some_and(|method| request.starts_with(method.as_bytes())) {
                return; // the camera sees the end of it, and ends the other direction
            }
            if to.write_all(&request).await.is_err() {
                return;
            }
        }
    }
}

fn note(request: &str, seen: &mut ProxyObservations) {
    let method = request.split(' ').next().unwrap_or_default();
    seen.log_ins += usize::from(method == "DESCRIBE" && request.contains("\r\nAuthorization:"));
    seen.methods.push(method.to_owned());
}

async fn answers(mut from: OwnedReadHalf, mut to: OwnedWriteHalf, meddling: ProxyFaults) {
    let (mut pending, mut packets, mut counts) = (Vec::new(), 0, [0_usize; 256]);
    let (mut ended, mut begins) = (0, true);
    while from.read_buf(&mut pending).await.is_ok_and(|read| read > 0) {
        while let Some(length) = message_length(&pending) {
            let mut message: Vec<u8> = pending.drain(..length).collect();
            if message[0] == b'$' {
                let (channel, count) = (message[1], &mut counts[usize::from(message[1])]);
                let spoils = meddling.spoil.iter().filter(|(of, at, _)| (*of, *at) == (channel, *count));
                spoils.for_each(|(.., spoil)| spoil(&mut message[4..]));
                *count += 1;
                if let Some(insert) = meddling.insert.as_ref().filter(|insert| insert.channel == channel) {
                    if ended == insert.after
                        && begins
                        && to.write_all(&insert.packets(&message)).await.is_err()
                    {
                        return;
                    }
                    begins = message[5] & 0x80 != 0; // the last packet of a frame is marked
                    if ended >= insert.after {
                        renumber(&mut message[4..], u16::try_from(insert.payloads.len()).expect("not many"));
                    }
                    ended += usize::from(begins);
                }
            }
            if message[..2] == [b'$', 0] {
                packets += 1;
                if meddling.lose.contains(&(packets - 1)) {
                    continue;
                }
            } else if let Some((old, new)) = meddling.replace
                && message[0] != b'$'
            {
                while let Some(at) = find(&message, old.as_bytes()) {
                    message[at..at + old.len()].copy_from_slice(new.as_bytes());
                }
            }
            if meddling.stall_after.is_some_and(|most| packets > most) {
                continue;
            }
            if to.write_all(&message).await.is_err() {
                return;
            }
        }
    }
}

/// How long the complete message at the beginning is, if it is complete.
fn message_length(pending: &[u8]) -> Option<usize> {
    let length = if pending.first() == Some(&b'$') {
        4 + usize::from(u16::from_be_bytes([*pending.get(2)?, *pending.get(3)?]))
    } else {
        let head = find(pending, b"\r\n\r\n")? + 4;
        let text = String::from_utf8_lossy(&pending[..head]).to_ascii_lowercase();
        let body = text.lines().find_map(|line| line.strip_prefix("content-length:"));
        head + body.map_or(0, |length| length.trim().parse().expect("a length"))
    };
    (pending.len() >= length).then_some(length)
}

fn find(data: &[u8], text: &[u8]) -> Option<usize> {
    data.windows(text.len()).position(|window| window == text)
}
