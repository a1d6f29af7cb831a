//! Which footage of one node's archive a change of retention would delete. Times are exact, sizes are estimates: it reads a few
//! hundred entries of each ledger.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use api::retention::DoomedFootage;
use archive::{ArchiveReader, LedgerRecord};
use decide::control::retention::SiteRetention;
use decide::control::storage::NodeRetention;
use decide::control::{ControlState, HoldSpec};
use decide::expiry::{StoredFootage, StoredPack, due};
use decide::{CameraId, SiteId};
use serde::{Deserialize, Serialize};
use wire::clock::TrustedTime;
use wire::{LedgerId, Seq, TimeRange, UnixMicros};

/// A slice has at most this share of its ledger.
const SLICES: u64 = 64;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SiteChange {
    pub site: SiteId,
    pub before: SiteRetention,
    pub after: SiteRetention,
    pub holds: Vec<HoldSpec>,
}

/// The holds that will still keep footage when a change that is made now begins to delete.
pub fn holds_after_the_wait(state: &ControlState, site: &SiteId) -> Vec<HoldSpec> {
    state.holds_lasting(site, wire::clock::trusted().map(|now| now.get() + state.shorten_after()))
}

fn is_shorter(after: NodeRetention, before: NodeRetention) -> bool {
    after.widened_by(before) != after
}

impl SiteChange {
    pub fn shortens(&self) -> bool {
        let mut cameras = self.before.cameras.keys().chain(self.after.cameras.keys());
        is_shorter(self.after.other_cameras, self.before.other_cameras)
            || cameras.any(|camera| is_shorter(self.after.of(camera), self.before.of(camera)))
    }

    pub(super) fn doomed(
        &self,
        archive: &ArchiveReader,
        now: UnixMicros,
    ) -> archive::Result<Vec<DoomedFootage>> {
        let ledgers = archive.map_site_ledgers(&self.site, |ledger, record| {
            let camera = CameraId::new(format!("{}/{}", self.site, ledger.stream.camera())).ok()?;
            let counts = record.bytes > 0 && is_shorter(self.after.of(&camera), self.before.of(&camera));
            counts.then(|| (camera, ledger.clone(), record.clone()))
        });
        let (mut slices, mut datings) = (Vec::new(), archive.datings());
        for (camera, ledger, record) in &ledgers {
            let (before, after, held) = (self.before.of(camera), self.after.of(camera), record.present());
            let ages = [before.age_max, after.age_max, Some(before.age_min), Some(after.age_min)];
            let ends = self.holds.iter().filter(|hold| hold.is_of(Some(camera)));
            let ends = ends.flat_map(|hold| [hold.from, hold.to]);
            let borders = ages.into_iter().flatten().map(|age| now - age).chain(ends).collect();
            let dating = datings.of(ledger, record);
            let slicer = Slicer { archive, camera, ledger, record, dating, borders, entries: held.len() };
            held.iter().try_for_each(|seqs| slicer.slice(seqs, &mut slices))?;
        }
        Ok(self.doomed_among(slices, now))
    }

    fn doomed_among(&self, slices: Vec<StoredPack<usize>>, now: UnixMicros) -> Vec<DoomedFootage> {
        let footage = StoredFootage { packs: slices, younger_bytes: BTreeMap::new() };
        let now = TrustedTime::assumed(now);
        let under =
            |limits: &SiteRetention| due(footage.clone(), &self.holds, Some(now), |camera| limits.of(camera));
        let anyway: BTreeSet<_> = under(&self.before).into_iter().map(|slice| slice.id).collect();
        let mut doomed = BTreeMap::new();
        for slice in under(&self.after).into_iter().filter(|slice| !anyway.contains(&slice.id)) {
            let (site, camera) = (self.site.to_string(), slice.camera.local().to_owned());
            let first = DoomedFootage { site, camera, from_us: slice.start, to_us: slice.end, bytes: 0 };
            let sum = doomed.entry(slice.camera).or_insert(first);
            (sum.from_us, sum.to_us) = (sum.from_us.min(slice.start), sum.to_us.max(slice.end));
            sum.bytes += slice.bytes;
        }
        doomed.into_values().collect()
    }
}

