//! Collects the candidates for deletion: the oldest segments of each ledger, acknowledged and not. A ledger
//! is only read again after it has changed, so a step costs what has changed, not what there is.

use std::collections::BTreeMap;

use wire::session::site::OwedEntries;
use wire::{LedgerId, OriginKind, RangeSet, SiteId, UnixMicros};

use super::context::{SurveyContext, Window};
use super::plan::{CameraKey, DeletionSortKey, Hold, Segment};
use super::unindexed::Unindexed;
use archive::{Dating, DiskNumber, LedgerRecord, Result, StoredSegment};

/// Segments per ledger, for acknowledged and other segments separately.
const WINDOW: usize = 8;

#[derive(Default)]
pub(crate) struct Survey {
    /// The last change of ledgers that is included.
    revision: u64,
    ledgers: BTreeMap<LedgerId, LedgerSurvey>,
    /// Bytes stored for each ledger.
    on_disk: BTreeMap<LedgerId, (CameraKey, u64)>,
    /// The active holds. If they change, everything is read again.
    holds: Vec<Hold>,
    /// The disks in use. If they change, everything is read again.
    disks: Vec<DiskNumber>,
    evicts: bool,
    /// The files that aren't evicted. If they change, everything is read again.
    pins: BTreeMap<LedgerId, RangeSet>,
    owed: OwedEntries,
    /// Files without entries, while the index is being rebuilt.
    pub(crate) unindexed: Unindexed,
}

/// One ledger as it was last read.
struct LedgerSurvey {
    on_disk: RangeSet,
    acked: RangeSet,
    withheld: bool,
    /// Something else is owed of it by now.
    is_stale: bool,
    /// Did this machine record it as another site's standby?
    standby: bool,
    dating: Dating,
    /// For each disk and each part with a clock of its own: acknowledged and other segments.
    windows: BTreeMap<DiskNumber, Vec<[Window; 2]>>,
    passed: Skipped,
}

/// Segments that can't be deleted, so that they aren't read again.
#[derive(Default)]
struct Skipped {
    /// Entries under a hold.
    kept: RangeSet,
    /// Entries that are not on a certain disk.
    elsewhere: BTreeMap<DiskNumber, RangeSet>,
}

impl Survey {
    /// The oldest segments and the bytes stored for each camera.
    pub(crate) fn take(
        &mut self,
        look: &SurveyContext<'_>,
    ) -> Result<(Vec<Segment>, BTreeMap<CameraKey, u64>)> {
        let in_force = look.rules.holds.iter().filter(|hold| hold.is_in_force(look.now));
        let pins = look.archive.pins();
        let evicts_otherwise = look.evicts != self.evicts || pins != self.pins;
        if !in_force.clone().eq(&self.holds) || look.disks != self.disks || evicts_otherwise {
            self.evicts = look.evicts;
            self.pins = pins;
            self.holds = in_force.cloned().collect();
            self.disks = look.disks.to_vec();
            self.ledgers.clear();
            self.revision = 0;
            self.unindexed = Unindexed::default();
        }
        // If this fails, everything is read the next time.
        let (revision, mut changed) = look.archive.ledgers_since(std::mem::take(&mut self.revision));
        // A policy may have changed without a change of the ledger.
        let other_policy = |(ledger, seen): &(&LedgerId, &LedgerSurvey)| {
            seen.withheld != is_withheld(look, ledger, seen.standby)
        };
        let others = self.ledgers.iter().filter(other_policy).map(|(ledger, _)| ledger);
        changed.extend(others.filter_map(|ledger| Some((ledger.clone(), look.archive.ledger(ledger)?))));
        // The confirmation of a clock may be in another ledger.
        let unconfirmed = self.ledgers.iter().filter(|(_, seen)| seen.dating.awaits_confirmation());
        changed.extend(
            unconfirmed.filter_map(|(ledger, _)| Some((ledger.clone(), look.archive.ledger(ledger)?))),
        );
        for ledger in look.rules.owed.changed_since(&self.owed) {
            if let Some(seen) = self.ledgers.get_mut(ledger) {
                seen.is_stale = true;
            }
            changed.extend(look.archive.ledger(ledger).map(|record| (ledger.clone(), record)));
        }
        self.owed.clone_from(&look.rules.owed);
        changed.iter().for_each(|(ledger, _)| self.unindexed.changed(ledger));
        self.unindexed.update(look)?;
        let mut datings = look.archive.datings();
        for (ledger, record) in changed {
            let dating = datings.of(&ledger, &record);
            self.look_at(look, ledger, &record, dating)?;
        }
        self.revision = revision;
        let (mut on_disk, mut current) = (BTreeMap::<_, u64>::new(), BTreeMap::<_, u64>::new());
        for (ledger, (camera, bytes)) in &self.on_disk {
            *on_disk.entry(camera.clone()).or_default() += bytes;
            if (look.current)(ledger.origin) {
                *current.entry(camera).or_default() += bytes;
            }
        }
        for (camera, earlier) in self.unindexed.sizes.left() {
            // It isn't known how much of the footage without entries is under a hold.
            if !self.holds.iter().any(|hold| hold.is_of(camera)) {
                let at_least = earlier + current.get(camera).copied().unwrap_or(0);
                let known = on_disk.entry(camera.clone()).or_default();
                *known = at_least.max(*known);
            }
        }
        Ok(((0..2).flat_map(|kind| self.candidates(look, kind, &on_disk)).collect(), on_disk))
    }

