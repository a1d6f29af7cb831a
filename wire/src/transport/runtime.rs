//! Separate threads for QUIC.
//!
//! quinn does all its work in tasks: one for the socket, one for each connection. If they share threads
//! with tasks that hash, wait for disks or answer HTTP requests, they run late. A delay of 10 ms loses
//! packets at 1 Gbit/s because the socket's buffer is full, and delays acknowledgements at any rate, which
//! looks like a longer path to the other side. So quinn's tasks have their own threads, and the main
//! runtime can be busy without affecting connections.
//!
//! quinn starts the task of a connection on the runtime of whoever connects or accepts. This
//! [`quinn::Runtime`] has its own handle, so that callers don't have to enter the right runtime.

use std::fmt;
use std::io;
use std::os::fd::AsFd;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Instant;

use quinn::{AsyncTimer, AsyncUdpSocket, TokioRuntime};
use tokio::net::TcpStream;
use tokio::runtime::{Builder, Handle, Runtime};

use super::gathering;

/// Each has a lane, which takes up to 16 MiB of the kernel's memory.
pub const HUB_THREADS_MAX: u8 = 32;

/// The threads for QUIC. They stop when this is dropped: keep it until the last connection is closed.
pub struct QuicThreads {
    /// `None` only while it is being dropped.
    runtime: Option<Runtime>,
}

impl QuicThreads {
    /// Half of the cores that the process may use; hashing and disks need the others.
    pub fn of_this_hub() -> u8 {
        hub_threads(std::thread::available_parallelism().map_or(1, usize::from))
    }

    pub fn start_for_hub(threads: u8) -> io::Result<Self> {
        let mut builder = Builder::new_multi_thread();
        gathering::enable(&mut builder);
        Self::build(builder, threads.into())
    }

    /// One thread is enough for a site's connection (about 8 Gbit/s over loopback).
    pub fn start(workers: usize) -> io::Result<Self> {
        Self::build(Builder::new_multi_thread(), workers)
    }

    fn build(mut builder: Builder, workers: usize) -> io::Result<Self> {
        let runtime = builder.worker_threads(workers).thread_name("quic").enable_all().build()?;
        Ok(Self { runtime: Some(runtime) })
    }

    pub fn handle(&self) -> QuicHandle {
        match &self.runtime {
            Some(runtime) => QuicHandle(runtime.handle().clone()),
            None => unreachable!("it is taken when this is dropped"),
        }
    }
}

fn hub_threads(cores: usize) -> u8 {
    u8::try_from(cores / 2).unwrap_or(u8::MAX).clamp(1, HUB_THREADS_MAX)
}

impl Drop for QuicThreads {
    /// Doesn't wait for tasks to end, since the caller may be on a thread that must not block.
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

impl fmt::Debug for QuicThreads {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("QuicThreads")
    }
}

/// Runs quinn's tasks, timers and sockets on the threads of [`QuicThreads`].
#[derive(Clone, Debug)]
pub struct QuicHandle(Handle);

impl From<Handle> for QuicHandle {
    /// Uses another runtime, for tests and tools.
    fn from(handle: Handle) -> Self {
        Self(handle)
    }
}

impl QuicHandle {
    /// The threads, for tasks that only answer packets with packets. Switching to another thread would cost
    /// more than such a task does.
    pub fn threads(&self) -> &Handle {
        &self.0
    }
}

/// Lets `threads` wait for the stream, so that its packets wake no other thread first. Without a spare file handle it stays where
/// it is, which only costs time.
pub fn adopt(threads: &Handle, stream: &mut TcpStream) {
    let _within = threads.enter();
    let copy = stream.as_fd().try_clone_to_owned();
    if let Ok(adopted) = copy.and_then(|copy| TcpStream::from_std(copy.into())) {
        *stream = adopted;
    }
}

impl quinn::Runtime for QuicHandle {
    fn new_timer(&self, at: Instant) -> Pin<Box<dyn AsyncTimer>> {
        let _within = self.0.enter();
        TokioRuntime.new_timer(at)
    }

    fn spawn(&self, future: Pin<Box<dyn Future<Output = ()> + Send>>) {
        self.0.spawn(future);
    }

    fn wrap_udp_socket(&self, socket: std::net::UdpSocket) -> io::Result<Arc<dyn AsyncUdpSocket>> {
        let _within = self.0.enter();
        TokioRuntime.wrap_udp_socket(socket)
    }

    fn now(&self) -> Instant {
        TokioRuntime.now()
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    #[test]
    fn an_adopted_stream_loses_nothing_and_needs_its_first_runtime_no_more() {
        let (first, threads) = (Runtime::new().unwrap(), QuicThreads::start(1).unwrap());
        let quic = threads.handle();
        let (mut near, mut far) = first.block_on(async {
            let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
            let mut far = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
            far.write_all(b"before ").await.unwrap();
            (listener.accept().await.unwrap().0, far)
        });
        adopt(quic.threads(), &mut near);
        first.block_on(far.write_all(b"after")).unwrap();
        drop((far, first));
        let mut got = String::new();
        quic.threads().block_on(near.read_to_string(&mut got)).unwrap();
        assert_eq!(got, "before after");
    }

    #[test]
    fn a_hubs_threads_follow_its_cores() {
        assert_eq!([1, 2, 4, 8, 12, 600].map(hub_threads), [1, 1, 2, 4, 6, 32]);
    }
}
