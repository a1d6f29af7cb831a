//! The progress of a fetch request, from the index and the timeline.

use std::collections::BTreeMap;

use api::fetches::Amount;
use archive::coverage::{CoverageState, CoverageTotals, Viewpoint, totals};
use archive::timeline::{TimelineContext, timeline};
use archive::unfinished::UnfinishedSegments;
use archive::{Archive, Result};
use wire::{LedgerId, ReplicationMode, Seq, UnixMicros};

use super::FetchRequestRecord;

/// The progress of a fetch request.
#[derive(Clone, Debug)]
pub struct FetchProgress {
    pub held: Amount,
    /// Segments that only the site has.
    pub missing_amount: Amount,
    /// The part of `held` that the hub's object store lacks, if there is one.
    pub unstored: Amount,
    /// The missing segments.
    pub missing: Vec<(LedgerId, Seq)>,
    /// The site may still send entries for the range.
    pub pending: bool,
    pub totals: CoverageTotals,
}

impl FetchProgress {
    /// Whether everything that the site has of the range is here, and in the object store if there is one.
    pub fn is_over(&self) -> bool {
        self.missing.is_empty() && !self.pending && self.unstored.segments == 0
    }
}

pub(super) fn measure(
    archive: &Archive,
    tails: &dyn UnfinishedSegments,
    fetch: &FetchRequestRecord,
    replicate: ReplicationMode,
    late: Option<String>,
) -> Result<FetchProgress> {
    let &FetchRequestRecord { ref site, ref stream, from, to, .. } = fetch;
    let (mut held, mut left, mut missing) = (Amount::default(), Amount::default(), Vec::new());
    let (mut unstored, mut stored) = (Amount::default(), BTreeMap::new());
    for located in archive.query(site, stream, from, to)? {
        let Some(segment) = located.entry.segment().filter(|_| is_within(&located, (from, to))) else {
            continue;
        };
        let record = || archive.ledger(&located.ledger);
        if located.held || record().is_some_and(|record| record.elsewhere().contains(located.seq.0)) {
            held += segment.bytes;
            let of_ledger = || record().map(|record| record.stored()).unwrap_or_default();
            if archive.has_store()
                && !stored.entry(located.ledger.clone()).or_insert_with(of_ledger).contains(located.seq.0)
            {
                unstored += segment.bytes;
            }
            continue;
        }
        let Some(record) = record() else { continue };
        if !record.is_written_here() && !record.gone().contains(located.seq.0) {
            left += segment.bytes;
            // The site may have changed its replication policy. Forwarding hosts send everything without
            // being asked.
            if replicate != ReplicationMode::Never && record.is_recorded_by_site() {
                missing.push((located.ledger, located.seq));
            }
        }
    }
    let present = TimelineContext {
        viewpoint: Viewpoint::Vault { late },
        replicate,
        now: wire::clock::wall(),
        ..TimelineContext::default()
    };
    let spans = timeline(archive, tails, (site, stream), (from, to), present)?.spans;
    let open = |state| matches!(state, CoverageState::Pending | CoverageState::Tail | CoverageState::Future);
    let pending = spans.iter().any(|span| open(span.what.state()));
    Ok(FetchProgress { held, missing_amount: left, unstored, missing, pending, totals: totals(&spans) })
}

fn is_within(located: &archive::StoredEntry, (from, to): (UnixMicros, UnixMicros)) -> bool {
    located.start < to && located.end > from
}
