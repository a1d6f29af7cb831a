//! Events of a stream, reported by its camera or a recorder.

use std::time::Duration;

use access::Caller;
use api::footage::{Body, Event, Events, Period};
use axum::extract::{Path, Query, State};
use axum::{Extension, Json};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use timeline::others::EventQuery;
use utoipa::IntoParams;
use wire::entry::Entry;
use wire::proto::entry::Kind as EntryKind;
use wire::time::rfc3339;
use wire::{OriginId, Seq, UnixMicros, proto};

use crate::context::app::{App, blocking};
use crate::context::params::{Range, StreamQuery, resolve_stream};
use crate::guard::sight;
use crate::http::error::ApiError;
use crate::timeline::typed_events::{AT_ABSENT_SITE, absent_sites};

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
    Extension(caller): Extension<Caller>,
    Path((site, camera)): Path<(String, String)>,
    Query(stream): Query<StreamQuery>,
    Query(range): Query<Range>,
    Query(Kind { kind }): Query<Kind>,
) -> Result<Json<Events>, ApiError> {
    let range = range.check(wire::clock::wall(), RANGE_MAX)?;
    let range = sight::of_part(&caller, (&site, &camera), range)?.parts_of(range).next().unwrap_or(range);
    blocking(&shared, move |shared| {
        let (site, stream) = resolve_stream(shared, &site, &camera, &stream)?;
        let at_site = absent_sites(shared, range).contains(&site).then(|| AT_ABSENT_SITE.to_owned());
        let query = EventQuery { stream, range, kind, limit: EVENTS_MAX + 1 };
        let found = shared.event_archives(&site).events(&shared.served.archive, &site, &query)?;
        let more = found.events.len() > EVENTS_MAX;
        let events = found.events.iter().take(EVENTS_MAX).filter_map(event_of).collect();
        Ok(Json(Events {
            range: Period::new(range.start, range.end),
            events,
            more,
            elsewhere: found.elsewhere.or(at_site),
        }))
    })
    .await
}

fn event_of((origin, seq, entry): &(OriginId, Seq, Entry)) -> Option<Event> {
    let Some(EntryKind::Event(event)) = entry.kind() else { return None };
    Some(Event {
        at: rfc3339(UnixMicros(event.at_us)),
        at_us: UnixMicros(event.at_us),
        kind: event.kind.clone(),
        content_type: event.content_type.clone(),
        origin: *origin,
        seq: *seq,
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
