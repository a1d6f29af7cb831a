//! The data sources of the API, and the state that its handlers share.

use std::sync::Arc;

use api::footage::Job;
use api::status::Status;
use archive::Archive;
use archive::live::LiveSegments;
use archive::unfinished::UnfinishedSegments;
use audit::AuditLog;
use axum::extract::State;
use parking_lot::Mutex;
use playback::still::PictureCache;
use playback::transcoder::Transcoders;
use service::metrics::Metrics;
use wire::SiteId;

use crate::context::bar_span::Strips;
use crate::context::camera_info::CameraInfoSource;
use crate::context::change_log::Changes;
use crate::context::export_jobs::Exports;
use crate::context::fetches::FootageFetcher;
use crate::context::holds::HoldPlacer;
use crate::context::hub_cases::HubCases;
use crate::context::link_address::LinkAddressFn;
use crate::context::other_nodes::OtherNodes;
use crate::context::rtsp_state::RtspState;
use crate::http::error::ApiError;
use crate::http::slots::Slots;
use crate::http::work_queue::WorkQueue;

/// Whose cameras are served.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DaemonRole {
    /// Of one site, and of those whose partner it is.
    Site(SiteId),
    /// Of all sites.
    Hub,
}

impl DaemonRole {
    pub(crate) fn own_site(&self) -> Option<&SiteId> {
        match self {
            Self::Site(own) => Some(own),
            Self::Hub => None,
        }
    }
}

/// The data sources of the API.
pub struct ApiSources {
    /// Committed footage.
    pub archive: Archive,
    /// Footage that is just being recorded.
    pub live: Arc<LiveSegments>,
    /// Footage that is synced to disk but not committed yet.
    pub tails: Arc<dyn UnfinishedSegments>,
    /// Returns the daemon's status, without problems.
    pub status: Arc<dyn Fn() -> Status + Send + Sync>,
    /// Returns why `/healthz` must report an error although the archive works.
    pub unhealthy: Arc<dyn Fn() -> Option<String> + Send + Sync>,
    /// The response to `/metrics`.
    pub metrics: Metrics,
    /// Status and control of the archive's verification.
    pub scrub: Arc<scrub::ScrubStatus>,
    /// The configured cameras and their state.
    pub cameras: Arc<dyn CameraInfoSource>,
    pub role: DaemonRole,
}

/// State shared by all handlers.
pub struct ApiState {
    pub(crate) served: ApiSources,
    pub(crate) other_nodes: Option<Arc<dyn OtherNodes>>,
    pub(crate) holds: Option<Arc<dyn HoldPlacer>>,
    pub(crate) fetcher: Option<Arc<dyn FootageFetcher>>,
    pub(crate) cases: Option<Arc<dyn HubCases>>,
    pub(crate) link_address: LinkAddressFn,
    pub(crate) transcoders: Transcoders,
    pub(crate) audit: Option<AuditLog>,
    pub(crate) downloads: Slots,
    pub(crate) queries: WorkQueue,
    /// Separate from `queries`, so that the status never waits for footage.
    pub(crate) statuses: WorkQueue,
    pub(crate) strips: Strips,
    pub(crate) stills: PictureCache,
    pub(crate) still_queue: WorkQueue,
    pub(crate) exports: Arc<Exports>,
    pub(crate) changes: Arc<Changes>,
    /// Requests that read a lot.
    pub(crate) backgrounds: WorkQueue,
    pub(crate) rtsp: Mutex<RtspState>,
}

impl ApiState {
    /// This daemon's, and the hub's cases. A case is the hub's before it stops being this daemon's, so none is missed.
    pub(crate) fn all_exports(&self) -> Vec<Job> {
        let mut all = self.exports.jobs.lock().jobs.clone();
        all.extend(self.cases.iter().flat_map(|hub| hub.list()).map(|job| (job.id.clone(), job)));
        all.into_values().collect()
    }

    pub(crate) fn export(&self, id: &str) -> Option<Job> {
        let own = self.exports.jobs.lock().jobs.get(id).cloned();
        self.cases.as_ref().and_then(|hub| hub.get(id)).or(own)
    }

    /// The hub, if this export is one of its cases.
    pub(crate) fn hub_of(&self, job: &Job) -> Option<&dyn HubCases> {
        self.cases.as_deref().filter(|_| job.copies.is_some())
    }
}

pub(crate) type App = State<Arc<ApiState>>;

/// Runs work with disk access on a blocking thread, limiting how much runs concurrently.
pub(crate) async fn blocking<T: Send + 'static>(
    shared: &Arc<ApiState>,
    work: impl FnOnce(&ApiState) -> Result<T, ApiError> + Send + 'static,
) -> Result<T, ApiError> {
    let state = Arc::clone(shared);
    shared.queries.run(move || work(&state)).await?
}
