//! What the daemon knows about its sites and cameras, apart from their footage.

use std::collections::BTreeMap;

use api::status::{SiteOutlook, StreamFindings};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::proto::GapCause;
use wire::{ReplicationMode, SiteId, StreamId, UnixMicros};

#[derive(Clone, Debug)]
pub struct CameraInfo {
    pub site: SiteId,
    pub camera: String,
    /// For display.
    pub name: String,
    pub streams: Vec<StreamInfo>,
}

#[derive(Clone, Debug)]
pub struct StreamInfo {
    pub stream: StreamId,
    /// `connecting`, `recording`, `down`, `refused` or `unknown`.
    pub state: String,
    /// The reason for the state.
    pub detail: String,
    /// Why nothing is being recorded at the moment, if so.
    pub not_recording: Option<(GapCause, String)>,
    pub findings: StreamFindings,
}

/// The state of a site, the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum SiteState {
    /// Nobody records at least one camera.
    FootageMissing,
    /// Neither the recorder nor the cameras can be reached. The recorder may be recording.
    Dark,
    /// The hub has started a moment ago, or the site has never connected.
    Unknown,
    /// A standby records at least one camera.
    OnStandby,
    /// The site records, and isn't connected to the hub.
    RecordingOffline,
    /// The site is running, but has nothing to record.
    NoCameras,
    Recording,
}

/// Who records the cameras of a site at the moment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
pub struct CameraCounts {
    pub total: usize,
    pub by_site: usize,
    pub by_standby: usize,
    pub not_recorded: usize,
    pub unknown: usize,
}

/// The state of a site with its reason.
#[derive(Clone, Debug)]
pub struct SiteStatus {
    pub state: SiteState,
    /// `None` if that is unknown.
    pub since: Option<UnixMicros>,
    /// A sentence for people.
    pub description: String,
    pub cameras: CameraCounts,
    pub labels: BTreeMap<String, String>,
}

/// Replication, storage and standby of a site. What isn't known is null.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
pub struct SiteFigures {
    /// How far the hub is behind: the median for live footage, or the time since the connection was lost. Null while a standby
    /// records in place of a disconnected site.
    pub delay_s: Option<f64>,
    #[serde(flatten)]
    pub outlook: SiteOutlook,
    /// Only a hub knows it.
    pub standby: Option<StandbySummary>,
}

#[derive(Clone, Debug, Default, Serialize, ToSchema)]
pub struct StandbySummary {
    pub host: String,
    /// It has authority over the site.
    pub recording: bool,
    /// How many cameras it could record. Null if it runs on another hub node.
    pub ready_cameras: Option<usize>,
}

impl SiteFigures {
    /// `since` is when the site connected or disconnected; 0 if it never did.
    pub fn delay_s(is_connected: bool, since: UnixMicros, live_lag_ms: u64) -> Option<f64> {
        match is_connected {
            true => Some(live_lag_ms as f64 / 1000.0),
            false => (since.0 > 0).then(|| wire::clock::wall().since(since).as_secs_f64()),
        }
    }
}

/// Provides information about the cameras of a daemon.
pub trait CameraInfoSource: Send + Sync {
    fn cameras(&self) -> Vec<CameraInfo>;

    /// One stream of a configured camera.
    fn stream_info(&self, site: &SiteId, stream: &StreamId) -> Option<StreamInfo> {
        let mut of_camera = self.cameras().into_iter().filter(|camera| camera.site == *site);
        of_camera.find_map(|camera| camera.streams.into_iter().find(|info| info.stream == *stream))
    }

    /// The states of all sites that are in service.
    fn site_statuses(&self) -> BTreeMap<SiteId, SiteStatus>;

    fn figures(&self, _site: &SiteId) -> SiteFigures {
        SiteFigures::default()
    }

    /// At the hub: why footage of a site may be late, for example because the site is disconnected.
    fn late(&self, _site: &SiteId) -> Option<String> {
        None
    }

    /// At the hub: since when and why a stream isn't recorded, if the site's recorder is known to be down.
    fn unrecorded(&self, _site: &SiteId, _stream: &StreamId) -> Option<(UnixMicros, GapCause, String)> {
        None
    }

    /// At the hub: sites for which this node can't tell what is missing, and why; for example because another node has their
    /// archive.
    fn not_kept_here(&self) -> BTreeMap<SiteId, String> {
        BTreeMap::new()
    }

    /// Whether and when the stream is sent to the hub.
    fn replicate(&self, _site: &SiteId, _stream: &StreamId) -> ReplicationMode {
        ReplicationMode::Live
    }
}

impl CameraCounts {
    /// The state of a site with these cameras. `is_connected`: to the hub.
    pub fn state(&self, is_connected: bool) -> SiteState {
        match self {
            Self { not_recorded: 1.., .. } => SiteState::FootageMissing,
            Self { unknown: 1.., .. } if is_connected => SiteState::Unknown,
            Self { unknown: 1.., .. } => SiteState::Dark,
            Self { by_standby: 1.., .. } => SiteState::OnStandby,
            Self { total: 0, .. } if !is_connected => SiteState::Unknown,
            Self { total: 0, .. } => SiteState::NoCameras,
            _ if is_connected => SiteState::Recording,
            _ => SiteState::RecordingOffline,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_worst_camera_determines_the_site_state() {
        let state = |by_site, by_standby, not_recorded, unknown, is_connected| {
            let total = by_site + by_standby + not_recorded + unknown;
            CameraCounts { total, by_site, by_standby, not_recorded, unknown }.state(is_connected)
        };
        assert_eq!(state(2, 0, 0, 0, true), SiteState::Recording);
        assert_eq!(state(2, 0, 0, 0, false), SiteState::RecordingOffline);
        assert_eq!(state(1, 1, 0, 0, true), SiteState::OnStandby);
        assert_eq!(state(0, 0, 0, 2, false), SiteState::Dark);
        assert_eq!(state(9, 1, 1, 1, true), SiteState::FootageMissing);
        assert_eq!(state(0, 0, 0, 0, true), SiteState::NoCameras);
        assert_eq!(state(0, 0, 0, 0, false), SiteState::Unknown);
    }
}
