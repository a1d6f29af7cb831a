//! Groups the segments that a step deletes by the entries that will record that. Pure.

use std::collections::BTreeMap;

use archive::fits_tombstone;
use wire::proto::GapCause;
use wire::{LedgerId, RangeSet, SiteId, TimeRange};

use crate::plan::{self, DeletionRules, Segment};

/// The content of one entry about deletions: one ledger, one cause, and a time without holes of about an hour at most.
pub(crate) struct DeletionGroup {
    /// The ledger of the deleted segments.
    pub(crate) of: LedgerId,
    pub(crate) site: SiteId,
    pub(crate) cause: GapCause,
    pub(crate) seqs: RangeSet,
    span: TimeRange,
    pub(crate) bytes: u64,
    pub(crate) count: usize,
}

/// Groups the segments by the tombstone that will record their deletion.
pub(crate) fn deletion_groups(
    rules: &DeletionRules,
    segments: impl Iterator<Item = Segment>,
) -> Vec<DeletionGroup> {
    let mut groups: Vec<DeletionGroup> = Vec::new();
    let mut last: BTreeMap<(LedgerId, i32), usize> = BTreeMap::new();
    for segment in segments {
        let cause = plan::tombstone_cause(rules, &segment);
        let key = (segment.ledger.clone(), i32::from(cause));
        let known = last
            .get(&key)
            .and_then(|at| groups.get_mut(*at))
            .filter(|group| fits_tombstone(group.span, segment.time));
        let seqs = segment.from.0..segment.seq.0 + 1;
        if let Some(group) = known {
            group.seqs.insert(seqs);
            group.span = group.span.hull(segment.time);
            group.bytes += segment.bytes;
            group.count += 1;
        } else {
            last.insert(key, groups.len());
            groups.push(DeletionGroup {
                of: segment.ledger,
                site: segment.camera.site,
                cause,
                seqs: seqs.into(),
                span: segment.time,
                bytes: segment.bytes,
                count: 1,
            });
        }
    }
    groups
}
