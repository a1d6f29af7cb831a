//! The holds that retention has to respect, and how much footage they keep.
//!
//! Guarantee: after [`Holds::set`] has returned, nothing is deleted that the new holds keep. It waits for
//! the current step of retention.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use archive::{ArchiveReader, Result};
use parking_lot::{Mutex, RwLock, RwLockReadGuard};
use wire::{SiteId, StreamId, TimeRange, UnixMicros};

use super::plan::{CameraKey, Hold};

/// The holds that retention respects in one archive, shared between retention and whoever learns of holds.
#[derive(Debug, Default)]
pub struct Holds(RwLock<HoldsState>);

/// The content of [`Holds`], which doesn't change while a step has it locked.
#[derive(Debug, Default)]
pub(crate) struct HoldsState {
    pub(crate) holds: Vec<Hold>,
    /// Why nothing may be deleted: the holds are unknown, or a person has to check something first.
    pub(crate) unknown: Option<String>,
    /// The sites whose holds were set by [`Holds::set_for_copy`].
    partners: BTreeSet<SiteId>,
}

impl HoldsState {
    /// Replaces all holds except those on the sites in `partners`.
    fn replace(&mut self, holds: Vec<Hold>, unknown: Option<String>) {
        self.holds.retain(|hold| self.partners.contains(&hold.site));
        self.holds.extend(holds);
        self.unknown = unknown;
    }
}

impl Holds {
    /// Returns holds that aren't known yet, so that nothing is deleted until [`Holds::set`].
    pub fn unknown(why: &str) -> Self {
        Self(RwLock::new(HoldsState { unknown: Some(why.to_owned()), ..HoldsState::default() }))
    }

    /// Returns all holds, including expired ones.
    pub fn now(&self) -> Vec<Hold> {
        self.lock_for_step().holds.clone()
    }

    /// Returns whether deletion is suspended, because the holds are unknown or for another reason.
    pub fn is_unknown(&self) -> bool {
        self.lock_for_step().unknown.is_some()
    }

    /// Returns why nothing may be deleted, or `None` if deletion isn't suspended.
    pub fn suspension_reason(&self) -> Option<String> {
        self.lock_for_step().unknown.clone()
    }

    /// Replaces the holds, and ends a suspension. Blocks until the current step of retention has ended.
    pub fn set(&self, holds: Vec<Hold>) {
        self.0.write().replace(holds, None);
    }

    /// Replaces the holds on a site of which this machine is the partner. [`Holds::set`] leaves them alone. Blocks until the
    /// current step of retention has ended.
    pub(crate) fn set_for_copy(&self, site: &SiteId, holds: Vec<Hold>) {
        let mut state = self.0.write();
        state.partners.insert(site.clone());
        state.holds.retain(|hold| hold.site != *site);
        state.holds.extend(holds);
    }

    /// Replaces the holds, and suspends deletion until [`Holds::set`]. Blocks until the current step of retention has ended.
    pub fn set_suspended(&self, holds: Vec<Hold>, why: String) {
        self.0.write().replace(holds, Some(why));
    }

    /// Suspends deletion until [`Holds::set`]. Blocks until the current step of retention has ended.
    pub fn suspend(&self, why: String) {
        self.0.write().unknown = Some(why);
    }

    /// Locks the holds for a step of retention.
    pub(crate) fn lock_for_step(&self) -> RwLockReadGuard<'_, HoldsState> {
        self.0.read()
    }
}

/// How far entries may be ahead of our clock, with a margin.
const AHEAD: Duration = Duration::from_secs(12 * 3600);
/// The shortest pause between two measurements.
const PAUSE_MIN: Duration = Duration::from_secs(30);
/// The pause is also at least this many times as long as the last measurement, so that measuring uses at most a twentieth of the
/// disk's time.
const PAUSE_FACTOR: u32 = 20;

/// The bytes that holds keep of each camera.
pub(crate) type KeptBytes = BTreeMap<CameraKey, u64>;

/// Measures how much holds keep, in a separate thread, since they may keep a million segments.
#[derive(Default)]
pub(crate) struct HeldBytesMeter {
    /// The holds that are measured.
    holds: Vec<Hold>,
    last: Arc<Mutex<LastMeasurement>>,
}

/// The latest result, which the meter shares with its thread.
#[derive(Default)]
struct LastMeasurement {
    /// Counts changes of the holds, to ignore results for earlier ones.
    change: u64,
    kept: Option<KeptBytes>,
    /// When to measure again.
    next: Option<Instant>,
    running: bool,
}

