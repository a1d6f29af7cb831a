//! Decides which segments are deleted, in which order, and why. Pure: no clock, no disk.
//!
//! There are three reasons, in this order: a segment is too old (`RetentionPolicy::age_max`), a camera uses too much
//! space (`RetentionPolicy::bytes_max`), or a disk is running out of bytes or inodes ([`Watermarks`]). For the last two, segments that the
//! hub has acknowledged are deleted first, oldest first, and then others, if the site allows it. Segments
//! under a hold are never deleted. Each disk is handled separately. [`wire::expiry`] judges each segment.
//!
//! Guarantee: nothing is deleted without one of these reasons, and no more than necessary. The input may be
//! only a part of all segments; then further steps follow, with the same result as if it were complete.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use wire::clock::TrustedTime;
use wire::expiry::{self, Fate, Footage, HeldPeriod, Limits};
use wire::proto::GapCause;
use wire::{LedgerId, OriginKind, SegmentNumber, Seq, SiteId, StreamPolicies, TimeRange, UnixMicros};

use super::prunable::PruningRules;
use archive::DiskNumber;
pub use archive::refusals::RoomWanted;

/// A camera, in an archive that may contain cameras of several sites.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CameraKey {
    pub site: SiteId,
    pub id: String,
}

impl CameraKey {
    pub fn of(site: &SiteId, ledger: &LedgerId) -> Self {
        Self { site: site.clone(), id: ledger.stream.camera().to_owned() }
    }
}

/// The limits for a camera's footage.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RetentionPolicy {
    /// Older footage is deleted, even if it isn't acknowledged.
    pub age_max: Option<Duration>,
    pub bytes_max: Option<u64>,
}

/// When space is freed on a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Watermarks {
    /// Starts when less than this is free.
    pub low: u64,
    /// Stops when this much is free.
    pub high: u64,
}

/// What happens to footage that the hub hasn't acknowledged when space is needed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum UnackedPolicy {
    /// It is deleted after everything that is acknowledged, so recording continues.
    #[default]
    Free,
    /// It is kept, so recording stops.
    Keep,
    /// For a vault: only copies that another vault has acknowledged are deleted, that is, what its standbys
    /// recorded for sites with another vault. If there are none, the disk is full, which is reported
    /// elsewhere.
    Vaulted,
}

/// Footage that must be kept.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hold {
    pub site: SiteId,
    /// If empty, all cameras.
    pub cameras: BTreeSet<String>,
    pub time: TimeRange,
    /// When the hold expires.
    pub until: UnixMicros,
    pub reason: String,
}

impl Hold {
    /// Does it apply to this footage at `now`?
    pub fn keeps(&self, now: Option<TrustedTime>, camera: &CameraKey, time: TimeRange) -> bool {
        let period = HeldPeriod { time: self.time, until: self.until };
        self.is_of(camera) && expiry::is_held(time, [period], now)
    }

    pub fn is_in_force(&self, now: Option<TrustedTime>) -> bool {
        expiry::is_in_force(self.until, now)
    }

    /// Does it apply to this camera?
    pub fn is_of(&self, camera: &CameraKey) -> bool {
        self.site == camera.site && (self.cameras.is_empty() || self.cameras.contains(&camera.id))
    }
}

/// The rules for deletion.
#[derive(Clone, Debug, Default)]
pub struct DeletionRules {
    /// The default for all cameras.
    pub policy: RetentionPolicy,
    /// Exceptions for single cameras.
    pub cameras: BTreeMap<CameraKey, RetentionPolicy>,
    /// For each camera's footage with a partner's origin. A limit that isn't set is the default's.
    pub partner_copies: BTreeMap<SiteId, RetentionPolicy>,
    /// Those limits come from the hub, so they delete nothing younger than this.
    pub copies_spared_for: Duration,
    /// A camera's size limit doesn't delete footage younger than this. In a vault, anybody with a site's
    /// certificate could otherwise displace existing footage by sending more.
    pub spared_for: Duration,
    /// Cameras to which `spared_for` doesn't apply.
    pub unspared: BTreeSet<CameraKey>,
    /// When space is freed. `None`: never, so whoever fills the disk has to stop.
    pub marks: Option<Watermarks>,
    pub unacked: UnackedPolicy,
    /// Is there a hub that acknowledges footage? Without one, nothing counts as lost before replication.
    pub acked_by_hub: bool,
    pub holds: Vec<Hold>,
    /// The replication policies. Footage that isn't sent counts as acknowledged.
    pub withheld: StreamPolicies,
    /// What is sent of those streams all the same, because it is around events; and what the hub has asked for of a
    /// partner's copy, the rest of which counts as acknowledged.
    pub owed: wire::session::site::OwedEntries,
    /// `None`: no entry leaves the index, as long as a peer doesn't know pruning.
    pub pruning: Option<PruningRules>,
}

