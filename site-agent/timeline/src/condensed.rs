//! Reads a stream's history from its extents: segments that adjoin and have the same state become one recording.

use std::collections::{BTreeMap, BTreeSet};

use api::footage::OtherDevicePeriod;
use archive::extent::{Extent, ExtentKind};
use archive::{ArchiveError, ArchiveReader, LedgerRecord, Result, in_ranges};
use wire::{
    LedgerId, OriginId, RangeSet, SegmentNumber, Seq, SiteId, StreamId, TimeRange, UnixMicros, proto,
};

use super::writer::EntryWriter;
use crate::coverage::{GapEntry, PrunedFootage, RecordedSegment, StreamHistory, Tombstone};

/// An entry at which a recording begins, whatever the state of its predecessor.
pub(crate) type Border = (LedgerId, u64);

/// What [`read`] finds that has no place in a [`StreamHistory`].
pub(crate) struct Extras {
    /// The runs that are a standby's.
    pub(crate) standbys: BTreeSet<OriginId>,
    /// The entries whose footage is damaged or on a missing disk.
    pub(crate) unreadable: Vec<Tombstone>,
    pub(crate) other_devices: Vec<OtherDevicePeriod>,
}

/// Adds the recordings, gaps and deletions in `range` to `history`. Recordings are also split at `borders`.
pub(crate) fn read(
    archive: &ArchiveReader,
    (site, stream): (&SiteId, &StreamId),
    range: TimeRange,
    borders: &[Border],
    history: &mut StreamHistory,
) -> Result<Extras> {
    // The ledgers' records are read first: footage that they call deleted then has its tombstone among the extents.
    let records =
        BTreeMap::from_iter(archive.map_stream_ledgers((site, stream), |ledger, record| {
            Some((ledger.origin, LedgerState::of(record)))
        }));
    let mut footage: BTreeMap<OriginId, Vec<_>> = BTreeMap::new();
    let mut other_devices = Vec::new();
    let mut add = |origin: OriginId, extent: Extent| {
        let Some(record) = records.get(&origin) else { return };
        match extent.kind {
            Some(ExtentKind::Segments(number)) if !extent.pruned => {
                let other = extent.other_device.as_deref();
                other_devices
                    .extend(other.map(|other| OtherDevicePeriod::of(other, extent.start(), extent.end())));
                footage.entry(origin).or_default().push((SegmentNumber(number), extent));
            }
            _ => add_extent(history, LedgerId { origin, stream: stream.clone() }, record, extent),
        }
    };
    if records.values().all(|record| record.has_extents) {
        archive.visit_extents((site, stream), range, &mut add)?;
    } else {
        archive
            .entries_as_extents((site, stream), range)?
            .into_iter()
            .for_each(|(origin, extent)| add(origin, extent));
    }
    join_expired(history);
    let mut unreadable = Vec::new();
    for (origin, extents) in footage {
        let ledger = LedgerId { origin, stream: stream.clone() };
        let Some(record) = records[&origin].record.as_deref() else { continue };
        let mut boundaries = boundaries(&ledger, record, history);
        boundaries.extend(borders.iter().filter(|(its_ledger, _)| *its_ledger == ledger).map(|(_, seq)| seq));
        let seqs = record.damaged().union(&record.away());
        if !seqs.is_empty() {
            let ledger = ledger.clone();
            let cause = proto::GapCause::Unspecified;
            unreadable.push(Tombstone {
                ledger,
                seqs,
                start: range.start,
                end: range.end,
                cause,
                by_hub: false,
            });
        }
        let mut splitter = ExtentSplitter { archive, ledger, record, boundaries, pruned: record.pruned() };
        history.recordings.extend(splitter.split_all(&extents, range)?);
    }
    let standbys = records.into_iter().filter(|(_, record)| record.by_standby).map(|(origin, _)| origin);
    Ok(Extras { standbys: standbys.collect(), unreadable, other_devices })
}

/// Adds what is known of pruned entries to a history that was read from the remaining ones.
pub(crate) fn add_pruned(
    archive: &ArchiveReader,
    (site, stream): (&SiteId, &StreamId),
    range: TimeRange,
    history: &mut StreamHistory,
) -> Result<()> {
    for (origin, extent) in
        archive.extents((site, stream), range)?.into_iter().filter(|(_, extent)| extent.pruned)
    {
        let ledger = LedgerId { origin, stream: stream.clone() };
        if let Some(record) = archive.ledger(&ledger) {
            add_extent(history, ledger, &LedgerState::of(&record), extent);
        }
    }
    join_expired(history);
    history.card_gaps.sort_by_key(|gap| gap.start);
    Ok(())
}

