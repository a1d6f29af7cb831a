//! HTTP API for the report.

use std::time::Duration;

use access::{Caller, Right};
use api::report::RecordingReport;
use api::spreadsheet::Separator;
use axum::extract::{Query, State};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use serde::Deserialize;
use serve::{ApiError, Flag, FootageSurvey, Range, Reach, TimeParam, needs};
use utoipa::IntoParams;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;
use wire::SiteId;

use super::{Reporter, Scope, letter};

const DAY: Duration = Duration::from_secs(24 * 3600);
/// A leap year, of whose days one may have 25 hours.
const PERIOD_MAX: Duration = Duration::from_secs((366 * 24 + 1) * 3600);

pub(crate) fn routes() -> OpenApiRouter<Reporter> {
    OpenApiRouter::default().routes(needs(Right::View, Reach::AnySite, routes!(get_report))).routes(needs(
        Right::View,
        Reach::AnySite,
        routes!(get_report_csv),
    ))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct ReportQuery {
    /// RFC 3339, or Unix time in seconds, milliseconds or microseconds. By default 24 hours before `to`.
    #[param(value_type = Option<String>, example = "2026-11-21T07:00:00+01:00")]
    from: Option<TimeParam>,
    /// By default now, and never later.
    #[param(value_type = Option<String>, example = "2026-11-22T07:00:00+01:00")]
    to: Option<TimeParam>,
    /// Only this site. Its lists then have up to 5,000 entries instead of 20.
    #[param(value_type = Option<String>)]
    site: Option<SiteId>,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct CsvQuery {
    /// Write semicolons and decimal commas, as Excel expects in much of Europe.
    #[serde(default)]
    #[param(value_type = Option<bool>)]
    semicolons: Flag,
}

impl ReportQuery {
    fn scope<'a>(&'a self, caller: &'a Caller) -> Result<Scope<'a>, ApiError> {
        let now = wire::clock::wall();
        let to = self.to.map_or(now, |to| to.0.min(now).clamp_to_plausible());
        let from = self.from.unwrap_or(TimeParam(to - DAY));
        if from.0 >= now {
            return Err(ApiError::invalid("from", "it must not be in the future"));
        }
        let range = Range { from: Some(from), to: Some(TimeParam(to)) }.check(now, PERIOD_MAX)?;
        Ok(Scope { caller, only: self.site.as_ref(), range })
    }
}

/// How well each site was recorded: the worst first
///
/// Any period of up to 366 days, also one whose footage has expired.
#[utoipa::path(
    get,
    path = "/report",
    tag = "footage",
    params(ReportQuery),
    responses((status = 200, body = RecordingReport)),
)]
async fn get_report(
    State(reporter): State<Reporter>,
    Extension(survey): Extension<FootageSurvey>,
    Extension(caller): Extension<Caller>,
    Query(query): Query<ReportQuery>,
) -> Result<Json<RecordingReport>, ApiError> {
    Ok(Json(reporter.report(&survey, query.scope(&caller)?).await?))
}

/// The report for a spreadsheet: one row for each site
#[utoipa::path(
    get,
    path = "/report.csv",
    tag = "footage",
    params(ReportQuery, CsvQuery),
    responses((status = 200, body = String, content_type = "text/csv")),
)]
async fn get_report_csv(
    State(reporter): State<Reporter>,
    Extension(survey): Extension<FootageSurvey>,
    Extension(caller): Extension<Caller>,
    Query(query): Query<ReportQuery>,
    Query(form): Query<CsvQuery>,
) -> Result<Response, ApiError> {
    let report = reporter.report(&survey, query.scope(&caller)?).await?;
    let separator = if form.semicolons.0 { Separator::Semicolon } else { Separator::Comma };
    let file = report.to_csv(separator).map_err(ApiError::internal)?;
    let name = letter::file_name(&report, &jiff::tz::TimeZone::UTC);
    let headers = [
        (header::CONTENT_TYPE, letter::CSV_TYPE.to_owned()),
        (header::CONTENT_DISPOSITION, format!("attachment; filename=\"{name}\"")),
    ];
    Ok((headers, file).into_response())
}
