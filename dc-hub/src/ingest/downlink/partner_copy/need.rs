//! For which times the hub needs a partner's copy. Pure. All sets are of microseconds.

use std::ops::Range;
use std::time::Duration;

use timeline::coverage::{GapCause, RecordedSegment, SEAM_OVERLAP, StreamHistory};
use wire::{LedgerId, OriginKind, RangeSet, ReplicationMode, UnixMicros};

/// A site that doesn't record a stream has sent its last entry after this time.
const LAST_ENTRY_WITHIN: Duration = Duration::from_secs(5);
/// A site that says that it records, and sends no entry for this long, has a gap. Segments last up to ten minutes.
const NEXT_ENTRY_WITHIN: Duration = Duration::from_secs(900);

pub(super) fn micros(from: UnixMicros, to: UnixMicros) -> Range<u64> {
    let micros = |at: UnixMicros| u64::try_from(at.0).unwrap_or(0);
    micros(from)..micros(to).max(micros(from))
}

pub(super) fn time(micros: u64) -> UnixMicros {
    UnixMicros(i64::try_from(micros).unwrap_or(i64::MAX))
}

/// What the site's recorder and its standbys have recorded of one stream.
#[derive(Debug, Default)]
pub(super) struct SiteFootage {
    pub(super) at_hub: RangeSet,
    /// Known from entries. The footage is still where it was recorded.
    pub(super) at_site: RangeSet,
    /// Deleted by a rule of retention.
    expired: RangeSet,
    /// The end of the site's latest segment.
    latest: UnixMicros,
}

