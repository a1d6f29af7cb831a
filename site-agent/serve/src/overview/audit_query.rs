//! Reads the audit log.

use std::time::Duration;

use access::{Caller, Right};
use api::audit::{AuditOutcome, AuditRecord, AuditRecords, MissingRecords, RecordId};
use audit::{Cursor, Filter, MatchedRecord, Outcome};
use axum::extract::{Query, State};
use axum::{Extension, Json};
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
    /// The id of a camera.
    camera: Option<String>,
    /// Only those who have got footage of this time, with the latest record of each view.
    #[param(value_type = Option<String>)]
    footage_from: Option<TimeParam>,
    /// By default a second after `footage_from`.
    #[param(value_type = Option<String>)]
    footage_to: Option<TimeParam>,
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
    Extension(caller): Extension<Caller>,
    Query(filter): Query<AuditFilter>,
    Query(page): Query<PageQuery>,
) -> Result<Json<AuditRecords>, ApiError> {
    let limit = page.limit()?;
    let invalid = || ApiError::invalid("cursor", "use the `next` value of a previous response");
    let before = page.cursor.as_deref().filter(|cursor| !cursor.is_empty());
    let before = before.map(|cursor| Cursor::decode(cursor).ok_or_else(invalid)).transpose()?;
    let footage = filter
        .footage_from
        .map(|from| (from.0, filter.footage_to.map_or(from.0 + Duration::from_secs(1), |to| to.0)));
    if footage.map_or(filter.footage_to.is_some(), |(from, to)| from >= to) {
        return Err(ApiError::invalid("footage_from", "it must be earlier than `footage_to`"));
    }
    let mut filter = Filter {
        from: filter.from.map(|from| from.0),
        to: filter.to.map(|to| to.0),
        who: filter.who,
        site: filter.site,
        action: filter.action,
        outcome: filter.outcome,
        without_stills: filter.without_stills.0,
        camera: filter.camera,
        footage,
        within: None,
    };
    blocking(&shared, move |shared| {
        let Some(log) = &shared.audit else {
            return Err(ApiError::not_found("this daemon has no audit log"));
        };
        // A partner's log also has the records of the other site.
        let is_whole = caller.has_right_globally(Right::Audit)
            && shared.served.cameras.partner_sites().iter().all(|site| caller.may(Right::Audit, site));
        if !is_whole {
            let sites = shared
                .known()
                .into_iter()
                .map(|(site, _)| site)
                .chain(shared.served.cameras.site_statuses().into_keys());
            filter.within = Some(
                sites.filter(|site| caller.may(Right::Audit, site)).map(|site| site.to_string()).collect(),
            );
        }
        let page = log.search(&filter, before.as_ref(), limit).map_err(ApiError::internal)?;
        let mut missing = match before {
            None => shared.served.cameras.missing_audit_records(filter.site.as_deref()),
            Some(_) => Vec::new(),
        };
        missing.retain_mut(|one| narrow_to_search(one, &filter));
        Ok(Json(AuditRecords {
            missing,
            records: page.records.into_iter().map(shown).collect(),
            by_footage: filter.camera.is_some() || filter.footage.is_some(),
            next: page.next.map(|next| next.encode()),
            broken: page.broken.into_iter().map(|(log, number)| RecordId { log, number }).collect(),
        }))
    })
    .await
}

/// Leaves out the sites that weren't asked for or that the caller may not audit. Returns whether the machine matters still.
fn narrow_to_search(missing: &mut MissingRecords, filter: &Filter) -> bool {
    let shows_all = missing.sites.is_empty();
    missing.sites.retain(|site| {
        filter.site.as_ref().is_none_or(|asked| asked == site)
            && filter.within.as_ref().is_none_or(|allowed| allowed.contains(site))
    });
    shows_all || !missing.sites.is_empty()
}

fn shown(MatchedRecord { log, number, record }: MatchedRecord) -> AuditRecord {
    let footage = record.footage_us.or(record.listed_us);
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
        footage_from_us: footage.map(|(from, _)| from),
        footage_to_us: footage.map(|(_, to)| to),
        only_listed: record.listed_us.is_some() && record.footage_us.is_none(),
        detail: record.detail,
        view: record.view,
        open: record.open,
        happened_us: record.reported.as_ref().map(|reported| reported.at_us),
        reported_by: record.reported.map(|reported| reported.by),
    }
}