impl HeldBytesMeter {
    /// Returns the last result for these holds, or `None` if they haven't been measured yet. It begins a measurement if one is due,
    /// and doesn't wait for it.
    pub(crate) fn kept(&mut self, archive: &ArchiveReader, in_force: &[Hold]) -> Option<KeptBytes> {
        let mut last = self.last.lock();
        if self.holds != in_force {
            self.holds = in_force.to_vec();
            last.change += 1;
            last.kept = None;
            last.next = None;
        }
        if in_force.is_empty() {
            return Some(KeptBytes::new());
        }
        let now = wire::clock::now();
        if !last.running && last.next.is_none_or(|next| now >= next) {
            last.running = true;
            self.begin(archive.clone(), last.change);
        }
        last.kept.clone()
    }

    /// Starts the thread that measures. Its result is dropped if the holds have changed again after `change`.
    fn begin(&self, archive: ArchiveReader, change: u64) {
        let holds = self.holds.clone();
        let shared = self.last.clone();
        let measure = move || {
            let began = wire::clock::now();
            let measured = measure_held_bytes(&archive, &holds);
            let mut last = shared.lock();
            last.running = false;
            if last.change != change {
                return;
            }
            match measured {
                Ok(kept) => last.kept = Some(kept),
                // Until the size is known, nothing is deleted because of a camera's limit.
                Err(error) => {
                    tracing::error!(
                        target: "archive::retention::holds",
                        %error,
                        "can't measure the size of footage on hold: per-camera size limits are not enforced \
                         for now"
                    )
                }
            }
            last.next = Some(wire::clock::now() + PAUSE_MIN.max(began.elapsed() * PAUSE_FACTOR));
        };
        if let Err(error) = std::thread::Builder::new().name("holds".into()).spawn(measure) {
            tracing::error!(
                target: "archive::retention::holds",
                %error,
                "can't measure the size of footage on hold: per-camera size limits are not enforced for now"
            );
            self.last.lock().running = false;
        }
    }
}

/// Measures the bytes that these holds keep. Footage kept by several holds counts once.
fn measure_held_bytes(archive: &ArchiveReader, holds: &[Hold]) -> Result<KeptBytes> {
    let mut kept = KeptBytes::new();
    for (site, stream) in archive.streams() {
        let camera = CameraKey { site: site.clone(), id: stream.camera().to_owned() };
        // A hold without a start stands in for holds that can't be read, and has no range to measure.
        let held_times = holds
            .iter()
            .filter(|hold| hold.is_of(&camera) && hold.time.start > UnixMicros::MIN)
            .map(|hold| hold.time);
        let mut ranges = Vec::from_iter(held_times);
        let doubted = if ranges.is_empty() { Vec::new() } else { archive.doubted_footage((&site, &stream)) };
        for range in ranges.clone() {
            ranges.extend(doubted.iter().filter_map(|footage| footage.stored_within(range)));
        }
        for range in merged(ranges) {
            let bytes = held_bytes(archive, (&camera, &stream), range)?;
            *kept.entry(camera.clone()).or_default() += bytes;
        }
    }
    Ok(kept)
}

/// Merges overlapping ranges.
fn merged(mut ranges: Vec<TimeRange>) -> Vec<TimeRange> {
    ranges.sort_unstable();
    let mut merged: Vec<TimeRange> = Vec::new();
    for range in ranges {
        match merged.last_mut() {
            Some(last) if range.start <= last.end => *last = last.hull(range),
            _ => merged.push(range),
        }
    }
    merged
}

/// Returns the bytes of a stream's footage in this archive within the range. A segment that reaches into two ranges is counted for
/// both, which is at most one segment per end of a hold.
fn held_bytes(
    archive: &ArchiveReader,
    (camera, stream): (&CameraKey, &StreamId),
    range: TimeRange,
) -> Result<u64> {
    let mut bytes = 0;
    // A hold may end far in the future.
    let range = TimeRange::new(range.start, range.end.min(wire::clock::wall() + AHEAD));
    archive.query_in_chunks((&camera.site, stream), range, |piece| {
        let present =
            piece.iter().filter(|stored| stored.present).filter_map(|stored| stored.entry.segment());
        bytes += present.map(|segment| segment.bytes).sum::<u64>();
    })?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlapping_hold_ranges_are_merged() {
        let ranges = [(5, 9), (0, 3), (2, 4), (9, 12)].map(|(from, to)| TimeRange::from_micros(from, to));
        let expected = [(0, 4), (5, 12)].map(|(from, to)| TimeRange::from_micros(from, to));
        assert_eq!(merged(ranges.to_vec()), expected);
    }
}
