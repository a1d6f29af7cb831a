//! Collects the candidates for deletion: the oldest segments of each ledger, acknowledged and not. A ledger
//! is only read again after it has changed, so a step costs what has changed, not what there is.

use std::collections::BTreeMap;

use archive::{Dating, DiskNumber, LedgerRecord, Result, StoredSegment};
use wire::session::site::OwedEntries;
use wire::{LedgerId, OriginKind, RangeSet, SiteId, TimeRange, UnixMicros};

use super::context::{ACKED, SurveyContext, UNACKED, Window};
use super::plan::{CameraKey, DeletionSortKey, Hold, Segment};
use super::unindexed::Unindexed;

/// The most segments in a [`Window`]. Acknowledged and other segments have separate windows.
const WINDOW: usize = 8;

/// The candidates for deletion, which are kept from one step to the next.
#[derive(Default)]
pub(crate) struct Survey {
    /// The revision of the archive's ledgers up to which changes have been read.
    revision: u64,
    ledgers: BTreeMap<LedgerId, LedgerSurvey>,
    /// The camera of each ledger, and the bytes of its footage.
    on_disk: BTreeMap<LedgerId, (CameraKey, u64)>,
    /// The holds in force. If they change, everything is read again.
    holds: Vec<Hold>,
    /// The disks in use. If they change, everything is read again.
    disks: Vec<DiskNumber>,
    evicts: bool,
    /// The files that aren't evicted. If they change, everything is read again.
    pins: BTreeMap<LedgerId, RangeSet>,
    /// The entries that were owed to the hub at the last survey. A ledger is read again if its own have changed.
    owed: OwedEntries,
    /// The files without entries, while the index is being rebuilt.
    pub(crate) unindexed: Unindexed,
}

/// One ledger as it was last read.
struct LedgerSurvey {
    /// The entries that may be freed.
    on_disk: RangeSet,
    acked: RangeSet,
    /// Whether the ledger's footage is sent only as far as it is owed.
    withheld: bool,
    /// Whether the entries that are owed of the ledger have changed since it was read.
    is_stale: bool,
    /// Whether this machine recorded the ledger as another site's standby.
    standby: bool,
    dating: Dating,
    /// For each disk, a pair of windows for each part of the ledger that has a clock of its own. [`ACKED`] and [`UNACKED`] are the
    /// indexes within a pair.
    windows: BTreeMap<DiskNumber, Vec<[Window; 2]>>,
    skipped: Skipped,
}

/// The entries that a survey has passed over, so that they aren't read again.
#[derive(Default)]
struct Skipped {
    /// The entries under a hold.
    kept: RangeSet,
    /// When the oldest of those begins.
    kept_since: Option<UnixMicros>,
    /// For each disk, the entries whose files are on another disk.
    elsewhere: BTreeMap<DiskNumber, RangeSet>,
}

