//! The entries by which timelines know that footage has expired. They are written to this vault's own ledgers.

use archive::TombstoneDestination;
use archive::{ArchiveChange, LedgerUpdate, StoredSegment, TOMBSTONE_SPAN_MAX, VaultArchive, fits_tombstone};
use wire::proto::entry::Kind;
use wire::proto::{self, GapCause};
use wire::{LedgerId, OriginId, RangeSet, Seq, SiteId, TimeRange};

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
    time: TimeRange,
}

impl Expired<'_> {
    /// Leaves out what a node has explained already.
    pub(super) fn explain(&self, archive: &VaultArchive, vault: OriginId) -> archive::Result<()> {
        let segments = archive.stored_segments(self.ledger, self.seqs, usize::MAX)?;
        let (at, mut changes) = (wire::clock::wall(), Vec::new());
        let mut searched = None::<TimeRange>;
        let mut explained = RangeSet::new();
        for group in groups(&segments) {
            // A thin line leaves many short groups, so one search serves all of an hour.
            if searched.is_none_or(|searched| searched.hull(group.time) != searched) {
                let hour = TimeRange::new(group.time.start, group.time.start + TOMBSTONE_SPAN_MAX);
                explained = self.explained(archive, *searched.insert(hour.hull(group.time)))?;
            }
            if group.seqs.difference(&explained).is_empty() {
                continue;
            }
            let ledger =
                TombstoneDestination::Vault(vault).ledger(archive, self.site, &self.ledger.stream, at)?;
            let kind = Kind::Tombstone(proto::Tombstone {
                ledger: Some(self.ledger.to_proto()),
                seqs: group.seqs.to_proto(),
                cause: GapCause::Expired.into(),
                start_us: group.time.start.clamp_to_plausible().0,
                end_us: group.time.end.clamp_to_plausible().0,
            });
            changes.push(ArchiveChange::Append { ledger, at, kind, file: None });
        }
        archive.submit_all_blocking(changes).into_iter().try_for_each(|done| done.map(drop))
    }

    /// Returns the entries that the hub's tombstones of a time call expired.
    fn explained(&self, archive: &VaultArchive, time: TimeRange) -> archive::Result<RangeSet> {
        let mut explained = RangeSet::new();
        for found in archive.query(self.site, &self.ledger.stream, time)? {
            if let Some(Kind::Tombstone(gone)) = found.entry.kind()
                && !found.by_site
                && gone.cause() == GapCause::Expired
                && LedgerId::from_proto(gone.ledger.as_ref()).is_ok_and(|of| of == *self.ledger)
            {
                explained = explained.union(&RangeSet::from_proto(&gone.seqs));
            }
        }
        Ok(explained)
    }
}

fn groups(segments: &[StoredSegment]) -> Vec<Group> {
    let mut groups: Vec<Group> = Vec::new();
    for segment in segments {
        let seqs = segment.from.0..segment.seq.0 + 1;
        match groups.last_mut().filter(|last| fits_tombstone(last.time, segment.time())) {
            Some(last) => {
                last.seqs.insert(seqs);
                last.time = last.time.hull(segment.time());
            }
            None => groups.push(Group { seqs: seqs.into(), time: segment.time() }),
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
    use wire::{SegmentNumber, UnixMicros};

    use super::*;

    #[test]
    fn a_tombstone_covers_an_hour_at_most_and_no_segment_that_the_store_lacked() {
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
            time: TimeRange::new(minute(start), minute(end)),
        };
        assert_eq!(groups(&[0, 1, 2, 3].map(segment)), [group(0..6, 0, 60), group(6..8, 60, 80)]);
        assert_eq!(groups(&[0, 2].map(segment)), [group(0..2, 0, 20), group(4..6, 40, 60)]);
    }
}
