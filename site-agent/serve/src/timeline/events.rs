//! Events of a stream, reported by its camera or a recorder.

use std::time::Duration;

use api::footage::{Body, Event, Events, Period, rfc3339};
use archive::StoredEntry;
use axum::Json;
use axum::extract::{Path, Query, State};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use utoipa::IntoParams;
use wire::proto;
use wire::proto::entry::Kind as EntryKind;

use crate::context::app::{App, blocking};
use crate::context::params::{Range, StreamQuery, resolve_stream};
use crate::http::error::ApiError;

const RANGE_MAX: Duration = Duration::from_secs(31 * 24 * 3600);
/// Limits the response. Clients continue with the time of the last event as `from`.
const EVENTS_MAX: usize = 1000;

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct Kind {
    /// Only events whose kind begins with this.
    #[serde(default)]
    kind: String,
}

/// What the camera itself has noticed, such as motion
#[utoipa::path(
    get,
    path = "/sites/{site}/cameras/{camera}/events",
    tag = "footage",
    params(StreamQuery, Range, Kind),
    responses((status = 200, body = Events)),
)]
pub(crate) async fn list_events(
    State(shared): App,
    Path((site, camera)): Path<(String, String)>,
    Query(stream): Query<StreamQuery>,
    Query(range): Query<Range>,
    Query(Kind { kind }): Query<Kind>,
) -> Result<Json<Events>, ApiError> {
    let range = range.check(wire::clock::wall(), RANGE_MAX)?;
    blocking(&shared, move |shared| {
        let (site, stream) = resolve_stream(shared, &site, &camera, &stream)?;
        let mut events = Vec::new();
        shared.served.archive.query_in_chunks((&site, &stream), range, |piece| {
            let found = piece.iter().filter_map(|located| event_of(located, &kind));
            let room = (EVENTS_MAX + 1).saturating_sub(events.len());
            events.extend(found.take(room));
        })?;
        let more = events.len() > EVENTS_MAX;
        events.truncate(EVENTS_MAX);
        Ok(Json(Events { range: Period::new(range.0, range.1), events, more }))
    })
    .await
}

/// `None` if it is no event, or its kind doesn't start with `kind`.
fn event_of(located: &StoredEntry, kind: &str) -> Option<Event> {
    let Some(EntryKind::Event(event)) = located.entry.kind() else { return None };
    event.kind.starts_with(kind).then(|| Event {
        at: rfc3339(located.start),
        at_us: located.start,
        kind: event.kind.clone(),
        content_type: event.content_type.clone(),
        origin: located.ledger.origin,
        seq: located.seq,
        body: body_of(event),
    })
}

/// As JSON or text if possible, otherwise as base64.
fn body_of(event: &proto::Event) -> Body {
    if event.content_type == "application/json"
        && let Ok(value) = serde_json::from_slice(&event.body)
    {
        return Body { json: Some(value), ..Body::default() };
    }
    match std::str::from_utf8(&event.body) {
        Ok(text) => Body { text: Some(text.to_owned()), ..Body::default() },
        Err(_) => Body { base64: Some(STANDARD.encode(&event.body)), ..Body::default() },
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn event_bodies_are_rendered_by_type() {
        let body = |content_type: &str, bytes: &'static [u8]| {
            let (content_type, body) = (content_type.to_owned(), bytes.into());
            let body = body_of(&proto::Event { at_us: 1, kind: "a.b".to_owned(), content_type, body });
            serde_json::to_value(body).unwrap()
        };
        assert_eq!(body("application/json", b"{\"a\":1}"), json!({ "json": { "a": 1 } }));
        assert_eq!(body("application/json", b"{\"a\":"), json!({ "text": "{\"a\":" }), "invalid JSON");
        assert_eq!(body("application/xml", b"<a/>"), json!({ "text": "<a/>" }));
        assert_eq!(body("application/xml", b"\xff\xfe"), json!({ "base64": "//4=" }));
    }
}
