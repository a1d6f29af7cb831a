//! The bytes of one RTSP connection, with or without TLS.

use std::io::{self, IoSlice};
use std::time::Duration;

use bytes::{Buf, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use crate::request::{self, Incoming, Refusal};

/// A client that takes no byte for this long is gone.
const STALL_MAX: Duration = Duration::from_secs(30);
const READ_BYTES: usize = 1024;

pub(crate) trait Stream: AsyncRead + AsyncWrite + Send + Sync + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Sync + Unpin> Stream for T {}

pub(crate) struct Link {
    stream: Box<dyn Stream>,
    received: BytesMut,
    /// A write has failed or was cancelled, so the client couldn't tell where another begins.
    is_torn: bool,
}

impl Link {
    pub(crate) fn new(stream: impl Stream + 'static) -> Self {
        Self { stream: Box::new(stream), received: BytesMut::new(), is_torn: false }
    }

    /// `None` once the client has gone. Nothing is lost if it is cancelled.
    pub(crate) async fn next(&mut self) -> Result<Option<Incoming>, Refusal> {
        loop {
            if !self.received.is_empty()
                && let Some((incoming, length)) = request::parse(&self.received)?
            {
                self.received.advance(length);
                return Ok(Some(incoming));
            }
            self.received.reserve(READ_BYTES);
            if !matches!(self.stream.read_buf(&mut self.received).await, Ok(1..)) {
                return Ok(None);
            }
        }
    }

    /// In one system call, if the socket has room.
    pub(crate) async fn write(&mut self, parts: &[impl AsRef<[u8]> + Sync]) -> io::Result<()> {
        if std::mem::replace(&mut self.is_torn, true) {
            return Err(io::ErrorKind::BrokenPipe.into());
        }
        let stalled = |_| io::Error::new(io::ErrorKind::TimedOut, "the client has stopped reading");
        let mut slices: Vec<_> = parts.iter().map(|part| IoSlice::new(part.as_ref())).collect();
        let mut rest = &mut slices[..];
        while !rest.is_empty() {
            match tokio::time::timeout(STALL_MAX, self.stream.write_vectored(rest))
                .await
                .map_err(stalled)??
            {
                0 => return Err(io::ErrorKind::WriteZero.into()),
                written => IoSlice::advance_slices(&mut rest, written),
            }
        }
        tokio::time::timeout(STALL_MAX, self.stream.flush()).await.map_err(stalled)??;
        self.is_torn = false;
        Ok(())
    }

    /// Waits for the client to close too. Unread bytes would reset the connection, and it might miss the last answer.
    pub(crate) async fn close(&mut self) -> io::Result<()> {
        self.stream.shutdown().await?;
        tokio::io::copy(&mut self.stream, &mut tokio::io::sink()).await.map(drop)
    }
}
