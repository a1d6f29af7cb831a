//! What is owed of the streams that are sent around events: as time, and as entries.

use std::collections::BTreeMap;
use std::sync::Arc;

use archive::{ArchiveReader, Result};
use wire::session::site::OwedEntries;
use wire::{LedgerId, RangeSet, Seq, SiteId, StreamId, TimeRange, UnixMicros};

use super::rule::Period;

/// A segment is owed as a whole if it touches an owed time, and so are those back to the keyframe that it needs.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct OwedFootage {
    pub entries: OwedEntries,
    /// In microseconds.
    times: BTreeMap<StreamId, Arc<RangeSet>>,
    /// Streams without a working detector: everything from then on.
    live_since: BTreeMap<StreamId, UnixMicros>,
}

/// Footage is looked for in this archive.
#[derive(Clone, Copy)]
pub(super) struct StreamOf<'a> {
    pub(super) archive: &'a ArchiveReader,
    pub(super) site: &'a SiteId,
    pub(super) stream: &'a StreamId,
}

impl OwedFootage {
    pub(crate) fn touches(&self, stream: &StreamId, footage: Period) -> bool {
        let micros = footage.micros();
        // The latest times come first, where the footage that is asked about usually is.
        let is_touched = |times: &Arc<RangeSet>| {
            times.iter().rev().take_while(|time| micros.start < time.end).any(|time| time.start < micros.end)
        };
        self.live_since.get(stream).is_some_and(|since| *since <= footage.to)
            || self.times.get(stream).is_some_and(is_touched)
    }

    /// Returns whether any footage of that time is here.
    pub(super) fn add(&mut self, of: StreamOf<'_>, period: Period) -> Result<bool> {
        let to = period.to + std::time::Duration::from_micros(1);
        let is_here = self.add_entries(of, TimeRange::new(period.from, to))?;
        Arc::make_mut(self.times.entry(of.stream.clone()).or_default()).insert(period.micros());
        Ok(is_here)
    }

    /// Owes the segments that are here of a range and of its lead-in. Returns whether there are any.
    pub(super) fn add_entries(&mut self, of: StreamOf<'_>, range: TimeRange) -> Result<bool> {
        let mut previous = BTreeMap::<LedgerId, (u64, Seq)>::new();
        let mut is_here = false;
        let range = of.archive.with_lead_in((of.site, of.stream), range)?;
        of.archive.query_in_chunks((of.site, of.stream), range, |found| {
            for one in found.iter().filter(|one| one.by_site && one.present) {
                let Some(segment) = one.entry.segment() else { continue };
                let before = previous.insert(one.ledger.clone(), (segment.number, one.seq));
                // With the entries between two segments, which keeps the number of ranges low.
                let first =
                    before.filter(|(number, _)| number + 1 == segment.number).map_or(one.seq, |(_, seq)| seq);
                self.entries.insert(&one.ledger, first.0..one.seq.0 + 1);
                is_here = true;
            }
        })?;
        Ok(is_here)
    }

    /// Returns whether that is news.
    pub(super) fn set_live_since(&mut self, stream: &StreamId, since: Option<UnixMicros>) -> bool {
        since
            != match since {
                Some(since) => self.live_since.insert(stream.clone(), since),
                None => self.live_since.remove(stream),
            }
    }

    pub(crate) fn without_detector(&self) -> impl Iterator<Item = &StreamId> {
        self.live_since.keys()
    }
}
