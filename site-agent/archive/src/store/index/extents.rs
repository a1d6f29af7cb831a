//! The rows of [extents](crate::store::extent).

use prost::Message;
use rocksdb::ReadOptions;
use wire::{LedgerId, OriginId, SiteId, StreamId, TimeRange, UnixMicros};

use super::{Batch, Index, long_entries, ordered, time_prefix};
use crate::store::extent::{Extent, ExtentKind, LENGTH_MAX};
use crate::store::{ArchiveError, Result, read_counts};

/// Prefix in `meta`, followed by site, stream, magnitude, start, origin and first seq. Those of pruned entries end with
/// a letter for their kind: in a piece that was cut, several may have the same first seq.
const EXTENT: &[u8] = b"extent/";

impl Index {
    /// The row that [`Self::put_extent`] would replace.
    pub(crate) fn stored_extent(
        &self,
        site: &SiteId,
        ledger: &LedgerId,
        extent: &Extent,
    ) -> Result<Option<Extent>> {
        let row = self.get("meta", &extent_key(site, ledger, extent))?;
        let damaged =
            |error: prost::DecodeError| ArchiveError::Damaged("an extent".into(), error.to_string());
        row.map(|row| Extent::decode(&*row).map_err(damaged)).transpose()
    }

    /// The extents of a stream that overlap with `from..to`.
    pub(crate) fn extents(
        &self,
        stream: (&SiteId, &StreamId),
        range: TimeRange,
    ) -> Result<Vec<(OriginId, Extent)>> {
        let mut found = Vec::new();
        self.visit_extents(stream, range, &mut |origin, extent| found.push((origin, extent)))?;
        Ok(found)
    }

    /// Calls `visit` with each of them.
    pub(crate) fn visit_extents(
        &self,
        (site, stream): (&SiteId, &StreamId),
        range: TimeRange,
        visit: &mut dyn FnMut(OriginId, Extent),
    ) -> Result<()> {
        let mut options = ReadOptions::default();
        options.set_iterate_upper_bound(time_key(site, stream, u8::MAX, range.end));
        let mut rows = self.db.raw_iterator_cf_opt(self.family("meta"), options);
        for (magnitude, earliest) in long_entries::earliest_starts(range.start).skip(magnitude_min().into()) {
            let end = time_key(site, stream, magnitude, range.end);
            rows.seek(time_key(site, stream, magnitude, earliest));
            while let Some((key, value)) = rows.item().filter(|(key, _)| *key < end.as_slice()) {
                read_counts::row_read();
                let origin = key.get(end.len()..end.len() + 16).and_then(|id| OriginId::from_bytes(id).ok());
                let damaged = || ArchiveError::Damaged("an extent".into(), format!("key {key:02x?}"));
                let (origin, extent) = origin.zip(Extent::decode(value).ok()).ok_or_else(damaged)?;
                if extent.end() > range.start || extent.start() >= range.start {
                    visit(origin, extent);
                }
                rows.next();
            }
            rows.status().map_err(|source| self.error(source))?;
        }
        Ok(())
    }
}

impl Batch {
    /// An extent that has grown replaces its earlier row.
    pub(crate) fn put_extent(&mut self, site: &SiteId, ledger: &LedgerId, extent: &Extent) {
        self.put("meta", extent_key(site, ledger, extent), extent.encode_to_vec());
    }

    pub(crate) fn remove_extent(&mut self, site: &SiteId, ledger: &LedgerId, extent: &Extent) {
        self.delete("meta", extent_key(site, ledger, extent));
    }
}

fn extent_key(site: &SiteId, ledger: &LedgerId, extent: &Extent) -> Vec<u8> {
    let magnitude = long_entries::magnitude(extent.start(), extent.end()).max(magnitude_min());
    let mut key = time_key(site, &ledger.stream, magnitude, extent.start());
    key.extend(ledger.origin.0);
    key.extend(extent.first_seq.to_be_bytes());
    key.extend(extent.kind.as_ref().filter(|_| extent.pruned).map(|kind| match kind {
        ExtentKind::Segments(_) => b's',
        ExtentKind::Gap(_) => b'g',
        ExtentKind::Deletion(_) => b'd',
    }));
    key
}

/// That of a fully grown extent, so that growing never changes a key.
fn magnitude_min() -> u8 {
    long_entries::magnitude(UnixMicros(0), UnixMicros(0) + LENGTH_MAX)
}

fn time_key(site: &SiteId, stream: &StreamId, magnitude: u8, at: UnixMicros) -> Vec<u8> {
    [EXTENT, &time_prefix(0, site, stream), &[magnitude], &ordered(at)].concat()
}
