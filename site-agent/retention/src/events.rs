//! Removes typed events from the index when their footage is deleted, or would be too old.
//!
//! | an event goes if all of its time is | unless |
//! |---|---|
//! | older than the camera's age limit | a hold keeps any of it |
//! | recorded, and deleted by retention here or at the site | that, or any stream still has footage of it |
//! | before footage that retention has deleted here, as in a gap | the same |
//!
//! Nothing is remembered, so records that arrive late are removed by the next round.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Instant;

use archive::extent::{Extent, ExtentKind};
use archive::{Archive, ArchiveChange, IndexedCamera, LedgerRecord, Result};
use wire::clock::TrustedTime;
use wire::proto::GapCause;
use wire::{LedgerId, RangeSet, Seq, TimeRange, UnixMicros};

use super::Now;
use super::plan::{CameraKey, DeletionRules};

const CAMERAS_PER_STEP: usize = 64;
/// The most hours of one camera whose events are removed in one commit.
const HOURS_PER_STEP: usize = 8;
/// After a step that removes nothing, the next waits until this many times its duration has passed.
const PAUSE_FACTOR: u32 = 50;

/// The inputs for finding which times of a camera have expired.
pub(crate) struct ExpiryContext<'a> {
    pub(crate) archive: &'a Archive,
    /// The rules for deletion, including the current holds.
    pub(crate) rules: &'a DeletionRules,
    pub(crate) now: Now,
    pub(crate) is_vault: bool,
}

/// Whose deletion of footage makes a time count as expired.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum DeletedWhere {
    /// Only deletions by this archive's retention count.
    Here,
    /// Deletions at the other side count too, if no footage of that time is here.
    Anywhere,
}

/// The progress of a round through all cameras, which removes their expired events.
#[derive(Default)]
pub(crate) struct EventSweep {
    /// The cameras that this round has yet to finish.
    left: Vec<IndexedCamera>,
    resting_until: Option<Instant>,
}

impl EventSweep {
    /// Removes the expired events of the next cameras. Returns the number of hours from which it has removed events, or 0 at the
    /// end of a round.
    pub(crate) fn step(&mut self, context: &ExpiryContext<'_>) -> Result<usize> {
        let began = wire::clock::now();
        if self.resting_until.is_some_and(|until| began < until) {
            return Ok(0);
        }
        if self.left.is_empty() {
            self.left = context.archive.indexed_cameras()?;
        }
        let mut hours = 0;
        for _ in 0..CAMERAS_PER_STEP {
            let Some(camera) = self.left.pop() else { break };
            let note_swept = context.archive.begin_event_sweep(&camera);
            let removed = context.expire(&camera)?;
            hours += removed;
            if removed == HOURS_PER_STEP {
                self.left.push(camera);
                return Ok(hours);
            }
            if context.now.trusted.is_some() {
                note_swept();
            }
        }
        self.resting_until = (hours == 0).then(|| began + began.elapsed() * PAUSE_FACTOR);
        // The few events that have just expired are no reason to go round again at once.
        Ok(if self.left.is_empty() { 0 } else { hours })
    }
}

