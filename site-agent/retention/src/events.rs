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

use wire::clock::TrustedTime;
use wire::proto::GapCause;
use wire::{LedgerId, RangeSet, Seq, TimeRange, UnixMicros};

use super::Now;
use super::plan::{CameraKey, DeletionRules};
use archive::extent::{Extent, ExtentKind};
use archive::{Archive, ArchiveChange, IndexedCamera, LedgerRecord, Result};

const CAMERAS_PER_STEP: usize = 64;
/// Of a camera, in one commit.
const HOURS_PER_STEP: usize = 8;
/// Looking in vain takes one part in so many of the time, at most.
const SHARE: u32 = 50;

pub(crate) struct ExpiryContext<'a> {
    pub(crate) archive: &'a Archive,
    /// With the holds.
    pub(crate) rules: &'a DeletionRules,
    pub(crate) now: Now,
    pub(crate) is_vault: bool,
}

/// Whose deletion of footage makes a time count as expired.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum DeletedWhere {
    Here,
    /// Here, or at the other side if no footage of it is here.
    Anywhere,
}

/// Goes round the cameras.
#[derive(Default)]
pub(crate) struct EventSweep {
    left: Vec<IndexedCamera>,
    resting_until: Option<Instant>,
}

impl EventSweep {
    /// Returns the number of hours in which it has removed events.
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
        self.resting_until = (hours == 0).then(|| began + began.elapsed() * SHARE);
        // The few events that have just expired are no reason to go round again at once.
        Ok(if self.left.is_empty() { 0 } else { hours })
    }
}

impl ExpiryContext<'_> {
    pub(crate) fn expire(&self, camera: &IndexedCamera) -> Result<usize> {
        let Some(begin) = self.archive.events_begin(camera)? else { return Ok(0) };
        let key = CameraKey { site: camera.site.clone(), id: camera.name.clone() };
        let expired = self.expired(&key, begin, DeletedWhere::Anywhere)?;
        let expiries = self.archive.event_expiries(camera, expired, HOURS_PER_STEP)?;
        let done =
            self.archive.submit_all_blocking(expiries.into_iter().map(ArchiveChange::ExpireEvents).collect());
        done.into_iter().try_fold(0, |hours, done| done.map(|_| hours + 1))
    }

    /// The times from `begin` on that have expired, and that no hold keeps.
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

    /// The times from `begin` on whose footage retention has deleted.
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
        let (mut deleted, mut expired) = (RangeSet::new(), RangeSet::new());
        let (mut segments, mut ends_of_salvage) = (BTreeMap::<LedgerId, Vec<Extent>>::new(), Vec::new());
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
                        match (is_own(&ledger), self.is_vault, of.as_ref().is_some_and(is_own)) {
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
        let (mut recorded, mut present) = (RangeSet::new(), RangeSet::new());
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

    fn add_present(
        &self,
        present: &mut RangeSet,
        (ledger, extent): (&LedgerId, &Extent),
        gone: &RangeSet,
    ) -> Result<()> {
        let all = extent.first_seq..extent.last_seq.saturating_add(1);
        for seqs in RangeSet::from(all.clone()).difference(gone).iter() {
            let start = match seqs.start == all.start {
                true => Some(extent.start()),
                false => self.first_segment(ledger, seqs.clone())?.map(|time| time.start),
            };
            let Some(start) = start else { continue };
            let end = match seqs.end == all.end {
                true => Some(extent.end()),
                false => self.first_segment(ledger, seqs.rev())?.map(|time| time.end),
            };
            present.insert(micros(TimeRange::new(start, end.unwrap_or(start))));
        }
        Ok(())
    }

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

pub(crate) fn micros(time: TimeRange) -> Range<u64> {
    time.start.0.max(0).unsigned_abs()..time.end.0.max(time.start.0).max(0).unsigned_abs()
}

/// Returns the microseconds from 1970 up to `end`.
fn micros_before(end: UnixMicros) -> Range<u64> {
    micros(TimeRange::new(UnixMicros(0), end))
}
