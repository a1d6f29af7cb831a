//! What the web interface shows of a site whose partner this machine is or was.

use std::collections::BTreeMap;

use api::footage::{CameraCounts, SiteState};
use recorder::settings::Camera;
use serve::{CameraInfo, SiteStatus};
use wire::proto::RecordingState;
use wire::{ReplicationMode, StreamId};

use super::site::{HostedSite, Reason};
use crate::recorded::stream_info;

impl HostedSite {
    pub(crate) fn paired_cameras(&self) -> Vec<CameraInfo> {
        let info = |camera: Camera| {
            let status = self.stream_status(Reason::Paired, &camera);
            let streams = camera
                .streams
                .iter()
                .zip(&status)
                .map(|(stream, status)| stream_info(stream.id.clone(), status));
            CameraInfo {
                site: self.site.clone(),
                streams: streams.collect(),
                camera: camera.id,
                name: camera.name,
            }
        };
        self.cameras(Reason::Paired).into_iter().map(info).collect()
    }

    /// It speaks only of this machine's recording. `None` without a pair.
    pub(crate) fn paired_status(&self) -> Option<SiteStatus> {
        let left_out = self.paired.borrow().as_ref()?.left_out.len();
        let mut cameras = CameraCounts { total: left_out, unknown: left_out, ..CameraCounts::default() };
        let mut since = None;
        for camera in self.cameras(Reason::Paired) {
            let status = self.stream_status(Reason::Paired, &camera);
            *match status.as_ref().map(|status| status.state) {
                Some(RecordingState::Recording) => &mut cameras.by_standby,
                None | Some(RecordingState::Connecting) => &mut cameras.unknown,
                Some(RecordingState::NotScheduled) => cameras.not_scheduled.get_or_insert(0),
                Some(_) => &mut cameras.not_recorded,
            } += 1;
            cameras.total += 1;
            since = since.max(status.map(|status| status.since_us));
        }
        let state = match cameras {
            CameraCounts { total: 0, .. } => SiteState::NoCameras,
            CameraCounts { total, by_standby, not_scheduled, .. }
                if by_standby + not_scheduled.unwrap_or(0) == total =>
            {
                SiteState::Recording
            }
            _ => cameras.state(true),
        };
        let description =
            format!("This machine, its partner, records {} of {} cameras", cameras.by_standby, cameras.total);
        Some(SiteStatus { state, since, description, cameras, labels: BTreeMap::new() })
    }

    pub(crate) fn replicate(&self, stream: &StreamId) -> ReplicationMode {
        let rules = self.copy_rules.borrow();
        rules.as_ref().map(|rules| rules.rules().policies.replicate(stream)).unwrap_or_default()
    }
}
