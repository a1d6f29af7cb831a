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

use archive::DiskNumber;
pub use archive::refusals::RoomWanted;
use wire::clock::TrustedTime;
use wire::expiry::{self, Fate, Footage, HeldPeriod, Limits};
use wire::proto::GapCause;
use wire::{LedgerId, OriginKind, SegmentNumber, Seq, SiteId, StreamPolicies, TimeRange, UnixMicros};

use super::prunable::PruningRules;

/// A camera, in an archive that may contain cameras of several sites.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CameraKey {
    pub site: SiteId,
    pub id: String,
}

impl CameraKey {
    /// Returns the camera that a ledger of this site belongs to.
    pub fn of(site: &SiteId, ledger: &LedgerId) -> Self {
        Self { site: site.clone(), id: ledger.stream.camera().to_owned() }
    }
}

/// The limits for a camera's footage.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RetentionPolicy {
    /// Older footage is deleted, even if it isn't acknowledged.
    pub age_max: Option<Duration>,
    /// The most bytes that the camera's footage may take, apart from what is under holds.
    pub bytes_max: Option<u64>,
}

/// The amounts of free bytes or inodes at which deleting on a disk starts and stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Watermarks {
    /// Deleting starts when less than this is free.
    pub low: u64,
    /// Deleting stops when this much is free.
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
    /// A vault keeps it, and deletes only copies that another vault has acknowledged, that is, what its standbys recorded for sites
    /// with another vault. If there are none, the disk is full, which is reported elsewhere.
    Vaulted,
}

/// A legal hold: footage of a range of time that must be kept.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hold {
    pub site: SiteId,
    /// The cameras whose footage is held. An empty set means all cameras of the site.
    pub cameras: BTreeSet<String>,
    pub time: TimeRange,
    /// When the hold expires.
    pub until: UnixMicros,
    pub reason: String,
}

impl Hold {
    /// Returns whether the hold is in force at `now` and keeps any of this camera's footage of `time`.
    pub fn keeps(&self, now: Option<TrustedTime>, camera: &CameraKey, time: TimeRange) -> bool {
        let period = HeldPeriod { time: self.time, until: self.until };
        self.is_of(camera) && expiry::is_held(time, [period], now)
    }

    /// Returns whether the hold has yet to expire. Without a trusted time, no hold has expired.
    pub fn is_in_force(&self, now: Option<TrustedTime>) -> bool {
        expiry::is_in_force(self.until, now)
    }

    /// Returns whether the hold applies to this camera.
    pub fn is_of(&self, camera: &CameraKey) -> bool {
        self.site == camera.site && (self.cameras.is_empty() || self.cameras.contains(&camera.id))
    }
}

/// The rules for deletion.
#[derive(Clone, Debug, Default)]
pub struct DeletionRules {
    /// The limits of every camera that isn't in `cameras`.
    pub policy: RetentionPolicy,
    /// The limits of single cameras, which replace `policy` for them.
    pub cameras: BTreeMap<CameraKey, RetentionPolicy>,
    /// The limits for the copy that this machine keeps as a site's partner. They apply to each camera's footage with a partner's
    /// origin. Where a limit isn't set, the camera's usual one applies.
    pub partner_copies: BTreeMap<SiteId, RetentionPolicy>,
    /// The limits in `partner_copies` delete nothing younger than this, because they come from the hub.
    pub copies_spared_for: Duration,
    /// A camera's size limit doesn't delete footage younger than this. In a vault, anybody with a site's
    /// certificate could otherwise displace existing footage by sending more.
    pub spared_for: Duration,
    /// Cameras to which `spared_for` doesn't apply.
    pub unspared: BTreeSet<CameraKey>,
    /// The watermarks of each disk's free bytes. With `None`, no space is freed, so whoever fills the disk has to stop.
    pub marks: Option<Watermarks>,
    pub unacked: UnackedPolicy,
    /// Whether there is a hub that acknowledges footage. Without one, nothing counts as lost before replication.
    pub acked_by_hub: bool,
    pub holds: Vec<Hold>,
    /// The replication policies. Footage that isn't sent counts as acknowledged.
    pub withheld: StreamPolicies,
    /// The entries that are sent although their stream is withheld, because they are around events; and those of a partner's copy
    /// that the hub has asked for. The rest of such a copy counts as acknowledged.
    pub owed: wire::session::site::OwedEntries,
    /// The rules for pruning the index. They are `None` as long as a peer doesn't know pruning, and no entry leaves the index then.
    pub pruning: Option<PruningRules>,
}

