//! The agreement to delete footage from the object store, and what it means for later holds.
//!
//! A node may be paused for any time after it got an approval, and then deletes what it had planned. So a hold that is
//! placed after an [`Expire`] can't be certain of footage before that command's marks.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use wire::UnixMicros;

use super::hold::{HoldId, HoldSpec};
use super::retention::SiteRetention;
use crate::ids::{CameraId, NodeId, SiteId};

/// Cameras of one site that have a mark of their own.
pub const MARKS_MAX: usize = 256;

/// Asks for approval to delete packs of a site. The answer is
/// [`ControlEvent::ExpiryApproved`](super::ControlEvent::ExpiryApproved).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Expire {
    pub site: SiteId,
    /// Must be the node that proposes the command.
    pub keeper: NodeId,
    /// No footage in the plan ends later.
    pub marks: BTreeMap<CameraId, UnixMicros>,
    /// Refused if other limits apply by now.
    pub planned_under: SiteRetention,
    /// The keeper's trusted time. A hold has ended only if it has by this and the leader's clock.
    pub now: Option<UnixMicros>,
}

/// A time for each camera of a site.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Marks {
    pub cameras: BTreeMap<CameraId, UnixMicros>,
    pub other_cameras: Option<UnixMicros>,
}

/// What was approved for a site so far.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteExpiry {
    /// Footage that ends later was in no approved plan.
    pub marks: Marks,
    /// Holds that end later were respected by every approval since they were placed.
    pub(super) holds_ended_by: Option<UnixMicros>,
    /// Of holds that came too late for some of their footage: from when on they are certain.
    pub(super) late_holds: BTreeMap<HoldId, Marks>,
}

impl Marks {
    pub fn is_empty(&self) -> bool {
        self.cameras.is_empty() && self.other_cameras.is_none()
    }

    /// `None` stands for any camera without a mark of its own.
    pub fn of(&self, camera: Option<&CameraId>) -> Option<UnixMicros> {
        camera.and_then(|camera| self.cameras.get(camera).copied()).or(self.other_cameras)
    }

    /// No mark ever goes back. Beyond [`MARKS_MAX`], the earliest one is given up, and counts for all other cameras.
    pub(super) fn advance(&mut self, marks: &BTreeMap<CameraId, UnixMicros>) {
        for (camera, mark) in marks {
            let mark = self.of(Some(camera)).map_or(*mark, |known| known.max(*mark));
            self.cameras.insert(camera.clone(), mark);
        }
        let mut by_time: Vec<_> = self.cameras.iter().map(|(camera, mark)| (*mark, camera.clone())).collect();
        by_time.sort();
        for (mark, camera) in by_time.iter().take(by_time.len().saturating_sub(MARKS_MAX)) {
            self.cameras.remove(camera);
            self.other_cameras = self.other_cameras.max(Some(*mark));
        }
    }
}

impl SiteExpiry {
    /// From when on a new hold would be certain, for the cameras of which it may come too late for something.
    /// `earlier` are the holds in force.
    pub(super) fn doubts(&self, new: &HoldSpec, earlier: &[(HoldId, &HoldSpec)]) -> Marks {
        let respected = earlier.iter().filter(|(_, hold)| self.holds_ended_by < Some(hold.until));
        let certain_from = |camera: Option<&CameraId>| {
            let of_camera = respected.clone().filter(|(_, hold)| hold.is_of(camera));
            let mut kept: Vec<_> = of_camera
                .map(|(id, hold)| {
                    let late = self.late_holds.get(id).and_then(|marks| marks.of(camera));
                    late.map_or(hold.from, |late| late.max(hold.from))..hold.to
                })
                .collect();
            kept.sort_by_key(|range| std::cmp::Reverse(range.end));
            let mark = self.marks.of(camera)?.min(new.to);
            let from = kept
                .iter()
                .fold(mark, |from, kept| if from <= kept.end { from.min(kept.start) } else { from });
            (from > new.from).then_some(from)
        };
        let named: Vec<_> = match new.cameras.is_empty() {
            true => self.marks.cameras.keys().collect(),
            false => new.cameras.iter().collect(),
        };
        Marks {
            cameras: named
                .into_iter()
                .filter_map(|camera| Some((camera.clone(), certain_from(Some(camera))?)))
                .collect(),
            other_cameras: certain_from(None).filter(|_| new.cameras.is_empty()),
        }
    }
}
