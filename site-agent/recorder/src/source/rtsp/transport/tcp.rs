//! A TCP connection that is read in batches while it carries video.
//!
//! Waking up for each packet costs several times as much as handling it. So the socket leaves the runtime's reactor, and
//! all connections of the process are read at the same ticks.

use std::io::{self, ErrorKind, Write};
use std::net::SocketAddr;
use std::os::fd::AsRawFd;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock};
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::Sleep;

use crate::source::access::tunnel::ByteStream;

/// A frame's time of arrival is late by up to this.
const TICK: Duration = Duration::from_millis(40);
/// After this much in one tick the receive window may have been full, so the next reading comes sooner.
const BURST_BYTES: usize = 48 << 10;
const BURST_PAUSE: Duration = Duration::from_millis(4);
/// The receive window after its limit was lifted, which is as much as Linux usually allows.
const WINDOW_BYTES_MAX: usize = 4 << 20;

/// Clones share it.
#[derive(Clone, Default)]
pub(super) struct Pace {
    batches: Arc<AtomicBool>,
    /// 0 if the receive window has no limit.
    window_bytes: Arc<AtomicUsize>,
}

impl Pace {
    pub(super) fn set_batches(&self, on: bool) {
        self.batches.store(on, Ordering::Relaxed);
    }

    pub(super) fn set_window(&self, bytes: Option<usize>) {
        self.window_bytes.store(bytes.unwrap_or(0), Ordering::Relaxed);
    }
}

enum Socket {
    Watched(TcpStream),
    Polled(std::net::TcpStream),
}

struct Connection {
    /// `None` if changing over has failed.
    socket: Option<Socket>,
    pace: Pace,
    next_reading: Pin<Box<Sleep>>,
    is_drained: bool,
    batch_bytes: usize,
    is_window_limited: bool,
}

pub(super) async fn connect(address: SocketAddr, pace: Pace) -> io::Result<Box<dyn ByteStream>> {
    let socket = TcpStream::connect(address).await?;
    socket.set_nodelay(true)?;
    let (socket, next_reading) =
        (Some(Socket::Watched(socket)), Box::pin(tokio::time::sleep(Duration::ZERO)));
    Ok(Box::new(Connection {
        socket,
        pace,
        next_reading,
        is_drained: false,
        batch_bytes: 0,
        is_window_limited: false,
    }))
}

fn next_tick(now: Instant) -> Instant {
    static FIRST: LazyLock<Instant> = LazyLock::new(wire::clock::now);
    let into_tick = now.saturating_duration_since(*FIRST).as_nanos() % TICK.as_nanos();
    now + (TICK - Duration::from_nanos(into_tick as u64))
}

impl Connection {
    fn socket(&mut self, is_polled: bool) -> io::Result<&mut Socket> {
        let socket = match self.socket.take().ok_or(ErrorKind::NotConnected)? {
            Socket::Watched(socket) if is_polled => Socket::Polled(socket.into_std()?),
            Socket::Polled(socket) if !is_polled => Socket::Watched(TcpStream::from_std(socket)?),
            socket => socket,
        };
        Ok(self.socket.insert(socket))
    }

    /// Follows each reading, since that is when Linux widens the window.
    fn limit_window(&mut self) {
        let bytes = self.pace.window_bytes.load(Ordering::Relaxed);
        let was_limited = std::mem::replace(&mut self.is_window_limited, bytes > 0);
        if let Some(Socket::Polled(socket)) = &self.socket
            && (was_limited || bytes > 0)
            && let Err(error) = clamp_window(socket, if bytes > 0 { bytes } else { WINDOW_BYTES_MAX })
        {
            tracing::trace!(%error, "can't limit a camera's receive window");
        }
    }

    fn rest(&mut self) {
        let now = wire::clock::now();
        let next = if self.batch_bytes >= BURST_BYTES { now + BURST_PAUSE } else { next_tick(now) };
        self.next_reading.as_mut().reset(next.into());
        (self.is_drained, self.batch_bytes) = (true, 0);
    }
}

/// Sets the largest receive window. It is at least two packets, since a single one is acknowledged only after a delay.
#[allow(unsafe_code)]
fn clamp_window(socket: &std::net::TcpStream, bytes: usize) -> io::Result<()> {
    let least = 2 * socket2::SockRef::from(socket).tcp_mss()? as usize;
    let bytes = libc::c_int::try_from(bytes.max(least).min(WINDOW_BYTES_MAX)).map_err(io::Error::other)?;
    let length = size_of_val(&bytes) as libc::socklen_t;
    // SAFETY: the socket is open, and the call only reads `length` bytes of the integer.
    let result = unsafe {
        libc::setsockopt(
            socket.as_raw_fd(),
            libc::IPPROTO_TCP,
            libc::TCP_WINDOW_CLAMP,
            (&raw const bytes).cast(),
            length,
        )
    };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

/// Without zeroing the buffer first, which would cost as much as the reading.
#[allow(unsafe_code)]
fn read(socket: &std::net::TcpStream, buffer: &mut ReadBuf<'_>) -> io::Result<usize> {
    // SAFETY: `recv` only writes bytes, and has written as many as it returns.
    let count = unsafe {
        let count = socket2::SockRef::from(socket).recv(buffer.unfilled_mut())?;
        buffer.assume_init(count);
        count
    };
    buffer.advance(count);
    Ok(count)
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let is_polled = self.pace.batches.load(Ordering::Relaxed);
        loop {
            if is_polled && self.is_drained {
                ready!(self.next_reading.as_mut().poll(context));
                self.is_drained = false;
            }
            let socket = match self.socket(is_polled)? {
                Socket::Watched(socket) => return Pin::new(socket).poll_read(context, buffer),
                Socket::Polled(socket) => socket,
            };
            let budget = ready!(tokio::task::coop::poll_proceed(context)); // a flood must not keep the thread
            match read(socket, buffer) {
                Ok(count) => {
                    budget.made_progress();
                    self.batch_bytes += count;
                    self.limit_window();
                    if buffer.remaining() > 0 {
                        self.rest();
                    }
                    return Poll::Ready(Ok(()));
                }
                Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => {
                    self.rest()
                }
                Err(error) => return Poll::Ready(Err(error)),
            }
        }
    }
}

impl AsyncWrite for Connection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if let Some(Socket::Polled(socket)) = &mut self.socket {
            match socket.write(bytes) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                written => return Poll::Ready(written),
            }
        }
        match self.socket(false)? {
            Socket::Watched(socket) => Pin::new(socket).poll_write(context, bytes),
            Socket::Polled(_) => Poll::Ready(Err(ErrorKind::NotConnected.into())),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    /// Dropping it closes it.
    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}
