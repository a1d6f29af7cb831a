//! The names of cameras' streams.

use wire::StreamId;

/// The name of a camera's stream.
pub fn stream_name(camera: usize) -> StreamId {
    StreamId::new(&format!("c{camera}"), "main").unwrap_or_else(|_| unreachable!("c and a number is a slug"))
}

/// The inverse of [`stream_name`].
pub fn camera_of(stream: &StreamId) -> usize {
    stream.camera().get(1..).and_then(|number| number.parse().ok()).unwrap_or(0)
}
