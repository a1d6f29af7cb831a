//! When a recording is decoded. Pure.
//!
//! Decoding a second takes as much CPU time as recording a minute or two, so it is rare, also for a camera whose parameters
//! keep changing.

use std::time::{Duration, Instant};

/// After a start, so that a takeover or a restart has the machine to itself.
const FIRST_AFTER: Duration = Duration::from_secs(15);
const USUAL_PAUSE: Duration = Duration::from_secs(6 * 3600);
/// New parameters are tried at once, but on average no more often than this.
const CHANGE_PAUSE: Duration = Duration::from_secs(3 * 3600);
const CHANGES_AT_ONCE: u32 = 3;
/// While there is a problem, so that it ends soon after its repair. The first is for new parameters.
const FAILING_PAUSES: [Duration; 2] = [Duration::from_secs(30), Duration::from_secs(600)];

pub(super) struct Schedule {
    began: Instant,
    /// When it was last tried, and with which header.
    last: Option<(Instant, [u8; 32])>,
    /// Each trial for new parameters moves it on by [`CHANGE_PAUSE`].
    paid_until: Instant,
}

impl Schedule {
    pub(super) fn new(now: Instant) -> Self {
        Self { began: now, last: None, paid_until: now }
    }

    pub(super) fn is_due(&self, now: Instant, header: [u8; 32], is_failing: bool) -> bool {
        let Some((last, tried)) = self.last else { return now >= self.began + FIRST_AFTER };
        match (is_failing, header == tried) {
            (true, is_same) => now >= last + FAILING_PAUSES[usize::from(is_same)],
            (false, true) => now >= last + USUAL_PAUSE,
            (false, false) => self.paid_until <= now + CHANGE_PAUSE * (CHANGES_AT_ONCE - 1),
        }
    }

    pub(super) fn note_trial(&mut self, now: Instant, header: [u8; 32], is_failing: bool) {
        if self.last.replace((now, header)).is_some_and(|(_, tried)| tried != header) && !is_failing {
            self.paid_until = self.paid_until.max(now) + CHANGE_PAUSE;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The seconds of a day at which a stream with a keyframe each second is tried.
    fn trials(header: impl Fn(u64) -> u64, is_failing: impl Fn(u64) -> bool) -> Vec<u64> {
        let began = wire::clock::now();
        let mut schedule = Schedule::new(began);
        let is_tried = |second: &u64| {
            let (now, is_failing) = (began + Duration::from_secs(*second), is_failing(*second));
            let header = blake3::hash(&header(*second).to_le_bytes()).into();
            schedule
                .is_due(now, header, is_failing)
                .then(|| schedule.note_trial(now, header, is_failing))
                .is_some()
        };
        (0..86_400).filter(is_tried).collect()
    }

    #[test]
    fn a_recording_is_tried_after_its_start_and_a_change_and_then_rarely() {
        assert_eq!(
            trials(|second| u64::from(second >= 50_000), |_| false),
            [15, 21_615, 43_215, 50_000, 71_600]
        );
    }

    #[test]
    fn parameters_that_keep_changing_are_tried_rarely_too() {
        assert_eq!(trials(|second| second, |_| false).len(), 1 + 3 + 7);
    }

    #[test]
    fn a_repair_is_noticed_soon() {
        let trials = trials(|second| u64::from(second >= 1300), |second| second <= 1300);
        assert_eq!(trials[..5], [15, 615, 1215, 1300, 22_900]);
    }
}
