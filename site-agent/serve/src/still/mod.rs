//! Still pictures, made on demand.

pub(crate) mod decoder;

use std::time::Duration;

use axum::Extension;
use axum::extract::{Path, Query, State};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use serde::Deserialize;
use utoipa::IntoParams;
use wire::{SiteId, StreamId, UnixMicros};

use crate::app::{ApiState, App, blocking};
use crate::audit_details::AuditDetails;
use crate::error::{ApiError, ErrorKind};
use crate::export::{Export, ExportError, ExportPlan};
use crate::params::{StreamQuery, TimeParam, resolve_stream};
use crate::picture_cache::PictureKey;

const WIDTH_MAX: u32 = 1920;
const WIDTH: u32 = 640;
/// The latest footage may not be on disk yet.
const LIVE_DELAY: Duration = Duration::from_secs(2);
/// How much footage is read for a picture. It begins at a keyframe, which may be earlier.
const LENGTH: Duration = Duration::from_millis(100);
/// More footage than that isn't decoded for a picture.
const FOOTAGE_BYTES_MAX: usize = 64 << 20;

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct StillQuery {
    /// RFC 3339 or Unix time. By default now.
    #[param(value_type = Option<String>)]
    at: Option<TimeParam>,
    /// In pixels: 16 to 1920, by default 640.
    #[param(minimum = 16, maximum = 1920)]
    width: Option<u32>,
}

/// A picture of a camera at a time, as JPEG
#[utoipa::path(
    get,
    path = "/sites/{site}/cameras/{camera}/still",
    tag = "footage",
    params(StreamQuery, StillQuery),
    responses((status = 200, body = String, content_type = "image/jpeg")),
)]
pub(super) async fn get_still(
    State(shared): App,
    Path((site, camera)): Path<(String, String)>,
    Query(stream): Query<StreamQuery>,
    Query(query): Query<StillQuery>,
) -> Result<Response, ApiError> {
    let width = query.width.unwrap_or(WIDTH).clamp(16, WIDTH_MAX) / 2 * 2;
    let at = query.at.as_ref().map_or(wire::clock::wall() - LIVE_DELAY, |at| at.0);
    let (site, stream) =
        blocking(&shared, move |shared| resolve_stream(shared, &site, &camera, &stream)).await?;
    let key = (site, stream, at, width);
    let picture = match shared.stills.cached(&key) {
        Some(picture) => picture,
        None => make(&shared, key).await?,
    };
    let caching = if query.at.is_some() { "private, max-age=3600" } else { "no-store" };
    let headers = [(header::CONTENT_TYPE, "image/jpeg"), (header::CACHE_CONTROL, caching)];
    Ok((headers, Extension(AuditDetails::of_footage(at, at)), picture).into_response())
}

async fn make(shared: &std::sync::Arc<ApiState>, key: PictureKey) -> Result<Bytes, ApiError> {
    let _turn = shared.stills.queue.turn().await?;
    let (site, stream, at, width) = key.clone();
    let (footage, skip) = blocking(shared, move |shared| read(shared, (&site, &stream), at)).await?;
    let picture = decoder::decode(footage, skip, width).await?;
    shared.stills.keep(key, picture.clone());
    Ok(picture)
}

/// Footage from the keyframe before a time, and how much of it to skip.
fn read(
    shared: &ApiState,
    (site, stream): (&SiteId, &StreamId),
    at: UnixMicros,
) -> Result<(Vec<u8>, Duration), ApiError> {
    let range = (at, at + LENGTH);
    let timeline = shared.timeline(site, stream, range)?;
    let (archive, tails) = (&shared.served.archive, &*shared.served.tails);
    let to_api_error = |error| match error {
        ExportError::Nothing => ApiError::new(
            ErrorKind::NothingRecorded,
            format!("{site}/{stream} was not recorded at this time"),
        ),
        error => ApiError::internal(error),
    };
    let plan =
        ExportPlan::make(archive, tails, (site, stream), range, &timeline, true).map_err(to_api_error)?;
    let skip = at.since(plan.from);
    let mut footage = Vec::new();
    for piece in Export::begin(archive, tails, plan) {
        footage.extend_from_slice(&piece.map_err(to_api_error)?);
        if footage.len() > FOOTAGE_BYTES_MAX {
            return Err(ApiError::new(
                ErrorKind::TooLarge,
                "the last keyframe is too far away for a picture",
            ));
        }
    }
    Ok((footage, skip))
}
