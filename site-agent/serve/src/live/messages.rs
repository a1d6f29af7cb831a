//! The messages on the WebSocket.

use axum::extract::ws::Message;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

/// Chosen by the client for each camera that it watches.
pub(super) type TileId = u32;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Recorder {
    Site,
    Standby,
}

#[derive(Debug, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(super) enum Request {
    Watch {
        tile: TileId,
        site: String,
        camera: String,
        #[serde(flatten)]
        preferences: Preferences,
    },
    Stop {
        tile: TileId,
    },
}

#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Preferences {
    /// Whose picture to show while both record. By default the site's.
    pub(super) recorder: Option<Recorder>,
    /// Whether the client can decode H.265.
    pub(super) h265: bool,
    /// Whether the smallest stream is enough.
    pub(super) small: bool,
}

/// What is sent to a client that can't decode the camera's H.265 or MJPEG.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum LiveFallback {
    SubStream,
    Transcoded,
}

/// A text message of the server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(crate) enum LiveEvent {
    /// A new MP4 stream begins in the tile's binary messages.
    Start { tile: u32, codec: String, recorder: Recorder, stream: String, fallback: Option<LiveFallback> },
    /// Who has a picture of this camera now.
    Recorders { tile: u32, recorders: Vec<Recorder> },
    /// There is no picture until the next `start`.
    Unavailable {
        tile: u32,
        /// The cause of a gap, or `waiting`, `site_unreachable`, `not_sent_live`, `other_node`, `no_transcoder`,
        /// `rate_limited` (ask again later) or `refused`.
        cause: String,
        detail: String,
        /// The time of the last picture, if there was one within a day.
        since_us: Option<i64>,
    },
    /// Sent every few seconds, since a page can't see pings.
    Alive,
}

impl From<LiveEvent> for Message {
    fn from(event: LiveEvent) -> Self {
        Self::text(serde_json::json!(event).to_string())
    }
}

/// `epoch` is the time of day that belongs to time 0 of the MP4 stream.
pub(super) fn video(tile: TileId, epoch: UnixMicros, mp4: &[u8]) -> Message {
    Message::binary([&tile.to_be_bytes()[..], &epoch.0.to_be_bytes(), mp4].concat())
}