/// Cuts a ledger into slices whose segments all share one fate.
struct Slicer<'a> {
    archive: &'a ArchiveReader,
    camera: &'a CameraId,
    ledger: &'a LedgerId,
    record: &'a LedgerRecord,
    dating: archive::Dating,
    /// Only a slice of one segment may span one of these.
    borders: Vec<UnixMicros>,
    /// How many of the ledger's entries are held.
    entries: u64,
}

struct Found {
    seq: u64,
    start: UnixMicros,
    end: UnixMicros,
}

impl Slicer<'_> {
    fn slice(&self, seqs: Range<u64>, slices: &mut Vec<StoredPack<usize>>) -> archive::Result<()> {
        let Some(first) = self.first_segment(seqs.clone())? else { return Ok(()) };
        let Some(last) = self.first_segment(seqs.clone().rev())? else { return Ok(()) };
        let (start, end) = (first.start.min(last.start), first.end.max(last.end));
        let entries = seqs.end - seqs.start;
        let other_time = self.dating.other_time(seqs.clone(), TimeRange::new(start, end));
        let has_other_time = |one: &Found| {
            self.dating.other_time(one.seq..one.seq + 1, TimeRange::new(one.start, one.end)).is_some()
        };
        let spans_border =
            |TimeRange { start, end }: TimeRange| self.borders.iter().any(|at| (start..=end).contains(at));
        let is_alike = entries <= self.entries / SLICES
            && has_other_time(&first) == has_other_time(&last)
            && !spans_border(TimeRange::new(start, end))
            && !other_time.is_some_and(spans_border);
        if first.seq == last.seq || is_alike {
            let bytes = (self.record.bytes as f64 * entries as f64 / self.entries as f64) as u64;
            slices.push(StoredPack {
                id: slices.len(),
                camera: self.camera.clone(),
                start,
                end,
                other_time,
                bytes,
            });
            return Ok(());
        }
        let middle = first.seq + (last.seq - first.seq).div_ceil(2);
        self.slice(seqs.start..middle, slices)?;
        self.slice(middle..seqs.end, slices)
    }

    fn first_segment(&self, seqs: impl Iterator<Item = u64>) -> archive::Result<Option<Found>> {
        for seq in seqs {
            let entry = self.archive.entry(self.ledger, Seq(seq))?;
            if let Some(segment) = entry.as_ref().and_then(|entry| entry.segment()) {
                let end = UnixMicros(segment.end_us);
                return Ok(Some(Found { seq, start: UnixMicros(segment.start_us), end }));
            }
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn change(before: Option<u64>, after: Option<u64>) -> SiteChange {
        let keep = |seconds: Option<u64>| SiteRetention {
            cameras: BTreeMap::new(),
            other_cameras: NodeRetention {
                age_max: seconds.map(Duration::from_secs),
                age_min: Duration::ZERO,
                bytes_max: None,
            },
        };
        let site = SiteId::new("shop-1").unwrap();
        SiteChange { site, before: keep(before), after: keep(after), holds: Vec::new() }
    }

    #[test]
    fn only_what_the_earlier_rules_kept_is_named() {
        let second = |at: usize| UnixMicros(i64::try_from(at).unwrap() * 1_000_000);
        let camera = CameraId::new("shop-1/till-1").unwrap();
        let slice = |id| StoredPack {
            id,
            camera: camera.clone(),
            start: second(id * 10),
            end: second(id * 10 + 10),
            other_time: None,
            bytes: 5,
        };
        let doomed = change(Some(75), Some(35)).doomed_among((0..10).map(slice).collect(), second(100));
        let found: Vec<_> = doomed.iter().map(|one| (one.from_us, one.to_us, one.bytes)).collect();
        assert_eq!(found, [(second(20), second(60), 20)]);
        let shortens = |before, after| change(before, after).shortens();
        assert!(shortens(None, Some(9)) && !shortens(Some(9), None) && !shortens(Some(9), Some(9)));
    }
}
