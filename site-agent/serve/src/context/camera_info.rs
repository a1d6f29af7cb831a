//! What the daemon knows about its sites and cameras, apart from their footage.

use std::collections::BTreeMap;

use api::footage::{CameraCounts, SiteFigures, SiteState};
use api::status::StreamFindings;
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
