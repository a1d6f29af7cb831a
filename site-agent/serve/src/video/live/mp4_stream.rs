//! Live video as an endless MP4 over HTTP.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use access::Caller;
use api::live::{LiveSource, Recorder};
use axum::Extension;
use axum::body::Body;
use axum::extract::{Path, Query, State};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use futures::StreamExt;
use media::read::fragment_info;
use playback::live::Viewer;
use serde::Deserialize;
use utoipa::IntoParams;
use wire::UnixMicros;

use crate::context::app::{App, blocking};
use crate::context::params::{StreamQuery, resolve_stream};
use crate::http::error::{ApiError, ErrorKind};
use crate::http::slots::Slots;
use crate::viewing::admission::{Admission, Watch};

/// How long to wait for a segment to start before responding with an error.
const PATIENCE: Duration = Duration::from_secs(15);
const STREAMS_MAX: usize = 512;
const STREAMS_PER_CALLER_MAX: usize = 128;

pub(super) fn slots() -> Slots {
    Slots::new("live streams", STREAMS_MAX, STREAMS_PER_CALLER_MAX)
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct LiveQuery {
    /// Whose picture, while both record: by default the one that came last.
    #[param(inline)]
    recorder: Option<Recorder>,
    /// Only the picture of the `site` or of its `partner`, even if just the other has one. It overrides `recorder`.
    #[param(inline)]
    source: Option<LiveSource>,
}

/// Watch a camera live: an endless MP4
///
/// It ends when the recorder or the parameters change: ask again. If nothing is being recorded, the answer is an error
/// after 15 seconds.
#[utoipa::path(
    get,
    path = "/sites/{site}/cameras/{camera}/live.mp4",
    tag = "footage",
    params(StreamQuery, LiveQuery),
    responses((status = 200, body = String, content_type = "video/mp4")),
)]
pub(super) async fn watch_live(
    State(shared): App,
    Extension(slots): Extension<Arc<Slots>>,
    Extension(caller): Extension<Caller>,
    admission: Admission,
    Path((site, camera)): Path<(String, String)>,
    Query(stream): Query<StreamQuery>,
    Query(LiveQuery { recorder, source }): Query<LiveQuery>,
) -> Result<Response, ApiError> {
    let source = source.map(|source| match source {
        LiveSource::Site => Recorder::Site,
        LiveSource::Partner => Recorder::Partner,
    });
    let slot = slots.take(&caller, Duration::ZERO).await?;
    let (site, stream) =
        blocking(&shared, move |shared| resolve_stream(shared, &site, &camera, &stream)).await?;
    let mut watch = admission.check(&site, stream.camera(), None).await?;
    let waiting = tokio::time::timeout(
        PATIENCE,
        Viewer::join(shared.live_footage(), site.clone(), stream.clone(), source.or(recorder)),
    );
    let Ok(Some((viewer, first))) = waiting.await else {
        let detail = "the camera isn't being recorded at the moment; the timeline says why";
        return Err(ApiError::new(ErrorKind::NotLive, detail));
    };
    for part in &first {
        deliver(&mut watch, part).await?;
    }
    let withdrawn = async move {
        let _slot = slot;
        admission.until_revoked(&site, stream.camera(), None).await;
    };
    let first = futures::stream::iter(first.into_iter().map(Ok::<_, Infallible>));
    let rest = futures::stream::unfold((viewer, watch), |(mut viewer, mut watch)| async move {
        let part = viewer.next().await?;
        deliver(&mut watch, &part).await.ok()?;
        Some((Ok(part), (viewer, watch)))
    });
    let body = Body::from_stream(first.chain(rest).take_until(withdrawn));
    let headers = [(header::CONTENT_TYPE, "video/mp4"), (header::CACHE_CONTROL, "no-store")];
    Ok((headers, body).into_response())
}

async fn deliver(watch: &mut Watch, part: &[u8]) -> Result<(), ApiError> {
    // The header has no pictures.
    let Ok(info) = fragment_info(part) else { return Ok(()) };
    watch.deliver(UnixMicros(info.first_arrival_us), UnixMicros(info.end_us)).await
}
