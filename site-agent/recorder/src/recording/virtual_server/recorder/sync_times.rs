//! Chooses the [round](Rounds) in which a part is synced.
//!
//! A stream that exists only here ends its fragments in time for each round, so a power cut costs no more than a fragment's length.
//! A stream that the hub gets live keeps whole fragments, since each costs the hub time. They wait for the next round, and the hub's
//! copy covers that time.

use std::time::{Duration, Instant};

use media::{Rounds, SegmentPart};

use super::Recorder;

/// When a fragment is complete, the one before it began two lengths ago. This much more allows for frames that come unevenly.
const COPY_MARGIN: Duration = Duration::from_millis(500);

impl Recorder {
    /// Decides whether the next fragment has to end in time for a round.
    pub(super) fn follow_rounds(&mut self) {
        let age_max = 2 * self.fragment + COPY_MARGIN;
        self.is_copied = self.context.live.hub_copies.has_younger_than(&self.context.ledger, age_max);
        self.segmenter.set_rounds((!self.is_copied).then(|| Rounds::of_fragments(self.fragment)));
    }

    /// When the sync of a part that is complete now has to begin.
    pub(super) fn sync_due(&self, part: &SegmentPart) -> Instant {
        let rounds = Rounds::of_fragments(self.fragment);
        let now_us = wire::clock::boot_us();
        let next_us = rounds.next(now_us);
        let due_us = if self.is_copied { next_us } else { rounds.last_for_frame(part.first_arrival.boot_us) };
        wire::clock::now() + Duration::from_micros(due_us.saturating_sub(now_us)).min(self.fragment)
    }
}