impl DeletionRules {
    /// The limits for a camera.
    pub fn of(&self, camera: &CameraKey) -> RetentionPolicy {
        self.cameras.get(camera).copied().unwrap_or(self.policy)
    }

    /// The limits of a pair for this camera's copy.
    fn of_copy(&self, camera: &CameraKey) -> RetentionPolicy {
        self.partner_copies.get(&camera.site).copied().unwrap_or_default()
    }

    /// The age after which a camera has neither footage of its own nor a copy.
    pub fn longest_age(&self, camera: &CameraKey) -> Option<Duration> {
        self.limits(camera, false)
            .age_max
            .map(|age| age.max(self.limits(camera, true).age_max.unwrap_or(age)))
    }

    /// The age at which the copy of another site's footage is deleted.
    pub fn age_of_copies(&self, site: &SiteId) -> Option<Duration> {
        self.limits(&CameraKey { site: site.clone(), id: String::new() }, true).age_max
    }

    /// For a segment that no hold keeps.
    pub(crate) fn judge(&self, segment: &Segment, camera_bytes: u64, now: Option<TrustedTime>) -> Fate {
        let footage = Footage { time: segment.time, other_time: segment.other_time, camera_bytes };
        expiry::judge(footage, self.limits(&segment.camera, is_copy(segment)), [], now)
    }

    fn limits(&self, camera: &CameraKey, is_copy: bool) -> Limits {
        let (own, of_pair) =
            (self.of(camera), if is_copy { self.of_copy(camera) } else { RetentionPolicy::default() });
        let age_min = match of_pair.bytes_max {
            Some(_) => self.copies_spared_for,
            None if self.unspared.contains(camera) => Duration::ZERO,
            None => self.spared_for,
        };
        Limits {
            age_max: of_pair.age_max.map(|age| age.max(self.copies_spared_for)).or(own.age_max),
            age_min,
            bytes_max: of_pair.bytes_max.or(own.bytes_max),
        }
    }

    /// Can it be deleted without losing something that the hub needs?
    fn is_safe(&self, segment: &Segment) -> bool {
        segment.acked || !self.acked_by_hub
    }

    /// Does the footage of this ledger stay here unless it is requested?
    pub fn stays_at_site(&self, ledger: &LedgerId) -> bool {
        self.withheld.replicate(&ledger.stream).stays_at_site()
    }

    /// Is this under a hold?
    pub fn keeps(&self, now: Option<TrustedTime>, camera: &CameraKey, time: TimeRange) -> bool {
        self.holds.iter().any(|hold| hold.keeps(now, camera, time))
    }

    /// The same for footage that may have [another time](Footage::other_time).
    pub(crate) fn keeps_either(
        &self,
        now: Option<TrustedTime>,
        camera: &CameraKey,
        stored: TimeRange,
        other_time: Option<TimeRange>,
    ) -> bool {
        [Some(stored), other_time].into_iter().flatten().any(|time| self.keeps(now, camera, time))
    }
}

/// A segment whose footage is here.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Segment {
    pub ledger: LedgerId,
    pub seq: Seq,
    /// See [`archive::StoredSegment::from`].
    pub from: Seq,
    pub camera: CameraKey,
    pub time: TimeRange,
    /// See [`Footage::other_time`].
    pub other_time: Option<TimeRange>,
    pub bytes: u64,
    /// Has the hub acknowledged it, or doesn't it need it?
    pub acked: bool,
    /// Its position in the order of deletion.
    pub age: DeletionSortKey,
    pub disk: DiskNumber,
    /// The segment's number, if its file has no entry. Then `seq` and `from` have no meaning.
    pub unindexed: Option<SegmentNumber>,
    /// Are all older segments of its camera included, on all disks?
    pub in_order: bool,
    /// Are all older segments on its disk included, of all cameras?
    pub in_order_on_disk: bool,
}

/// The order of deletion. Footage restored from the hub comes first, since it must never displace what was
/// recorded here. Then come ended runs before the current one, which is newer whatever its clock said, and
/// then older footage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DeletionSortKey {
    /// Was it recorded here?
    pub own: bool,
    /// Was it recorded by the current run?
    pub current: bool,
    /// The latest end of anything in its ledger up to this segment, so that the order never goes back.
    pub end: UnixMicros,
}