impl Survey {
    /// Reads the ledgers that have changed. Returns the candidates for deletion, and the bytes of each camera's footage.
    pub(crate) fn refresh(
        &mut self,
        context: &SurveyContext<'_>,
    ) -> Result<(Vec<Segment>, BTreeMap<CameraKey, u64>)> {
        let in_force = context.rules.holds.iter().filter(|hold| hold.is_in_force(context.now));
        let pins = context.archive.pins();
        let evicts_otherwise = context.evicts != self.evicts || pins != self.pins;
        if !in_force.clone().eq(&self.holds) || context.disks != self.disks || evicts_otherwise {
            self.evicts = context.evicts;
            self.pins = pins;
            self.holds = in_force.cloned().collect();
            self.disks = context.disks.to_vec();
            self.ledgers.clear();
            self.revision = 0;
            self.unindexed = Unindexed::default();
        }
        // If this fails, everything is read the next time.
        let (revision, mut changed) = context.archive.ledgers_since(std::mem::take(&mut self.revision));
        // A policy may have changed without a change of the ledger.
        let other_policy = |(ledger, seen): &(&LedgerId, &LedgerSurvey)| {
            seen.withheld != is_withheld(context, ledger, seen.standby)
        };
        let others = self.ledgers.iter().filter(other_policy).map(|(ledger, _)| ledger);
        changed.extend(others.filter_map(|ledger| Some((ledger.clone(), context.archive.ledger(ledger)?))));
        // The confirmation of a clock may be in another ledger.
        let unconfirmed = self.ledgers.iter().filter(|(_, seen)| seen.dating.awaits_confirmation());
        changed.extend(
            unconfirmed.filter_map(|(ledger, _)| Some((ledger.clone(), context.archive.ledger(ledger)?))),
        );
        for ledger in context.rules.owed.changed_since(&self.owed) {
            if let Some(seen) = self.ledgers.get_mut(ledger) {
                seen.is_stale = true;
            }
            changed.extend(context.archive.ledger(ledger).map(|record| (ledger.clone(), record)));
        }
        self.owed.clone_from(&context.rules.owed);
        changed.iter().for_each(|(ledger, _)| self.unindexed.changed(ledger));
        self.unindexed.update(context)?;
        let mut datings = context.archive.datings();
        for (ledger, record) in changed {
            let dating = datings.of(&ledger, &record);
            self.refresh_ledger(context, ledger, &record, dating)?;
        }
        self.revision = revision;
        let mut on_disk = BTreeMap::<_, u64>::new();
        let mut of_current_run = BTreeMap::<_, u64>::new();
        for (ledger, (camera, bytes)) in &self.on_disk {
            *on_disk.entry(camera.clone()).or_default() += bytes;
            if (context.is_current_run)(ledger.origin) {
                *of_current_run.entry(camera).or_default() += bytes;
            }
        }
        for (camera, earlier) in self.unindexed.sizes.left() {
            // It isn't known how much of the footage without entries is under a hold.
            if !self.holds.iter().any(|hold| hold.is_of(camera)) {
                let at_least = earlier + of_current_run.get(camera).copied().unwrap_or(0);
                let known = on_disk.entry(camera.clone()).or_default();
                *known = at_least.max(*known);
            }
        }
        let segments = [ACKED, UNACKED]
            .into_iter()
            .flat_map(|ack_index| self.candidates(context, ack_index, &on_disk))
            .collect();
        Ok((segments, on_disk))
    }

    /// Returns the start of the oldest footage that was found, held or not, by the earlier of its times.
    pub(crate) fn oldest(&self) -> Option<UnixMicros> {
        let windows = self.disks.iter().flat_map(|disk| {
            [ACKED, UNACKED].into_iter().flat_map(move |ack_index| self.windows(*disk, ack_index))
        });
        let segments = windows.flat_map(|window| &window.segments);
        let held = self.ledgers.values().filter_map(|seen| seen.skipped.kept_since);
        segments.map(|segment| earlier_start(segment.time, segment.other_time)).chain(held).min()
    }

    /// Returns the oldest segments of each disk, and whatever is due by the limits of its camera, which may be shorter than the
    /// others'. `ack_index` is [`ACKED`] or [`UNACKED`].
    fn candidates(
        &self,
        context: &SurveyContext<'_>,
        ack_index: usize,
        on_disk: &BTreeMap<CameraKey, u64>,
    ) -> Vec<Segment> {
        // Beyond the end of a window that has more, segments may be missing that are older than the candidates.
        let mut horizons = BTreeMap::<&CameraKey, DeletionSortKey>::new();
        for last in context.disks.iter().flat_map(|disk| self.window_ends(*disk, ack_index)) {
            horizons.entry(&last.camera).and_modify(|age| *age = last.age.min(*age)).or_insert(last.age);
        }
        let mut segments = Vec::new();
        for disk in context.disks {
            let horizon = self.window_ends(*disk, ack_index).map(|last| last.age).min();
            for segment in self.windows(*disk, ack_index).flat_map(|window| &window.segments) {
                let in_order_on_disk = horizon.is_none_or(|horizon| segment.age <= horizon);
                let camera_bytes = on_disk.get(&segment.camera).copied().unwrap_or(0);
                if in_order_on_disk || context.rules.judge(segment, camera_bytes, context.now).is_due() {
                    let in_order =
                        horizons.get(&segment.camera).is_none_or(|horizon| segment.age <= *horizon);
                    segments.push(Segment { in_order, in_order_on_disk, ..segment.clone() });
                }
            }
        }
        segments
    }