    /// The beginning of the oldest footage that was found, by the earlier of its times. Footage under holds isn't looked at.
    pub(crate) fn oldest(&self) -> Option<UnixMicros> {
        let windows =
            self.disks.iter().flat_map(|disk| (0..2).flat_map(move |kind| self.windows(*disk, kind)));
        let begins = |one: &Segment| one.other_time.map_or(one.time, |other| other.hull(one.time)).start;
        windows.flat_map(|window| &window.segments).map(begins).min()
    }

    /// The oldest of each disk, and whatever is due by the limits of its camera, which may be shorter than the others'.
    fn candidates(
        &self,
        look: &SurveyContext<'_>,
        kind: usize,
        on_disk: &BTreeMap<CameraKey, u64>,
    ) -> Vec<Segment> {
        let mut horizons = BTreeMap::<&CameraKey, DeletionSortKey>::new();
        for last in look.disks.iter().flat_map(|disk| self.window_ends(*disk, kind)) {
            horizons.entry(&last.camera).and_modify(|age| *age = last.age.min(*age)).or_insert(last.age);
        }
        let mut segments = Vec::new();
        for disk in look.disks {
            let horizon = self.window_ends(*disk, kind).map(|last| last.age).min();
            for one in self.windows(*disk, kind).flat_map(|window| &window.segments) {
                let in_order_on_disk = horizon.is_none_or(|horizon| one.age <= horizon);
                let camera_bytes = on_disk.get(&one.camera).copied().unwrap_or(0);
                if in_order_on_disk || look.rules.judge(one, camera_bytes, look.now).is_due() {
                    let in_order = horizons.get(&one.camera).is_none_or(|horizon| one.age <= *horizon);
                    segments.push(Segment { in_order, in_order_on_disk, ..one.clone() });
                }
            }
        }
        segments
    }

    fn look_at(
        &mut self,
        look: &SurveyContext<'_>,
        ledger: LedgerId,
        record: &LedgerRecord,
        dating: Dating,
    ) -> Result<()> {
        let site = record.site()?;
        self.on_disk.insert(ledger.clone(), (CameraKey::of(&site, &ledger), record.bytes));
        if record.local_bytes() == 0 {
            self.ledgers.remove(&ledger); // no segments are left
            return Ok(());
        }
        let ((on_disk, acked), withheld) =
            (candidates(look, &ledger, record), is_withheld(look, &ledger, record.is_from_local_standby()));
        if self.ledgers.get(&ledger).is_some_and(|seen| seen.dating != dating) {
            self.ledgers.remove(&ledger); // holds may keep other segments now
        }
        let known = self.ledgers.get(&ledger).is_some_and(|seen| {
            !seen.is_stale && seen.on_disk == on_disk && seen.acked == acked && seen.withheld == withheld
        });
        if !known {
            let passed = self.ledgers.remove(&ledger).map(|seen| seen.passed).unwrap_or_default();
            let seen = read_oldest(look, &site, (&ledger, record), dating, passed)?;
            self.ledgers.insert(ledger, seen);
        }
        Ok(())
    }

    fn windows(&self, disk: DiskNumber, kind: usize) -> impl Iterator<Item = &Window> {
        let parts = self.ledgers.values().filter_map(move |seen| seen.windows.get(&disk)).flatten();
        parts.map(move |part| &part[kind]).chain(self.unindexed.windows(disk, kind))
    }

    /// The last segments of the windows after which more may follow.
    fn window_ends(&self, disk: DiskNumber, kind: usize) -> impl Iterator<Item = &Segment> {
        self.windows(disk, kind).filter(|window| window.more).filter_map(|window| window.segments.last())
    }
}

/// The entries that may be freed, and those that are acknowledged.
fn candidates(look: &SurveyContext<'_>, ledger: &LedgerId, record: &LedgerRecord) -> (RangeSet, RangeSet) {
    match look.evicts {
        true => (
            record.stored().difference(&record.evicted()).difference(&look.archive.pinned(ledger)),
            record.stored(),
        ),
        false => (record.present(), record.acked()),
    }
}

