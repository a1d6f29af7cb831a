//! The route for importing events in bulk. Each event is read, keyed and stored like one that is posted alone.

use std::collections::BTreeSet;
use std::sync::Arc;

use access::Caller;
use api::events::{EventImport, IMPORTED_EVENTS_MAX, ImportedEvents, KeyedEvent};
use axum::extract::{Path, State};
use axum::{Extension, Json};
use wire::SiteId;

use super::http::{arrival, source_of, streams_of};
use super::request::{Posting, id_of_key};
use super::writer::{EventIntake, Submission};
use crate::context::app::App;
use crate::http::audit_details::AuditDetails;
use crate::http::error::{ApiError, ErrorKind};

/// Add many events at once, such as the rows of a till's journal. They are on disk when the answer comes
///
/// One caller may import 200,000 events for a site in a burst, and then the site takes 10 a second. Tills keep their own limit.
#[utoipa::path(
    post,
    path = "/sites/{site}/cameras/{camera}/events/import",
    tag = "footage",
    request_body = EventImport,
    responses((status = 200, description = "What became of the events.", body = ImportedEvents)),
)]
pub(crate) async fn import_events(
    State(shared): App,
    Extension(intake): Extension<Arc<EventIntake>>,
    Extension(caller): Extension<Caller>,
    Path((site, camera)): Path<(String, String)>,
    Json(EventImport { events }): Json<EventImport>,
) -> Result<(Extension<AuditDetails>, Json<ImportedEvents>), ApiError> {
    if events.len() > IMPORTED_EVENTS_MAX {
        let detail = format!("there are {}; send at most {IMPORTED_EVENTS_MAX} in one request", events.len());
        return Err(ApiError::invalid("events", detail));
    }
    let at = wire::clock::wall();
    let writer = intake.clone();
    let take = move || {
        let site = SiteId::new(site).map_err(|error| ApiError::invalid("site", error))?;
        let streams = streams_of(&shared, &site, &camera)?;
        let arrival = arrival(&shared, &writer, &site, at);
        let mut ids = BTreeSet::new();
        let read = |KeyedEvent { key, event }: &KeyedEvent| -> Result<Submission, ApiError> {
            let id =
                id_of_key(&site, &camera, key.as_bytes()).map_err(|why| ApiError::invalid("key", why))?;
            if !ids.insert(id) {
                return Err(ApiError::invalid("key", "an earlier event of this request has the same"));
            }
            let invalid = |detail: String| ApiError::new(ErrorKind::InvalidRequest, detail);
            // A till's event only loses the fields that are beyond a limit, but an operator can mend them.
            event.details.check().map_err(invalid)?;
            let body = serde_json::to_vec(event).map_err(ApiError::internal)?;
            Ok(Submission {
                site: site.clone(),
                streams: streams.clone(),
                camera: camera.clone(),
                id,
                source: source_of(&caller),
                posting: Posting::read(&body, &arrival).map_err(invalid)?,
            })
        };
        writer.commit_all(&shared.served.archive, events.iter().map(read).collect())
    };
    let imported = intake.imports.run(take).await??;
    let ImportedEvents { added, repeated, refused } = &imported;
    let detail = format!("events added: {added}, there already: {repeated}, refused: {}", refused.len());
    Ok((Extension(AuditDetails::new(detail)), Json(imported)))
}
