//! Footage that the hub knows to be lost although no entry says so, because the machine that could have written one is gone.
//!
//! Such a loss only changes what a time is called. Footage that turns up later is shown as usual.

use std::collections::{BTreeMap, BTreeSet};

use archive::StoredEntry;
use wire::{OriginId, OriginKind, TimeRange, UnixMicros};

use super::{GapCause, SpanKind, StreamHistory, Viewpoint};

/// The footage of one site that the hub knows to be lost, or can't count on.
#[derive(Clone, Debug, Default)]
pub struct Losses {
    /// Runs of the site's own recorder, or of its partner, of which that machine has no footage any more.
    pub runs: BTreeSet<OriginId>,
    /// Runs of which that machine has nothing after a certain time, because its disk went back to a snapshot.
    pub cut_runs: BTreeMap<OriginId, UnixMicros>,
    /// Whether the site's recorder is revoked or out of service, so that it sends nothing more.
    pub is_recorder_gone: bool,
    /// Whether the site has no partner that could send its copy.
    pub is_partner_gone: bool,
    /// When the site was taken out of service. No later time was to be recorded.
    pub removed: Option<UnixMicros>,
    pub periods: Vec<LostPeriod>,
}

impl Losses {
    /// Returns why the machine that has recorded a segment can't send it, or `None` if it can. `start` is the segment's.
    pub(super) fn why_lacking(
        &self,
        run: OriginId,
        by_site: bool,
        start: UnixMicros,
    ) -> Option<&'static str> {
        let is_gone = match run.kind() {
            OriginKind::Partner => self.is_partner_gone,
            OriginKind::Recorder | OriginKind::Card => by_site && self.is_recorder_gone,
        };
        if self.runs.contains(&run) || self.cut_runs.get(&run).is_some_and(|cut| start >= *cut) {
            Some("recorded, but lost: it was only at the site, whose disk no longer has it")
        } else {
            is_gone.then_some("recorded, but only on a recorder that is revoked or out of service")
        }
    }

    /// Returns whether the machine that has recorded this entry's footage can't send it.
    pub fn recorder_lacks(&self, entry: &StoredEntry) -> bool {
        self.why_lacking(entry.ledger.origin, entry.by_site, entry.start).is_some()
    }
}

/// A time whose footage and entries were in a hub node's vault that is lost.
#[derive(Clone, Debug)]
pub struct LostPeriod {
    pub time: TimeRange,
    /// Whether the site has sent its entries again since the loss, so that they explain the times in which it recorded nothing.
    pub is_site_heard: bool,
    /// A message for people.
    pub detail: String,
}

/// What the entries alone say about a time.
pub(super) struct Finding {
    pub(super) what: SpanKind,
    /// Whether an entry says so, rather than the lack of one.
    pub(super) has_entry: bool,
    /// Whether the hub has kept footage of this time until it expired.
    pub(super) has_expired_at_hub: bool,
}

