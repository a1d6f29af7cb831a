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
    /// Whether this archive has the footage.
    pub present: bool,
    /// Whether the footage was here, but is damaged.
    pub damaged: bool,
    /// Whether the footage is on a missing disk.
    pub away: bool,
    /// Whether the vault has acknowledged the entry. This is meant for a site.
    pub acked: bool,
    /// Whether the hub has the footage, but not this archive: the ledger has ended, and the footage is neither present, damaged nor gone.
    pub missing: bool,
    /// Whether the footage won't arrive here any more.
    pub gone: bool,
    /// When this archive learned of the entry.
    pub received: Option<UnixMicros>,
    /// Whether the entry was written by the site's own recorder, and not by a standby.
    pub by_site: bool,
}

impl StoredEntry {
    pub fn time(&self) -> TimeRange {
        TimeRange::new(self.start, self.end)
    }
}

/// Returns the entries of a stream in a range of time, each with the state that its ledger has for it.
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
    for stored in &mut found {
        if let Some(record) = ledgers.get(&stored.ledger) {
            stored.present = in_ranges(&record.present_ranges, stored.seq);
            stored.damaged = in_ranges(&record.damaged_ranges, stored.seq);
            stored.away = in_ranges(&record.away_ranges, stored.seq);
            stored.acked = in_ranges(&record.acked_ranges, stored.seq);
            stored.gone = in_ranges(&record.gone_ranges, stored.seq);
            stored.by_site = record.is_recorded_by_site();
            stored.missing = record.ended && !stored.present && !stored.damaged && !stored.gone;
        }
    }
    Ok(found)
}

/// Long ranges are queried in pieces of this length, to limit memory use.
const PIECE: Duration = Duration::from_secs(12 * 3600);

impl ArchiveReader {
    /// Returns the seq and the entry of a segment, or `None` unless its footage is present.
    pub fn present_segment(&self, ledger: &LedgerId, number: SegmentNumber) -> Result<Option<(Seq, Entry)>> {
        let Some(seq) = self.seq_of(ledger, number)?.filter(|seq| self.is_present(ledger, *seq)) else {
            return Ok(None);
        };
        Ok(self.entry(ledger, seq)?.map(|entry| (seq, entry)))
    }

    /// Queries a range in pieces, and passes the entries of each to `take`. An entry that extends over the end of a piece is only
    /// passed with the piece in which it begins.
    pub fn query_in_chunks(
        &self,
        (site, stream): (&SiteId, &StreamId),
        range: TimeRange,
        mut take: impl FnMut(Vec<StoredEntry>),
    ) -> Result<()> {
        let mut from = range.start;
        while from < range.end {
            let until = range.end.min(from + PIECE);
            let mut piece = self.query(site, stream, TimeRange::new(from, until))?;
            piece.retain(|stored| from == range.start || stored.start >= from);
            take(piece);
            from = until;
        }
        Ok(())
    }

    /// Returns the extents of a stream in a range, each with the origin of its ledger. They are complete only for ledgers that
    /// [have extents](super::LedgerRecord::has_extents).
    pub fn extents(&self, stream: (&SiteId, &StreamId), range: TimeRange) -> Result<Vec<(OriginId, Extent)>> {
        self.inner.index.extents(stream, range)
    }

    /// Calls `visit` with each of [`Self::extents`], without collecting them.
    pub fn visit_extents(
        &self,
        stream: (&SiteId, &StreamId),
        range: TimeRange,
        visit: &mut dyn FnMut(OriginId, Extent),
    ) -> Result<()> {
        self.inner.index.visit_extents(stream, range, visit)
    }

    /// Returns one extent for each remaining entry, and the extents of pruned entries. Unlike [`Self::extents`], it is slow but works
    /// for any ledger.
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

/// Returns whether one of the ranges contains `seq`. They must be in order, as in a ledger's record.
pub fn in_ranges(ranges: &[wire::proto::Range], seq: Seq) -> bool {
    ranges.get(ranges.partition_point(|range| range.end <= seq.0)).is_some_and(|range| range.start <= seq.0)
}

/// Returns the time that an entry covers, if it belongs on the timeline.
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
