//! Streams the output of a blocking reader to a client, with bounded read-ahead.

use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

use crate::app::ApiState;
use crate::error::ApiError;

/// Maximum number of chunks read ahead of the client.
const AHEAD: usize = 4;
const CHUNK_BYTES: usize = 64 << 10;
/// A client that receives nothing for this long is disconnected.
const PATIENCE: Duration = Duration::from_secs(60);

/// Permit for one reader.
pub(super) type Room = tokio::sync::OwnedSemaphorePermit;

pub(super) fn room(shared: &ApiState) -> Result<Room, ApiError> {
    shared.readers.clone().try_acquire_owned().map_err(|_| ApiError::busy())
}

/// Sends copies of small chunks, so that a client that stops reading keeps neither `data` nor the permit.
pub(super) fn from_memory(room: Room, data: Bytes) -> Body {
    let starts = (0..data.len()).step_by(CHUNK_BYTES);
    let chunks =
        starts.map(move |start| Bytes::copy_from_slice(&data[start..data.len().min(start + CHUNK_BYTES)]));
    body(room, chunks.map(Ok::<_, std::convert::Infallible>))
}

/// Creates a response body. After an error the connection is aborted, so that the client notices that the file is incomplete.
pub(super) fn body<E>(room: Room, pieces: impl Iterator<Item = Result<Bytes, E>> + Send + 'static) -> Body
where
    E: std::error::Error + Send + Sync + 'static,
{
    let (sender, receiver) = mpsc::channel(AHEAD);
    let handle = Handle::current();
    tokio::task::spawn_blocking(move || {
        let _room = room;
        for piece in pieces {
            if let Err(error) = &piece {
                tracing::warn!(%error, "Can't read all of a file; aborting the HTTP response");
            }
            let last = piece.is_err();
            let sent = handle.block_on(async { tokio::time::timeout(PATIENCE, sender.send(piece)).await });
            if last || !matches!(sent, Ok(Ok(()))) {
                return;
            }
        }
    });
    Body::from_stream(ReceiverStream::new(receiver))
}