impl LostPeriod {
    /// Returns whether the loss is a better explanation than the one that follows from the remaining entries.
    fn explains(&self, found: &Finding, stays_at_site: bool) -> bool {
        match found.what {
            SpanKind::Gap { cause: GapCause::NotScheduled, .. } => !found.has_entry,
            SpanKind::Gap { cause: GapCause::Unspecified, .. } => true,
            // The site has deleted its copy, and the hub's was the one to stay.
            SpanKind::Gap { cause: GapCause::Expired, .. } => !stays_at_site && !found.has_expired_at_hub,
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

/// Returns the state of the time `at`, by what its entries say and by what the hub knows of losses.
pub(super) fn with_losses(found: Finding, known: &StreamHistory, at: UnixMicros) -> SpanKind {
    let gap = |cause, detail: &str| SpanKind::Gap { cause, detail: detail.to_owned() };
    let losses = &known.losses;
    let explains =
        |lost: &&LostPeriod| lost.time.contains(at) && lost.explains(&found, known.replicate.stays_at_site());
    if let Some(lost) = losses.periods.iter().find(explains) {
        return gap(GapCause::DiskLost, &lost.detail);
    }
    let is_out_of_service = !found.has_entry && losses.removed.is_some_and(|removed| at >= removed);
    match found.what {
        // One copy was lost, but the hub's has lasted for as long as it was to. A site speaks of its own, which may be on a missing disk.
        SpanKind::Gap {
            cause: GapCause::Corrupt | GapCause::DiskLost | GapCause::LostBeforeReplication,
            ..
        } if found.has_expired_at_hub && known.viewpoint != Viewpoint::Recorder => {
            gap(GapCause::Expired, "recorded, but deleted")
        }
        SpanKind::Gap { .. } | SpanKind::Pending { .. } if is_out_of_service => {
            gap(GapCause::NotScheduled, "the site was out of service")
        }
        SpanKind::Pending { .. } if losses.is_recorder_gone => gap(
            GapCause::HostDown,
            "the recorder is revoked or out of service, and has sent nothing of this time",
        ),
        what => what,
    }
}

#[cfg(test)]
mod tests {
    use archive::fixtures::ledger;
    use wire::{ReplicationMode, SegmentNumber, Seq};

    use super::super::{GapEntry, RecordedSegment, RecorderRun, Span, Tombstone, cause_name, coverage_spans};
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
        names(&StreamHistory { recordings, replicate, losses, ..at_hub() })
    }

    fn at_hub() -> StreamHistory {
        StreamHistory {
            viewpoint: Viewpoint::Vault { late: None },
            now: UnixMicros(100),
            ..StreamHistory::default()
        }
    }

    fn names(known: &StreamHistory) -> Vec<(i64, String)> {
        let name = |span: Span| {
            (span.start.0, span.what.reason().0.map_or(span.what.state().name().to_owned(), cause_name))
        };
        coverage_spans(known, TimeRange::from_micros(0, 40)).into_iter().map(name).collect()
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
            let losses = Losses { runs: [ledger(1).origin].into(), ..Losses::default() };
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

    #[test]
    fn what_a_snapshot_has_undone_or_a_revoked_recorder_has_kept_is_lost() {
        let states = |losses| {
            let recordings = vec![RecordedSegment { end: UnixMicros(30), ..recording(1, 0, false) }];
            states([recordings, vec![recording(1, 30, true)]].concat(), ReplicationMode::OnDemand, losses)
        };
        let cut_runs = [(ledger(1).origin, UnixMicros(20))].into();
        assert_eq!(
            states(Losses { cut_runs, ..Losses::default() }),
            named([(0, "at_site"), (20, "disk_lost"), (30, "recorded")])
        );
        assert_eq!(
            states(Losses { is_recorder_gone: true, ..Losses::default() }),
            named([(0, "disk_lost"), (30, "recorded")])
        );
    }

    #[test]
    fn a_removed_site_misses_what_it_has_not_told_until_its_removal_and_nothing_after() {
        let run = RecorderRun {
            ledger: ledger(1),
            opened: UnixMicros(0),
            last: UnixMicros(10),
            last_of_other_streams: None,
            end: None,
            by_site: true,
            awaits_entries: false,
            stop_note: None,
        };
        let known = StreamHistory {
            recordings: vec![recording(1, 0, true)],
            runs: vec![run],
            losses: Losses { is_recorder_gone: true, removed: Some(UnixMicros(25)), ..Losses::default() },
            ..at_hub()
        };
        assert_eq!(names(&known), named([(0, "recorded"), (10, "host_down"), (25, "not_scheduled")]));
    }

    #[test]
    fn footage_that_expires_at_the_hub_was_never_lost() {
        let gone = |start: i64, cause, by_hub| Tombstone {
            ledger: ledger(1),
            seqs: (start.unsigned_abs()..start.unsigned_abs() + 1).into(),
            start: UnixMicros(start),
            end: UnixMicros(start + 10),
            cause,
            by_hub,
        };
        let time = TimeRange::from_micros(0, 40);
        let known = StreamHistory {
            recordings: [0, 10, 20].map(|start| recording(1, start, false)).into(),
            gone: vec![
                gone(0, GapCause::Expired, false),
                gone(10, GapCause::Expired, true),
                gone(20, GapCause::Corrupt, false),
                gone(20, GapCause::Expired, true),
            ],
            gaps: vec![GapEntry {
                start: UnixMicros(30),
                end: UnixMicros(40),
                cause: GapCause::NotScheduled,
                detail: String::new(),
                by_site: true,
            }],
            losses: Losses {
                periods: vec![LostPeriod { time, is_site_heard: true, detail: String::new() }],
                ..Losses::default()
            },
            ..at_hub()
        };
        assert_eq!(
            names(&known),
            named([(0, "disk_lost"), (10, "expired"), (20, "expired"), (30, "not_scheduled")])
        );
    }

    #[test]
    fn footage_on_a_missing_disk_of_the_site_has_not_expired_with_the_hubs_copy() {
        let expired = Tombstone {
            ledger: ledger(1),
            seqs: (0..1).into(),
            start: UnixMicros(0),
            end: UnixMicros(10),
            cause: GapCause::Expired,
            by_hub: true,
        };
        let known = StreamHistory {
            recordings: vec![RecordedSegment { away: true, acked: true, ..recording(1, 0, false) }],
            gone: vec![expired],
            viewpoint: Viewpoint::Recorder,
            ..at_hub()
        };
        assert_eq!(names(&known)[0], (0, "disk_lost".to_owned()));
    }
}
