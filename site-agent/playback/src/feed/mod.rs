//! The frames of one stream of a camera, whoever records it: live, or from a time on.
//!
//! A feed begins with [`FeedItem::Start`], and has another at each change of the recorder or the parameters. The next video
//! frame is a keyframe, as is the one after any lost frame. Between two starts, times keep the recording's own spacing.
//! Across one they may jump either way, because each recorder has its own clock.

pub mod live;
pub mod message;
pub mod recorded;

use bytes::Bytes;
use media::{AudioTrack, VideoTrack};
use wire::UnixMicros;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FeedItem {
    Start(Tracks),
    /// In decoding order.
    Video(FeedFrame),
    /// In order, but not in step with the video: it may come up to a fragment after its pictures.
    Audio(FeedFrame),
    /// Why nothing follows, for people.
    End(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tracks {
    pub video: VideoTrack,
    pub audio: Option<AudioTrack>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeedFrame {
    /// The decode time, as a time of day.
    pub recorded: UnixMicros,
    /// Presentation time minus decode time. It may be negative.
    pub shown_after_us: i64,
    /// Always true for sound.
    pub key: bool,
    /// The MP4 sample.
    pub data: Bytes,
}
