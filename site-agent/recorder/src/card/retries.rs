//! Decides when a card is asked again, and when a gap is given up. Pure.

use std::time::Duration;

/// The pauses between attempts. A camera that can't be asked gets all of them, a bad card the first two.
const PAUSES_S: [u64; 5] = [10, 30, 120, 600, 3_600];
const PAUSES_FOR_BAD_CARD: usize = 2;
/// A card has written by then what it ever will.
const WRITTEN_AFTER: Duration = Duration::from_secs(600);
/// The pauses after replays that may have disturbed the live recording. One more in a row ends all replays.
const DISTURBED_PAUSES_S: [u64; 2] = [60, 600];
/// After so many bad pieces in a row, the rest of their gap is given up too.
const BAD_PIECES_MAX: u32 = 3;
/// A card that looks empty for a shorter time may not be mounted yet.
const MOUNTED_AFTER: Duration = Duration::from_secs(600);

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

/// A card without any recording.
pub(super) struct EmptyCard {
    pub(super) empty_for: Duration,
    pub(super) had_footage: bool,
    /// Since the end of the gap.
    pub(super) gap_age: Duration,
}

impl EmptyCard {
    pub(super) fn setback(&self) -> Setback {
        let may_return = self.had_footage || self.gap_age >= WRITTEN_AFTER;
        if may_return && self.empty_for < MOUNTED_AFTER {
            Setback::Unavailable
        } else {
            Setback::Nothing(self.gap_age)
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Next {
    TryAfter(Duration),
    /// The time that the setback was about.
    GiveUpPeriod,
    GiveUpGap,
}

/// The attempts at the oldest open gap.
#[derive(Debug, Default)]
pub(super) struct Retries {
    failures: usize,
    disturbances: usize,
    bad_pieces: u32,
    empty_pieces: u32,
}

impl Retries {
    pub(super) fn fail(&mut self, setback: Setback) -> Next {
        let allowed = match setback {
            Setback::Final => 0,
            Setback::Nothing(age) if age >= WRITTEN_AFTER => 0,
            Setback::Nothing(_) | Setback::BadCard => PAUSES_FOR_BAD_CARD,
            Setback::Unavailable => PAUSES_S.len(),
        };
        if let Some(pause) = PAUSES_S[..allowed].get(self.failures) {
            self.failures += 1;
            if setback == Setback::BadCard {
                self.empty_pieces = 0;
            }
            return Next::TryAfter(Duration::from_secs(*pause));
        }
        let count = |before: u32, goes_on| if goes_on { before.saturating_add(1) } else { 0 };
        self.failures = 0;
        self.empty_pieces = count(self.empty_pieces, matches!(setback, Setback::Nothing(_)));
        self.bad_pieces = count(self.bad_pieces, setback == Setback::BadCard);
        if setback == Setback::Unavailable || self.bad_pieces >= BAD_PIECES_MAX {
            Next::GiveUpGap
        } else {
            Next::GiveUpPeriod
        }
    }

    /// How many pieces in a row the card had nothing of.
    pub(super) fn empty_pieces(&self) -> u32 {
        self.empty_pieces
    }

    /// If replays break the live session, each makes a new gap. `None`: there must be no further one.
    pub(super) fn disturb(&mut self) -> Option<Duration> {
        self.disturbances = self.disturbances.saturating_add(1);
        DISTURBED_PAUSES_S.get(self.disturbances - 1).copied().map(Duration::from_secs)
    }

    /// Footage was stored, or the settings have changed.
    pub(super) fn start_afresh(&mut self) {
        *self = Self::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The pauses, and what is given up after them.
    fn run(retries: &mut Retries, setback: Setback) -> (Vec<u64>, Next) {
        let mut pauses = Vec::new();
        loop {
            match retries.fail(setback) {
                Next::TryAfter(pause) if pauses.len() < 99 => pauses.push(pause.as_secs()),
                end => return (pauses, end),
            }
        }
    }

    #[test]
    fn every_setback_ends_and_the_next_gap_starts_afresh() {
        let retries = &mut Retries::default();
        assert_eq!(run(retries, Setback::BadCard), (vec![10, 30], Next::GiveUpPeriod));
        assert_eq!(run(retries, Setback::Unavailable), (PAUSES_S.to_vec(), Next::GiveUpGap));
        assert_eq!(
            run(retries, Setback::Nothing(Duration::from_secs(20))),
            (vec![10, 30], Next::GiveUpPeriod)
        );
        assert_eq!(run(retries, Setback::Nothing(WRITTEN_AFTER)), (vec![], Next::GiveUpPeriod));
        assert_eq!(run(retries, Setback::Final), (vec![], Next::GiveUpPeriod));
    }

    #[test]
    fn only_the_third_bad_piece_in_a_row_costs_the_whole_gap() {
        let retries = &mut Retries::default();
        for _ in 0..2 {
            let ends = [(); 3].map(|()| run(retries, Setback::BadCard).1);
            assert_eq!(ends, [Next::GiveUpPeriod, Next::GiveUpPeriod, Next::GiveUpGap]);
            retries.start_afresh();
        }
    }

    #[test]
    fn empty_pieces_are_counted_until_the_card_has_something() {
        let retries = &mut Retries::default();
        for expected in 1..4 {
            run(retries, Setback::Nothing(WRITTEN_AFTER));
            assert_eq!(retries.empty_pieces(), expected);
        }
        retries.fail(Setback::BadCard);
        assert_eq!(retries.empty_pieces(), 0);
    }

    #[test]
    fn a_card_that_may_not_be_mounted_yet_is_waited_for() {
        let setback = |empty_s, had_footage, age_s| {
            let [empty_for, gap_age] = [empty_s, age_s].map(Duration::from_secs);
            EmptyCard { empty_for, had_footage, gap_age }.setback()
        };
        assert_eq!([setback(5, false, 9_000), setback(5, true, 30)], [Setback::Unavailable; 2]);
        assert_eq!(setback(600, true, 9_000), Setback::Nothing(Duration::from_secs(9_000)));
        assert_eq!(setback(5, false, 30), Setback::Nothing(Duration::from_secs(30)));
    }

    #[test]
    fn the_third_disturbance_in_a_row_ends_replays() {
        let mut retries = Retries::default();
        let pauses = [(); 4].map(|()| retries.disturb().map(|pause| pause.as_secs()));
        assert_eq!(pauses, [Some(60), Some(600), None, None]);
        retries.start_afresh();
        assert_eq!(retries.disturb(), Some(Duration::from_secs(60)));
    }
}
