//! Queries for a range of time.

use std::time::Duration;

use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::{LedgerId, OriginId, SegmentNumber, Seq, SiteId, StreamId, TimeRange, UnixMicros};

use super::extent::Extent;
use super::{ArchiveReader, Inner, Result};

/// An entry about a stream, with its state in this archive.
#[derive(Clone, Debug)]
pub struct StoredEntry {
    pub ledger: LedgerId,
    pub seq: Seq,
    pub start: UnixMicros,
    pub end: UnixMicros,
    pub entry: Entry,
    /// Is the footage here?
    pub present: bool,
    /// Was the footage here, but is damaged?
    pub damaged: bool,
    /// Is it on a missing disk?
    pub away: bool,
    /// At a site: has the vault acknowledged it?
    pub acked: bool,
    /// Does the hub have the footage, but not this archive?
    pub missing: bool,
    /// The footage won't arrive here any more.
    pub gone: bool,
    /// When this archive learned of it.
    pub received: Option<UnixMicros>,
    /// Written by the site's own recorder, not by a standby.
    pub by_site: bool,
}

impl StoredEntry {
    pub fn time(&self) -> TimeRange {
        TimeRange::new(self.start, self.end)
    }
}

pub(super) fn query(
    inner: &Inner,
    site: &SiteId,
    stream: &StreamId,
    range: TimeRange,
) -> Result<Vec<StoredEntry>> {
    let mut found = Vec::new();
    for span in inner.index.spans(site, stream, range)? {
        let Some((_, entry)) = inner.index.entry(&span.ledger, span.seq)? else { continue };
        found.push(StoredEntry {
            ledger: span.ledger,
            seq: span.seq,
            start: span.start,
            end: span.end,
            entry,
            present: false,
            damaged: false,
            away: false,
            acked: false,
            missing: false,
            gone: false,
            received: span.received,
            by_site: false,
        });
    }
    let ledgers = inner.ledgers.read();
    for located in &mut found {
        if let Some(record) = ledgers.get(&located.ledger) {
            located.present = in_ranges(&record.present_ranges, located.seq);
            located.damaged = in_ranges(&record.damaged_ranges, located.seq);
            located.away = in_ranges(&record.away_ranges, located.seq);
            located.acked = in_ranges(&record.acked_ranges, located.seq);
            located.gone = in_ranges(&record.gone_ranges, located.seq);
            located.by_site = record.is_recorded_by_site();
            located.missing = record.ended && !located.present && !located.damaged && !located.gone;
        }
    }
    Ok(found)
}

/// Long ranges are queried in pieces of this length, to limit memory use.
const PIECE: Duration = Duration::from_secs(12 * 3600);

impl ArchiveReader {
    /// The entry of a segment whose file is here.
    pub fn present_segment(&self, ledger: &LedgerId, number: SegmentNumber) -> Result<Option<(Seq, Entry)>> {
        let Some(seq) = self.seq_of(ledger, number)?.filter(|seq| self.is_present(ledger, *seq)) else {
            return Ok(None);
        };
        Ok(self.entry(ledger, seq)?.map(|entry| (seq, entry)))
    }

    /// Queries a range in pieces. An entry that extends over the end of a piece is only returned with the
    /// piece in which it begins.
    pub fn query_in_chunks(
        &self,
        (site, stream): (&SiteId, &StreamId),
        range: TimeRange,
        mut take: impl FnMut(Vec<StoredEntry>),
    ) -> Result<()> {
        let mut asked = range.start;
        while asked < range.end {
            let until = range.end.min(asked + PIECE);
            let mut piece = self.query(site, stream, TimeRange::new(asked, until))?;
            piece.retain(|one| asked == range.start || one.start >= asked);
            take(piece);
            asked = until;
        }
        Ok(())
    }

    /// Complete only for ledgers that [have extents](super::LedgerRecord::has_extents).
    pub fn extents(&self, stream: (&SiteId, &StreamId), range: TimeRange) -> Result<Vec<(OriginId, Extent)>> {
        self.inner.index.extents(stream, range)
    }

    /// One extent for each remaining entry, which is slow but works for any ledger.
    pub fn entries_as_extents(
        &self,
        stream: (&SiteId, &StreamId),
        range: TimeRange,
    ) -> Result<Vec<(OriginId, Extent)>> {
        let extent =
            |stored: &StoredEntry| Some((stored.ledger.origin, Extent::of(stored.seq, &stored.entry)?));
        let mut extents = Vec::new();
        self.query_in_chunks(stream, range, |piece| extents.extend(piece.iter().filter_map(extent)))?;
        extents.extend(self.extents(stream, range)?.into_iter().filter(|(_, extent)| extent.pruned));
        Ok(extents)
    }
}

/// The ranges must be in order, as in a ledger's record.
pub fn in_ranges(ranges: &[wire::proto::Range], seq: Seq) -> bool {
    ranges.get(ranges.partition_point(|range| range.end <= seq.0)).is_some_and(|range| range.start <= seq.0)
}

/// The time that an entry covers, if it belongs on the timeline.
pub fn span_of(entry: &Entry) -> Option<TimeRange> {
    let (start, end) = match entry.kind()? {
        Kind::Segment(segment) => (segment.start_us, segment.end_us),
        Kind::Gap(gap) => (gap.start_us, gap.end_us),
        Kind::Tombstone(gone) => (gone.start_us, gone.end_us),
        Kind::Event(event) => (event.at_us, event.at_us.saturating_add(1)),
        Kind::Salvage(salvage) => {
            salvage.segment.as_ref().map(|segment| (segment.start_us, segment.end_us))?
        }
    };
    Some(TimeRange::from_micros(start, end))
}
