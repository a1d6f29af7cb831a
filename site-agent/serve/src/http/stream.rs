//! Streams the output of a blocking reader to a client, with bounded read-ahead.

use std::io::{self, Read};
use std::time::Duration;

use axum::BoxError;
use axum::body::Body;
use bytes::Bytes;
use tokio::runtime::Handle;
use tokio::sync::mpsc;

use crate::http::slots::{Slot, Slots};

/// Concurrent exports and segment downloads.
const DOWNLOADS_MAX: usize = 16;
const DOWNLOADS_PER_CALLER_MAX: usize = 6;
/// Players of many cameras ask at the same moment, so they wait for their turn.
pub(crate) const SLOT_TIMEOUT: Duration = Duration::from_secs(8);
/// Maximum number of chunks read ahead of the client.
const AHEAD: usize = 4;
pub(crate) const CHUNK_BYTES: usize = 64 << 10;
/// A client that receives nothing for this long loses its slot and the rest of the response.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) fn download_slots() -> Slots {
    Slots::new("downloads", DOWNLOADS_MAX, DOWNLOADS_PER_CALLER_MAX)
}

/// Sends copies of small chunks, so that a stalled client keeps neither the reader nor the slot.
pub(crate) fn from_reader(slot: Slot, reader: impl Read + Send + 'static) -> Body {
    body(slot, chunks(reader))
}

fn chunks(mut reader: impl Read) -> impl Iterator<Item = io::Result<Bytes>> {
    std::iter::from_fn(move || {
        let mut chunk = Vec::with_capacity(CHUNK_BYTES);
        let read = reader.by_ref().take(CHUNK_BYTES as u64).read_to_end(&mut chunk);
        read.map(|bytes| (bytes > 0).then(|| chunk.into())).transpose()
    })
}

/// Creates a response body. After an error the connection is aborted, so that the client notices that the file is incomplete.
pub(crate) fn body<E: Into<BoxError>>(
    slot: Slot,
    pieces: impl Iterator<Item = Result<Bytes, E>> + Send + 'static,
) -> Body {
    body_with_timeout(slot, pieces, STALL_TIMEOUT)
}

fn body_with_timeout<E: Into<BoxError>>(
    slot: Slot,
    pieces: impl Iterator<Item = Result<Bytes, E>> + Send + 'static,
    timeout: Duration,
) -> Body {
    let (sender, receiver) = mpsc::channel(AHEAD);
    let handle = Handle::current();
    let reader = tokio::task::spawn_blocking(move || -> Result<(), BoxError> {
        let _slot = slot;
        for piece in pieces {
            let piece = piece.map_err(Into::into).inspect_err(|error: &BoxError| {
                tracing::warn!(%error, "read error while serving a file; aborting the HTTP response");
            })?;
            handle.block_on(sender.send_timeout(piece, timeout))?;
        }
        Ok(())
    });
    Body::from_stream(futures::stream::try_unfold((receiver, reader), |(mut receiver, reader)| async move {
        match receiver.recv().await {
            Some(piece) => Ok(Some((piece, (receiver, reader)))),
            None => reader.await?.map(|()| None),
        }
    }))
}

#[cfg(test)]
mod tests {
    use access::Caller;

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_stalled_download_releases_its_slot_and_ends_with_an_error() {
        let (slots, caller) = (Slots::new("downloads", 1, 1), Caller::local());
        let slot = slots.take(&caller, SLOT_TIMEOUT).await.unwrap();
        let stalled = body_with_timeout(slot, chunks(io::repeat(7)), Duration::from_millis(20));

        let slot = slots.take(&caller, SLOT_TIMEOUT).await.unwrap();
        let whole = axum::body::to_bytes(from_reader(slot, io::repeat(7).take(1_000_000)), usize::MAX).await;
        assert_eq!(whole.unwrap().len(), 1_000_000);
        assert!(axum::body::to_bytes(stalled, usize::MAX).await.is_err());
    }
}
