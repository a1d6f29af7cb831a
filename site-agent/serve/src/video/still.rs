//! Still pictures, made on demand.

use std::time::Duration;

use access::{Caller, Right, Sight};
use api::footage::NewStill;
use axum::extract::{Path, Query, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use bytes::Bytes;
use playback::still::{FULL_WIDTH, PictureKey, decode, read, require_footage};
use serde::Deserialize;
use utoipa::IntoParams;
use wire::TimeRange;

use crate::context::app::{ApiState, App, blocking};
use crate::context::params::{Flag, StreamQuery, TimeParam, resolve_stream};
use crate::guard::sight;
use crate::http::audit_details::AuditDetails;
use crate::http::error::ApiError;
use crate::http::work_queue::WorkQueue;

const WIDTH_MAX: u32 = 1920;
const WIDTH: u32 = 640;
/// The ages at which the latest picture is looked for. Footage takes a moment to reach the disk, and longer over a busy line.
const LIVE_DELAYS: [Duration; 3] = [Duration::from_secs(2), Duration::from_secs(4), Duration::from_secs(8)];
/// Pictures that are made at once. Others wait.
const CONCURRENT_MAX: usize = 2;
const WAITING_MAX: usize = 256;

pub(crate) fn queue() -> WorkQueue {
    WorkQueue::new("still pictures", CONCURRENT_MAX, WAITING_MAX)
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct StillQuery {
    /// RFC 3339 or Unix time. By default now.
    #[param(value_type = Option<String>)]
    at: Option<TimeParam>,
    /// In pixels: 16 to 1920, by default 640.
    #[param(minimum = 16, maximum = 1920)]
    width: Option<u32>,
    /// If the stream has no picture of that time here, take it from another stream of the camera.
    #[serde(default)]
    #[param(value_type = Option<bool>)]
    other_streams: Flag,
}

/// A picture of a camera at a time, as JPEG
#[utoipa::path(
    get,
    path = "/sites/{site}/cameras/{camera}/still",
    tag = "footage",
    params(StreamQuery, StillQuery),
    responses((status = 200, body = String, content_type = "image/jpeg")),
)]
pub(crate) async fn get_still(
    State(shared): App,
    Extension(caller): Extension<Caller>,
    Path((site, camera)): Path<(String, String)>,
    Query(stream): Query<StreamQuery>,
    Query(query): Query<StillQuery>,
) -> Result<Response, ApiError> {
    let width = query.width.unwrap_or(WIDTH).clamp(16, WIDTH_MAX) / 2 * 2;
    let (asked, now) = (query.at.map(|at| at.0), wire::clock::wall());
    let sight = match asked {
        Some(at) => sight::of_whole(&caller, Right::View, (&site, &camera), TimeRange::new(at, at))?,
        // The latest picture counts as live.
        None => sight::sight(&caller, Right::View, (&site, &camera)).map(|_| Sight::unlimited())?,
    };
    let own_sight = sight.clone();
    let (site, (stream, at)) = blocking(&shared, move |shared| {
        let (site, stream) = resolve_stream(shared, &site, &camera, &stream)?;
        let footage = shared.footage(&site, &stream, own_sight);
        let stand_in = |at| query.other_streams.0.then(|| shared.stand_in_for_still(&footage, at)).flatten();
        let chosen = match asked {
            Some(at) => (stand_in(at).unwrap_or_else(|| stream.clone()), at),
            None => {
                let own = |at| require_footage(&footage, at).is_ok().then(|| stream.clone());
                let times = LIVE_DELAYS.map(|delay| now - delay);
                let found = times.into_iter().find_map(|at| Some((own(at).or_else(|| stand_in(at))?, at)));
                found.unwrap_or_else(|| (stream.clone(), times[0]))
            }
        };
        drop(footage);
        Ok((site, chosen))
    })
    .await?;
    let key = (site, stream, at, width);
    let picture = match shared.stills.cached(&key) {
        Some(picture) => {
            // The footage may have expired since.
            blocking(&shared, move |shared| Ok(require_footage(&shared.footage(&key.0, &key.1, sight), at)?))
                .await?;
            picture
        }
        None => make(&shared, key, sight).await?,
    };
    let caching = if asked.is_some() { "private, max-age=3600" } else { "no-store" };
    let headers = [(header::CONTENT_TYPE, "image/jpeg"), (header::CACHE_CONTROL, caching)];
    Ok((headers, Extension(AuditDetails::of_footage(at, at)), picture).into_response())
}

/// Save a frame at full size, as JPEG
///
/// Unlike pictures that are only shown, each has a record of its own in the audit log.
#[utoipa::path(
    post,
    path = "/sites/{site}/cameras/{camera}/stills",
    tag = "footage",
    params(StreamQuery),
    request_body = NewStill,
    responses(
        (status = 200, body = String, content_type = "image/jpeg"),
        (status = 204, description = "The caller has the picture."),
    ),
)]
pub(crate) async fn save_still(
    State(shared): App,
    Extension(caller): Extension<Caller>,
    Path((site, camera)): Path<(String, String)>,
    Query(stream): Query<StreamQuery>,
    Json(new): Json<NewStill>,
) -> Result<Response, ApiError> {
    let (site, stream) =
        blocking(&shared, move |shared| resolve_stream(shared, &site, &camera, &stream)).await?;
    if !new.at_us.is_plausible() {
        return Err(ApiError::invalid("at_us", "it must be Unix time in microseconds"));
    }
    let sight = sight::of_whole(
        &caller,
        Right::Export,
        (site.as_str(), stream.camera()),
        TimeRange::new(new.at_us, new.at_us),
    )?;
    let note = Extension(AuditDetails::of_footage(new.at_us, new.at_us));
    if new.has_picture {
        return Ok((StatusCode::NO_CONTENT, note).into_response());
    }
    let picture = make(&shared, (site, stream, new.at_us, FULL_WIDTH), sight).await?;
    Ok(([(header::CONTENT_TYPE, "image/jpeg")], note, picture).into_response())
}

async fn make(shared: &std::sync::Arc<ApiState>, key: PictureKey, sight: Sight) -> Result<Bytes, ApiError> {
    let _turn = shared.still_queue.turn().await?;
    let (site, stream, at, width) = key.clone();
    let (footage, skip) =
        blocking(shared, move |shared| Ok(read(&shared.footage(&site, &stream, sight), at)?)).await?;
    let picture = decode(footage, skip, width).await?;
    shared.stills.keep(key, picture.clone());
    Ok(picture)
}