/// Policies apply to the site's own streams; those recorded for another site may have the same names.
/// A partner's copy is only sent on request.
fn is_withheld(look: &SurveyContext<'_>, ledger: &LedgerId, for_other_site: bool) -> bool {
    if for_other_site {
        ledger.origin.kind() == OriginKind::Partner
    } else {
        look.rules.stays_at_site(ledger)
    }
}

fn read_oldest(
    look: &SurveyContext<'_>,
    site: &SiteId,
    (ledger, record): (&LedgerId, &LedgerRecord),
    dating: Dating,
    mut passed: Skipped,
) -> Result<LedgerSurvey> {
    let ((on_disk, acked), withheld) =
        (candidates(look, ledger, record), is_withheld(look, ledger, record.is_from_local_standby()));
    let to_send = if withheld { look.rules.owed.of(ledger).intersection(&on_disk) } else { on_disk.clone() };
    let unacked = to_send.difference(&acked);
    // Each by itself, or footage that is dated in the future would keep all that follows from expiring.
    let mut parts = Vec::from_iter(
        dating.doubted().iter().map(|one| on_disk.intersection(&RangeSet::from(one.seqs.clone()))),
    );
    parts.push(parts.iter().fold(on_disk.clone(), |rest, part| rest.difference(part)));
    let mut windows = BTreeMap::<DiskNumber, Vec<[Window; 2]>>::new();
    for (disk, part) in look.disks.iter().flat_map(|disk| parts.iter().map(move |part| (*disk, part))) {
        let of = (ledger, record, &dating);
        let acked = window(look, site, of, (disk, &part.difference(&unacked), &mut passed), true)?;
        let others = window(look, site, of, (disk, &part.intersection(&unacked), &mut passed), false)?;
        windows.entry(disk).or_default().push([acked, others]);
    }
    let standby = record.is_from_local_standby();
    Ok(LedgerSurvey { on_disk, acked, withheld, is_stale: false, standby, dating, windows, passed })
}

fn window(
    look: &SurveyContext<'_>,
    site: &SiteId,
    (ledger, record, dating): (&LedgerId, &LedgerRecord, &Dating),
    (disk, seqs, passed): (DiskNumber, &RangeSet, &mut Skipped),
    acked: bool,
) -> Result<Window> {
    let camera = CameraKey::of(site, ledger);
    let (mut found_kept, mut found_elsewhere) = (RangeSet::new(), RangeSet::new());
    let elsewhere = passed.elsewhere.entry(disk).or_default();
    let several = look.disks.len() > 1;
    let other_time =
        |on_disk: &StoredSegment| dating.other_time(on_disk.seq.0..on_disk.seq.0 + 1, on_disk.time());
    let wanted = |on_disk: &StoredSegment| {
        if several && look.archive.disk_number(ledger, on_disk.number)? != disk {
            found_elsewhere.insert_one(on_disk.seq.0);
            return Ok(false);
        }
        let keeps = look.rules.keeps_either(look.now, &camera, on_disk.time(), other_time(on_disk));
        if keeps {
            found_kept.insert_one(on_disk.seq.0);
        }
        Ok(!keeps)
    };
    let left = seqs.difference(&passed.kept).difference(elsewhere);
    let found = look.archive.stored_segments_with(ledger, &left, WINDOW, wanted)?;
    passed.kept = passed.kept.union(&found_kept);
    *elsewhere = elsewhere.union(&found_elsewhere);
    // Otherwise a full disk would lose a card's or a partner's newest footage before the current run's oldest.
    let is_beside_run = |began: UnixMicros| {
        ledger.origin.kind() != OriginKind::Recorder && (!record.ended || record.last_us >= began.0)
    };
    let current = (look.current)(ledger.origin) || look.run_began.is_some_and(is_beside_run);
    let more = found.len() == WINDOW;
    let mut latest = UnixMicros::MIN;
    let segment = |on_disk: StoredSegment| {
        let other_time = other_time(&on_disk);
        latest = latest.max(match other_time {
            // It has no age yet, but is older than what its run has recorded since the clock was set.
            Some(other) if current && other.end == UnixMicros::MAX => record.opened(),
            Some(other) => other.end,
            None => on_disk.end,
        });
        Segment {
            ledger: ledger.clone(),
            seq: on_disk.seq,
            from: on_disk.from,
            camera: camera.clone(),
            time: on_disk.time(),
            other_time,
            bytes: on_disk.bytes,
            acked,
            age: DeletionSortKey { own: !record.restored, current, end: latest },
            disk,
            unindexed: None,
            in_order: true,
            in_order_on_disk: true,
        }
    };
    Ok(Window { segments: found.into_iter().map(segment).collect(), more })
}
