//! A player that has signed in with a token.

use std::sync::Arc;

use access::Caller;
use wire::{SiteId, StreamId};

use super::admission::{Admission, Replay, Watch};
use crate::context::app::{ApiState, blocking};
use crate::context::params::{StreamQuery, resolve_stream};
use crate::http::error::{ApiError, ErrorKind};

/// Its rights are looked up anew at each call.
#[derive(Clone)]
pub struct Viewer {
    pub(super) shared: Arc<ApiState>,
    pub(super) admission: Admission,
    name: Arc<str>,
}

impl Viewer {
    pub(super) fn new(shared: Arc<ApiState>, admission: Admission, caller: &Caller) -> Self {
        Self { shared, admission, name: caller.name().into() }
    }

    /// As in the audit log.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// For a connection that others can read: refuses a token that can do more than watch, and records that.
    pub async fn accept_plain_text(&self) -> Result<(), ApiError> {
        self.admission.accept_plain_text().await
    }

    /// The stream that a URL names: without a name `main`, or else the camera's first. Only who may view the camera learns
    /// whether it exists. A refusal is recorded.
    pub async fn find(
        &self,
        site: &str,
        camera: &str,
        stream: Option<&str>,
    ) -> Result<(SiteId, StreamId), ApiError> {
        let id = SiteId::new(site).map_err(|error| ApiError::invalid("site", error))?;
        wire::id::check_slug(camera).map_err(|error| ApiError::invalid("camera", error))?;
        self.admission.check(&id, camera, None).await?;
        let (camera, query) = (camera.to_owned(), StreamQuery { stream: stream.map(str::to_owned) });
        blocking(&self.shared, move |shared| match resolve_stream(shared, id.as_str(), &camera, &query) {
            Err(error) if error.kind() == ErrorKind::UnknownCamera && query.stream.is_none() => {
                first_stream(shared, &id, &camera).map(|stream| (id, stream)).ok_or(error)
            }
            found => found,
        })
        .await
    }

    /// Checks the right to a stream from [`Self::find`]. `None`: live.
    pub async fn admit(
        &self,
        site: &SiteId,
        stream: &StreamId,
        replay: Option<Replay>,
    ) -> Result<Watch, ApiError> {
        self.admission.check(site, stream.camera(), replay).await
    }

    /// Admits again every few seconds, and returns why that has failed.
    pub async fn until_revoked(&self, site: &SiteId, stream: &StreamId, replay: Option<Replay>) -> ApiError {
        self.admission.until_revoked(site, stream.camera(), replay).await
    }
}

fn first_stream(shared: &ApiState, site: &SiteId, camera: &str) -> Option<StreamId> {
    let cameras = shared.served.cameras.cameras().into_iter();
    let configured = cameras.filter(|info| info.site == *site && info.camera == camera && shared.shows(site));
    let recorded = || shared.known().into_iter().find(|(of, stream)| of == site && stream.camera() == camera);
    configured.flat_map(|info| info.streams).map(|info| info.stream).next().or_else(|| Some(recorded()?.1))
}