/// What a timeline needs of a ledger's record. It needs little of the many runs of past years, whose entries are pruned.
struct LedgerState {
    /// Whether extents describe all of the ledger's entries.
    has_extents: bool,
    by_site: bool,
    by_standby: bool,
    /// Whether this machine has written the ledger as a standby or partner.
    is_recorded_here: bool,
    acked_ranges: Vec<proto::Range>,
    /// The whole record, or `None` if all entries are pruned.
    record: Option<Box<LedgerRecord>>,
}

impl LedgerState {
    fn of(record: &LedgerRecord) -> Self {
        Self {
            has_extents: record.has_extents(),
            by_site: record.is_recorded_by_site(),
            by_standby: record.is_recorded_by_standby(),
            is_recorded_here: record.is_from_local_standby(),
            acked_ranges: record.acked_ranges.clone(),
            record: (!record.is_wholly_pruned()).then(|| Box::new(record.clone())),
        }
    }
}

/// Adds an extent to the history: a gap, a deletion, or segments that are pruned.
fn add_extent(history: &mut StreamHistory, ledger: LedgerId, record: &LedgerState, extent: Extent) {
    let seqs = extent.seqs();
    let start = extent.start();
    let end = extent.end();
    let by_site = record.by_site;
    let writer = EntryWriter::of(ledger.origin, record.is_recorded_here);
    match extent.kind {
        Some(ExtentKind::Segments(_)) => {
            let acked = in_ranges(&record.acked_ranges, Seq(seqs.start));
            history.pruned.push(PrunedFootage { ledger, seqs, start, end, acked, by_site });
        }
        Some(ExtentKind::Gap(gap)) => {
            writer.add_gap(history, GapEntry { start, end, cause: gap.cause(), detail: gap.detail, by_site });
        }
        Some(ExtentKind::Deletion(deleted)) => {
            // Nearly every deletion is of this stream, whose name needn't be parsed again.
            let of_stream = deleted.ledger.as_ref().filter(|named| named.stream == ledger.stream.as_str());
            let named = match of_stream {
                Some(named) => {
                    OriginId::from_bytes(&named.origin).map(|origin| LedgerId { origin, ..ledger })
                }
                None => LedgerId::from_proto(deleted.ledger.as_ref()),
            };
            let Ok(ledger) = named else { return };
            let seqs = RangeSet::from_proto(&deleted.seqs);
            let cause = deleted.cause();
            writer.add_tombstone(history, Tombstone { ledger, seqs, start, end, cause, by_hub: !by_site });
        }
        None => {}
    }
}

/// Joins pruned footage that continues other footage, so that a year costs no more than its outages. Footage that was lost stays
/// apart, since the times of such a deletion may span footage that it doesn't name.
fn join_expired(history: &mut StreamHistory) {
    let mut lost = BTreeMap::<&LedgerId, RangeSet>::new();
    for gone in history.gone.iter().filter(|gone| gone.cause != proto::GapCause::Expired) {
        let all = lost.entry(&gone.ledger).or_default();
        gone.seqs.iter().for_each(|seqs| all.insert(seqs));
    }
    let is_lost = |footage: &PrunedFootage| {
        lost.get(&footage.ledger).is_some_and(|lost| lost.contains(footage.seqs.end.saturating_sub(1)))
    };
    history.pruned.dedup_by(|next, last| {
        let continues = last.end == next.start
            && last.seqs.end <= next.seqs.start
            && last.acked == next.acked
            && last.ledger == next.ledger
            && !is_lost(last)
            && !is_lost(next);
        if continues {
            last.end = next.end;
            last.seqs.end = next.seqs.end;
        }
        continues
    });
}

/// Returns the seqs of the entries whose state may differ from that of their predecessor.
fn boundaries(ledger: &LedgerId, record: &LedgerRecord, history: &StreamHistory) -> BTreeSet<u64> {
    let LedgerRecord { present_ranges, damaged_ranges, away_ranges, acked_ranges, gone_ranges, .. } = record;
    let states =
        [present_ranges, damaged_ranges, away_ranges, acked_ranges, gone_ranges].into_iter().flatten();
    let tombstones = history.gone.iter().chain(&history.gone_at_partner);
    let deleted = tombstones
        .filter(|tombstone| tombstone.ledger == *ledger)
        .flat_map(|tombstone| tombstone.seqs.iter());
    let ranges = states.map(|range| range.start..range.end).chain(deleted);
    ranges.flat_map(|range| [range.start, range.end]).chain([record.next]).collect()
}

