//! Shares the connections of a site's devices with its own recorder, and tries the cameras that answer no probe.
//!
//! A recording comes before a probe, the site's recording before this host's, and the standby's probe before those of other nodes.

use std::collections::BTreeSet;
use std::time::Duration;

use decide::CameraId;
use recorder::recording::camera::RoomFor;

use super::{HEARTBEAT_OVERDUE, SiteTask, TICK};
use crate::standby::{RecorderSigns, boot};

/// A request for room that is repeated at every tick lasts this long.
const LEASE: Duration = TICK.saturating_mul(3);

impl SiteTask {
    /// Frees connections at the devices that turn the site's own recorder away. Each heartbeat renews the site's request for room, so
    /// probes resume as soon as a heartbeat is overdue.
    pub(super) fn make_room_for_site(&mut self, signs: &RecorderSigns) {
        self.routes.handle_heartbeat(&signs.stalled);
        self.recorders.refused_at_site.clone_from(&signs.refused);
        self.recorders.recorded_at_site.clone_from(&signs.recorded);
        // With authority, this host's recording is the one that counts. The quorum hands such cameras over one by one.
        let asker = if self.runner.authority().is_some() { RoomFor::Other } else { RoomFor::SiteRecorder };
        self.ask_for_room(&signs.turned_away, asker, HEARTBEAT_OVERDUE);
    }

    /// Frees connections at the devices to which the standby on another node gets none, unless this host has authority. So other
    /// nodes leave a device's last connection to the standby.
    pub(super) fn make_room_for_standby(&self, signs: &RecorderSigns) {
        let recent = signs.needed_elsewhere.as_ref().filter(|(at, _)| boot().since(*at) < TICK);
        if let Some((_, cameras)) = recent.filter(|_| self.runner.authority().is_none()) {
            self.ask_for_room(cameras, RoomFor::Other, LEASE);
        }
    }

    /// Frees connections at the devices that turn this host away, and publishes those cameras for other nodes. A recording asks for
    /// room on its own route, but the probe of another route or node may have the connection.
    pub(super) fn make_room_for_recordings(&self) {
        let turned_away = [self.recorders.turned_away(), self.routes.turned_away()].concat();
        self.ask_for_room(&turned_away, RoomFor::Other, LEASE);
        if let Some(handle) = self.shared.sites.lock().get_mut(&self.site) {
            handle.turned_away = turned_away;
        }
    }

    /// Adapts the use of the devices to whether the site's recorder `is_heard`. While this host has authority and the site's recorder
    /// isn't back, it also tries to log in to the unrecorded cameras that answer no probe.
    pub(super) fn review_devices(&mut self, is_heard: bool) {
        if !is_heard {
            self.routes.handle_overdue_heartbeat();
        }
        // The connections that a dead recorder frees are needed by the standby.
        if self.is_backup_prober && !is_heard {
            let scarce = self.routes.scarce_cameras();
            self.routes.devices_of(&scarce).for_each(|device| device.suspend_probe(LEASE));
        }
        let Some(accepted) = self.accepted.as_ref().filter(|_| self.runner.authority().is_some()) else {
            return self.routes.end_searches();
        };
        let recorded: BTreeSet<&CameraId> = self.runner.recording().map(|(camera, _)| camera).collect();
        let is_site_back = self.last_heartbeat.is_some_and(|heard| boot().since(heard) < LEASE);
        self.routes.search(|camera| {
            (!is_site_back && !recorded.contains(camera))
                .then(|| self.recorders.login_budget(accepted, camera.local()))
        });
    }

    /// Has this host close its connections to the devices of `cameras` for the time `lease`, as far as they must give way to `asker`.
    fn ask_for_room(&self, cameras: &[CameraId], asker: RoomFor, lease: Duration) {
        self.routes.devices_of(cameras).for_each(|device| device.ask_for_room(asker, lease));
    }
}
