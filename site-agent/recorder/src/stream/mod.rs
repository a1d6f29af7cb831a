//! Settings of one stream of a camera.

pub mod quirks;

use std::time::Duration;

use service::config::Secret;
use url::Url;
use wire::{ReplicationMode, StreamId};

pub use quirks::Quirks;

#[derive(Clone, Debug, PartialEq)]
pub struct Stream {
    /// Camera and name of the stream.
    pub id: StreamId,
    /// An RTSP URL without credentials.
    pub url: Url,
    /// Approximate, in bits per second.
    pub rate_bps: u64,
    /// Whether and when the stream is sent to the hub.
    pub replicate: ReplicationMode,
    pub credentials: Option<Credentials>,
    /// Timeout of each request until the stream plays.
    pub connect_timeout: Duration,
    pub quirks: Quirks,
}

impl Stream {
    /// Whether URL, login and quirks are equal, so that results for one stream are valid for the other.
    pub fn has_same_access(&self, other: &Self) -> bool {
        (&self.url, &self.credentials, &self.quirks) == (&other.url, &other.credentials, &other.quirks)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Credentials {
    pub username: String,
    pub password: Secret,
}