/// The space on one disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DiskFreeSpace {
    pub free_bytes: u64,
    /// Has the last step freed space on it without reaching the upper watermark?
    pub making_room: bool,
}

/// The inodes of one disk. A segment takes one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskFreeInodes {
    pub free: u64,
    pub marks: Watermarks,
    /// Has the last step freed inodes on it without reaching the upper watermark?
    pub making_room: bool,
}

/// The current state.
#[derive(Clone, Debug)]
pub struct RetentionInputs {
    pub now: Option<TrustedTime>,
    /// Disks that are in use.
    pub disks: BTreeMap<DiskNumber, DiskFreeSpace>,
    /// Those of them with a limit on the number of files.
    pub inodes: BTreeMap<DiskNumber, DiskFreeInodes>,
    /// Those of them that have refused a write although they report free space.
    pub refused: BTreeMap<DiskNumber, RoomWanted>,
    /// Bytes stored for each camera.
    pub on_disk: BTreeMap<CameraKey, u64>,
    /// Bytes under holds, for cameras that have any. They don't count towards a camera's limit. `None` if
    /// it isn't known yet.
    pub kept: BTreeMap<CameraKey, Option<u64>>,
}

/// Why a segment is deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DeletionReason {
    /// It is too old.
    Age,
    /// Its camera uses too much space.
    CameraLimit,
    /// The disk is getting full.
    DiskFull,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeletionPlan {
    /// The segments to delete, in this order.
    pub free: Vec<(Segment, DeletionReason)>,
    /// Disks on which more space is needed, and may be available.
    pub making_room: BTreeSet<DiskNumber>,
    /// The same for inodes.
    pub freeing_inodes: BTreeSet<DiskNumber>,
    /// Disks with too few bytes or inodes on which nothing may be deleted.
    pub stuck: BTreeSet<DiskNumber>,
    /// Those of them with too few inodes.
    pub out_of_inodes: BTreeSet<DiskNumber>,
}

/// The cause to record in the ledger.
pub fn tombstone_cause(rules: &DeletionRules, segment: &Segment) -> GapCause {
    if rules.is_safe(segment) { GapCause::Expired } else { GapCause::LostBeforeReplication }
}

/// Plans a step that deletes at most `most` segments.
pub fn plan(
    rules: &DeletionRules,
    state: &RetentionInputs,
    mut segments: Vec<Segment>,
    most: usize,
) -> DeletionPlan {
    segments.retain(|one| !rules.keeps_either(state.now, &one.camera, one.time, one.other_time));
    segments.sort_by(|a, b| (a.age, &a.ledger, a.seq).cmp(&(b.age, &b.ledger, b.seq)));
    let mut step = Step { rules, state, freed: vec![None; segments.len()], order: Vec::new(), most };
    step.too_old(&segments);
    step.too_much(&segments);
    let mut plan = DeletionPlan::default();
    if let Some(marks) = rules.marks {
        for (disk, room) in &state.disks {
            let DiskFreeSpace { free_bytes: free, making_room } = *room;
            let (more, none) = step.too_full(
                &segments,
                *disk,
                Supply { free, marks, making_room, taken_by: |one| one.bytes },
            );
            plan.making_room.extend(more.then_some(*disk));
            plan.stuck.extend(none.then_some(*disk));
        }
        for (disk, inodes) in &state.inodes {
            let DiskFreeInodes { free, marks, making_room } = *inodes;
            let (more, none) =
                step.too_full(&segments, *disk, Supply { free, marks, making_room, taken_by: |_| 1 });
            plan.freeing_inodes.extend(more.then_some(*disk));
            plan.out_of_inodes.extend(none.then_some(*disk));
        }
        plan.stuck.extend(&plan.out_of_inodes);
    }
    for (disk, wanted) in &state.refused {
        let marks = Watermarks { low: wanted.least, high: wanted.most };
        step.too_full(
            &segments,
            *disk,
            Supply { free: 0, marks, making_room: true, taken_by: |one| one.bytes },
        );
    }
    let Step { freed, order, .. } = step;
    plan.free = order.into_iter().filter_map(|at| Some((segments[at].clone(), freed[at]?))).collect();
    plan
}

/// A disk's bytes, or its inodes.
struct Supply {
    free: u64,
    marks: Watermarks,
    making_room: bool,
    taken_by: fn(&Segment) -> u64,
}

fn is_copy(segment: &Segment) -> bool {
    segment.ledger.origin.kind() == OriginKind::Partner
}