impl DeletionRules {
    /// Returns the limits of a camera.
    pub fn of(&self, camera: &CameraKey) -> RetentionPolicy {
        self.cameras.get(camera).copied().unwrap_or(self.policy)
    }

    /// Returns the limits that a pair sets for the partner's copy of this camera.
    fn of_copy(&self, camera: &CameraKey) -> RetentionPolicy {
        self.partner_copies.get(&camera.site).copied().unwrap_or_default()
    }

    /// Returns the age after which a camera has neither footage of its own nor a copy, or `None` if it has no age limit.
    pub fn longest_age(&self, camera: &CameraKey) -> Option<Duration> {
        self.limits(camera, false)
            .age_max
            .map(|age| age.max(self.limits(camera, true).age_max.unwrap_or(age)))
    }

    /// Returns the age at which the copy of another site's footage is deleted.
    pub fn age_of_copies(&self, site: &SiteId) -> Option<Duration> {
        self.limits(&CameraKey { site: site.clone(), id: String::new() }, true).age_max
    }

    /// Returns what the limits say about a segment, if its camera has `camera_bytes`. It ignores holds, so the segment must be one
    /// that no hold keeps.
    pub(crate) fn judge(&self, segment: &Segment, camera_bytes: u64, now: Option<TrustedTime>) -> Fate {
        let footage = Footage { time: segment.time, other_time: segment.other_time, camera_bytes };
        let limits = self.limits(&segment.camera, is_copy(segment));
        let longer = segment.needed_for.min(expiry::LEAD_IN_KEPT_MAX);
        let age_max = limits.age_max.map(|age| age.saturating_add(longer));
        expiry::judge(footage, Limits { age_max, ..limits }, [], now)
    }

    /// Returns the limits for a camera's own footage or, with `is_copy`, for a partner's copy of it.
    fn limits(&self, camera: &CameraKey, is_copy: bool) -> Limits {
        let own = self.of(camera);
        let of_pair = if is_copy { self.of_copy(camera) } else { RetentionPolicy::default() };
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

    /// Returns whether the segment can be deleted without losing something that the hub needs.
    fn is_safe(&self, segment: &Segment) -> bool {
        segment.acked || !self.acked_by_hub
    }

    /// Returns whether the footage of this ledger stays at the site unless it is requested.
    pub fn stays_at_site(&self, ledger: &LedgerId) -> bool {
        self.withheld.replicate(&ledger.stream).stays_at_site()
    }

    /// Returns whether a hold keeps any of this camera's footage of `time`.
    pub fn keeps(&self, now: Option<TrustedTime>, camera: &CameraKey, time: TimeRange) -> bool {
        self.holds.iter().any(|hold| hold.keeps(now, camera, time))
    }

    /// Returns whether a hold keeps footage under its stored time or under its [other time](Footage::other_time).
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

/// A segment whose footage is in this archive, as a candidate for deletion.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Segment {
    pub ledger: LedgerId,
    pub seq: Seq,
    /// The first of the entries without footage directly before the segment. See [`archive::StoredSegment::from`].
    pub from: Seq,
    pub camera: CameraKey,
    pub time: TimeRange,
    /// The true time of the segment, if its clock was wrong. See [`Footage::other_time`].
    pub other_time: Option<TimeRange>,
    /// For how long after its end the segments that continue it need it, to reach their keyframe.
    pub needed_for: Duration,
    pub bytes: u64,
    /// Whether the hub has acknowledged the segment, or doesn't need it.
    pub acked: bool,
    /// The segment's position in the order of deletion.
    pub age: DeletionSortKey,
    pub disk: DiskNumber,
    /// The segment's number, if its file has no entry. Then `seq` and `from` have no meaning.
    pub unindexed: Option<SegmentNumber>,
    /// Whether the candidates include all older segments of its camera, on all disks.
    pub in_order: bool,
    /// Whether the candidates include all older segments on its disk, of all cameras.
    pub in_order_on_disk: bool,
}

/// The order of deletion. Footage restored from the hub comes first, since it must never displace what was
/// recorded here. Then come ended runs before the current one, which is newer whatever its clock said, and
/// then older footage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DeletionSortKey {
    /// Whether the segment was recorded here, and not restored from the hub.
    pub own: bool,
    /// Whether the current run recorded the segment. At a site, footage from a card or a partner counts too, unless its
    /// ledger ended before this run began.
    pub current: bool,
    /// The latest end of anything in its ledger up to this segment, so that the order never goes back.
    pub end: UnixMicros,
}

