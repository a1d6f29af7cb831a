//! The segments of playlists over HTTP.
//!
//! Playlists always say `start_us`. Without any parameter for repackaging, the two parts are the archive's file as it is, so
//! that its hash can be compared with the ledger.

use std::io::Cursor;

use access::{Caller, Right};
use api::footage::LengthQuery;
use axum::Extension;
use axum::extract::{Path, Query, State};
use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse, Response};
use playback::hls::{MediaSegment, StoredSegment};
use serde::Deserialize;
use utoipa::IntoParams;
use wire::{SegmentNumber, UnixMicros};

use super::PlayerQuery;
use crate::context::app::{ApiState, App, blocking};
use crate::context::params::{StreamQuery, resolve_stream};
use crate::guard::sight;
use crate::http::audit_details::AuditDetails;
use crate::http::error::ApiError;
use crate::http::slots::Slot;
use crate::http::{byte_range, stream};

const HEADERS: [(header::HeaderName, &str); 2] =
    [(header::CONTENT_TYPE, "video/mp4"), (header::CACHE_CONTROL, "private, max-age=31536000, immutable")];
/// How much of a file is read at once.
const PIECE_BYTES: usize = 256 << 10;

/// Site, camera, origin and number.
type Address = (String, String, String, String);

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct StartQuery {
    /// The time of the first fragment, as in the playlist. By default the start of the file.
    start_us: Option<i64>,
}

/// The initialization section that a playlist refers to
///
/// Without `start_us`, `mute` and `h264`, it is the header of the archive's file, unchanged.
#[utoipa::path(
    get,
    path = "/sites/{site}/cameras/{camera}/segments/{origin}/{number}/header.mp4",
    tag = "footage",
    params(StreamQuery, StartQuery, PlayerQuery),
    responses((status = 200, body = String, content_type = "video/mp4")),
)]
pub(super) async fn get_segment_header(
    State(shared): App,
    Path(address): Path<(String, String, String, String)>,
    Query(stream): Query<StreamQuery>,
    Query(start): Query<StartQuery>,
    Query(wanted): Query<PlayerQuery>,
    (Extension(caller), request): (Extension<Caller>, HeaderMap),
) -> Result<Response, ApiError> {
    if wanted.h264.0 {
        // Only the encoder knows the parameters of what it makes.
        let first = LengthQuery { fragments: Some(1), ..LengthQuery::default() };
        let _slot = shared.downloads.take(&caller, stream::SLOT_TIMEOUT).await?;
        let segment = blocking(&shared, move |shared| {
            with_segment(shared, &caller, &address, &stream, &start, |stored| {
                Ok(stored.to_convert(start.start_us, &first, wanted.mute.0)?)
            })
        });
        let body = segment.await?.in_h264(&shared.transcoders).await?.init_segment();
        return Ok((HEADERS, byte_range::respond(&request, body, Into::into)).into_response());
    }
    let is_unchanged = start.start_us.is_none() && !wanted.mute.0;
    let body = blocking(&shared, move |shared| {
        with_segment(shared, &caller, &address, &stream, &start, |stored| match is_unchanged {
            true => Ok(stored.header()?.data),
            false => Ok(stored.init_segment(wanted.mute.0)?),
        })
    })
    .await?;
    Ok((HEADERS, byte_range::respond(&request, body, Into::into)).into_response())
}

/// A media segment that a playlist refers to
///
/// With no parameter but `stream`, it is what follows the header in the archive's file, unchanged.
#[utoipa::path(
    get,
    path = "/sites/{site}/cameras/{camera}/segments/{origin}/{file}",
    tag = "footage",
    params(StreamQuery, StartQuery, LengthQuery, PlayerQuery),
    responses((status = 200, body = String, content_type = "video/mp4")),
)]
pub(super) async fn get_segment(
    State(shared): App,
    Path((site, camera, origin, file)): Path<(String, String, String, String)>,
    Query(stream): Query<StreamQuery>,
    Query(start): Query<StartQuery>,
    Query(length): Query<LengthQuery>,
    Query(wanted): Query<PlayerQuery>,
    (Extension(caller), request): (Extension<Caller>, HeaderMap),
) -> Result<Response, ApiError> {
    let number = file
        .strip_suffix(".m4s")
        .ok_or_else(|| ApiError::not_found("segment files are named {number}.m4s"))?;
    let address = (site, camera, origin, number.to_owned());
    let slot = shared.downloads.take(&caller, stream::SLOT_TIMEOUT).await?;
    if wanted.h264.0 || wanted.keyframes.0 {
        let segment = blocking(&shared, move |shared| {
            with_segment(shared, &caller, &address, &stream, &start, |stored| {
                Ok(stored.to_convert(start.start_us, &length, wanted.mute.0)?)
            })
        });
        let mut segment = segment.await?;
        if wanted.keyframes.0 {
            segment = segment.only_keyframes();
        }
        if wanted.h264.0 {
            segment = segment.in_h264(&shared.transcoders).await?;
        }
        return Ok(send(segment.media_segment(), slot, &request));
    }
    blocking(&shared, move |shared| {
        with_segment(shared, &caller, &address, &stream, &start, |stored| {
            if start.start_us.is_none() && !wanted.mute.0 && length == LengthQuery::default() {
                return send_unchanged(stored, slot, &request);
            }
            Ok(send(stored.media_segment(start.start_us, &length, wanted.mute.0)?, slot, &request))
        })
    })
    .await
}

fn with_segment<T>(
    shared: &ApiState,
    caller: &Caller,
    (site, camera, origin, number): &Address,
    stream: &StreamQuery,
    start: &StartQuery,
    work: impl FnOnce(&StoredSegment<'_>) -> Result<T, ApiError>,
) -> Result<T, ApiError> {
    let sight = sight::sight(caller, Right::View, (site, camera))?;
    let (site, stream) = resolve_stream(shared, site, camera, stream)?;
    let origin = origin.parse().map_err(|error| ApiError::invalid("origin", error))?;
    let number = number.parse().map_err(|error| ApiError::invalid("number", error))?;
    work(&StoredSegment::find(
        &shared.footage(&site, &stream, sight),
        origin,
        SegmentNumber(number),
        start.start_us,
    )?)
}

fn send(MediaSegment { data, start, end }: MediaSegment, slot: Slot, request: &HeaderMap) -> Response {
    let body = byte_range::respond(request, data, |part| stream::from_reader(slot, Cursor::new(part)));
    (HEADERS, Extension(AuditDetails::of_footage(start, end)), body).into_response()
}

fn send_unchanged(stored: &StoredSegment<'_>, slot: Slot, request: &HeaderMap) -> Result<Response, ApiError> {
    let (entry, file) = stored.unchanged()?;
    let header_bytes = u64::from(entry.header_bytes);
    let length = usize::try_from(entry.bytes.saturating_sub(header_bytes)).map_err(ApiError::internal)?;
    let body = byte_range::respond_with(request, length, |range| {
        let end = range.end;
        let piece =
            move |start: usize| file.range(header_bytes + start as u64, PIECE_BYTES.min(end - start) as u64);
        stream::body(slot, range.step_by(PIECE_BYTES).map(piece))
    });
    let note = AuditDetails::of_footage(UnixMicros(entry.start_us), UnixMicros(entry.end_us));
    Ok((HEADERS, Extension(note), body).into_response())
}
