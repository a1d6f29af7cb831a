//! Counts for each camera what site and standby have recorded in parallel since a failback began.

use std::collections::{BTreeMap, BTreeSet};

use wire::OriginId;

use crate::control::{CameraSpec, OVERLAP_KEYFRAMES};
use crate::detector::FailureDetector;
use crate::ids::CameraId;

/// The overlap of one site with its standby.
#[derive(Clone, Debug, Default)]
pub(super) struct Overlap {
    /// The runs of site and standby. Counting restarts when either changes.
    runs: Option<(OriginId, OriginId)>,
    /// Cameras that the standby records; `None` while the site doesn't record them.
    cameras: BTreeMap<CameraId, Option<KeyframeCounts>>,
}

#[derive(Clone, Copy, Debug)]
struct KeyframeCounts {
    /// Keyframes of site and standby when counting began.
    from: (u64, u64),
    now: (u64, u64),
}

impl KeyframeCounts {
    fn both(self) -> u64 {
        (self.now.0.saturating_sub(self.from.0)).min(self.now.1.saturating_sub(self.from.1))
    }
}

impl Overlap {
    /// Applies the last heartbeats of both.
    pub(super) fn update(&mut self, home: &FailureDetector, away: &FailureDetector) {
        let runs = home.origin().zip(away.origin());
        if self.runs != runs {
            (self.runs, self.cameras) = (runs, BTreeMap::new());
        }
        let at_home: BTreeMap<&CameraId, u64> = home.recording().collect();
        let away: BTreeMap<&CameraId, u64> = away.recording().collect();
        self.cameras.retain(|camera, _| away.contains_key(camera));
        for (camera, there) in away {
            let counts = self.cameras.entry(camera.clone()).or_default();
            *counts = at_home.get(camera).map(|here| {
                let now = (*here, there);
                KeyframeCounts { from: counts.map_or(now, |counts| counts.from), now }
            });
        }
    }

    /// Whether both have recorded every camera of the standby in parallel for long enough.
    pub(super) fn is_enough(&self, specs: &BTreeMap<CameraId, CameraSpec>) -> bool {
        let exempt = |camera| specs.get(camera).is_some_and(|spec: &CameraSpec| spec.single_session);
        self.keyframes().iter().all(|(camera, keyframes)| *keyframes >= OVERLAP_KEYFRAMES || exempt(camera))
    }

    /// What the standby records now.
    pub(super) fn recorded(&self) -> BTreeSet<CameraId> {
        self.cameras.keys().cloned().collect()
    }

    /// The overlap of each, in keyframes.
    pub(super) fn keyframes(&self) -> BTreeMap<CameraId, u64> {
        let keyframes = |counts: &Option<KeyframeCounts>| counts.map_or(0, KeyframeCounts::both);
        self.cameras.iter().map(|(camera, counts)| (camera.clone(), keyframes(counts))).collect()
    }
}
