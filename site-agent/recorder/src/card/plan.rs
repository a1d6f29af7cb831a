//! Decides which time is fetched from a card. Pure.

use std::time::Duration;

use timeline::coverage::{CoverageState, GapCause};
use wire::{TimeRange, UnixMicros};

/// So much is fetched in one session.
const PIECE: Duration = Duration::from_secs(60);
/// How often that is doubled while the card has nothing, so that a long hole takes few sessions and entries.
const DOUBLINGS_MAX: u32 = 6;
/// A shorter gap has no room for a frame.
const GAP_MIN: Duration = Duration::from_millis(15);

/// Which gaps may be fetched.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scope {
    /// Gaps are cut to this.
    pub within: TimeRange,
    /// A gap that ended later waits: the card may not have written it yet, and others may still deliver it.
    pub ended_by: UnixMicros,
}

/// What a span of the timeline means for the card.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Meaning {
    /// Complete segments are here.
    Recorded,
    /// It should have been recorded, and wasn't.
    Missed,
    /// Retention has removed it, and would remove everything older.
    Deleted,
    /// Recorded somewhere, not meant to be recorded, or not known yet.
    Other,
}

impl Meaning {
    /// A standby can't tell why it has nothing of a time: the site's ledgers may be at another node, or never arrive.
    pub(super) fn of(state: CoverageState, cause: Option<GapCause>, is_standby: bool) -> Self {
        use GapCause::*;
        match (state, cause) {
            (CoverageState::Recorded, _) => Self::Recorded,
            (CoverageState::Gap, Some(Expired | LostBeforeReplication)) => Self::Deleted,
            (
                CoverageState::Gap,
                Some(
                    CameraDown | CameraRefused | HostDown | DiskFull | DiskFailed | LostPackets | HandOver
                    | Stopped | Starting,
                ),
            ) => Self::Missed,
            (CoverageState::Gap | CoverageState::Pending, _) if is_standby => Self::Missed,
            _ => Self::Other,
        }
    }
}

/// Gives the missed times of `spans` the meaning that they have in another stream. Both lists are consecutive.
pub(super) fn with_substitute(
    spans: &[(TimeRange, Meaning)],
    other: &[(TimeRange, Meaning)],
) -> Vec<(TimeRange, Meaning)> {
    let mut merged = Vec::new();
    for (span, meaning) in spans {
        if *meaning != Meaning::Missed {
            merged.push((*span, *meaning));
            continue;
        }
        let later = &other[other.partition_point(|(part, _)| part.end <= span.start)..];
        let within = later.iter().take_while(|(part, _)| part.start < span.end);
        merged.extend(within.map(|(part, meaning)| (part.cut_to(*span), *meaning)));
    }
    merged
}

/// What a timeline asks of the card.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Gaps {
    /// The oldest first, since the card overwrites that first. Recording has resumed after each.
    pub(super) missed: Vec<TimeRange>,
    /// The end of the last recording.
    pub(super) recorded_until: Option<UnixMicros>,
}

/// `spans` are consecutive.
pub(super) fn gaps(spans: &[(TimeRange, Meaning)], within: TimeRange) -> Gaps {
    let last = |wanted| spans.iter().rev().find(|(_, meaning)| *meaning == wanted).map(|(span, _)| span.end);
    let recorded_until = last(Meaning::Recorded);
    let from = last(Meaning::Deleted).map_or(within.start, |deleted| deleted.max(within.start));
    let until = recorded_until.unwrap_or(UnixMicros::MIN).min(within.end);
    let mut missed: Vec<TimeRange> = Vec::new();
    for (span, _) in spans.iter().filter(|(_, meaning)| *meaning == Meaning::Missed) {
        let (start, end) = (span.start.max(from), span.end.min(until));
        match missed.last_mut() {
            _ if start >= end => {}
            Some(before) if before.end == start => before.end = end,
            _ => missed.push(TimeRange::new(start, end)),
        }
    }
    Gaps { missed, recorded_until }
}

/// The first part of a gap for which the card hasn't been given up.
pub(super) fn first_open(gap: TimeRange, mut given_up: Vec<TimeRange>) -> Option<TimeRange> {
    given_up.sort_by_key(|period| period.start);
    let mut start = gap.start;
    for closed in given_up.into_iter().chain(std::iter::once(TimeRange::new(gap.end, gap.end))) {
        let end = closed.start.min(gap.end);
        if end.since(start) >= GAP_MIN {
            return Some(TimeRange::new(start, end));
        }
        start = start.max(closed.end);
    }
    None
}

