//! Who records each camera, for the API and the metrics. Determined by [`decide::recording`].

pub mod metrics;
mod names;
mod site_status;
mod snapshot;
mod stored_footage;

use api::status::{CameraRecording, RecorderKind, SiteLink, SiteRecording};
use decide::control::ControlState;
use decide::recording::{CameraStatus, NotRecordedReason, OutageCause, RecordedBy};
use decide::{CameraId, HostId, NodeId, SiteId};

pub use names::site_names;
pub use site_status::{is_recorder_down, site_statuses};
pub use snapshot::{RecordingSnapshot, RecordingSnapshots, UnrecordedTime};
pub use stored_footage::StoredFootageCache;

/// Everything needed to describe who records the cameras of sites.
pub struct RecordingView<'a> {
    pub me: NodeId,
    pub snapshot: &'a RecordingSnapshot,
    /// Who has authority, and where vaults are.
    pub state: &'a ControlState,
}

impl RecordingView<'_> {
    /// `reported` is the last state that the site's agent sent.
    pub fn site(&self, name: &SiteId, reported: Option<&SiteLink>) -> SiteRecording {
        let site = self.state.site(name);
        let cameras = self.snapshot.sites.get(name).into_iter().flatten();
        SiteRecording {
            vault_here: site.is_some_and(|site| site.vault == Some(self.me)),
            authority_at_standby: site.and_then(|site| site.authority.delegated_to()).map(HostId::to_string),
            recorder_down: site
                .is_some_and(|site| is_recorder_down(site, cameras.clone().map(|(_, status)| status))),
            cameras: cameras
                .map(|(camera, status)| camera_recording(self.snapshot, camera, status, reported))
                .collect(),
        }
    }
}

fn camera_recording(
    snapshot: &RecordingSnapshot,
    camera: &CameraId,
    status: &CameraStatus,
    reported: Option<&SiteLink>,
) -> CameraRecording {
    let (recorded_now, by, host, why) = match &status.recorded_by {
        RecordedBy::Site => (Some(true), Some(RecorderKind::Site), None, None),
        RecordedBy::Standby(host) => (Some(true), Some(RecorderKind::Standby), Some(host.to_string()), None),
        RecordedBy::Nobody(why) => (Some(false), None, None, Some(why)),
        RecordedBy::Unknown(why) => (None, None, None, Some(why)),
    };
    CameraRecording {
        id: camera.local().to_owned(),
        stream: None,
        recorded_now,
        by,
        host,
        since_us: snapshot.wall(status.since),
        last_recorded_us: status.last_durable.map(|at| snapshot.wall(at)),
        cause: why.map(|why| why.cause.name().to_owned()),
        detail: why.map(|why| detail(camera, why, reported)),
    }
}

/// A message with the problem, details from the site's recorder, and the reason why no standby records the
/// camera.
fn detail(camera: &CameraId, why: &NotRecordedReason, site: Option<&SiteLink>) -> String {
    let streams = site.map(|site| site.cameras.as_slice()).unwrap_or_default();
    let main = streams.iter().find(|stream| stream.stream.split('/').next() == Some(camera.local()));
    let reported = main.map(|stream| stream.detail.as_str()).filter(|_| why.cause.is_reported());
    let reported = reported.filter(|detail| !detail.is_empty());
    let reported = reported.map(|detail| format!(" ({detail})")).unwrap_or_default();
    match why.cause {
        OutageCause::NotScheduled => format!("{}{reported}", why.cause),
        _ => format!("{}{reported}; {}", why.cause, why.standby),
    }
}

#[cfg(test)]
mod tests;
