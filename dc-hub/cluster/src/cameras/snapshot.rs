//! Who records each camera, updated once a second from the deciding core.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use decide::control::ControlState;
use decide::quorum::QuorumNode;
use decide::recording::{CameraStatus, RecordedBy};
use decide::{BootInstant, CameraId, SiteId};
use parking_lot::Mutex;
use wire::UnixMicros;

/// All cameras of all sites in service.
#[derive(Debug, Default)]
pub struct RecordingSnapshots(Mutex<Inner>);

#[derive(Debug, Default)]
struct Inner {
    latest: Arc<RecordingSnapshot>,
    unrecorded: BTreeMap<SiteId, BTreeMap<CameraId, UnrecordedTime>>,
}

/// For how long a camera was not known to be recorded since this node started, by cause.
pub type UnrecordedTime = BTreeMap<&'static str, Duration>;

/// All cameras at one instant.
#[derive(Clone, Debug, Default)]
pub struct RecordingSnapshot {
    /// The same instant on both clocks of this machine.
    at: (BootInstant, UnixMicros),
    /// When this node was started.
    pub began: BootInstant,
    pub sites: BTreeMap<SiteId, BTreeMap<CameraId, CameraStatus>>,
}

impl RecordingSnapshot {
    /// `at` is the same instant on both clocks of this machine.
    pub fn new(
        at: (BootInstant, UnixMicros),
        began: BootInstant,
        sites: BTreeMap<SiteId, BTreeMap<CameraId, CameraStatus>>,
    ) -> Self {
        Self { at, began, sites }
    }

    /// Converts an instant to this machine's wall clock.
    pub fn wall(&self, at: BootInstant) -> UnixMicros {
        self.at.1 - self.at.0.since(at)
    }
}

impl RecordingSnapshots {
    pub fn latest(&self) -> Arc<RecordingSnapshot> {
        self.0.lock().latest.clone()
    }

    /// For how long each camera was not recorded.
    pub fn unrecorded(&self) -> BTreeMap<CameraId, UnrecordedTime> {
        let inner = self.0.lock();
        let cameras = inner.unrecorded.values().flatten();
        cameras.map(|(camera, causes)| (camera.clone(), causes.clone())).collect()
    }

    /// Updates the state of all cameras.
    pub fn update(&self, at: (BootInstant, UnixMicros), node: &mut QuorumNode, state: &ControlState) {
        let mut cameras = |name: &SiteId| (name.clone(), node.cameras(at.0, state, name).clone());
        let in_service = state.sites().iter().filter(|(_, site)| site.removed.is_none());
        let sites: BTreeMap<_, _> = in_service.map(|(name, _)| cameras(name)).collect();
        let mut inner = self.0.lock();
        let before = Some(&inner.latest).filter(|latest| latest.began != BootInstant(0));
        let (began, passed) = match before {
            Some(before) => (before.began, at.0.since(before.at.0)),
            None => (at.0, Duration::ZERO),
        };
        inner.unrecorded.retain(|site, _| sites.contains_key(site));
        for (site, cameras) in &sites {
            let unrecorded = inner.unrecorded.entry(site.clone()).or_default();
            unrecorded.retain(|camera, _| cameras.contains_key(camera));
            for (camera, status) in cameras {
                if let RecordedBy::Nobody(why) | RecordedBy::Unknown(why) = &status.recorded_by {
                    let causes = unrecorded.entry(camera.clone()).or_default();
                    *causes.entry(why.cause.name()).or_default() += passed;
                }
            }
        }
        inner.latest = Arc::new(RecordingSnapshot::new(at, began, sites));
    }
}
