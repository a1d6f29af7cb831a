//! Lists the packs of a site that a plan has to see. It reads each ledger's packs only as far as something can be due.

use std::collections::BTreeMap;

use archive::{Dating, LedgerRecord, Pack, PackId, VaultArchive};
use decide::control::{ControlState, HoldSpec};
use decide::expiry::{StoredFootage, StoredPack};
use decide::{CameraId, SiteId};
use wire::clock::TrustedTime;
use wire::{LedgerId, RangeSet, UnixMicros};

use crate::storage::lead_ins::{lead_in_at, with_lead_ins};

/// Packs that go under one approval.
pub(super) const PACKS_MAX: usize = 2000;
const DAY_US: i64 = 24 * 3600 * 1_000_000;

#[derive(Clone, Debug)]
pub(super) struct PackOfLedger {
    pub(super) ledger: LedgerId,
    pub(super) id: PackId,
    pub(super) seqs: RangeSet,
}

pub(super) struct Survey {
    pub(super) footage: StoredFootage<PackOfLedger>,
    /// All their segments have expired: the deletion was interrupted, or the pack is a second copy.
    pub(super) spent: Vec<PackOfLedger>,
}

/// How far a ledger's packs are read.
#[derive(Clone, Copy, Debug, Default)]
struct Reach {
    /// Later footage isn't too old, and was never approved for deletion.
    old_until: Option<UnixMicros>,
    /// How much the camera is over its size limit, at most.
    excess_bytes: u64,
    /// Held packs don't count towards that limit, so all of them must be seen.
    held_until: Option<UnixMicros>,
}

/// Of packs that no hold keeps.
#[derive(Clone, Copy, Default)]
struct Seen {
    packs: usize,
    bytes: u64,
}

impl Reach {
    fn includes(&self, day: u32, seen: Seen) -> bool {
        let midnight = Some(UnixMicros(i64::from(day).saturating_mul(DAY_US)));
        midnight <= self.held_until
            || seen.packs < PACKS_MAX && (midnight <= self.old_until || seen.bytes < self.excess_bytes)
    }
}

pub(super) fn take(
    archive: &VaultArchive,
    state: &ControlState,
    site: &SiteId,
    now: Option<TrustedTime>,
) -> archive::Result<Survey> {
    let (limits, holds) = (state.store_retention(site), state.holds_at(site, now));
    // The nodes may mean different footage by the same entry of a quarantined ledger.
    let ledgers = archive.map_site_ledgers(site, |ledger, record| {
        let camera = CameraId::new(format!("{site}/{}", ledger.stream.camera())).ok()?;
        (record.in_store.next > 0 && record.quarantined.is_empty())
            .then(|| (camera, ledger.clone(), record.clone()))
    });
    let mut stored = BTreeMap::<CameraId, u64>::new();
    for (camera, _, record) in &ledgers {
        *stored.entry(camera.clone()).or_default() += record.in_store.stored_bytes;
    }
    let footage = StoredFootage { packs: Vec::new(), younger_bytes: stored.clone() };
    let mut survey = Survey { footage, spent: Vec::new() };
    let mut datings = archive.datings();
    let extended = with_lead_ins(archive, site, &holds)?;
    for (camera, ledger, record) in &ledgers {
        let keep = limits.of(camera);
        let mark = state.expiry(site).and_then(|expiry| expiry.marks.of(Some(camera)));
        let excess_bytes = keep.bytes_max.map_or(0, |most| stored[camera].saturating_sub(most));
        let held = holds.iter().filter(|hold| excess_bytes > 0 && hold.is_of(Some(camera)));
        let too_old_before = now.zip(keep.age_max).map(|(now, age)| now.get() - age);
        let reach = Reach {
            old_until: too_old_before.max(mark),
            excess_bytes,
            held_until: held.map(|hold| hold.to).max(),
        };
        let packs = Ledger { camera, ledger, record, dating: datings.of(ledger, record) };
        let mut oldest = packs.oldest(archive, reach, &extended)?;
        // A plan knows nothing of lead-ins, so it isn't shown the packs that have them.
        oldest.retain(|pack| !packs.is_held_as_lead_in(pack, &holds, &extended));
        if let Some(too_old_before) = too_old_before.filter(|_| excess_bytes == 0 && !oldest.is_empty()) {
            let needed = lead_in_at(archive, (site, &ledger.stream), too_old_before)?;
            oldest.retain(|pack| !needed.contains(UnixMicros(pack.end_us.saturating_sub(1))));
        }
        survey.add(&packs, oldest);
    }
    survey.spent.truncate(PACKS_MAX);
    Ok(survey)
}

struct Ledger<'a> {
    camera: &'a CameraId,
    ledger: &'a LedgerId,
    record: &'a LedgerRecord,
    dating: Dating,
}

