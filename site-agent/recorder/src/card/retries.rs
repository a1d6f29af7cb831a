//! Decides when a card is asked again, and when a gap is given up. Pure.

use std::time::Duration;

/// The pauses between attempts. A camera that can't be asked gets all of them, a bad card the first two.
const PAUSES_S: [u64; 5] = [10, 30, 120, 600, 3_600];
const PAUSES_FOR_BAD_CARD: usize = 2;
/// A card has written by then what it ever will.
const WRITTEN_AFTER: Duration = Duration::from_secs(600);
/// The pause after a replay that may have disturbed the live recording. It grows fourfold each time.
const DISTURBED_PAUSE: (Duration, Duration) = (Duration::from_secs(60), Duration::from_secs(24 * 3_600));

/// Why an attempt hasn't filled its piece.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Setback {
    /// The card has nothing of a time that ended so long ago.
    Nothing(Duration),
    /// It is slow, or sends what can't be believed.
    BadCard,
    /// The camera or our disk has a problem that may pass.
    Unavailable,
    /// Another attempt would end the same way.
    Final,
}

/// The attempts at the oldest open gap.
#[derive(Debug, Default)]
pub(super) struct Retries {
    failures: usize,
    disturbances: u32,
}

impl Retries {
    /// The pause until the next attempt; `None` to give up.
    pub(super) fn fail(&mut self, setback: Setback) -> Option<Duration> {
        let allowed = match setback {
            Setback::Final => 0,
            Setback::Nothing(age) if age >= WRITTEN_AFTER => 0,
            Setback::Nothing(_) | Setback::BadCard => PAUSES_FOR_BAD_CARD,
            Setback::Unavailable => PAUSES_S.len(),
        };
        let pause = PAUSES_S[..allowed].get(self.failures).copied().map(Duration::from_secs);
        self.failures = if pause.is_some() { self.failures + 1 } else { 0 };
        pause
    }

    /// If replays break the live session, each makes a new gap. So they become rare.
    pub(super) fn disturb(&mut self) -> Duration {
        let (first, longest) = DISTURBED_PAUSE;
        let pause = first.saturating_mul(4_u32.saturating_pow(self.disturbances)).min(longest);
        self.disturbances = self.disturbances.saturating_add(1);
        pause
    }

    pub(super) fn succeed(&mut self) {
        *self = Self::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pauses(retries: &mut Retries, setback: Setback) -> Vec<u64> {
        std::iter::from_fn(|| retries.fail(setback)).take(99).map(|pause| pause.as_secs()).collect()
    }

    #[test]
    fn every_setback_ends_and_the_next_gap_starts_afresh() {
        let retries = &mut Retries::default();
        assert_eq!(pauses(retries, Setback::BadCard), [10, 30]);
        assert_eq!(pauses(retries, Setback::Unavailable), PAUSES_S);
        assert_eq!(pauses(retries, Setback::Nothing(Duration::from_secs(20))), [10, 30]);
        assert!(pauses(retries, Setback::Nothing(WRITTEN_AFTER)).is_empty());
        assert!(pauses(retries, Setback::Final).is_empty());
    }

    #[test]
    fn a_camera_that_is_disturbed_is_soon_tried_only_daily() {
        let mut retries = Retries::default();
        let minutes: Vec<_> = (0..40).map(|_| retries.disturb().as_secs() / 60).collect();
        assert_eq!((&minutes[..7], minutes[39]), (&[1, 4, 16, 64, 256, 1_024, 1_440][..], 1_440));
        retries.succeed();
        assert_eq!(retries.disturb().as_secs(), 60);
    }
}
