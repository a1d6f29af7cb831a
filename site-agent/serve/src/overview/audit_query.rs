//! Reads the audit log.

use api::audit::{AuditOutcome, AuditRecord, AuditRecords, RecordId};
use audit::{Cursor, Filter, MatchedRecord, Outcome};
use axum::Json;
use axum::extract::{Query, State};
use serde::Deserialize;
use utoipa::IntoParams;

use crate::context::app::{App, blocking};
use crate::context::params::{Flag, TimeParam};
use crate::http::error::ApiError;
use crate::http::page::PageQuery;

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct AuditFilter {
    /// RFC 3339 or Unix time.
    #[param(value_type = Option<String>)]
    from: Option<TimeParam>,
    #[param(value_type = Option<String>)]
    to: Option<TimeParam>,
    /// The name of an account, or `token NAME`.
    who: Option<String>,
    site: Option<String>,
    /// The `operationId` of an operation in this description. `export` also finds `createExport` (but no dry run) and
    /// `downloadExport`; `play` also finds `getSegment`; `signIn` also finds `finishOpenid` and `useAdminLink`.
    #[param(example = "export")]
    action: Option<String>,
    /// `done`, `refused` or `failed`.
    #[param(value_type = Option<String>)]
    outcome: Option<Outcome>,
    /// Leave out the still pictures that were shown.
    #[serde(default)]
    #[param(value_type = Option<bool>)]
    without_stills: Flag,
}

/// Who did what, and saw which footage: the newest first
#[utoipa::path(
    get,
    path = "/audit",
    tag = "accounts",
    params(AuditFilter, PageQuery),
    responses((status = 200, body = AuditRecords)),
)]
pub(crate) async fn list_audit_records(
    State(shared): App,
    Query(filter): Query<AuditFilter>,
    Query(page): Query<PageQuery>,
) -> Result<Json<AuditRecords>, ApiError> {
    let limit = page.limit()?;
    let invalid = || ApiError::invalid("cursor", "use the `next` value of a previous response");
    let before = page.cursor.as_deref().filter(|cursor| !cursor.is_empty());
    let before = before.map(|cursor| Cursor::decode(cursor).ok_or_else(invalid)).transpose()?;
    let filter = Filter {
        from: filter.from.map(|from| from.0),
        to: filter.to.map(|to| to.0),
        who: filter.who,
        site: filter.site,
        action: filter.action,
        outcome: filter.outcome,
        without_stills: filter.without_stills.0,
    };
    blocking(&shared, move |shared| {
        let Some(log) = &shared.audit else {
            return Err(ApiError::not_found("this daemon has no audit log"));
        };
        let page = log.search(&filter, before.as_ref(), limit).map_err(ApiError::internal)?;
        Ok(Json(AuditRecords {
            records: page.records.into_iter().map(shown).collect(),
            next: page.next.map(|next| next.encode()),
            broken: page.broken.into_iter().map(|(log, number)| RecordId { log, number }).collect(),
        }))
    })
    .await
}

fn shown(MatchedRecord { log, number, record }: MatchedRecord) -> AuditRecord {
    AuditRecord {
        id: RecordId { log, number },
        at_us: record.at_us,
        who: record.who,
        from: record.from.map(|address| address.to_string()),
        action: record.action,
        outcome: match record.outcome {
            Outcome::Done => AuditOutcome::Done,
            Outcome::Refused => AuditOutcome::Refused,
            Outcome::Failed => AuditOutcome::Failed,
        },
        site: record.site,
        camera: record.camera,
        footage_from_us: record.footage_us.map(|(from, _)| from),
        footage_to_us: record.footage_us.map(|(_, to)| to),
        detail: record.detail,
    }
}
