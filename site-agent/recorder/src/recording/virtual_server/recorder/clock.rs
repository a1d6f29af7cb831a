//! Handles adjustments of the wall clock during a recording.
//!
//! Existing entries keep their timestamps; new ones use the adjusted clock. Times at which the run was recording according
//! to the new clock, but for which it has no entries, are entered as gaps that explain this.

use std::time::Duration;

use archive::ClockStep;
use media::ArrivalTime;
use wire::UnixMicros;
use wire::proto::entry::Kind;
use wire::proto::{ClockSetting, GapCause};
use wire::time::ClockOffset;

use super::Recorder;

/// Queries look for entries that started up to two hours earlier.
const GAP_MAX: Duration = Duration::from_secs(3600);

impl Recorder {
    /// The setting by which the segment that ends now was recorded, unless the hub's clock has agreed with it by now.
    pub(super) fn unchecked_clock(&mut self) -> Option<ClockSetting> {
        let setting = ClockSetting::of(self.unchecked_boot?, self.clock.wall, self.clock.boot_us);
        if setting.is_checked() {
            self.unchecked_boot = None;
        }
        self.unchecked_boot.map(|_| setting)
    }

    /// Detects a clock adjustment between the last arrival and this one. Must be called before entering anything with
    /// timestamps of the new clock.
    pub(super) fn follow_clock(&mut self, now: ArrivalTime) {
        let before = std::mem::replace(&mut self.clock, now);
        let Some(by_us) = now.clock_step_since(before) else { return };
        // Their segments have timestamps of the old clock.
        self.finish_commits();
        let recorded = (self.opened, self.covered);
        self.opened = shift(self.opened, by_us);
        self.covered = shift(self.covered, by_us);
        let step = ClockStep { by_us, recording_since_us: self.opened };
        self.append(Kind::Event(step.to_event(now.wall)));
        let Some((from, to)) = period_without_entries(recorded, by_us) else { return };
        let detail = format!(
            "the footage of this time has other timestamps, because the clock was {} until it was adjusted",
            ClockOffset(by_us.saturating_neg())
        );
        let covered = std::mem::replace(&mut self.covered, from);
        let cause = std::mem::replace(&mut self.cause, (GapCause::Clock, detail));
        while self.covered < to {
            let until = to.min(self.covered + GAP_MAX);
            self.enter_gap(until);
            self.covered = until; // even if the disk refused the entry
        }
        (self.covered, self.cause) = (covered, cause);
    }
}

/// A run recorded from `since` to `until`, then the clock was adjusted by `by_us`. Returns the period, in terms of the
/// adjusted clock, for which the run has no entries.
fn period_without_entries(
    (since, until): (UnixMicros, UnixMicros),
    by_us: i64,
) -> Option<(UnixMicros, UnixMicros)> {
    let (from, to) = match by_us > 0 {
        true => (shift(since, by_us).max(until), shift(until, by_us)),
        false => (shift(since, by_us), shift(until, by_us).min(since)),
    };
    (from < to).then_some((from, to))
}

fn shift(at: UnixMicros, by_us: i64) -> UnixMicros {
    UnixMicros(at.0.saturating_add(by_us))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gaps_cover_the_times_that_the_old_clock_skipped() {
        let at = UnixMicros;
        let recorded = (at(100), at(130));
        assert_eq!(period_without_entries(recorded, 1000), Some((at(1100), at(1130))));
        assert_eq!(period_without_entries(recorded, 10), Some((at(130), at(140))));
        assert_eq!(period_without_entries(recorded, -50), Some((at(50), at(80))));
        assert_eq!(period_without_entries(recorded, -10), Some((at(90), at(100))));
        assert_eq!(period_without_entries((at(100), at(100)), 1000), None, "it has not recorded yet");
    }
}
