//! The cameras that turn their site's recorder away, for the machines that record beside it and may be the cause. Pure.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use decide::CameraId;
use wire::SiteId;

/// A report is passed on for this long, which bridges one missing heartbeat.
const VALID_FOR: Duration = Duration::from_secs(1);

/// The latest report of each site that has any such camera, and when it came.
#[derive(Debug, Default)]
pub(super) struct TurnedAway(BTreeMap<SiteId, (Instant, Vec<CameraId>)>);

impl TurnedAway {
    pub(super) fn note(&mut self, now: Instant, site: &SiteId, cameras: &[CameraId]) {
        if cameras.is_empty() {
            self.0.remove(site);
        } else {
            self.0.insert(site.clone(), (now, cameras.to_vec()));
        }
    }

    pub(super) fn of(&self, now: Instant, site: &SiteId) -> Vec<String> {
        let valid = self.0.get(site).filter(|(at, _)| now.saturating_duration_since(*at) < VALID_FOR);
        valid.iter().flat_map(|(_, cameras)| cameras).map(ToString::to_string).collect()
    }
}
