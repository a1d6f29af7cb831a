//! Footage that the hub knows to be lost although no entry says so, because the machine that could have written one is gone.
//!
//! Such a loss only changes what a time is called. Footage that turns up later is shown as usual.

use std::collections::BTreeSet;

use wire::{OriginId, TimeRange, UnixMicros};

use super::{GapCause, SpanKind, StreamHistory};

/// The message for the footage of a run in [`Losses::runs`].
pub(super) const WITH_SITES_DISK: &str =
    "recorded, but lost: it was only at the site, whose disk no longer has it";

/// The footage of one site that the hub knows to be lost.
#[derive(Clone, Debug, Default)]
pub struct Losses {
    /// Runs of the site's own recorder of which the site has no footage any more.
    pub runs: BTreeSet<OriginId>,
    pub periods: Vec<LostPeriod>,
}

/// A time whose footage and entries were on a hub node that is lost.
#[derive(Clone, Debug)]
pub struct LostPeriod {
    pub time: TimeRange,
    /// Whether the site has sent its entries again since the loss, so that they explain the times in which it recorded nothing.
    pub is_site_heard: bool,
    /// A message for people.
    pub detail: String,
}

impl LostPeriod {
    /// Returns whether the loss is a better explanation than `what`, which follows from the remaining entries.
    fn explains(&self, what: &SpanKind, stays_at_site: bool) -> bool {
        match what {
            SpanKind::Gap { cause: GapCause::NotScheduled | GapCause::Unspecified, .. } => true,
            // The site has deleted its copy, and the hub's was the one to stay.
            SpanKind::Gap { cause: GapCause::Expired, .. } => !stays_at_site,
            SpanKind::Gap { cause: GapCause::HostDown | GapCause::Stopped, .. }
            | SpanKind::Pending { .. }
            | SpanKind::Arriving { .. } => !self.is_site_heard,
            SpanKind::Gap { .. }
            | SpanKind::Recorded { .. }
            | SpanKind::AtSite { .. }
            | SpanKind::Elsewhere { .. }
            | SpanKind::Future => false,
        }
    }
}

/// Returns a gap if a lost period explains the time `at` better than `what`, and else `what`, which is the state by the entries
/// alone.
pub(super) fn or_lost(what: SpanKind, known: &StreamHistory, at: UnixMicros) -> SpanKind {
    let explains =
        |lost: &&LostPeriod| lost.time.contains(at) && lost.explains(&what, known.replicate.stays_at_site());
    match known.losses.periods.iter().find(explains) {
        Some(lost) => SpanKind::Gap { cause: GapCause::DiskLost, detail: lost.detail.clone() },
        None => what,
    }
}

#[cfg(test)]
mod tests {
    use archive::fixtures::ledger;
    use wire::{ReplicationMode, SegmentNumber, Seq};

    use super::super::{RecordedSegment, Span, Viewpoint, cause_name, coverage_spans};
    use super::*;

    fn recording(run: u8, start: i64, present: bool) -> RecordedSegment {
        RecordedSegment {
            ledger: ledger(run),
            seq: Seq(start.unsigned_abs()),
            segment: SegmentNumber(start.unsigned_abs()),
            start: UnixMicros(start),
            end: UnixMicros(start + 10),
            present,
            damaged: false,
            away: false,
            acked: false,
            missing: false,
            gone: false,
            received: None,
            by_site: true,
            clock_checked: true,
        }
    }

    fn states(
        recordings: Vec<RecordedSegment>,
        replicate: ReplicationMode,
        losses: Losses,
    ) -> Vec<(i64, String)> {
        let (viewpoint, now) = (Viewpoint::Vault { late: None }, UnixMicros(100));
        let known =
            StreamHistory { recordings, replicate, losses, viewpoint, now, ..StreamHistory::default() };
        let name = |span: Span| {
            (span.start.0, span.what.reason().0.map_or(span.what.state().name().to_owned(), cause_name))
        };
        coverage_spans(&known, TimeRange::from_micros(0, 40)).into_iter().map(name).collect()
    }

    fn named<const N: usize>(expected: [(i64, &str); N]) -> Vec<(i64, String)> {
        expected.map(|(start, state)| (start, state.to_owned())).into()
    }

    #[test]
    fn footage_of_a_run_that_the_site_lacks_is_lost_unless_there_is_another_copy() {
        for (replicate, waiting) in
            [(ReplicationMode::OnDemand, "at_site"), (ReplicationMode::Live, "arriving")]
        {
            let recordings = vec![
                recording(1, 0, false),
                recording(1, 10, true),
                recording(1, 20, false),
                recording(2, 25, false),
            ];
            let losses = Losses { runs: [ledger(1).origin].into(), periods: Vec::new() };
            let expected =
                [(0, "disk_lost"), (10, "recorded"), (20, "disk_lost"), (25, waiting), (35, "not_scheduled")];
            assert_eq!(states(recordings, replicate, losses), named(expected));
        }
    }

    #[test]
    fn the_time_of_a_lost_node_is_lost_except_for_footage_that_is_here_or_on_its_way() {
        let states = |is_site_heard| {
            let time = TimeRange::from_micros(5, 35);
            let losses = Losses {
                periods: vec![LostPeriod { time, is_site_heard, detail: "lost".to_owned() }],
                ..Losses::default()
            };
            states(vec![recording(1, 10, true), recording(1, 20, false)], ReplicationMode::Live, losses)
        };
        let (before, after) = ((0, "not_scheduled"), (35, "not_scheduled"));
        assert_eq!(
            states(false),
            named([before, (5, "disk_lost"), (10, "recorded"), (20, "disk_lost"), after])
        );
        let heard = [before, (5, "disk_lost"), (10, "recorded"), (20, "arriving"), (30, "disk_lost"), after];
        assert_eq!(states(true), named(heard));
    }
}
