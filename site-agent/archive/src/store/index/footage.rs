//! Queries that only need the time index: a day of a stream has thousands of segments, and their entries
//! are ten times as large as these rows.

use rocksdb::ReadOptions;
use wire::{LedgerId, OriginId, Seq, SiteId, StreamId, UnixMicros};

use super::{Index, from_ordered, long_entries, number, ordered, time_prefix};
use crate::store::{ArchiveError, Result, read_counts};

/// A segment's row in the time index.
pub(crate) struct SegmentRow {
    pub(crate) origin: OriginId,
    pub(crate) seq: Seq,
    pub(crate) start: UnixMicros,
    pub(crate) end: UnixMicros,
}

impl Index {
    /// Calls `visit` for the segments of a stream that overlap with `from..to`, ordered by start. Unusually
    /// long segments may be omitted. Doesn't replace other data in the cache.
    pub(crate) fn walk_segments(
        &self,
        site: &SiteId,
        stream: &StreamId,
        (from, to): (UnixMicros, UnixMicros),
        mut visit: impl FnMut(SegmentRow),
    ) -> Result<()> {
        let Some((usual, earliest)) = long_entries::reaching(from).next() else { return Ok(()) };
        let prefix = time_prefix(usual, site, stream);
        let mut options = ReadOptions::default();
        options.fill_cache(false);
        options.set_iterate_upper_bound([prefix.as_slice(), &ordered(to)].concat());
        let mut rows = self.db.raw_iterator_cf_opt(self.family("times"), options);
        rows.seek([prefix.as_slice(), &ordered(earliest)].concat());
        while let Some((key, value)) = rows.item() {
            read_counts::row_read();
            let rest = key.strip_prefix(prefix.as_slice()).and_then(|rest| rest.first_chunk::<32>());
            let origin = rest.and_then(|rest| OriginId::from_bytes(&rest[8..24]).ok());
            let Some((rest, origin)) = rest.zip(origin) else {
                return Err(ArchiveError::Damaged("time index".into(), format!("key {key:02x?}")));
            };
            let (start, end) = (from_ordered(&rest[..8]), from_ordered(value));
            let row = SegmentRow { origin, seq: Seq(number(&rest[24..])), start, end };
            if end > from && self.is_segment(stream, &row, value.get(16))? {
                visit(row);
            }
            rows.next();
        }
        rows.status().map_err(|source| self.error(source))
    }

    /// Early versions didn't store this in the row.
    fn is_segment(&self, stream: &StreamId, row: &SegmentRow, noted: Option<&u8>) -> Result<bool> {
        if let Some(noted) = noted {
            return Ok(*noted == 1);
        }
        let ledger = LedgerId { origin: row.origin, stream: stream.clone() };
        Ok(self.entry(&ledger, row.seq)?.is_some_and(|(_, entry)| entry.segment().is_some()))
    }
}
