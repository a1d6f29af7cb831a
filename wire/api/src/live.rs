//! The messages on the WebSocket for live pictures.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Chosen by the client for each camera that it watches.
pub type TileId = u32;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Recorder {
    Site,
    Standby,
    /// The other machine of a pair.
    Partner,
}

/// One machine of a pair.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum LiveSource {
    Site,
    Partner,
}

#[derive(Debug, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum Request {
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

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Preferences {
    /// Whose picture to show while both record. By default the site's.
    pub recorder: Option<Recorder>,
    /// Show only this machine's picture, even while it has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source: Option<LiveSource>,
    /// Whether the client can decode H.265.
    pub h265: bool,
    /// Whether the smallest stream is enough.
    pub small: bool,
    /// Also send the camera's sound.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub sound: bool,
}

/// What is sent to a client that can't decode the camera's H.265 or MJPEG.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum LiveFallback {
    SubStream,
    Transcoded,
}

/// A text message of the server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum LiveEvent {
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
    /// The next sound, if the tile has asked for it. It isn't in the MP4, where a hole in it would stop the picture.
    Sound {
        tile: u32,
        /// As WebCodecs names it: `alaw`, `ulaw`, `opus`, or one such as `mp4a.40.2`.
        codec: String,
        rate: u32,
        channels: u16,
        /// The configuration of AAC, in Base64.
        config: Option<String>,
        /// Each in Base64.
        frames: Vec<String>,
    },
    /// Sent every few seconds, since a page can't see pings.
    Alive,
}
