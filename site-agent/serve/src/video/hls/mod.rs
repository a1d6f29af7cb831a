//! Playlists and their segments over HTTP.

mod segments;

use std::sync::Arc;
use std::time::Duration;

use access::{Caller, Right};
use axum::Extension;
use axum::extract::{Path, Query, RawQuery, State};
use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse, Response};
use playback::hls::{GrowingPlaylists, Player, playlist};
use serde::Deserialize;
use utoipa::IntoParams;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;
use wire::time::rfc3339;

use crate::context::app::{ApiState, App, blocking};
use crate::context::params::{Flag, Range, StreamQuery, resolve_stream};
use crate::guard::auth::query_token;
use crate::guard::rights::{Reach, needs};
use crate::guard::sight;
use crate::http::audit_details::AuditDetails;
use crate::http::error::ApiError;

const RANGE_MAX: Duration = Duration::from_secs(24 * 3600);

/// A playlist has only what may still be seen by the time that its player asks for it.
const PLAYER_START_MAX: Duration = Duration::from_secs(5);

pub(crate) fn operations() -> OpenApiRouter<Arc<ApiState>> {
    OpenApiRouter::default()
        .routes(needs(Right::View, Reach::Site, routes!(play)))
        .route_layer(Extension(Arc::new(GrowingPlaylists::default())))
        .routes(needs(Right::View, Reach::Site, routes!(segments::get_segment_header)))
        .routes(needs(Right::View, Reach::Site, routes!(segments::get_segment)))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct PlayerQuery {
    /// Leave out the sound. G.711 is always left out, since browsers can't play it; exports contain it.
    #[serde(default)]
    #[param(value_type = Option<bool>)]
    mute: Flag,
    /// Convert H.265 and MJPEG to H.264, at most 1280 pixels wide. While the server converts as many pictures as it can, live ones
    /// included, segments are refused with 503.
    #[serde(default)]
    #[param(value_type = Option<bool>)]
    h264: Flag,
    /// Only keyframes, for playing fast.
    #[serde(default)]
    #[param(value_type = Option<bool>)]
    keyframes: Flag,
}

/// Play recorded footage: an HLS playlist
///
/// If `to` is in the future, the playlist keeps growing at its end. Footage that arrives late isn't inserted.
#[utoipa::path(
    get,
    path = "/sites/{site}/cameras/{camera}/hls.m3u8",
    tag = "footage",
    params(StreamQuery, Range, PlayerQuery),
    responses((status = 200, body = String, content_type = "application/vnd.apple.mpegurl")),
)]
async fn play(
    State(shared): App,
    (Extension(growing), Extension(caller)): (Extension<Arc<GrowingPlaylists>>, Extension<Caller>),
    Path((site, camera)): Path<(String, String)>,
    Query(stream): Query<StreamQuery>,
    Query(range): Query<Range>,
    Query(wanted): Query<PlayerQuery>,
    (RawQuery(query), request): (RawQuery, HeaderMap),
) -> Result<Response, ApiError> {
    let now = wire::clock::wall();
    let range = range.check(now, RANGE_MAX)?;
    sight::of_part(&caller, (&site, &camera), range)?;
    let sight = sight::sight_at(&caller, Right::View, (&site, &camera), now + PLAYER_START_MAX)?;
    let query = url::form_urlencoded::Serializer::new(String::new())
        .append_pair("stream", stream.name())
        .extend_pairs(wanted.mute.0.then_some(("mute", "1")))
        .extend_pairs(wanted.h264.0.then_some(("h264", "1")))
        .extend_pairs(wanted.keyframes.0.then_some(("keyframes", "1")))
        .extend_pairs(query_token(query.as_deref()).map(|token| ("token", token)))
        .finish();
    let agent = request.get(header::USER_AGENT).and_then(|agent| agent.to_str().ok());
    let player = Player {
        caller: caller.name().to_owned(),
        query,
        is_vlc: agent.is_some_and(|agent| agent.contains("LibVLC")),
    };
    let text = blocking(&shared, move |shared| {
        let (site, stream) = resolve_stream(shared, &site, &camera, &stream)?;
        Ok(playlist(&shared.footage(&site, &stream, sight), &growing, range, &player, now)?)
    })
    .await?;
    let headers =
        [(header::CONTENT_TYPE, "application/vnd.apple.mpegurl"), (header::CACHE_CONTROL, "no-cache")];
    let detail = format!("the playlist from {}; pictures have records of their own", rfc3339(range.start));
    let note = AuditDetails { listed: Some(range), ..AuditDetails::new(detail) };
    Ok((headers, Extension(note), text).into_response())
}
