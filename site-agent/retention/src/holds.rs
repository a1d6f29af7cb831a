//! The holds that retention has to respect, and how much footage they keep.
//!
//! Guarantee: after [`Holds::set`] has returned, nothing is deleted that the new holds keep. It waits for
//! the current step of retention.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::{Mutex, RwLock, RwLockReadGuard};
use wire::{SiteId, StreamId, TimeRange, UnixMicros};

use super::plan::{CameraKey, Hold};
use archive::{ArchiveReader, Result};

#[derive(Debug, Default)]
pub struct Holds(RwLock<HoldsState>);

#[derive(Debug, Default)]
pub(crate) struct HoldsState {
    pub(crate) holds: Vec<Hold>,
    /// Why nothing may be deleted: the holds are unknown, or a person has to check something first.
    pub(crate) unknown: Option<String>,
    /// The sites whose holds were set by [`Holds::set_for_copy`].
    partners: BTreeSet<SiteId>,
}

impl HoldsState {
    fn replace(&mut self, holds: Vec<Hold>, unknown: Option<String>) {
        self.holds.retain(|hold| self.partners.contains(&hold.site));
        self.holds.extend(holds);
        self.unknown = unknown;
    }
}

impl Holds {
    /// The holds aren't known yet: nothing is deleted until [`Holds::set`].
    pub fn unknown(why: &str) -> Self {
        Self(RwLock::new(HoldsState { unknown: Some(why.to_owned()), ..HoldsState::default() }))
    }

    /// All holds, including expired ones.
    pub fn now(&self) -> Vec<Hold> {
        self.lock_for_step().holds.clone()
    }

    pub fn is_unknown(&self) -> bool {
        self.lock_for_step().unknown.is_some()
    }

    /// Why nothing may be deleted, if so.
    pub fn suspension_reason(&self) -> Option<String> {
        self.lock_for_step().unknown.clone()
    }

    /// Replaces the holds. Blocks until the current step of retention has ended.
    pub fn set(&self, holds: Vec<Hold>) {
        self.0.write().replace(holds, None);
    }

    /// Replaces the holds on a site of which this machine is the partner. [`Holds::set`] leaves them alone. Blocks as well.
    pub(crate) fn set_for_copy(&self, site: &SiteId, holds: Vec<Hold>) {
        let mut state = self.0.write();
        state.partners.insert(site.clone());
        state.holds.retain(|hold| hold.site != *site);
        state.holds.extend(holds);
    }

    /// Replaces the holds, but nothing is deleted until [`Holds::set`]. Blocks as well.
    pub fn set_suspended(&self, holds: Vec<Hold>, why: String) {
        self.0.write().replace(holds, Some(why));
    }

    /// Nothing is deleted from now on, until [`Holds::set`]. Blocks as well.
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
/// How long to wait before measuring again: at least this, and at least 20 times what the last measurement
/// took, so that it uses at most a twentieth of the disk's time.
const AGAIN: Duration = Duration::from_secs(30);
const SHARE: u32 = 20;

/// Bytes kept by holds, per camera.
pub(crate) type KeptBytes = BTreeMap<CameraKey, u64>;

/// Measures how much holds keep, in a separate thread, since they may keep a million segments.
#[derive(Default)]
pub(crate) struct HeldBytesMeter {
    /// The holds that are measured.
    holds: Vec<Hold>,
    last: Arc<Mutex<LastMeasurement>>,
}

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
    /// The last result for these holds. `None` if they haven't been measured yet.
    pub(crate) fn kept(&mut self, archive: &ArchiveReader, in_force: &[Hold]) -> Option<KeptBytes> {
        let mut last = self.last.lock();
        if self.holds != in_force {
            self.holds = in_force.to_vec();
            last.change += 1;
            (last.kept, last.next) = (None, None);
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

    fn begin(&self, archive: ArchiveReader, change: u64) {
        let (holds, shared) = (self.holds.clone(), self.last.clone());
        let measure = move || {
            let began = wire::clock::now();
            let measured = kept(&archive, &holds);
            let mut last = shared.lock();
            last.running = false;
            if last.change != change {
                return;
            }
            match measured {
                Ok(kept) => last.kept = Some(kept),
                // Until it is known, nothing is deleted because of a camera's limit.
                Err(error) => {
                    tracing::error!(
                        target: "archive::retention::holds",
                        %error,
                        "can't measure the size of footage on hold: per-camera size limits are not enforced \
                         for now"
                    )
                }
            }
            last.next = Some(wire::clock::now() + AGAIN.max(began.elapsed() * SHARE));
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

/// Bytes kept by these holds. Footage kept by several holds counts once.
fn kept(archive: &ArchiveReader, holds: &[Hold]) -> Result<KeptBytes> {
    let mut kept = KeptBytes::new();
    for (site, stream) in archive.streams() {
        let camera = CameraKey { site: site.clone(), id: stream.camera().to_owned() };
        // One without a start stands in for holds that can't be read, and has no range to measure.
        let of = holds
            .iter()
            .filter(|hold| hold.is_of(&camera) && hold.time.start > UnixMicros::MIN)
            .map(|hold| hold.time);
        let mut ranges = Vec::from_iter(of);
        let doubted = if ranges.is_empty() { Vec::new() } else { archive.doubted_footage((&site, &stream)) };
        for range in ranges.clone() {
            ranges.extend(doubted.iter().filter_map(|one| one.stored_within(range)));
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

/// Segments in two ranges are counted twice, which is at most one segment per end of a hold.
fn held_bytes(
    archive: &ArchiveReader,
    (camera, stream): (&CameraKey, &StreamId),
    range: TimeRange,
) -> Result<u64> {
    let mut bytes = 0;
    // A hold may end far in the future.
    let range = TimeRange::new(range.start, range.end.min(wire::clock::wall() + AHEAD));
    archive.query_in_chunks((&camera.site, stream), range, |piece| {
        let present = piece.iter().filter(|one| one.present).filter_map(|one| one.entry.segment());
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