/// Splits the extents of one ledger where the state of their segments changes, reading one entry for each change.
struct ExtentSplitter<'a> {
    archive: &'a ArchiveReader,
    ledger: LedgerId,
    record: &'a LedgerRecord,
    boundaries: BTreeSet<u64>,
    /// The entries that are pruned. They are skipped, since they have extents of their own.
    pruned: RangeSet,
}

/// A segment at which an extent is split, or with which it begins.
#[derive(Clone, Copy)]
struct SegmentAt {
    seq: Seq,
    number: SegmentNumber,
    start: UnixMicros,
    end: UnixMicros,
}

impl ExtentSplitter<'_> {
    /// Returns the recordings of all extents, each of which comes with the number of its first segment. It starts again if it
    /// fails after more entries were pruned.
    fn split_all(
        &mut self,
        extents: &[(SegmentNumber, Extent)],
        range: TimeRange,
    ) -> Result<Vec<RecordedSegment>> {
        loop {
            let mut recordings = Vec::new();
            let split = extents
                .iter()
                .try_for_each(|(first, extent)| self.split(extent, *first, range, &mut recordings));
            let Err(error) = split else { return Ok(recordings) };
            // Entries may have been pruned since the record was read.
            let pruned = self.archive.pruned_by_now(&self.ledger)?;
            if pruned == self.pruned {
                return Err(error);
            }
            self.pruned = pruned;
        }
    }

    /// Adds the recordings of one extent that reach into `range`. `first` is the number of the extent's first segment.
    fn split(
        &self,
        extent: &Extent,
        first: SegmentNumber,
        range: TimeRange,
        recordings: &mut Vec<RecordedSegment>,
    ) -> Result<()> {
        for part in RangeSet::from(extent.seqs()).difference(&self.pruned).iter() {
            let mut next = match part.start == extent.first_seq {
                true => Some(SegmentAt {
                    seq: Seq(part.start),
                    number: first,
                    start: extent.start(),
                    end: extent.end(),
                }),
                false => self.first_segment(part.clone())?,
            };
            let last =
                (part.end <= extent.last_seq).then(|| self.first_segment(part.clone().rev())).transpose()?;
            let part_end = last.flatten().map_or(extent.end(), |last| last.end);
            // The extent may have grown since the record was read.
            while let Some(SegmentAt { seq, number, start, .. }) =
                next.filter(|next| next.seq.0 < self.record.next && next.start < range.end)
            {
                let boundary = self.boundaries.range(seq.0 + 1..).next();
                next = boundary.map(|seq| self.first_segment(*seq..part.end)).transpose()?.flatten();
                let end = next.map_or(part_end, |next| next.start);
                if end > range.start || start >= range.start {
                    recordings.push(self.recording(seq, number, TimeRange::new(start, end)));
                }
            }
        }
        Ok(())
    }

    /// Returns the first of these entries that is a segment. It fails if it meets an entry that is missing.
    fn first_segment(&self, seqs: impl Iterator<Item = u64>) -> Result<Option<SegmentAt>> {
        for seq in seqs.map(Seq) {
            let missing =
                || ArchiveError::Damaged(format!("{} entry {seq}", self.ledger), "it is missing".into());
            if let Some(segment) = self.archive.entry(&self.ledger, seq)?.ok_or_else(missing)?.segment() {
                let start = UnixMicros(segment.start_us);
                let end = UnixMicros(segment.end_us);
                return Ok(Some(SegmentAt { seq, number: SegmentNumber(segment.number), start, end }));
            }
        }
        Ok(None)
    }

    /// Makes a recording that covers `time` and has the state of its first segment, whose entry is `seq`.
    fn recording(&self, seq: Seq, segment: SegmentNumber, time: TimeRange) -> RecordedSegment {
        let record = self.record;
        let present = in_ranges(&record.present_ranges, seq);
        let damaged = in_ranges(&record.damaged_ranges, seq);
        let gone = in_ranges(&record.gone_ranges, seq);
        RecordedSegment {
            ledger: self.ledger.clone(),
            seq,
            segment,
            start: time.start,
            end: time.end,
            present,
            damaged,
            gone,
            away: in_ranges(&record.away_ranges, seq),
            acked: in_ranges(&record.acked_ranges, seq),
            missing: record.ended && !present && !damaged && !gone,
            by_site: record.is_recorded_by_site(),
            // These two fields only choose among recordings with the same state.
            received: None,
            clock_checked: true,
        }
    }
}