struct Step<'a> {
    rules: &'a DeletionRules,
    state: &'a RetentionInputs,
    freed: Vec<Option<DeletionReason>>,
    order: Vec<usize>,
    most: usize,
}

impl Step<'_> {
    fn is_full(&self) -> bool {
        self.order.len() >= self.most
    }

    fn take(&mut self, at: usize, why: DeletionReason) {
        self.freed[at] = Some(why);
        self.order.push(at);
    }

    fn judge(&self, segment: &Segment, camera_bytes: u64) -> Fate {
        self.rules.judge(segment, camera_bytes, self.state.now)
    }

    fn too_old(&mut self, segments: &[Segment]) {
        for (at, segment) in segments.iter().enumerate() {
            if !self.is_full() && self.judge(segment, 0) == Fate::TooOld {
                self.take(at, DeletionReason::Age);
            }
        }
    }

    fn too_much(&mut self, segments: &[Segment]) {
        // Grouped once: a hub has thousands of cameras, each with its candidates.
        let mut by_camera: BTreeMap<&CameraKey, Vec<usize>> = BTreeMap::new();
        for (at, segment) in segments.iter().enumerate() {
            by_camera.entry(&segment.camera).or_default().push(at);
        }
        let state = self.state;
        for ((camera, on_disk), is_of_pair) in
            state.on_disk.iter().flat_map(|one| [(one, true), (one, false)])
        {
            // Footage under a hold doesn't count towards the limit: a large hold must not displace new
            // recordings.
            let Some(kept) = state.kept.get(camera).copied().unwrap_or(Some(0)) else { continue };
            let Some(own) = by_camera.get(camera) else { continue };
            let freed: u64 =
                own.iter().filter(|at| self.freed[**at].is_some()).map(|at| segments[*at].bytes).sum();
            let mut left = on_disk.saturating_sub(kept).saturating_sub(freed);
            let has_limit_of_pair = self.rules.of_copy(camera).bytes_max.is_some();
            let may_go = |at: &usize| {
                let one = &segments[*at];
                one.in_order
                    && (has_limit_of_pair && is_copy(one)) == is_of_pair
                    && self.judge(one, left).is_due()
            };
            for at in self.in_order(segments, own.iter().copied().filter(may_go)) {
                if self.is_full() || !self.judge(&segments[at], left).is_due() {
                    break;
                }
                left = left.saturating_sub(segments[at].bytes);
                self.take(at, DeletionReason::CameraLimit);
            }
        }
    }

    /// Returns whether more space is needed on the disk in the next step, and whether nothing more can be
    /// deleted.
    fn too_full(&mut self, segments: &[Segment], disk: DiskNumber, room: Supply) -> (bool, bool) {
        let Watermarks { low, high } = room.marks;
        let here = |one: &Segment| one.disk == disk;
        let planned = self.order.iter().map(|at| &segments[*at]).filter(|one| here(one));
        let mut free = room.free.saturating_add(planned.map(room.taken_by).sum());
        if free >= if room.making_room { high } else { low } {
            return (false, false);
        }
        let mut freed = self.order.iter().any(|at| here(&segments[*at]));
        let candidates =
            (0..segments.len()).filter(|at| here(&segments[*at]) && segments[*at].in_order_on_disk);
        for at in self.in_order(segments, candidates) {
            let segment = &segments[at];
            if self.rules.unacked == UnackedPolicy::Vaulted && !segment.acked {
                continue;
            }
            // Of footage that only exists here, no more than necessary is deleted.
            let enough = if self.rules.is_safe(segment) { high } else { low };
            if free >= enough {
                break;
            }
            if self.is_full() {
                return (true, false);
            }
            free = free.saturating_add((room.taken_by)(segment));
            freed = true;
            self.take(at, DeletionReason::DiskFull);
        }
        (free < high && freed, free < low && !freed)
    }

    /// The candidates that may be deleted for space: acknowledged ones, oldest first. Others are only
    /// included if no acknowledged ones are left, since the input may be incomplete.
    fn in_order(&self, segments: &[Segment], candidates: impl Iterator<Item = usize>) -> Vec<usize> {
        let left: Vec<_> = candidates.filter(|at| self.freed[*at].is_none()).collect();
        let acked: Vec<_> = left.iter().copied().filter(|at| self.rules.is_safe(&segments[*at])).collect();
        if !acked.is_empty() || self.rules.unacked == UnackedPolicy::Keep {
            return acked;
        }
        left
    }
}

#[cfg(test)]
mod tests;
