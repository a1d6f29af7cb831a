//! Releases cameras that the site's recorder can't get because the standby is using them.
//!
//! Many cameras serve a single client, and few are configured so. Once the site could otherwise get its
//! authority back, the standby releases such a camera. If the site doesn't get it, there is another problem
//! at the site: the standby takes the camera back and keeps authority.

use std::collections::BTreeSet;
use std::time::Duration;

use super::{Leader, Proposals, SiteView};
use crate::control::{CameraHandoverState, ControlCommand};
use crate::ids::CameraId;
use crate::quorum::retry::ProposalKind;

impl Leader {
    /// Releases the next cameras, or takes back those that the site didn't get.
    pub(super) fn hand_over(&self, look: &SiteView<'_>, says: &mut Proposals<'_>) {
        let (settings, before) = (&look.watch.settings, &look.site.handed_over);
        let since = look.now.since(look.watched.handed_over_since);
        let mut cameras = before.clone();
        let mut awaited = look.denied_cameras(look.watch.settings.timers.stalled_after);
        awaited.retain(|camera| look.is_released(camera));
        if !awaited.is_empty() {
            if since >= settings.hand_over_max {
                cameras.extend(awaited.into_iter().map(|camera| (camera, CameraHandoverState::TakenBack)));
            }
        } else if since >= settings.hand_over_again
            || !before.values().any(|how| *how == CameraHandoverState::TakenBack)
        {
            let mut next: Vec<CameraId> = look.denied_cameras(settings.hand_over_max).into_iter().collect();
            // While the site records nothing at all, try the camera with the lowest priority first.
            if look.watched.home.recording().next().is_none() {
                next.sort_by_key(|camera| look.site.cameras.get(camera).map(|spec| spec.priority));
                next.truncate(1);
            }
            cameras.extend(next.into_iter().map(|camera| (camera, CameraHandoverState::ReleasedToSite)));
        }
        if cameras != *before {
            let (site, expected) = (look.name.clone(), look.site.epoch);
            says.propose(look.name, ProposalKind::HandOver, || ControlCommand::HandOverCameras {
                site,
                expected,
                cameras,
            });
        }
    }
}

impl SiteView<'_> {
    /// Whether the site's recorder is running, but apparently can't get some cameras because the standby uses
    /// them.
    pub(super) fn is_home_denied_cameras(&self) -> bool {
        let timers = &self.watch.settings.timers;
        let is_back = self.watched.home.is_fresh(self.now, timers) && !self.standby_is_lost();
        is_back && !self.denied_cameras(timers.stalled_after).is_empty()
    }

    /// Cameras that the site has not recorded for longer than this, and that the standby records or has
    /// released. Cameras configured with a single session are left out: they change hands with authority.
    fn denied_cameras(&self, longer_than: Duration) -> BTreeSet<CameraId> {
        let at_standby: BTreeSet<&CameraId> = self.holder.recording().map(|(camera, _)| camera).collect();
        let declared =
            |camera: &CameraId| self.site.cameras.get(camera).is_some_and(|spec| spec.single_session);
        let missing = self.watched.home.cameras_without_progress(self.now, longer_than);
        let withheld = missing.filter(|camera| at_standby.contains(camera) || self.is_released(camera));
        withheld.filter(|camera| !declared(camera)).cloned().collect()
    }

    fn is_released(&self, camera: &CameraId) -> bool {
        self.site.handed_over.get(camera) == Some(&CameraHandoverState::ReleasedToSite)
    }
}
