//! The entries by which timelines know that footage has expired. They are written to this vault's own ledgers.

use archive::TombstoneDestination;
use archive::{ArchiveChange, LedgerUpdate, StoredSegment, TOMBSTONE_SPAN_MAX, VaultArchive};
use wire::proto::entry::Kind;
use wire::proto::{self, GapCause};
use wire::{LedgerId, OriginId, RangeSet, Seq, SiteId, TimeRange, UnixMicros};

/// Of one ledger in one index object. The next upload has the rest.
const ENTRY_BYTES_MAX: usize = 1 << 20;

/// Adds the entries without footage before each segment, which keeps the number of ranges low.
pub(super) fn widened(
    archive: &VaultArchive,
    ledger: &LedgerId,
    segments: &RangeSet,
) -> archive::Result<RangeSet> {
    let mut widened = segments.clone();
    for range in segments.iter() {
        for seq in (0..range.start).rev() {
            if archive.entry(ledger, Seq(seq))?.is_none_or(|entry| entry.segment().is_some()) {
                break;
            }
            widened.insert_one(seq);
        }
    }
    Ok(widened)
}

/// Expired footage of one ledger.
pub(super) struct Expired<'a> {
    pub(super) site: &'a SiteId,
    pub(super) ledger: &'a LedgerId,
    pub(super) seqs: &'a RangeSet,
}

#[derive(Debug, PartialEq, Eq)]
struct Group {
    seqs: RangeSet,
    start: UnixMicros,
    end: UnixMicros,
}

impl Expired<'_> {
    /// Leaves out what a node has explained already.
    pub(super) fn explain(&self, archive: &VaultArchive, vault: OriginId) -> archive::Result<()> {
        let segments = archive.stored_segments(self.ledger, self.seqs, usize::MAX)?;
        let (at, mut changes) = (wire::clock::wall(), Vec::new());
        for group in groups(&segments) {
            if self.is_explained(archive, &group)? {
                continue;
            }
            let ledger =
                TombstoneDestination::Vault(vault).ledger(archive, self.site, &self.ledger.stream, at)?;
            let kind = Kind::Tombstone(proto::Tombstone {
                ledger: Some(self.ledger.to_proto()),
                seqs: group.seqs.to_proto(),
                cause: GapCause::Expired.into(),
                start_us: group.start.clamp_to_plausible().0,
                end_us: group.end.clamp_to_plausible().0,
            });
            changes.push(ArchiveChange::Append { ledger, at, kind, file: None });
        }
        archive.submit_all_blocking(changes).into_iter().try_for_each(|done| done.map(drop))
    }

    fn is_explained(&self, archive: &VaultArchive, group: &Group) -> archive::Result<bool> {
        let mut left = group.seqs.clone();
        for found in archive.query(self.site, &self.ledger.stream, TimeRange::new(group.start, group.end))? {
            if let Some(Kind::Tombstone(gone)) = found.entry.kind()
                && !found.by_site
                && gone.cause() == GapCause::Expired
                && LedgerId::from_proto(gone.ledger.as_ref()).is_ok_and(|of| of == *self.ledger)
            {
                left = left.difference(&RangeSet::from_proto(&gone.seqs));
            }
        }
        Ok(left.is_empty())
    }
}

fn groups(segments: &[StoredSegment]) -> Vec<Group> {
    let mut groups: Vec<Group> = Vec::new();
    for segment in segments {
        let seqs = segment.from.0..segment.seq.0 + 1;
        let fits = |last: &&mut Group| {
            last.end.max(segment.end).since(last.start.min(segment.start)) <= TOMBSTONE_SPAN_MAX
        };
        match groups.last_mut().filter(fits) {
            Some(last) => {
                last.seqs.insert(seqs);
                (last.start, last.end) = (last.start.min(segment.start), last.end.max(segment.end));
            }
            None => groups.push(Group { seqs: seqs.into(), start: segment.start, end: segment.end }),
        }
    }
    groups
}

/// The entries of this vault's own ledgers that the store lacks. `me` is this node's name.
pub(super) fn unstored(
    archive: &VaultArchive,
    site: &SiteId,
    me: &str,
) -> archive::Result<Vec<LedgerUpdate>> {
    let own = archive.map_site_ledgers(site, |ledger, record| {
        let first = record.in_store.next;
        let is_wanted = record.salvage
            && record.is_written_here()
            && first < record.next
            && !record.pruned().contains(first);
        is_wanted.then(|| (ledger.clone(), record.clone()))
    });
    own.iter()
        .map(|(ledger, record)| archive.unstored_update((ledger, record), me, ENTRY_BYTES_MAX))
        .collect()
}

#[cfg(test)]
mod tests {
    use wire::SegmentNumber;

    use super::*;

    #[test]
    fn a_tombstone_covers_an_hour_at_most() {
        let minute = |at: u64| UnixMicros(i64::try_from(at).unwrap() * 60_000_000);
        let segment = |n: u64| StoredSegment {
            seq: Seq(2 * n + 1),
            from: Seq(2 * n),
            number: SegmentNumber(n),
            start: minute(n * 20),
            end: minute(n * 20 + 20),
            bytes: 1,
        };
        let group = |seqs: std::ops::Range<u64>, start, end| Group {
            seqs: seqs.into(),
            start: minute(start),
            end: minute(end),
        };
        assert_eq!(groups(&[0, 1, 2, 3].map(segment)), [group(0..6, 0, 60), group(6..8, 60, 80)]);
    }
}