impl ExpiryContext<'_> {
    /// Removes a camera's expired events from up to [`HOURS_PER_STEP`] hours, and returns the number of those hours.
    pub(crate) fn expire(&self, camera: &IndexedCamera) -> Result<usize> {
        let Some(begin) = self.archive.events_begin(camera)? else { return Ok(0) };
        let key = CameraKey { site: camera.site.clone(), id: camera.name.clone() };
        let expired = self.expired(&key, begin, DeletedWhere::Anywhere)?;
        let expiries = self.archive.event_expiries(camera, expired, HOURS_PER_STEP)?;
        let done =
            self.archive.submit_all_blocking(expiries.into_iter().map(ArchiveChange::ExpireEvents).collect());
        done.into_iter().try_fold(0, |hours, done| done.map(|_| hours + 1))
    }

    /// Returns the times from `begin` on that have expired, and that no hold keeps.
    pub(crate) fn expired(
        &self,
        key: &CameraKey,
        begin: UnixMicros,
        place: DeletedWhere,
    ) -> Result<RangeSet> {
        let mut expired = self.without_footage(key, begin, place)?;
        if let Some((age, now)) = self.rules.longest_age(key).zip(self.now.trusted) {
            expired.insert(micros_before(now.get() - age));
        }
        for hold in
            self.rules.holds.iter().filter(|hold| hold.is_in_force(self.now.trusted) && hold.is_of(key))
        {
            expired.remove(micros(hold.time));
        }
        expired.remove(micros_before(begin));
        Ok(expired)
    }

    /// Returns the times from `begin` on whose footage retention has deleted.
    pub(crate) fn without_footage(
        &self,
        camera: &CameraKey,
        begin: UnixMicros,
        place: DeletedWhere,
    ) -> Result<RangeSet> {
        let ledgers = self.archive.map_site_ledgers(&camera.site, |ledger, record| {
            let is_own = if self.is_vault { record.salvage } else { !record.restored };
            (ledger.stream.camera() == camera.id).then(|| (ledger.clone(), (record.has_extents(), is_own)))
        });
        if !ledgers.iter().all(|(_, (has_extents, _))| *has_extents) {
            return Ok(RangeSet::new());
        }
        let deletes_here: BTreeMap<_, _> =
            ledgers.into_iter().map(|(id, (_, is_own))| (id, is_own)).collect();
        let streams: BTreeSet<_> = deletes_here.keys().map(|ledger| &ledger.stream).collect();
        let mut deleted = RangeSet::new();
        let mut expired = RangeSet::new();
        let mut segments = BTreeMap::<LedgerId, Vec<Extent>>::new();
        let mut ends_of_salvage = Vec::new();
        for stream in streams {
            for (origin, extent) in
                self.archive.extents((&camera.site, stream), TimeRange::new(begin, UnixMicros::MAX))?
            {
                let ledger = LedgerId { origin, stream: stream.clone() };
                // Footage of a clock that was ahead says nothing about the events to come.
                let is_past = extent.end() <= self.now.trusted.map_or(self.now.wall, TrustedTime::get);
                match &extent.kind {
                    Some(ExtentKind::Segments(_)) => segments.entry(ledger).or_default().push(extent),
                    Some(ExtentKind::Deletion(gone)) if is_past && is_by_retention(gone.cause()) => {
                        deleted.insert(micros(extent.time()));
                        // A site deletes what came back from the hub first, however new it is.
                        let of = LedgerId::from_proto(gone.ledger.as_ref()).ok();
                        let is_own = |ledger: &LedgerId| deletes_here.get(ledger) == Some(&true);
                        let before = micros_before(extent.end());
                        let is_deleted_here = is_own(&ledger);
                        let is_own_footage = of.as_ref().is_some_and(is_own);
                        match (is_deleted_here, self.is_vault, is_own_footage) {
                            (true, true, true) => ends_of_salvage.push(before.end),
                            (true, true, false) | (true, false, true) => expired.insert(before),
                            _ => {}
                        }
                    }
                    _ => {}
                }
            }
        }
        let Some(until) = deleted.iter().last().map(|range| range.end) else { return Ok(expired) };
        let mut recorded = RangeSet::new();
        let mut present = RangeSet::new();
        for (ledger, extents) in &segments {
            let gone = self.archive.ledger(ledger).as_ref().map(gone_everywhere).unwrap_or_default();
            for extent in extents {
                let time = micros(extent.time());
                if time.start < until {
                    recorded.insert(time);
                    self.add_present(&mut present, (ledger, extent), &gone)?;
                }
            }
        }
        // A vault also deletes salvage because the original has arrived, which says nothing about earlier times.
        for end in ends_of_salvage.into_iter().filter(|end| !present.contains(end.saturating_sub(1))) {
            expired.insert(0..end);
        }
        if place == DeletedWhere::Anywhere {
            expired = expired.union(&recorded.intersection(&deleted));
        }
        Ok(expired.difference(&present))
    }

    /// Adds to `present` the times of an extent's segments that aren't `gone`.
    fn add_present(
        &self,
        present: &mut RangeSet,
        (ledger, extent): (&LedgerId, &Extent),
        gone: &RangeSet,
    ) -> Result<()> {
        let all_seqs = extent.first_seq..extent.last_seq.saturating_add(1);
        for seqs in RangeSet::from(all_seqs.clone()).difference(gone).iter() {
            let start = match seqs.start == all_seqs.start {
                true => Some(extent.start()),
                false => self.first_segment(ledger, seqs.clone())?.map(|time| time.start),
            };
            let Some(start) = start else { continue };
            let end = match seqs.end == all_seqs.end {
                true => Some(extent.end()),
                false => self.first_segment(ledger, seqs.rev())?.map(|time| time.end),
            };
            present.insert(micros(TimeRange::new(start, end.unwrap_or(start))));
        }
        Ok(())
    }

    /// Returns the time of the first of these entries that is a segment.
    fn first_segment(&self, ledger: &LedgerId, seqs: impl Iterator<Item = u64>) -> Result<Option<TimeRange>> {
        for seq in seqs {
            if let Some(segment) =
                self.archive.entry(ledger, Seq(seq))?.as_ref().and_then(|entry| entry.segment())
            {
                return Ok(Some(TimeRange::from_micros(segment.start_us, segment.end_us)));
            }
        }
        Ok(None)
    }
}

fn gone_everywhere(record: &LedgerRecord) -> RangeSet {
    record.gone().difference(&record.elsewhere())
}

fn is_by_retention(cause: GapCause) -> bool {
    matches!(cause, GapCause::Expired | GapCause::LostBeforeReplication)
}

/// Returns the range in microseconds since 1970, for a [`RangeSet`]. Earlier times count as 0.
pub(crate) fn micros(time: TimeRange) -> Range<u64> {
    time.start.0.max(0).unsigned_abs()..time.end.0.max(time.start.0).max(0).unsigned_abs()
}

/// Returns the microseconds from 1970 up to `end`.
fn micros_before(end: UnixMicros) -> Range<u64> {
    micros(TimeRange::new(UnixMicros(0), end))
}
