//! Finds times without footage quickly. A [query](super::query) tells what is there instead, and why.

use std::collections::BTreeMap;
use std::ops::Range;

use wire::{OriginId, RangeSet, SiteId, StreamId, UnixMicros};

use super::index::SegmentRow;
use super::{Archive, Result};

/// What counts as footage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FootageFilter {
    /// Segments whose footage is here.
    Held,
    /// In a vault: also segments that will arrive or stay at their site.
    HeldOrAtSite,
}

impl Archive {
    /// The times in `from..to` without footage of a stream, in order. They may include times with footage,
    /// but no time without footage is omitted.
    pub fn times_without_footage(
        &self,
        site: &SiteId,
        stream: &StreamId,
        (from, to): (UnixMicros, UnixMicros),
        footage: FootageFilter,
    ) -> Result<Vec<(UnixMicros, UnixMicros)>> {
        let mut segments = Segments::new(self, site, stream, footage);
        let (mut holes, mut covered) = (Vec::new(), from);
        self.inner.index.walk_segments(site, stream, (from, to), |row| {
            if segments.contains(&row) {
                if row.start > covered {
                    holes.push((covered, row.start));
                }
                covered = covered.max(row.end);
            }
        })?;
        if covered < to {
            holes.push((covered, to));
        }
        Ok(holes)
    }
}

/// The segments of a stream that count as footage.
struct Segments {
    ranges: BTreeMap<OriginId, Vec<Range<u64>>>,
    /// The range of the last lookup, which usually contains the next segment, too.
    last: Option<(OriginId, Range<u64>)>,
}

impl Segments {
    fn new(archive: &Archive, site: &SiteId, stream: &StreamId, footage: FootageFilter) -> Self {
        let ranges = archive.map_ledgers(|ledger, record| {
            let ranges = || match footage {
                FootageFilter::Held => record.held().iter().collect(),
                FootageFilter::HeldOrAtSite => {
                    let lost = record.gone().union(&record.damaged());
                    RangeSet::from(0..record.next).difference(&lost).iter().collect()
                }
            };
            (ledger.stream == *stream && record.site == site.as_str()).then(|| (ledger.origin, ranges()))
        });
        Self { ranges: ranges.into_iter().collect(), last: None }
    }

    fn contains(&mut self, row: &SegmentRow) -> bool {
        if self.last.as_ref().is_some_and(|(of, range)| *of == row.origin && range.contains(&row.seq.0)) {
            return true;
        }
        let ranges = self.ranges.get(&row.origin).into_iter().flatten();
        self.last = ranges
            .into_iter()
            .find(|range| range.contains(&row.seq.0))
            .map(|range| (row.origin, range.clone()));
        self.last.is_some()
    }
}

#[cfg(test)]
mod tests;
