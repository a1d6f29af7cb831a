//! Carries one exchange at a time that may be large: over TLS on TCP, which costs a third of QUIC's processor time, or on a
//! stream of the relay's connection where TCP doesn't get through.
//!
//! A TCP connection begins with a secret that both ends derive from the relay's connection, and ends with that. So it has no
//! more rights, and a dead node is noticed as soon.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, AsyncWriteExt, BufReader, ReadHalf, WriteHalf};
use wire::shares::Place;
use wire::transport::{Identity, TcpDialer, peer_address};

use crate::framing;

/// For connecting, and for a connection that has broken.
const TCP_TIMEOUT: Duration = Duration::from_secs(2);
/// After a failure, QUIC is used for this long.
const TCP_PAUSE: Duration = Duration::from_secs(300);
const IDLE_MAX: usize = 16;

pub(super) type Secret = [u8; 32];

pub(super) fn secret_of(connection: &quinn::Connection) -> Option<Secret> {
    let mut secret = Secret::default();
    connection.export_keying_material(&mut secret, b"holdfast relay over tcp", b"").ok().map(|()| secret)
}

pub trait Io: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Io for T {}

/// One end of a connection, or of a stream.
pub struct PipeEnd {
    pub receive: Receiver,
    pub send: WriteHalf<Box<dyn Io>>,
}

pub struct Receiver(BufReader<ReadHalf<Box<dyn Io>>>);

impl PipeEnd {
    pub(super) fn new(io: impl Io + 'static) -> Self {
        let (receive, send) = tokio::io::split(Box::new(io) as Box<dyn Io>);
        Self { receive: Receiver(BufReader::with_capacity(64, receive)), send }
    }
}

impl Receiver {
    pub async fn message(&mut self) -> io::Result<Bytes> {
        self.message_of_at_most(framing::MESSAGE_MAX).await
    }

    pub async fn message_of_at_most(&mut self, bytes: u32) -> io::Result<Bytes> {
        framing::read(&mut self.0, bytes).await?.ok_or_else(|| io::ErrorKind::UnexpectedEof.into())
    }

    /// Returns when the other side has gone, unless it sends something first.
    pub async fn abandoned(&mut self) {
        if self.0.fill_buf().await.is_ok_and(|next| !next.is_empty()) {
            std::future::pending().await
        }
    }
}

/// The TCP connections that belong to one connection of the relay.
pub(super) struct Pool {
    pub(super) connection: quinn::Connection,
    node: String,
    identity: Identity,
    idle: Mutex<Vec<PipeEnd>>,
    failed: Mutex<Option<Instant>>,
}

impl Pool {
    pub(super) fn new(connection: quinn::Connection, node: &str, identity: &Identity) -> Arc<Self> {
        let (node, identity) = (node.to_owned(), identity.clone());
        Arc::new(Self { connection, node, identity, idle: Mutex::default(), failed: Mutex::default() })
    }

    /// `None` if TCP doesn't work.
    pub(super) async fn take(&self) -> Option<PipeEnd> {
        if self.failed.lock().is_some_and(|at| at.elapsed() < TCP_PAUSE) {
            return None;
        }
        if let Some(idle) = self.idle.lock().pop() {
            return Some(idle);
        }
        let connect = async {
            let dialer = TcpDialer::new(&self.identity)?;
            let (node, mut stream) = dialer.open_relay(peer_address(&self.connection), TCP_TIMEOUT).await?;
            let secret = secret_of(&self.connection).filter(|_| node == self.node);
            stream.write_all(&secret.ok_or_else(|| anyhow::anyhow!("{node} answers instead"))?).await?;
            Ok::<_, anyhow::Error>(PipeEnd::new(stream))
        };
        connect.await.inspect_err(|error| self.note_failure(error)).ok()
    }

    fn note_failure(&self, error: &dyn std::fmt::Display) {
        tracing::debug!(node = self.node, %error, "relaying downloads over QUIC, since TCP has failed");
        *self.failed.lock() = Some(wire::clock::now());
        self.idle.lock().clear();
    }
}

/// The asking side of an exchange. Dropping it before [`Self::finish`] tells the other side to stop.
pub struct Pipe {
    pub(super) end: PipeEnd,
    pub(super) pool: Arc<Pool>,
    pub(super) is_tcp: bool,
    pub(super) _place: Place,
}

impl Pipe {
    pub async fn send(&mut self, message: &[u8]) -> io::Result<()> {
        while_connected(&self.pool, framing::write(&mut self.end.send, message)).await
    }

    pub async fn receive(&mut self) -> io::Result<Bytes> {
        while_connected(&self.pool, self.end.receive.message()).await
    }

    /// The whole answer was read, so the connection can carry the next exchange.
    pub fn finish(self) {
        let mut idle = self.pool.idle.lock();
        if self.is_tcp && idle.len() < IDLE_MAX {
            idle.push(self.end);
        }
    }
}

async fn while_connected<T>(pool: &Pool, work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    let result = tokio::select! {
        biased;
        result = work => result,
        reason = pool.connection.closed() => return Err(io::Error::other(wire::transport::explain(&reason))),
    };
    if let Some(error) = result.as_ref().err().filter(|error| error.kind() == io::ErrorKind::TimedOut) {
        pool.note_failure(error);
    }
    result
}
