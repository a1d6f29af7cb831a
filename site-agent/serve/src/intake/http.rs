//! The route for posting events.

use std::sync::Arc;

use access::Caller;
use api::events::{EventId, EventSource, NewEvent, PostedEvent};
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::{Extension, Json};
use bytes::Bytes;
use wire::{SiteId, StreamId, UnixMicros};

use super::request::{Arrival, Posting, id_of_key};
use super::writer::{EventIntake, Submission};
use crate::context::app::{ApiState, App, DaemonRole};
use crate::http::error::{ApiError, ErrorKind};

const KEY_HEADER: &str = "Idempotency-Key";
/// With `api:` it fits into a record.
const NAME_BYTES_MAX: usize = 64;

/// Add an event of a till, a door or an alarm panel. It is on disk when the answer comes
#[utoipa::path(
    post,
    path = "/sites/{site}/cameras/{camera}/events",
    tag = "footage",
    request_body = NewEvent,
    params(("Idempotency-Key" = Option<String>, Header, description = "Requests for this camera with the same key are one event, unless both their sender and their content differ. Up to 255 ASCII characters.")),
    responses(
        (status = 201, description = "The event was added.", body = PostedEvent),
        (status = 200, description = "An earlier request has added it.", body = PostedEvent),
    ),
)]
pub(crate) async fn post_event(
    State(shared): App,
    Extension(intake): Extension<Arc<EventIntake>>,
    Extension(caller): Extension<Caller>,
    Path((site, camera)): Path<(String, String)>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<(StatusCode, Json<PostedEvent>), ApiError> {
    let (at, writer) = (wire::clock::wall(), intake.clone());
    let take = move || {
        let site = SiteId::new(site).map_err(|error| ApiError::invalid("site", error))?;
        let streams = streams_of(&shared, &site, &camera)?;
        let id = match headers.get(KEY_HEADER) {
            Some(key) => id_of_key(&site, &camera, key.as_bytes())
                .map_err(|error| ApiError::invalid(KEY_HEADER, error))?,
            None => EventId(wire::clock::seed()),
        };
        let posting = Posting::read(&body, &arrival(&shared, &writer, &site, at));
        let posting = posting.map_err(|detail| ApiError::new(ErrorKind::InvalidRequest, detail))?;
        let new = Submission { site, streams, camera, id, source: source_of(&caller), posting };
        writer.commit(&shared.served.archive, &new)
    };
    let posted = intake.queue.run(take).await.map_err(ApiError::from).flatten();
    intake.count(&posted);
    posted.map(|posted| (if posted.repeated { StatusCode::OK } else { StatusCode::CREATED }, Json(posted)))
}

/// Returns when a request has arrived, with the site's time zone if that is known here.
pub(super) fn arrival(shared: &ApiState, intake: &EventIntake, site: &SiteId, at: UnixMicros) -> Arrival {
    let heard = || input::zone::named(&shared.served.cameras.figures(site).outlook.time_zone?);
    Arrival { at, zone: intake.own_zone().or_else(heard) }
}

/// The error names no other camera, since the caller may have no right to see them.
pub(super) fn streams_of(shared: &ApiState, site: &SiteId, camera: &str) -> Result<Vec<StreamId>, ApiError> {
    let main = StreamId::new(camera, "main").map_err(|error| ApiError::invalid("camera", error))?;
    if shared.is_partner_of(site) {
        let detail =
            format!("this machine is only the partner of {site}: post its events there, or at the hub");
        return Err(ApiError::new(ErrorKind::UnknownCamera, detail));
    }
    if shared.is_configured(site, &main) {
        return Ok(vec![main]);
    }
    // A hub may not have heard the configuration of a site that is down.
    let is_hub = shared.served.role == DaemonRole::Hub;
    let known = shared.known().into_iter().filter(|(of, stream)| of == site && stream.camera() == camera);
    let mut streams: Vec<_> = known
        .map(|(_, stream)| stream)
        .filter(|stream| is_hub || shared.is_configured(site, stream))
        .collect();
    streams.sort_by_key(|stream| *stream != main);
    if !streams.is_empty() {
        return Ok(streams);
    }
    // A sender gives up on an unknown camera, so that must be certain.
    Err(match shared.other_nodes.as_ref().and_then(|nodes| nodes.unseen_keeper(site)) {
        Some(place) => ApiError::new(
            ErrorKind::NodeDown,
            format!("this node doesn't know camera {camera}, and the list of the site's cameras is {place}"),
        ),
        None => ApiError::new(ErrorKind::UnknownCamera, format!("site {site} has no camera {camera}")),
    })
}

pub(super) fn source_of(caller: &Caller) -> EventSource {
    let mut name = caller.name().strip_prefix("token ").unwrap_or(caller.name()).to_owned();
    while name.len() > NAME_BYTES_MAX {
        name.pop();
    }
    EventSource::Api(name)
}