/// The space on one disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DiskFreeSpace {
    pub free_bytes: u64,
    /// Whether the last step freed space on the disk without reaching the upper watermark.
    pub making_room: bool,
}

/// The inodes of one disk. A segment takes one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskFreeInodes {
    pub free: u64,
    pub marks: Watermarks,
    /// Whether the last step freed inodes on the disk without reaching the upper watermark.
    pub making_room: bool,
}

/// The state of the disks and cameras for which a step is planned.
#[derive(Clone, Debug)]
pub struct RetentionInputs {
    pub now: Option<TrustedTime>,
    /// The free space of each disk that is in use.
    pub disks: BTreeMap<DiskNumber, DiskFreeSpace>,
    /// The free inodes of each of those disks that limits the number of files.
    pub inodes: BTreeMap<DiskNumber, DiskFreeInodes>,
    /// The bytes to delete on each disk that has refused a write although it reports free space.
    pub refused: BTreeMap<DiskNumber, RoomWanted>,
    /// The bytes of each camera's footage.
    pub on_disk: BTreeMap<CameraKey, u64>,
    /// The bytes under holds of each camera that has a hold, or `None` if they aren't known yet. They don't count towards the
    /// camera's limit.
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

/// What one step deletes, and the state in which that leaves the disks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeletionPlan {
    /// The segments to delete, in this order.
    pub free: Vec<(Segment, DeletionReason)>,
    /// The disks on which more space is needed, and may be available.
    pub making_room: BTreeSet<DiskNumber>,
    /// The disks on which more inodes are needed, and may be available.
    pub freeing_inodes: BTreeSet<DiskNumber>,
    /// The disks with too few bytes or inodes on which nothing may be deleted.
    pub stuck: BTreeSet<DiskNumber>,
    /// The disks in `stuck` that have too few inodes.
    pub out_of_inodes: BTreeSet<DiskNumber>,
}

/// Returns the cause with which the deletion of a segment is recorded in the ledger.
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
    segments
        .retain(|segment| !rules.keeps_either(state.now, &segment.camera, segment.time, segment.other_time));
    segments.sort_by(|a, b| (a.age, &a.ledger, a.seq).cmp(&(b.age, &b.ledger, b.seq)));
    let mut step = Step { rules, state, freed: vec![None; segments.len()], order: Vec::new(), most };
    step.choose_too_old(&segments);
    step.choose_over_size_limit(&segments);
    let mut plan = DeletionPlan::default();
    if let Some(marks) = rules.marks {
        for (disk, room) in &state.disks {
            let DiskFreeSpace { free_bytes: free, making_room } = *room;
            let (needs_more, is_stuck) = step.choose_for_room(
                &segments,
                *disk,
                DiskResource { free, marks, making_room, used_by: |segment| segment.bytes },
            );
            plan.making_room.extend(needs_more.then_some(*disk));
            plan.stuck.extend(is_stuck.then_some(*disk));
        }
        for (disk, inodes) in &state.inodes {
            let DiskFreeInodes { free, marks, making_room } = *inodes;
            let (needs_more, is_stuck) = step.choose_for_room(
                &segments,
                *disk,
                DiskResource { free, marks, making_room, used_by: |_| 1 },
            );
            plan.freeing_inodes.extend(needs_more.then_some(*disk));
            plan.out_of_inodes.extend(is_stuck.then_some(*disk));
        }
        plan.stuck.extend(&plan.out_of_inodes);
    }
    for (disk, wanted) in &state.refused {
        let marks = Watermarks { low: wanted.least, high: wanted.most };
        step.choose_for_room(
            &segments,
            *disk,
            DiskResource { free: 0, marks, making_room: true, used_by: |segment| segment.bytes },
        );
    }
    let Step { freed, order, .. } = step;
    plan.free = order.into_iter().filter_map(|at| Some((segments[at].clone(), freed[at]?))).collect();
    plan
}

