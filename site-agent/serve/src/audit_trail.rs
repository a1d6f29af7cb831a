//! Writes into the audit log who changed something, saw footage, or was refused.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use audit::{AuditLog, Outcome, Record};
use axum::RequestExt;
use axum::extract::{MatchedPath, RawPathParams, Request, State};
use axum::http::{Method, StatusCode};
use axum::middleware::Next;
use axum::response::Response;
use wire::UnixMicros;

use crate::client::RemoteClient;

/// A player asks for the same playlist every few seconds. That is one view, until this time has passed.
const SAME_VIEW: Duration = Duration::from_secs(600);
/// Views that are remembered for that.
const VIEWS_MAX: usize = 10_000;

/// What a handler adds to the record of a request, as an extension of its response.
#[derive(Clone, Debug, Default)]
pub struct AuditNote {
    /// The sender of the request, if not signed in.
    pub who: Option<String>,
    /// A human-readable description.
    pub detail: String,
    /// The footage in the response. Live pictures begin and end at the same time.
    pub footage: Option<(UnixMicros, UnixMicros)>,
}

impl AuditNote {
    pub fn of_footage(from: UnixMicros, to: UnixMicros) -> Self {
        Self { footage: Some((from, to)), ..Self::default() }
    }

    pub fn new(detail: impl Into<String>) -> Self {
        Self { detail: detail.into(), ..Self::default() }
    }
}

/// Records requests.
pub(crate) struct Auditor {
    pub(crate) log: Option<AuditLog>,
    /// Names of operations by method and path.
    pub(crate) operations: BTreeMap<String, String>,
    pub(crate) views: Mutex<BTreeMap<View, Seen>>,
}

/// Who saw which camera in which way.
type View = (String, String, Option<String>, Option<String>);

/// The footage that was seen, and when.
#[derive(Clone, Copy)]
pub(crate) struct Seen {
    footage: (UnixMicros, UnixMicros),
    at: UnixMicros,
}

/// The name of whoever sent the request, as an extension of the response.
#[derive(Clone)]
pub(crate) struct Actor(pub(crate) String);

pub(crate) async fn record(
    State(auditor): State<Arc<Auditor>>,
    mut request: Request,
    next: Next,
) -> Response {
    request.extensions_mut().insert(auditor.clone());
    let Some(log) = &auditor.log else { return next.run(request).await };
    let route = request.extract_parts::<(MatchedPath, RawPathParams)>().await;
    let Ok((path, parameters)) = route else { return next.run(request).await };
    let parameter =
        |wanted: &str| parameters.iter().find(|(name, _)| *name == wanted).map(|(_, value)| value.to_owned());
    let is_change = !matches!(*request.method(), Method::GET | Method::HEAD);
    let operation = format!("{} {}", request.method(), path.as_str());
    let mut record = Record {
        from: request.extensions().get::<RemoteClient>().and_then(|client| client.address),
        action: auditor.operations.get(&operation).cloned().unwrap_or(operation),
        site: parameter("site"),
        camera: parameter("camera"),
        ..Record::default()
    };
    let response = next.run(request).await;
    let note = response.extensions().get::<AuditNote>().cloned().unwrap_or_default();
    let actor = response.extensions().get::<Actor>().map(|actor| actor.0.clone());
    // Otherwise, a rate-limited client could flood the log until its oldest records are deleted.
    if response.status() == StatusCode::TOO_MANY_REQUESTS {
        return response;
    }
    record.outcome = outcome(response.status());
    // Anonymous clients could fill the log.
    let Some(who) = note.who.or(actor) else { return response };
    let is_refused = record.outcome == Outcome::Refused;
    if !is_change && note.footage.is_none() && !is_refused {
        return response;
    }
    (record.who, record.detail, record.footage_us) = (who, note.detail, note.footage);
    if !is_change && !auditor.is_new(&record) {
        return response;
    }
    log.append(record).await;
    response
}

fn outcome(status: StatusCode) -> Outcome {
    match status {
        StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => Outcome::Refused,
        status if status.is_client_error() || status.is_server_error() => Outcome::Failed,
        _ => Outcome::Done,
    }
}

impl Auditor {
    /// Records that a camera is watched over a WebSocket, or that this was refused. A view that lasts is recorded again every
    /// [`SAME_VIEW`].
    pub(crate) async fn record_live(&self, mut record: Record) {
        let Some(log) = &self.log else { return };
        // A refusal must not hide a view that follows it.
        if self
            .is_new(&Record { action: format!("{} {:?}", record.action, record.outcome), ..record.clone() })
        {
            let now = wire::clock::wall();
            record.footage_us = (record.outcome == Outcome::Done).then_some((now, now));
            log.append(record).await;
        }
    }

    /// Whether this isn't part of a view that is recorded already.
    fn is_new(&self, record: &Record) -> bool {
        let view = (record.who.clone(), record.action.clone(), record.site.clone(), record.camera.clone());
        let (now, footage) = (wire::clock::wall(), record.footage_us.unwrap_or_default());
        let mut views = self.views.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(seen) = views.get(&view)
            && now.since(seen.at) < SAME_VIEW
            && seen.footage.0 <= footage.0
            && (footage.1 <= seen.footage.1 || footage.0 == seen.footage.0)
        {
            return false;
        }
        // The record of a playlist stands for the segments within its range.
        if record.action == "getSegment"
            && record.footage_us.is_some()
            && let Some(seen) =
                views.get(&(view.0.clone(), "play".to_owned(), view.2.clone(), view.3.clone()))
            && now.since(seen.at) < SAME_VIEW
            && seen.footage.0 <= footage.0
            && footage.1 <= seen.footage.1
        {
            return false;
        }
        if views.len() >= VIEWS_MAX {
            views.retain(|_, seen| now.since(seen.at) < SAME_VIEW);
        }
        if views.len() >= VIEWS_MAX {
            views.clear();
        }
        views.insert(view, Seen { footage, at: now });
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_growing_playlist_is_one_view() {
        let auditor = Auditor { log: None, operations: BTreeMap::new(), views: Mutex::default() };
        let view = |camera: &str, from: i64, to: i64| {
            auditor.is_new(&Record {
                camera: Some(camera.to_owned()),
                footage_us: Some((UnixMicros(from), UnixMicros(to))),
                ..Record::default()
            })
        };
        assert!(view("till-1", 100, 200));
        assert!(!view("till-1", 100, 200) && !view("till-1", 100, 300) && !view("till-1", 150, 160));
        assert!(view("till-2", 100, 200));
        assert!(view("till-1", 50, 200), "earlier footage");
    }

    #[test]
    fn only_segments_outside_the_playlist_are_recorded() {
        let auditor = Auditor { log: None, operations: BTreeMap::new(), views: Mutex::default() };
        let is_new = |action: &str, from: i64, to: i64| {
            let footage_us = Some((UnixMicros(from), UnixMicros(to)));
            auditor.is_new(&Record { action: action.to_owned(), footage_us, ..Record::default() })
        };
        assert!(is_new("play", 100, 200) && !is_new("getSegment", 110, 120));
        assert!(is_new("getSegment", 195, 205) && is_new("export", 110, 120));
    }
}