    /// Notes the size of a ledger, and reads its windows again if anything that they depend on has changed.
    fn refresh_ledger(
        &mut self,
        context: &SurveyContext<'_>,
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
        let (on_disk, acked) = freeable_and_acked(context, &ledger, record);
        let withheld = is_withheld(context, &ledger, record.is_from_local_standby());
        if self.ledgers.get(&ledger).is_some_and(|seen| seen.dating != dating) {
            self.ledgers.remove(&ledger); // holds may keep other segments now
        }
        let is_unchanged = self.ledgers.get(&ledger).is_some_and(|seen| {
            !seen.is_stale && seen.on_disk == on_disk && seen.acked == acked && seen.withheld == withheld
        });
        if !is_unchanged {
            let skipped = self.ledgers.remove(&ledger).map(|seen| seen.skipped).unwrap_or_default();
            let seen = read_oldest(context, &site, (&ledger, record), dating, skipped)?;
            self.ledgers.insert(ledger, seen);
        }
        Ok(())
    }

    /// Returns the windows on a disk with either the [`ACKED`] or the [`UNACKED`] segments.
    fn windows(&self, disk: DiskNumber, ack_index: usize) -> impl Iterator<Item = &Window> {
        let parts = self.ledgers.values().filter_map(move |seen| seen.windows.get(&disk)).flatten();
        parts.map(move |part| &part[ack_index]).chain(self.unindexed.windows(disk, ack_index))
    }

    /// Returns the last segment of each window after which more may follow.
    fn window_ends(&self, disk: DiskNumber, ack_index: usize) -> impl Iterator<Item = &Segment> {
        self.windows(disk, ack_index).filter(|window| window.more).filter_map(|window| window.segments.last())
    }
}

/// Returns the entries of a ledger that may be freed, and those that are acknowledged. For eviction, stored entries count as
/// acknowledged.
fn freeable_and_acked(
    context: &SurveyContext<'_>,
    ledger: &LedgerId,
    record: &LedgerRecord,
) -> (RangeSet, RangeSet) {
    match context.evicts {
        true => (
            record.stored().difference(&record.evicted()).difference(&context.archive.pinned(ledger)),
            record.stored(),
        ),
        false => (record.present(), record.acked()),
    }
}

/// Returns whether a ledger's footage is sent only as far as it is owed. Policies apply only to the site's own streams, since those
/// recorded for another site may have the same names. A partner's copy is only sent on request.
fn is_withheld(context: &SurveyContext<'_>, ledger: &LedgerId, for_other_site: bool) -> bool {
    if for_other_site {
        ledger.origin.kind() == OriginKind::Partner
    } else {
        context.rules.stays_at_site(ledger)
    }
}

/// Reads all windows of a ledger from the index.
fn read_oldest(
    context: &SurveyContext<'_>,
    site: &SiteId,
    (ledger, record): (&LedgerId, &LedgerRecord),
    dating: Dating,
    mut skipped: Skipped,
) -> Result<LedgerSurvey> {
    let (on_disk, acked) = freeable_and_acked(context, ledger, record);
    let withheld = is_withheld(context, ledger, record.is_from_local_standby());
    let to_send =
        if withheld { context.rules.owed.of(ledger).intersection(&on_disk) } else { on_disk.clone() };
    let unacked = to_send.difference(&acked);
    // Each part with a doubted clock gets its own windows. Otherwise footage that is dated in the future would keep all that
    // follows from expiring.
    let mut parts = Vec::from_iter(
        dating.doubted().iter().map(|doubted| on_disk.intersection(&RangeSet::from(doubted.seqs.clone()))),
    );
    parts.push(parts.iter().fold(on_disk.clone(), |rest, part| rest.difference(part)));
    let mut windows = BTreeMap::<DiskNumber, Vec<[Window; 2]>>::new();
    for (disk, part) in context.disks.iter().flat_map(|disk| parts.iter().map(move |part| (*disk, part))) {
        let of = (ledger, record, &dating);
        let acked = window(context, site, of, (disk, &part.difference(&unacked), &mut skipped), true)?;
        let others = window(context, site, of, (disk, &part.intersection(&unacked), &mut skipped), false)?;
        windows.entry(disk).or_default().push([acked, others]);
    }
    let standby = record.is_from_local_standby();
    Ok(LedgerSurvey { on_disk, acked, withheld, is_stale: false, standby, dating, windows, skipped })
}

