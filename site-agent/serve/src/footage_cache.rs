//! Remembers the times for which a stream has footage, since finding them reads an index row for every segment.
//!
//! Answers are never stale. Times without footage are always looked up again, and entries never change, so a remembered time
//! can only become wrong when a ledger loses a segment. Each lookup checks for that first.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};

use archive::{Archive, FootageFilter, Result};
use wire::{LedgerId, RangeSet, SiteId, StreamId, UnixMicros};

/// Further streams are not cached.
const STREAMS_MAX: usize = 50_000;
/// Of one stream; the newest are kept.
const PERIODS_MAX: usize = 256;
/// Shorter periods are read faster than they are skipped.
const PERIOD_US_MIN: u64 = 300_000_000;
/// If a ledger has lost more entries at once, the stream is read anew.
const LOST_ENTRIES_MAX: u64 = 1024;

type Period = (UnixMicros, UnixMicros);
/// The entries that count as footage.
type Ledgers = BTreeMap<LedgerId, RangeSet>;

pub(crate) struct FootageCache {
    footage: FootageFilter,
    streams: Mutex<BTreeMap<(SiteId, StreamId), Arc<Known>>>,
}

struct Known {
    ledgers: Ledgers,
    recorded_us: RangeSet,
}

impl FootageCache {
    pub(crate) fn new(footage: FootageFilter) -> Self {
        Self { footage, streams: Mutex::default() }
    }

    /// The same as [`Archive::times_without_footage`].
    pub(crate) fn holes(
        &self,
        archive: &Archive,
        key: &(SiteId, StreamId),
        period: Period,
    ) -> Result<Vec<Period>> {
        let read = |period| archive.times_without_footage(&key.0, &key.1, period, self.footage);
        if period.0 < UnixMicros(0) {
            return read(period);
        }
        let lock = || self.streams.lock().unwrap_or_else(PoisonError::into_inner);
        let known = lock().get(key).cloned();
        let ledgers = self.ledgers(archive, key);
        let mut recorded =
            known.and_then(|known| known.still_recorded(archive, &ledgers)).unwrap_or_default();
        let mut holes = Vec::new();
        for part in RangeSet::from(micros(period)).difference(&recorded).iter() {
            holes.extend(read((UnixMicros(part.start.cast_signed()), UnixMicros(part.end.cast_signed())))?);
        }
        // Otherwise the result may rest on a segment whose loss the next lookup wouldn't notice.
        if self.ledgers(archive, key) == ledgers {
            recorded.insert(micros(period));
            holes.iter().for_each(|hole| recorded.remove(micros(*hole)));
            let long = recorded.iter().rev().filter(|part| part.end - part.start >= PERIOD_US_MIN);
            let known = Known { ledgers, recorded_us: long.take(PERIODS_MAX).collect() };
            let mut streams = lock();
            if streams.len() < STREAMS_MAX || streams.contains_key(key) {
                streams.insert(key.clone(), Arc::new(known));
            }
        }
        Ok(holes)
    }

    fn ledgers(&self, archive: &Archive, (site, stream): &(SiteId, StreamId)) -> Ledgers {
        let ledgers = archive.map_ledgers(|ledger, record| {
            let entries = || match self.footage {
                FootageFilter::Held => record.held(),
                FootageFilter::HeldOrAtSite => {
                    RangeSet::from(0..record.next).difference(&record.gone()).difference(&record.damaged())
                }
            };
            (record.site == site.as_str() && ledger.stream == *stream).then(|| (ledger.clone(), entries()))
        });
        ledgers.into_iter().filter(|(_, entries)| !entries.is_empty()).collect()
    }
}

impl Known {
    /// Without the times of segments that were deleted or damaged since. `None` if those can't be determined cheaply.
    fn still_recorded(&self, archive: &Archive, now: &Ledgers) -> Option<RangeSet> {
        let mut recorded = self.recorded_us.clone();
        for (ledger, before) in &self.ledgers {
            let lost = before.difference(now.get(ledger)?);
            if lost.len() > LOST_ENTRIES_MAX {
                return None;
            }
            for seqs in lost.iter() {
                let count = seqs.end - seqs.start;
                let entries =
                    archive.entries(ledger, seqs).ok().filter(|found| found.len() as u64 == count)?;
                for segment in entries.iter().filter_map(|entry| entry.segment()) {
                    recorded.remove(micros((UnixMicros(segment.start_us), UnixMicros(segment.end_us))));
                }
            }
        }
        Some(recorded)
    }
}

fn micros((from, to): Period) -> Range<u64> {
    from.0.max(0).cast_unsigned()..to.0.max(0).cast_unsigned()
}

#[cfg(test)]
mod tests {
    use archive::ArchiveChange;
    use wire::proto::entry::Kind;
    use wire::proto::{Fragment, GapCause, Segment};
    use wire::{OriginId, Seq};

    use super::*;

    fn at(segment: u64) -> UnixMicros {
        UnixMicros(1_750_000_000_000_000 + segment.cast_signed() * 20_000_000)
    }

    fn append(ledger: &LedgerId, number: u64) -> ArchiveChange {
        let (start_us, end_us, hash) = (at(number).0, at(number + 1).0, bytes::Bytes::from(vec![0; 32]));
        let fragments = vec![Fragment {
            bytes: 9,
            key: true,
            start_us,
            frames_hash: hash.clone(),
            ..Fragment::default()
        }];
        let segment = Segment {
            number,
            start_us,
            end_us,
            bytes: 10,
            header_bytes: 1,
            header_hash: hash.clone(),
            hash,
            fragments,
            ..Segment::default()
        };
        ArchiveChange::Append {
            ledger: ledger.clone(),
            at: at(number + 1),
            kind: Kind::Segment(segment),
            file: None,
        }
    }

    #[test]
    fn new_damaged_and_deleted_segments_show_at_once() {
        for footage in [FootageFilter::Held, FootageFilter::HeldOrAtSite] {
            let dir = tempfile::tempdir().unwrap();
            let (archive, cache) = (Archive::open(dir.path()).unwrap(), FootageCache::new(footage));
            let key = (SiteId::new("shop-1").unwrap(), StreamId::new("till-1", "main").unwrap());
            let ledger = LedgerId { origin: OriginId([1; 16]), stream: key.1.clone() };
            let holes_after = |change| {
                archive.submit_blocking(change).unwrap();
                cache.holes(&archive, &key, (at(0), at(70))).unwrap()
            };
            holes_after(ArchiveChange::Open { ledger: ledger.clone(), site: key.0.clone(), opened: at(0) });
            for number in 0..60 {
                assert_eq!(holes_after(append(&ledger, number)), [(at(number + 1), at(70))]);
            }
            assert_eq!(
                cache.streams.lock().unwrap()[&key].recorded_us,
                RangeSet::from(micros((at(0), at(60))))
            );
            let expected = [(at(0), at(5)), (at(30), at(31)), (at(60), at(70))];
            assert_eq!(
                holes_after(ArchiveChange::Damaged { ledger: ledger.clone(), seq: Seq(30) }),
                expected[1..]
            );
            let (of, seqs, cause) = (ledger.clone(), RangeSet::from(0..5), GapCause::Expired);
            assert_eq!(holes_after(ArchiveChange::Free { ledger, at: at(61), of, seqs, cause }), expected);
        }
    }
}