/// A resource of a disk that deleting frees: its bytes or its inodes.
struct DiskResource {
    free: u64,
    marks: Watermarks,
    /// Whether deleting has begun, and so goes on up to the upper watermark.
    making_room: bool,
    /// Returns how much of the resource a segment uses.
    used_by: fn(&Segment) -> u64,
}

fn is_copy(segment: &Segment) -> bool {
    segment.ledger.origin.kind() == OriginKind::Partner
}

/// A step while it is being planned. It refers to segments by their index in the sorted candidates.
struct Step<'a> {
    rules: &'a DeletionRules,
    state: &'a RetentionInputs,
    /// For each candidate, the reason for which it is deleted, if it is.
    freed: Vec<Option<DeletionReason>>,
    /// The candidates that are deleted, in the order in which they were chosen.
    order: Vec<usize>,
    /// The most segments that the step may delete.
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

    /// Chooses the segments that are beyond their age limit.
    fn choose_too_old(&mut self, segments: &[Segment]) {
        for (at, segment) in segments.iter().enumerate() {
            if !self.is_full() && self.judge(segment, 0) == Fate::TooOld {
                self.take(at, DeletionReason::Age);
            }
        }
    }

    /// Chooses segments of the cameras that are beyond their size limit. A pair's limit for a copy is applied first.
    fn choose_over_size_limit(&mut self, segments: &[Segment]) {
        // Grouped once: a hub has thousands of cameras, each with its candidates.
        let mut by_camera: BTreeMap<&CameraKey, Vec<usize>> = BTreeMap::new();
        for (at, segment) in segments.iter().enumerate() {
            by_camera.entry(&segment.camera).or_default().push(at);
        }
        let state = self.state;
        for ((camera, on_disk), is_of_pair) in
            state.on_disk.iter().flat_map(|usage| [(usage, true), (usage, false)])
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
                let segment = &segments[*at];
                segment.in_order
                    && (has_limit_of_pair && is_copy(segment)) == is_of_pair
                    && self.judge(segment, left).is_due()
            };
            for at in self.deletable(segments, own.iter().copied().filter(may_go)) {
                if self.is_full() || !self.judge(&segments[at], left).is_due() {
                    break;
                }
                left = left.saturating_sub(segments[at].bytes);
                self.take(at, DeletionReason::CameraLimit);
            }
        }
    }

    /// Chooses segments of a disk that is short of a resource. Returns whether the next step has to free more of it, and whether
    /// the disk is stuck: below its lower watermark with nothing that may be deleted.
    fn choose_for_room(
        &mut self,
        segments: &[Segment],
        disk: DiskNumber,
        resource: DiskResource,
    ) -> (bool, bool) {
        let Watermarks { low, high } = resource.marks;
        let is_on_disk = |segment: &Segment| segment.disk == disk;
        let planned = self.order.iter().map(|at| &segments[*at]).filter(|segment| is_on_disk(segment));
        let mut free = resource.free.saturating_add(planned.map(resource.used_by).sum());
        let wanted = if resource.making_room { high } else { low };
        if free >= wanted {
            return (false, false);
        }
        let mut has_freed = self.order.iter().any(|at| is_on_disk(&segments[*at]));
        let candidates =
            (0..segments.len()).filter(|at| is_on_disk(&segments[*at]) && segments[*at].in_order_on_disk);
        for at in self.deletable(segments, candidates) {
            let segment = &segments[at];
            if self.rules.unacked == UnackedPolicy::Vaulted && !segment.acked {
                continue;
            }
            // Footage that exists only here is deleted only up to the lower watermark.
            let enough = if self.rules.is_safe(segment) { high } else { low };
            if free >= enough {
                break;
            }
            if self.is_full() {
                return (true, false);
            }
            free = free.saturating_add((resource.used_by)(segment));
            has_freed = true;
            self.take(at, DeletionReason::DiskFull);
        }
        (free < high && has_freed, free < low && !has_freed)
    }

    /// Returns the candidates that may be deleted for space: the acknowledged ones, oldest first. Others are only returned if no
    /// acknowledged ones are left, since the input may be incomplete.
    fn deletable(&self, segments: &[Segment], candidates: impl Iterator<Item = usize>) -> Vec<usize> {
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
