//! Reads a stream's history from its extents: segments that adjoin and have the same state become one recording.

use std::collections::{BTreeMap, BTreeSet};

use wire::{LedgerId, OriginId, RangeSet, SegmentNumber, Seq, SiteId, StreamId, UnixMicros};

use super::writer::Writer;
use crate::coverage::{GapEntry, RecordedSegment, StreamHistory, Tombstone};
use crate::store::extent::{Extent, ExtentKind};
use crate::store::{Archive, ArchiveError, LedgerRecord, Result, in_ranges};

/// Adds the recordings, gaps and deletions in `from..to`. Returns the records of the stream's ledgers.
pub(super) fn read(
    archive: &Archive,
    (site, stream): (&SiteId, &StreamId),
    (from, to): (UnixMicros, UnixMicros),
    history: &mut StreamHistory,
) -> Result<BTreeMap<OriginId, LedgerRecord>> {
    // Records first: then footage that they call deleted has its tombstone among the extents.
    let records = BTreeMap::from_iter(archive.map_site_ledgers(site, |ledger, record| {
        (ledger.stream == *stream).then(|| (ledger.origin, record.clone()))
    }));
    let extents = match records.values().all(LedgerRecord::has_extents) {
        true => archive.extents((site, stream), (from, to))?,
        false => archive.entries_as_extents((site, stream), (from, to))?,
    };
    let mut footage: BTreeMap<OriginId, Vec<_>> = BTreeMap::new();
    for (origin, extent) in extents {
        let Some(record) = records.get(&origin) else { continue };
        let (start, end, by_site) = (extent.start(), extent.end(), record.is_recorded_by_site());
        let writer = Writer::of(origin, record.is_from_local_standby());
        match extent.kind {
            Some(ExtentKind::Segments(number)) => footage.entry(origin).or_default().push((number, extent)),
            Some(ExtentKind::Gap(gap)) => {
                writer.add_gap(
                    history,
                    GapEntry { start, end, cause: gap.cause(), detail: gap.detail, by_site },
                );
            }
            Some(ExtentKind::Deletion(deleted)) => {
                let Ok(ledger) = LedgerId::from_proto(deleted.ledger.as_ref()) else { continue };
                let seqs = RangeSet::from_proto(&deleted.seqs);
                writer.add_tombstone(history, Tombstone { ledger, seqs, start, end, cause: deleted.cause() });
            }
            None => {}
        }
    }
    for (origin, extents) in footage {
        let (ledger, record) = (LedgerId { origin, stream: stream.clone() }, &records[&origin]);
        let boundaries = boundaries(&ledger, record, history);
        let splitter = ExtentSplitter { archive, ledger, record, boundaries };
        for (number, extent) in extents {
            splitter.split(&extent, SegmentNumber(number), (from, to), &mut history.recordings)?;
        }
    }
    Ok(records)
}

/// The entries whose state may differ from that of their predecessor.
fn boundaries(ledger: &LedgerId, record: &LedgerRecord, history: &StreamHistory) -> BTreeSet<u64> {
    let LedgerRecord { held_ranges, damaged_ranges, away_ranges, acked_ranges, gone_ranges, .. } = record;
    let states = [held_ranges, damaged_ranges, away_ranges, acked_ranges, gone_ranges].into_iter().flatten();
    let tombstones = history.gone.iter().chain(&history.gone_at_partner);
    let deleted = tombstones.filter(|one| one.ledger == *ledger).flat_map(|one| one.seqs.iter());
    let ranges = states.map(|range| range.start..range.end).chain(deleted);
    ranges.flat_map(|range| [range.start, range.end]).chain([record.next]).collect()
}

/// Splits the extents of one ledger where the state of their segments changes, reading one entry for each change.
struct ExtentSplitter<'a> {
    archive: &'a Archive,
    ledger: LedgerId,
    record: &'a LedgerRecord,
    boundaries: BTreeSet<u64>,
}

impl ExtentSplitter<'_> {
    fn split(
        &self,
        extent: &Extent,
        first: SegmentNumber,
        (from, to): (UnixMicros, UnixMicros),
        recordings: &mut Vec<RecordedSegment>,
    ) -> Result<()> {
        let mut next = Some((Seq(extent.first_seq), first, extent.start()));
        // The extent may have grown since the record was read.
        while let Some((seq, number, start)) =
            next.filter(|(seq, _, at)| seq.0 < self.record.next && *at < to)
        {
            let boundary = self.boundaries.range(seq.0 + 1..).next().filter(|seq| **seq <= extent.last_seq);
            next = boundary.map(|seq| self.first_segment(*seq, extent.last_seq)).transpose()?;
            let end = next.map_or(extent.end(), |(_, _, start)| start);
            if end > from || start >= from {
                recordings.push(self.recording(seq, number, (start, end)));
            }
        }
        Ok(())
    }

    fn first_segment(&self, from: u64, last: u64) -> Result<(Seq, SegmentNumber, UnixMicros)> {
        for seq in (from..=last).map(Seq) {
            let entry = self.archive.entry(&self.ledger, seq)?;
            if let Some(segment) = entry.as_ref().and_then(|entry| entry.segment()) {
                return Ok((seq, SegmentNumber(segment.number), UnixMicros(segment.start_us)));
            }
        }
        Err(ArchiveError::Damaged(format!("{} entry {last}", self.ledger), "it is missing".into()))
    }

    fn recording(
        &self,
        seq: Seq,
        segment: SegmentNumber,
        (start, end): (UnixMicros, UnixMicros),
    ) -> RecordedSegment {
        let record = self.record;
        let [held, damaged, gone] = [&record.held_ranges, &record.damaged_ranges, &record.gone_ranges]
            .map(|seqs| in_ranges(seqs, seq));
        RecordedSegment {
            ledger: self.ledger.clone(),
            seq,
            segment,
            start,
            end,
            held,
            damaged,
            gone,
            away: in_ranges(&record.away_ranges, seq),
            acked: in_ranges(&record.acked_ranges, seq),
            missing: record.ended && !held && !damaged && !gone,
            by_site: record.is_recorded_by_site(),
            // These only choose among recordings with the same state.
            received: None,
            clock_checked: true,
        }
    }
}