fn earlier_start(time: TimeRange, other_time: Option<TimeRange>) -> UnixMicros {
    other_time.map_or(time, |other| other.hull(time)).start
}

/// Reads the oldest segments among `seqs` that are on `disk` and under no hold, and adds those that it passes over to `skipped`.
fn window(
    context: &SurveyContext<'_>,
    site: &SiteId,
    (ledger, record, dating): (&LedgerId, &LedgerRecord, &Dating),
    (disk, seqs, skipped): (DiskNumber, &RangeSet, &mut Skipped),
    acked: bool,
) -> Result<Window> {
    let camera = CameraKey::of(site, ledger);
    let mut found_kept = RangeSet::new();
    let mut kept_since = skipped.kept_since;
    let mut found_elsewhere = RangeSet::new();
    let elsewhere = skipped.elsewhere.entry(disk).or_default();
    let has_several_disks = context.disks.len() > 1;
    let other_time =
        |on_disk: &StoredSegment| dating.other_time(on_disk.seq.0..on_disk.seq.0 + 1, on_disk.time());
    let wanted = |on_disk: &StoredSegment| {
        if has_several_disks && context.archive.disk_number(ledger, on_disk.number)? != disk {
            found_elsewhere.insert_one(on_disk.seq.0);
            return Ok(false);
        }
        let keeps = context.rules.keeps_either(context.now, &camera, on_disk.time(), other_time(on_disk));
        if keeps {
            found_kept.insert_one(on_disk.seq.0);
            let start = earlier_start(on_disk.time(), other_time(on_disk));
            kept_since = Some(kept_since.map_or(start, |since| since.min(start)));
        }
        Ok(!keeps)
    };
    let left = seqs.difference(&skipped.kept).difference(elsewhere);
    let found = context.archive.stored_segments_with(ledger, &left, WINDOW, wanted)?;
    skipped.kept = skipped.kept.union(&found_kept);
    skipped.kept_since = kept_since;
    *elsewhere = elsewhere.union(&found_elsewhere);
    // Footage that a card or a partner has added during this run counts as current. Otherwise a full disk would lose the
    // newest of that footage before the current run's oldest.
    let is_beside_run = |began: UnixMicros| {
        ledger.origin.kind() != OriginKind::Recorder && (!record.ended || record.last_us >= began.0)
    };
    let current = (context.is_current_run)(ledger.origin) || context.run_began.is_some_and(is_beside_run);
    let more = found.len() == WINDOW;
    let mut latest = UnixMicros::MIN;
    let segment = |on_disk: StoredSegment| -> Result<Segment> {
        // An evicted file is still in the store.
        let needed_until = match context.evicts {
            true => on_disk.end,
            false => context.archive.needed_until(ledger, on_disk.number, on_disk.end)?,
        };
        let other_time = other_time(&on_disk);
        latest = latest.max(match other_time {
            // The segment has no age yet, but is older than what its run has recorded since the clock was set.
            Some(other) if current && other.end == UnixMicros::MAX => record.opened(),
            Some(other) => other.end,
            None => on_disk.end,
        });
        Ok(Segment {
            ledger: ledger.clone(),
            seq: on_disk.seq,
            from: on_disk.from,
            camera: camera.clone(),
            time: on_disk.time(),
            other_time,
            needed_for: needed_until.since(on_disk.end),
            bytes: on_disk.bytes,
            acked,
            age: DeletionSortKey { own: !record.restored, current, end: latest },
            disk,
            unindexed: None,
            in_order: true,
            in_order_on_disk: true,
        })
    };
    Ok(Window { segments: found.into_iter().map(segment).collect::<Result<_>>()?, more })
}