impl Ledger<'_> {
    /// Whole days, since the packs of one day have no order.
    fn oldest(&self, archive: &VaultArchive, reach: Reach, holds: &[HoldSpec]) -> archive::Result<Vec<Pack>> {
        let (mut packs, mut seen) = (Vec::<Pack>::new(), Seen::default());
        archive.walk_packs(self.ledger, |pack| {
            if packs.last().is_none_or(|last| last.id.day != pack.id.day)
                && !reach.includes(pack.id.day, seen)
            {
                return false;
            }
            if !self.planned(&pack, 0).is_held(holds) {
                seen = Seen { packs: seen.packs + 1, bytes: seen.bytes + pack.bytes };
            }
            packs.push(pack);
            true
        })?;
        Ok(packs)
    }

    /// Returns whether a pack is kept only by the holds that are `extended` by their lead-ins.
    fn is_held_as_lead_in(&self, pack: &Pack, holds: &[HoldSpec], extended: &[HoldSpec]) -> bool {
        let planned = self.planned(pack, 0);
        planned.is_held(extended) && !planned.is_held(holds)
    }

    fn planned(&self, pack: &Pack, bytes: u64) -> StoredPack<PackOfLedger> {
        StoredPack {
            id: PackOfLedger { ledger: self.ledger.clone(), id: pack.id, seqs: pack.seqs() },
            camera: self.camera.clone(),
            start: UnixMicros(pack.start_us),
            end: UnixMicros(pack.end_us),
            other_time: self.dating.other_time_of_pack(pack),
            bytes,
        }
    }
}

impl Survey {
    fn add(&mut self, ledger: &Ledger<'_>, mut packs: Vec<Pack>) {
        packs.sort_by_key(|pack| pack.end_us);
        let expired = ledger.record.expired();
        let mut counted = expired.clone();
        for pack in packs {
            let own = pack.readable().difference(&counted);
            own.iter().for_each(|seqs| counted.insert(seqs));
            let planned = ledger.planned(&pack, bytes_of(&pack, &own));
            if planned.id.seqs.difference(&expired).is_empty() {
                self.spent.push(planned.id);
                continue;
            }
            let younger = self.footage.younger_bytes.entry(planned.camera.clone()).or_default();
            *younger = younger.saturating_sub(planned.bytes);
            self.footage.packs.push(planned);
        }
    }
}

/// The room that these segments take in the pack.
fn bytes_of(pack: &Pack, seqs: &RangeSet) -> u64 {
    let ends = pack.segments.iter().skip(1).map(|next| next.offset).chain([pack.bytes]);
    let wanted = pack.segments.iter().zip(ends).filter(|(segment, _)| seqs.contains(segment.seq));
    wanted.map(|(segment, end)| end.saturating_sub(segment.offset)).sum()
}

#[cfg(test)]
mod tests {
    use archive::PackedSegment;
    use wire::OriginId;

    use super::*;

    /// A segment has ten bytes, and ends at the microsecond after its seq.
    fn pack(seqs: std::ops::Range<u64>) -> Pack {
        let segments =
            seqs.clone().map(|seq| PackedSegment { seq, offset: (seq - seqs.start) * 10 }).collect();
        let (id, end_us) = (PackId::of(0, seqs.start.into()), seqs.end.try_into().unwrap());
        Pack { id, bytes: (seqs.end - seqs.start) * 10, end_us, segments, ..Pack::default() }
    }

    #[test]
    fn a_segment_in_two_packs_counts_once_and_a_pack_is_spent_only_with_all_its_segments() {
        let camera = CameraId::new("shop-1/till-1").unwrap();
        let ledger = LedgerId { origin: OriginId([1; 16]), stream: "till-1/main".parse().unwrap() };
        let mut record = LedgerRecord::default();
        record.mark_expired(&(0..3).into());
        let footage = StoredFootage { packs: Vec::new(), younger_bytes: [(camera.clone(), 100)].into() };
        let mut survey = Survey { footage, spent: Vec::new() };
        let packs = vec![pack(4..8), pack(1..3), pack(2..6)];
        survey.add(
            &Ledger { camera: &camera, ledger: &ledger, record: &record, dating: Dating::default() },
            packs,
        );
        assert_eq!(survey.spent.iter().map(|spent| spent.id.random()).collect::<Vec<_>>(), [1]);
        let sizes: Vec<_> =
            survey.footage.packs.iter().map(|pack| (pack.id.id.random(), pack.bytes)).collect();
        assert_eq!((sizes, survey.footage.younger_bytes[&camera]), (vec![(2, 30), (4, 20)], 50));
    }

    #[test]
    fn packs_are_read_as_far_as_age_size_and_holds_require() {
        let day = |day: i64| Some(UnixMicros(day * DAY_US + 1));
        let (few, many) = (Seen { packs: 1, bytes: 50 }, Seen { packs: PACKS_MAX, bytes: 50 });
        assert!(!Reach::default().includes(0, Seen::default()));
        let by_age = Reach { old_until: day(3), ..Reach::default() };
        assert!(by_age.includes(3, few) && !by_age.includes(4, few) && !by_age.includes(3, many));
        assert!(Reach { excess_bytes: 51, ..by_age }.includes(9, few));
        let held = Reach { excess_bytes: 50, held_until: day(7), ..by_age };
        assert!(held.includes(7, many) && !held.includes(8, few));
    }
}
