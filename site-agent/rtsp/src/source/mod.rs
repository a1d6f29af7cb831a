//! Where a session's packets come from. An error is a sentence that says why there are no more.

mod backlog;
mod live;
mod replay;

use std::time::Duration;

use wire::UnixMicros;

use crate::request::Period;
use crate::rtp::{Description, Packetizer, Packets, Track};
pub(crate) use live::Broadcasts;
use live::Live;
pub(crate) use replay::{Footage, Replay};

/// How long a request waits for a first recorded picture. Another node's footage comes only in whole segments.
pub(crate) const OPENING_MAX: Duration = Duration::from_secs(15);
pub(crate) const TOO_SLOW: &str = "the recording couldn't be read in time";
const FEED_CLOSED: &str = "the video has ended";

pub(crate) enum Source {
    Live(Live),
    Replay(Box<Replay>),
}

/// What the answer to `PLAY` says about the first packets.
pub(crate) struct Beginning {
    pub(crate) recorded: UnixMicros,
    /// By [`Track::index`].
    pub(crate) tracks: [Option<FirstPacket>; 2],
}

#[derive(Clone, Copy)]
pub(crate) struct FirstPacket {
    pub(crate) sequence: u16,
    pub(crate) timestamp: u32,
}

impl Beginning {
    fn new(packetizer: &Packetizer, picture: &Packets, sound: Option<&Packets>) -> Self {
        let first = |track| {
            let frame = if track == Track::Video { Some(picture) } else { sound };
            let sequence = frame.map_or(packetizer.next_sequence(track), |frame| frame.first_sequence);
            Some(FirstPacket { sequence, timestamp: packetizer.timestamp_at(track, picture.at)? })
        };
        Self { recorded: picture.recorded, tracks: Track::ALL.map(first) }
    }
}

impl Source {
    /// `None` before a live feed has started.
    pub(crate) fn with_packetizer<T>(&self, read: impl FnOnce(&Packetizer) -> T) -> Option<T> {
        match self {
            Self::Live(live) => live.with_packetizer(read),
            Self::Replay(replay) => Some(read(replay.packetizer())),
        }
    }

    /// Live, it waits for a recent picture.
    pub(crate) async fn describe(&mut self) -> Result<Description, String> {
        if let Self::Live(live) = self {
            live.ready().await?;
        }
        self.with_packetizer(|packetizer| packetizer.description().clone())
            .ok_or_else(|| FEED_CLOSED.to_owned())
    }

    pub(crate) fn is_at_start_of(&self, period: Period) -> bool {
        matches!(self, Self::Replay(replay) if replay.is_at_start_of(period))
    }

    /// Before the first [`Self::next`], and after a pause.
    pub(crate) async fn begin(&mut self) -> Result<Option<Beginning>, String> {
        match self {
            Self::Live(live) => Ok(live.begin()),
            Self::Replay(replay) => {
                tokio::time::timeout(OPENING_MAX, replay.begin()).await.map_err(|_| TOO_SLOW)?.map(Some)
            }
        }
    }

    /// The frames that are due. Nothing is lost if it is cancelled.
    pub(crate) async fn next(&mut self) -> Result<Vec<Packets>, String> {
        match self {
            Self::Live(live) => live.next().await,
            Self::Replay(replay) => replay.next().await,
        }
    }
}