/// The beginning of a gap, for one session. A short rest isn't worth a session of its own.
pub(super) fn piece(gap: TimeRange, empty_pieces: u32) -> TimeRange {
    let length = PIECE * (1 << empty_pieces.min(DOUBLINGS_MAX));
    let is_short = gap.duration() <= length + PIECE / 4;
    TimeRange::new(gap.start, if is_short { gap.end } else { gap.start + length })
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use super::Meaning::{Deleted, Missed, Other, Recorded};
    use super::*;

    fn s(seconds: Range<i64>) -> TimeRange {
        TimeRange::from_micros(seconds.start * 1_000_000, seconds.end * 1_000_000)
    }

    /// Each span lasts ten seconds.
    fn missed(meanings: &[Meaning], within: Range<i64>) -> Vec<TimeRange> {
        let spans: Vec<_> = (0..).zip(meanings).map(|(n, one)| (s(n * 10..n * 10 + 10), *one)).collect();
        gaps(&spans, s(within)).missed
    }

    #[test]
    fn gaps_with_different_causes_are_one_and_wait_until_recording_has_resumed() {
        let spans = [Recorded, Missed, Missed, Recorded, Missed, Other, Recorded, Missed, Other];
        assert_eq!(missed(&spans, 0..999), [s(10..30), s(40..50)]);
        assert_eq!(missed(&spans, 15..45), [s(15..30), s(40..45)]);
        assert_eq!(missed(&[Missed, Other], 0..999), []);
    }

    #[test]
    fn nothing_older_than_deleted_footage_is_fetched() {
        assert_eq!(missed(&[Deleted, Missed, Deleted, Missed, Recorded], 0..999), [s(30..40)]);
    }

    #[test]
    fn a_site_fetches_only_what_it_should_have_recorded() {
        let at_site = |cause| Meaning::of(CoverageState::Gap, Some(cause), false);
        for cause in [GapCause::HostDown, GapCause::Stopped, GapCause::CameraDown] {
            assert_eq!(at_site(cause), Missed);
        }
        for cause in [GapCause::NotScheduled, GapCause::Clock, GapCause::Corrupt, GapCause::DiskLost] {
            assert_eq!(at_site(cause), Other);
        }
        assert_eq!(at_site(GapCause::Expired), Deleted);
        for state in [CoverageState::Restoring, CoverageState::Arriving, CoverageState::Tail] {
            assert_eq!([false, true].map(|is_standby| Meaning::of(state, None, is_standby)), [Other; 2]);
        }
        let pending = |is_standby| Meaning::of(CoverageState::Pending, None, is_standby);
        assert_eq!((pending(false), pending(true)), (Other, Missed));
    }

    #[test]
    fn what_was_given_up_is_left_out() {
        let open = |given_up: &[Range<i64>]| first_open(s(10..50), given_up.iter().cloned().map(s).collect());
        assert_eq!(open(&[]), Some(s(10..50)));
        assert_eq!(open(&[40..45, 0..20, 15..30]), Some(s(30..40)));
        assert_eq!(open(&[10..30, 30..60]), None);
        assert_eq!(open(&[60..70, 0..5]), Some(s(10..50)));
    }

    #[test]
    fn a_long_gap_is_fetched_in_pieces() {
        assert_eq!((piece(s(0..70), 0), piece(s(0..7_000), 0)), (s(0..70), s(0..60)));
    }

    #[test]
    fn pieces_grow_within_a_hole_of_the_card() {
        assert_eq!(
            [1, 6, u32::MAX].map(|empty| piece(s(0..7_000), empty)),
            [s(0..120), s(0..3_840), s(0..3_840)]
        );
        assert_eq!(piece(s(0..100), 3), s(0..100));
    }

    #[test]
    fn only_what_no_stream_has_is_missed() {
        let period = TimeRange::from_micros;
        let main = [(period(0, 10), Recorded), (period(10, 90), Missed)];
        let sub = [
            (period(0, 12), Missed),
            (period(12, 50), Recorded),
            (period(50, 60), Missed),
            (period(60, 90), Recorded),
        ];
        assert_eq!(
            gaps(&with_substitute(&main, &sub), period(0, 90)).missed,
            [period(10, 12), period(50, 60)]
        );
    }
}