impl SiteFootage {
    /// `is_elsewhere` says whether another hub node has a recording.
    pub(super) fn of(history: &StreamHistory, is_elsewhere: impl Fn(&RecordedSegment) -> bool) -> Self {
        let is_recorders = |ledger: &LedgerId| ledger.origin.kind() == OriginKind::Recorder;
        let is_lost = |ledger: &LedgerId, seq: u64| {
            let mut losses = history.gone.iter().filter(|gone| gone.cause != GapCause::Expired);
            losses.any(|gone| gone.ledger == *ledger && gone.seqs.contains(seq))
        };
        let mut footage = Self::default();
        for pruned in history.pruned.iter().filter(|pruned| is_recorders(&pruned.ledger)) {
            if !is_lost(&pruned.ledger, pruned.seqs.start) {
                footage.expired.insert(micros(pruned.start, pruned.end));
            }
            if pruned.by_site {
                footage.latest = footage.latest.max(pruned.end);
            }
        }
        for one in history.recordings.iter().filter(|one| is_recorders(&one.ledger)) {
            let times = micros(one.start, one.end);
            if one.present || is_elsewhere(one) {
                footage.at_hub.insert(times);
            } else if !one.gone {
                footage.at_site.insert(times);
            } else if !is_lost(&one.ledger, one.seq.0) {
                footage.expired.insert(times);
            }
            if one.by_site {
                footage.latest = footage.latest.max(one.end);
            }
        }
        footage
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SiteDelivery {
    /// It is connected and has listed what it has.
    Delivers {
        is_recording: bool,
    },
    Away,
    /// Revoked, or away for so long that nobody should wait for it.
    Gone,
}

impl SiteDelivery {
    pub(super) fn is_absent(self) -> bool {
        matches!(self, Self::Away | Self::Gone)
    }
}

#[derive(Debug)]
pub(super) struct Demand {
    pub(super) mode: ReplicationMode,
    pub(super) site: SiteDelivery,
    /// Under a fetch or a hold.
    pub(super) asked: RangeSet,
    pub(super) around_events: RangeSet,
    pub(super) now: UnixMicros,
}

#[derive(Debug)]
pub(super) struct Need {
    /// A segment of the copy is needed if it touches one of these.
    pub(super) times: RangeSet,
    /// About later times the site may still send entries.
    pub(super) decided_until: UnixMicros,
}

/// `footage` must be complete from `from` on.
pub(super) fn need(footage: &SiteFootage, demand: &Demand, from: UnixMicros) -> Need {
    let decided_until = match demand.site {
        SiteDelivery::Away | SiteDelivery::Gone => demand.now,
        SiteDelivery::Delivers { is_recording: false } => demand.now - LAST_ENTRY_WITHIN,
        SiteDelivery::Delivers { is_recording: true } => footage.latest.max(demand.now - NEXT_ENTRY_WITHIN),
    };
    let mut lacking = RangeSet::from(micros(from, decided_until)).difference(&footage.at_hub);
    if !demand.site.is_absent() {
        lacking = lacking.difference(&footage.at_site);
    }
    let asked = lacking.intersection(&demand.asked);
    let by_policy = match demand.mode {
        ReplicationMode::Never => return Need { times: RangeSet::new(), decided_until },
        ReplicationMode::OnDemand => RangeSet::new(),
        // Where the site has recorded nothing, no detector has worked.
        ReplicationMode::Events => lacking.difference(&footage.at_site.difference(&demand.around_events)),
        // Its backlog is meant to wait for its hours.
        ReplicationMode::Scheduled if demand.site != SiteDelivery::Gone => {
            lacking.difference(&footage.at_site)
        }
        ReplicationMode::Live | ReplicationMode::Scheduled => lacking,
    };
    // Two recorders see a frame at different times, so the segment beside a gap may have frames of it.
    let widen = |gap: Range<u64>| micros(time(gap.start) - SEAM_OVERLAP, time(gap.end) + SEAM_OVERLAP);
    let times = by_policy.difference(&footage.expired).union(&asked).iter().map(widen).collect();
    Need { times, decided_until }
}

#[cfg(test)]
mod tests {
    use timeline::coverage::Tombstone;
    use wire::{OriginId, SegmentNumber, Seq};

    use super::*;

    const RECORDS: SiteDelivery = SiteDelivery::Delivers { is_recording: true };

    fn at(seconds: i64) -> UnixMicros {
        UnixMicros((1_000_000 + seconds) * 1_000_000)
    }

    fn recording(kind: OriginKind, from: i64, to: i64) -> RecordedSegment {
        RecordedSegment {
            ledger: LedgerId { origin: OriginId([1; 16]).with_kind(kind), stream: "a/main".parse().unwrap() },
            seq: Seq(from as u64),
            segment: SegmentNumber(0),
            start: at(from),
            end: at(to),
            present: false,
            damaged: false,
            away: false,
            acked: false,
            missing: false,
            gone: false,
            by_site: true,
            received: None,
            clock_checked: true,
        }
    }

    /// 0..10 expired, 10..20 lost, 20..30 here, 30..40 only from the card, 40..50 here, 50..60 still at the site.
    fn footage() -> SiteFootage {
        let own = |from, to| recording(OriginKind::Recorder, from, to);
        let deleted = |from: i64, cause| Tombstone {
            ledger: own(0, 0).ledger,
            seqs: RangeSet::from(from as u64..from as u64 + 1),
            start: at(from),
            end: at(from + 10),
            cause,
            by_hub: false,
        };
        let recordings = vec![
            RecordedSegment { gone: true, ..own(0, 10) },
            RecordedSegment { gone: true, ..own(10, 20) },
            RecordedSegment { present: true, ..own(20, 30) },
            RecordedSegment { present: true, ..recording(OriginKind::Card, 30, 40) },
            RecordedSegment { present: true, ..own(40, 50) },
            own(50, 60),
        ];
        let gone = vec![deleted(0, GapCause::Expired), deleted(10, GapCause::LostBeforeReplication)];
        SiteFootage::of(&StreamHistory { recordings, gone, ..StreamHistory::default() }, |_| false)
    }

    fn check(mode: ReplicationMode, site: SiteDelivery, asked: Range<i64>, gaps: &[(i64, i64)]) {
        let asked = RangeSet::from(micros(at(asked.start), at(asked.end)));
        let around_events = RangeSet::from(micros(at(45), at(53)));
        let found = need(&footage(), &Demand { mode, site, asked, around_events, now: at(80) }, at(0));
        let gaps = gaps.iter().map(|(from, to)| micros(at(*from) - SEAM_OVERLAP, at(*to) + SEAM_OVERLAP));
        assert_eq!(found.times, gaps.collect::<RangeSet>(), "{mode:?}, {site:?}");
    }

    #[test]
    fn gaps_and_losses_are_needed_but_not_what_the_site_will_send() {
        check(ReplicationMode::Live, RECORDS, 0..0, &[(10, 20), (30, 40)]);
        let without_camera = SiteDelivery::Delivers { is_recording: false };
        check(ReplicationMode::Live, without_camera, 0..0, &[(10, 20), (30, 40), (60, 75)]);
    }

    #[test]
    fn the_backlog_of_a_site_that_is_away_is_needed_unless_it_would_have_stayed_there() {
        check(ReplicationMode::Live, SiteDelivery::Away, 0..0, &[(10, 20), (30, 40), (50, 80)]);
        check(ReplicationMode::Scheduled, SiteDelivery::Away, 0..0, &[(10, 20), (30, 40), (60, 80)]);
        check(ReplicationMode::Scheduled, SiteDelivery::Gone, 0..0, &[(10, 20), (30, 40), (50, 80)]);
        check(ReplicationMode::Events, SiteDelivery::Away, 0..0, &[(10, 20), (30, 40), (50, 53), (60, 80)]);
        check(ReplicationMode::Events, RECORDS, 0..0, &[(10, 20), (30, 40)]);
        check(ReplicationMode::OnDemand, SiteDelivery::Away, 0..0, &[]);
    }

    #[test]
    fn a_fetch_or_hold_lifts_every_policy_but_never() {
        check(ReplicationMode::OnDemand, RECORDS, 5..55, &[(5, 20), (30, 40)]);
        check(ReplicationMode::OnDemand, SiteDelivery::Away, 35..55, &[(35, 40), (50, 55)]);
        check(ReplicationMode::Never, SiteDelivery::Away, 0..80, &[]);
    }

    #[test]
    fn footage_whose_entries_are_pruned_is_no_gap() {
        let (ledger, start, end) = (archive::fixtures::ledger(1), UnixMicros(10), UnixMicros(20));
        let pruned =
            timeline::coverage::PrunedFootage { ledger, seqs: 0..5, start, end, acked: true, by_site: true };
        let footage =
            SiteFootage::of(&StreamHistory { pruned: vec![pruned], ..StreamHistory::default() }, |_| false);
        assert_eq!((footage.expired, footage.latest), ((10..20).into(), end));
    }
}
