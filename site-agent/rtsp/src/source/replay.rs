//! Recorded footage at the speed at which it was recorded. A slow viewer makes it wait, and loses nothing.

use std::time::{Duration, Instant};

use playback::feed::{FeedItem, Tracks};
use tokio::sync::mpsc;

use super::{Beginning, FEED_CLOSED};
use crate::metrics::Metrics;
use crate::request::Period;
use crate::rtp::{Mode, Packetizer, Packets, Track};

/// A longer delay isn't made up for, since the burst would overrun the client.
const LATE_MAX: Duration = Duration::from_millis(500);

/// A feed whose first start has been read.
pub(crate) struct Footage {
    pub(crate) period: Period,
    pub(crate) tracks: Tracks,
    feed: mpsc::Receiver<FeedItem>,
}

pub(crate) struct Replay {
    footage: Footage,
    packetizer: Packetizer,
    /// A picture that isn't due yet.
    waiting: Option<Packets>,
    /// `None` until the first picture of this footage.
    pace: Option<Pace>,
    metrics: Metrics,
}

/// When one picture was due, from which the others follow.
#[derive(Clone, Copy)]
struct Pace {
    at: Duration,
    due: Instant,
}

impl Pace {
    fn due(&mut self, at: Duration, now: Instant) -> Instant {
        let due = self.due + at.saturating_sub(self.at);
        if now.saturating_duration_since(due) <= LATE_MAX {
            return due;
        }
        *self = Self { at, due: now };
        now
    }
}

impl Footage {
    pub(crate) async fn open(period: Period, mut feed: mpsc::Receiver<FeedItem>) -> Result<Self, String> {
        match feed.recv().await {
            Some(FeedItem::Start(tracks)) => Ok(Self { period, tracks, feed }),
            Some(FeedItem::End(reason)) => Err(reason),
            _ => Err(FEED_CLOSED.to_owned()),
        }
    }
}

impl Replay {
    pub(crate) fn new(footage: Footage, metrics: &Metrics) -> Result<Self, String> {
        let packetizer = Packetizer::new(&footage.tracks, Mode::Recorded, wire::clock::random_id());
        let packetizer = packetizer.map_err(|error| error.to_string())?;
        Ok(Self { footage, packetizer, waiting: None, pace: None, metrics: metrics.clone() })
    }

    /// Sequence numbers and timestamps go on, since some players drop packets that seem old.
    pub(crate) fn seek(&mut self, footage: Footage) -> Result<(), String> {
        self.packetizer.start(&footage.tracks).map_err(|error| error.to_string())?;
        (self.footage, self.waiting, self.pace) = (footage, None, None);
        Ok(())
    }

    pub(super) fn is_at_start_of(&self, period: Period) -> bool {
        self.footage.period == period && self.pace.is_none()
    }

    pub(super) fn packetizer(&self) -> &Packetizer {
        &self.packetizer
    }

    /// Makes the next picture due now.
    pub(super) async fn begin(&mut self) -> Result<Beginning, String> {
        loop {
            if let Some(picture) = &self.waiting {
                self.pace = Some(Pace { at: picture.at, due: wire::clock::now() });
                return Ok(Beginning::new(&self.packetizer, picture, None));
            }
            self.waiting = Some(self.read().await?).filter(|frame| frame.track == Track::Video);
        }
    }

    /// Only pictures wait for their time. Sound lies between them.
    pub(super) async fn next(&mut self) -> Result<Vec<Packets>, String> {
        loop {
            if let Some(Packets { at, .. }) = self.waiting {
                let now = wire::clock::now();
                let due = self.pace.get_or_insert(Pace { at, due: now }).due(at, now);
                tokio::time::sleep_until(due.into()).await;
                return Ok(self.waiting.take().into_iter().collect());
            }
            match self.read().await? {
                sound if sound.track == Track::Audio => return Ok(vec![sound]),
                picture => self.waiting = Some(picture),
            }
        }
    }

    async fn read(&mut self) -> Result<Packets, String> {
        loop {
            match self.footage.feed.recv().await.ok_or(FEED_CLOSED)? {
                FeedItem::End(reason) => return Err(reason),
                FeedItem::Start(tracks) => {
                    self.packetizer.start(&tracks).map_err(|error| error.to_string())?
                }
                FeedItem::Video(frame) => match self.packetizer.video(&frame, wire::clock::now()) {
                    Ok(picture) => return Ok(picture),
                    // If even the first can't be sent, the client should learn why.
                    Err(error) if self.pace.is_none() => return Err(error.to_string()),
                    Err(_) => self.metrics.count_dropped(1),
                },
                FeedItem::Audio(frame) => {
                    if let Some(sound) = self.packetizer.audio(&frame) {
                        return Ok(sound);
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_delay_is_made_up_for_and_a_long_one_is_not() {
        let (start, seconds) = (wire::clock::now(), Duration::from_secs);
        let mut pace = Pace { at: seconds(10), due: start };
        assert_eq!(pace.due(seconds(11), start), start + seconds(1));
        assert_eq!(pace.due(seconds(12), start + seconds(2) + LATE_MAX), start + seconds(2));
        assert_eq!(pace.due(seconds(13), start + seconds(60)), start + seconds(60));
        assert_eq!(pace.due(seconds(14), start + seconds(60)), start + seconds(61));
    }
}
