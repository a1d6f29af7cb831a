//! Turns the pieces of one ledger into a feed's items, with times of day. Pure.

use std::sync::Arc;

use media::{Sample, VIDEO_TIMESCALE};
use wire::UnixMicros;

use super::pieces::Piece;
use crate::feed::{FeedFrame, FeedItem, Tracks};

/// A keyframe's arrival and its place on the timeline differ by jitter. More than this is a clock that was set, or drift.
const DEVIATION_MAX_US: u64 = 2_000_000;

/// What holds from one [`FeedItem::Start`] to the next.
pub(super) struct Playhead {
    tracks: Arc<Tracks>,
    /// The time of day that belongs to time 0 of the ledger's timeline.
    epoch: UnixMicros,
    began: UnixMicros,
    /// The earliest decode time of the next picture.
    next: UnixMicros,
    /// How much later than by the timeline the current fragment has arrived.
    deviation_us: i64,
}

impl Playhead {
    /// `None` unless the piece begins with a keyframe.
    pub(super) fn begin(piece: &Piece) -> Option<Self> {
        let began = piece.frames.start.clamp_to_plausible();
        let epoch = UnixMicros(began.0.saturating_sub(micros(piece.keyframe()?.dts, VIDEO_TIMESCALE)));
        Some(Self { tracks: piece.tracks.clone(), epoch, began, next: began, deviation_us: 0 })
    }

    pub(super) fn start(&self) -> FeedItem {
        FeedItem::Start(Tracks::clone(&self.tracks))
    }

    /// When the last picture has arrived at its recorder, in the way that a keyframe's time is given.
    pub(super) fn last_arrival(&self) -> UnixMicros {
        UnixMicros(self.next.0.saturating_add(self.deviation_us).saturating_sub(1))
    }

    pub(super) fn play(&mut self, piece: &Piece, items: &mut Vec<FeedItem>) {
        if let Some(anew) = Self::begin(piece) {
            self.deviation_us = anew.epoch.0.saturating_sub(self.epoch.0);
            if anew.tracks != self.tracks || self.deviation_us.unsigned_abs() > DEVIATION_MAX_US {
                *self = anew;
                items.push(self.start());
            }
        }
        for sample in &piece.frames.video {
            // With B-frames, the decode times of a preview are provisional. Presentation times are kept exactly.
            let recorded = self.time(sample.dts, VIDEO_TIMESCALE).max(self.next);
            let shown = self.time(sample.dts.saturating_add(sample.cts_offset.into()), VIDEO_TIMESCALE);
            self.next = UnixMicros(recorded.0.saturating_add(1));
            items.push(FeedItem::Video(frame(sample, recorded, shown)));
        }
        let Some(track) = self.tracks.audio.as_ref().filter(|_| piece.tracks == self.tracks) else { return };
        for sample in &piece.frames.audio {
            let recorded = self.time(sample.dts, track.clock_rate);
            if recorded >= self.began {
                items.push(FeedItem::Audio(frame(sample, recorded, recorded)));
            }
        }
    }

    fn time(&self, ticks: i64, rate: u32) -> UnixMicros {
        UnixMicros(self.epoch.0.saturating_add(micros(ticks, rate))).clamp_to_plausible()
    }
}

fn frame(sample: &Sample, recorded: UnixMicros, shown: UnixMicros) -> FeedFrame {
    let shown_after_us = shown.0.saturating_sub(recorded.0);
    FeedFrame { recorded, shown_after_us, key: sample.key, data: sample.data.clone() }
}

fn micros(ticks: i64, rate: u32) -> i64 {
    i64::try_from(i128::from(ticks) * 1_000_000 / i128::from(rate.max(1))).unwrap_or(i64::MAX)
}
