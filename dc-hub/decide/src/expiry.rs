//! Decides which packs of a site are deleted from the object store.
//!
//! [`ExpiryPlan::new`] plans by whole packs. The keeper commits the plan's [`Expire`], and passes the events of that log
//! entry to [`ExpiryPlan::approved`], which drops what was held at that entry.
//!
//! Guarantee: a pack goes only if all of it is too old, or if its camera is over its size limit and no older pack could
//! go instead; and never if a hold covers any of it.

use std::collections::BTreeMap;

use wire::clock::TrustedTime;
use wire::expiry::{self, Fate, Footage, HeldPeriod, Limits};
use wire::{TimeRange, UnixMicros};

use crate::control::expiry::Expire;
use crate::control::storage::NodeRetention;
use crate::control::{ControlCommand, ControlEvent, ControlState, HoldSpec};
use crate::ids::{CameraId, NodeId, SiteId};

/// A pack with footage that hasn't expired. `Id` is whatever the caller needs to find it again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredPack<Id> {
    pub id: Id,
    pub camera: CameraId,
    pub start: UnixMicros,
    pub end: UnixMicros,
    /// See [`Footage::other_time`].
    pub other_time: Option<TimeRange>,
    /// Of its footage. A segment that lies in two packs counts in the older one.
    pub bytes: u64,
}

/// What the store has of a site.
#[derive(Clone, Debug)]
pub struct StoredFootage<Id> {
    pub packs: Vec<StoredPack<Id>>,
    /// The bytes in packs that are left out. They must be younger than the listed ones, and under no hold.
    pub younger_bytes: BTreeMap<CameraId, u64>,
}

/// Who plans for which site.
#[derive(Clone, Debug)]
pub struct Planner {
    pub site: SiteId,
    pub keeper: NodeId,
    /// `None` while the clock isn't trusted. Then nothing is old, and no hold has ended.
    pub now: Option<TrustedTime>,
}

#[derive(Clone, Debug)]
pub struct ExpiryPlan<Id> {
    expire: Expire,
    /// Oldest first.
    pub packs: Vec<StoredPack<Id>>,
}

/// What may be deleted, at any later time and whoever keeps the site by then.
#[derive(Clone, Debug)]
pub struct ApprovedExpiry<Id> {
    pub packs: Vec<StoredPack<Id>>,
    /// Then packs that no index object names have to stay: nobody knows what is in them.
    pub site_has_holds: bool,
}

impl<Id> StoredPack<Id> {
    /// `holds` are those in force.
    pub fn is_held(&self, holds: &[HoldSpec]) -> bool {
        expiry::judge(self.footage(0), Limits::default(), self.periods(holds), None) == Fate::Held
    }

    /// From when its age counts.
    pub fn latest_end(&self) -> UnixMicros {
        self.other_time.map_or(self.end, |time| time.end.max(self.end))
    }

    fn footage(&self, camera_bytes: u64) -> Footage {
        Footage { time: TimeRange::new(self.start, self.end), other_time: self.other_time, camera_bytes }
    }

    fn periods<'a>(&'a self, holds: &'a [HoldSpec]) -> impl Iterator<Item = HeldPeriod> + 'a {
        let own = holds.iter().filter(|hold| hold.is_of(Some(&self.camera)));
        own.map(|hold| HeldPeriod { time: TimeRange::new(hold.from, hold.to), until: hold.until })
    }
}

impl From<NodeRetention> for Limits {
    fn from(NodeRetention { age_max, age_min, bytes_max }: NodeRetention) -> Self {
        Self { age_max, age_min, bytes_max }
    }
}

impl<Id> ExpiryPlan<Id> {
    pub fn new(state: &ControlState, planner: Planner, footage: StoredFootage<Id>) -> Self {
        let Planner { site, keeper, now } = planner;
        let (planned_under, holds) = (state.store_retention(&site), state.holds_at(&site, now));
        let packs = due(footage, &holds, now, |camera| planned_under.of(camera));
        let marks = packs.iter().map(|pack| (pack.camera.clone(), pack.latest_end())).collect(); // the last is the latest
        Self { expire: Expire { site, keeper, marks, planned_under, now: now.map(TrustedTime::get) }, packs }
    }

    pub fn command(&self) -> ControlCommand {
        ControlCommand::Expire(Box::new(self.expire.clone()))
    }

    /// `events` are the outcome of this plan's own command. `None` if they are no approval.
    pub fn approved(mut self, events: &[ControlEvent]) -> Option<ApprovedExpiry<Id>> {
        let holds = events.iter().find_map(|event| match event {
            ControlEvent::ExpiryApproved { site, holds } if *site == self.expire.site => Some(holds),
            _ => None,
        })?;
        self.packs.retain(|pack| !pack.is_held(holds));
        Some(ApprovedExpiry { packs: self.packs, site_has_holds: !holds.is_empty() })
    }
}

/// The packs that are too old or too much under these limits, oldest first. Held footage doesn't count towards a
/// camera's size: a large hold must not displace new recordings.
pub fn due<Id>(
    footage: StoredFootage<Id>,
    holds: &[HoldSpec],
    now: Option<TrustedTime>,
    limits_of: impl Fn(&CameraId) -> NodeRetention,
) -> Vec<StoredPack<Id>> {
    let StoredFootage { mut packs, younger_bytes: mut bytes } = footage;
    let fate = |pack: &StoredPack<Id>, camera_bytes: u64| {
        expiry::judge(pack.footage(camera_bytes), limits_of(&pack.camera).into(), pack.periods(holds), now)
    };
    packs.retain(|pack| fate(pack, 0) != Fate::Held);
    packs.sort_by_key(StoredPack::latest_end);
    for pack in &packs {
        *bytes.entry(pack.camera.clone()).or_default() += pack.bytes;
    }
    packs.retain(|pack| {
        let left = bytes.entry(pack.camera.clone()).or_default();
        let goes = fate(pack, *left).is_due();
        if goes {
            *left -= pack.bytes;
        }
        goes
    });
    packs
}

#[cfg(test)]
mod tests;
