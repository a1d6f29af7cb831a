//! Extends ranges of time by the footage without which their first pictures can't be decoded. See [`media::lead_in`].

use std::collections::BTreeSet;

use media::FRAGMENTS_MAX;
use media::lead_in::{Continuation, HOLE_MAX};
use wire::{LedgerId, SegmentNumber, SiteId, StreamId, TimeRange, UnixMicros};

use super::index::Index;
use super::{ArchiveReader, Result};

impl ArchiveReader {
    /// Returns the range, extended back to the segment with the keyframe that a stream needs at its start. It goes by the entries,
    /// wherever their footage is.
    pub fn with_lead_in(&self, (site, stream): (&SiteId, &StreamId), range: TimeRange) -> Result<TimeRange> {
        if !range.start.is_plausible() {
            return Ok(range);
        }
        let find = |ledger: &LedgerId, number: SegmentNumber| -> Result<_> {
            // An entry may name any ledger as the one that it was recovered from.
            let is_own = self.map_ledger(ledger, |record| record.site == site.as_str()) == Some(true);
            let Some(seq) = self.seq_of(ledger, number)?.filter(|_| is_own) else { return Ok(None) };
            Ok(self.entry(ledger, seq)?.map(|entry| (seq, entry)))
        };
        let mut start = range.start;
        for stored in
            self.query(site, stream, TimeRange::new(range.start, range.end.min(range.start + HOLE_MAX)))?
        {
            let mut fragments = stored.entry.segment().into_iter().flat_map(|segment| &segment.fragments);
            if !fragments.any(|fragment| fragment.key && fragment.start_us <= range.start.0)
                && let Some(continuation) = Continuation::of(&stored.ledger, &stored.entry)
                && let Some(first) = continuation.lead_in(find)?.first()
            {
                start = start.min(UnixMicros(first.segment.start_us));
            }
        }
        Ok(TimeRange::new(start, range.end))
    }

    /// Does the same for all streams of the cameras that `is_wanted` accepts by their names.
    pub fn with_lead_in_of_cameras(
        &self,
        site: &SiteId,
        is_wanted: impl Fn(&str) -> bool,
        range: TimeRange,
    ) -> Result<TimeRange> {
        let streams = self.map_site_ledgers(site, |ledger, _| {
            is_wanted(ledger.stream.camera()).then(|| ledger.stream.clone())
        });
        BTreeSet::from_iter(streams)
            .iter()
            .try_fold(range, |all, stream| Ok(all.hull(self.with_lead_in((site, stream), range)?)))
    }

    /// Returns a segment's own `end`, or that of the last one in its ledger that needs it as a lead-in.
    pub fn needed_until(
        &self,
        ledger: &LedgerId,
        number: SegmentNumber,
        end: UnixMicros,
    ) -> Result<UnixMicros> {
        self.inner.index.needed_until(ledger, number, end)
    }
}

impl Index {
    /// See [`ArchiveReader::needed_until`].
    pub(super) fn needed_until(
        &self,
        ledger: &LedgerId,
        number: SegmentNumber,
        mut end: UnixMicros,
    ) -> Result<UnixMicros> {
        for number in (number.0..u64::MAX).skip(1).take(FRAGMENTS_MAX) {
            let Some(seq) = self.seq_of(ledger, SegmentNumber(number))? else { break };
            let entry =
                self.entry(ledger, seq)?.filter(|(_, entry)| Continuation::of(ledger, entry).is_some());
            let Some(next) = entry.as_ref().and_then(|(_, entry)| entry.segment()) else { break };
            end = end.max(UnixMicros(next.end_us));
        }
        Ok(end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Archive;
    use crate::fixtures::{ledger, open_ledger, record_rare_keyframes, site};

    const S: i64 = 1_000_000;

    #[test]
    fn footage_is_needed_from_its_keyframe_to_the_next() {
        let dir = tempfile::tempdir().unwrap();
        let archive = Archive::open(dir.path()).unwrap();
        open_ledger(&archive, &ledger(1));
        record_rare_keyframes(&archive, &ledger(1));
        let start_for = |at_s: i64| {
            let range = TimeRange::from_micros(at_s * S, 170 * S);
            archive.with_lead_in((&site(), &ledger(1).stream), range).unwrap().start.0 / S
        };
        assert_eq!([10, 30, 89, 90, 100, 160].map(start_for), [10, 0, 0, 90, 100, 90]);
        let end_for = |number| {
            let (_, entry) = archive.present_segment(&ledger(1), SegmentNumber(number)).unwrap().unwrap();
            let end = UnixMicros(entry.segment().unwrap().end_us);
            archive.needed_until(&ledger(1), SegmentNumber(number), end).unwrap().0 / S
        };
        assert_eq!([0, 2, 3].map(end_for), [90, 90, 179]);
    }
}
