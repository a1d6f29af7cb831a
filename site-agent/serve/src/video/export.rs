//! Exports over HTTP.

use std::time::Duration;

use access::{Caller, Right};
use api::status::human;
use axum::Extension;
use axum::extract::{Path, Query, State};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use playback::StreamFootage;
use playback::export::{Export, ExportAuthor, ExportError, ExportPlan, RecorderChoice, Selection};
use serde::Deserialize;
use timeline::coverage::totals;
use utoipa::IntoParams;
use wire::TimeRange;
use wire::time::rfc3339;

use crate::context::app::{ApiState, App, blocking};
use crate::context::params::{Flag, Range, StreamQuery, resolve_stream};
use crate::guard::auth::Identity;
use crate::guard::{revocation, sight};
use crate::http::audit_details::AuditDetails;
use crate::http::error::{ApiError, ErrorKind};
use crate::http::stream;
use crate::timeline::coverage;

const RANGE_MAX: Duration = Duration::from_secs(24 * 3600);

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct Options {
    /// Include the last seconds, which can't be proven yet.
    #[serde(default)]
    #[param(value_type = Option<bool>)]
    tail: Flag,
    /// Leave out what is on a hub node that is down, instead of refusing. The file is marked as incomplete.
    #[serde(default)]
    #[param(value_type = Option<bool>)]
    incomplete: Flag,
    /// Export only this recorder's footage: `site`, `standby`, `partner`, `card`, the name of a machine, or the id of a run. By
    /// default, what was received first.
    recorder: Option<String>,
}

/// Take footage away: one MP4 with a proof of its origin
///
/// `holdfast verify` checks the file. `X-Holdfast-From` and `X-Holdfast-To` say what is in it, `X-Holdfast-Gaps` how many parts
/// are missing. If it ends early, `X-Holdfast-Stopped-At` says where to go on and `X-Holdfast-Stopped-Why` the reason.
/// `X-Holdfast-Incomplete` is there if footage is left out, for example because it is still at the site; the proof's gaps say
/// which. A time in which nothing was recorded doesn't count. `X-Holdfast-Recorder` confirms the choice of a recorder.
#[utoipa::path(
    get,
    path = "/sites/{site}/cameras/{camera}/export.mp4",
    tag = "footage",
    params(StreamQuery, Range, Options),
    responses((status = 200, body = String, content_type = "video/mp4")),
)]
pub(crate) async fn export(
    State(shared): App,
    (Extension(caller), Extension(identity)): (Extension<Caller>, Extension<Identity>),
    Path((site, camera)): Path<(String, String)>,
    Query(stream): Query<StreamQuery>,
    Query(range): Query<Range>,
    Query(options): Query<Options>,
) -> Result<Response, ApiError> {
    let range = range.check(wire::clock::wall(), RANGE_MAX)?;
    let choice = options.recorder.as_deref().map(str::parse::<RecorderChoice>).transpose();
    let choice = choice.map_err(|error| ApiError::invalid("recorder", error))?;
    let sight = sight::of_whole(&caller, Right::Export, (&site, &camera), range)?;
    let (asked_site, asked_camera) = (site.clone(), camera.clone());
    // The start of the last minutes leaves them while the file is sent.
    let may_go_on = move |caller: Caller| {
        let sight = sight::sight(&caller, Right::Export, (&asked_site, &asked_camera));
        sight.is_ok_and(|sight| sight.parts_of(range).next().is_some())
    };
    let slot = shared.downloads.take(&caller, stream::SLOT_TIMEOUT).await?;
    let plan = blocking(&shared, move |shared| {
        let (site, stream) = resolve_stream(shared, &site, &camera, &stream)?;
        plan(shared, &shared.footage(&site, &stream, sight), range, choice.as_ref(), &options)
    })
    .await?;
    let note = AuditDetails::of_footage(plan.from, plan.to);
    let mut response = (Extension(note), headers(&plan)).into_response();
    let export = Export::begin(&shared.served.archive, shared.served.tails.clone(), plan);
    let author = ExportAuthor { user: Some(caller.name().to_owned()), case: None };
    *response.body_mut() = stream::body(slot, export.by(author));
    Ok(revocation::only_while(response, move || identity.caller().is_some_and(&may_go_on)))
}

fn plan(
    shared: &ApiState,
    footage: &StreamFootage<'_>,
    range: TimeRange,
    choice: Option<&RecorderChoice>,
    options: &Options,
) -> Result<ExportPlan, ApiError> {
    let selection = Selection::make(footage, range, choice)?;
    if !options.incomplete.0 {
        check_complete(&selection, range)?;
    }
    match selection.plan(footage, options.tail.0) {
        Ok(plan) => Ok(plan),
        Err(ExportError::Nothing) if !selection.withheld.is_empty() => {
            let detail = "an original begins at a keyframe, and you may export none that this range needs: ask for a time that \
                          begins earlier, or make a case, which gets a cut copy";
            Err(ApiError::new(ErrorKind::Forbidden, detail))
        }
        Err(ExportError::Nothing) => {
            let mut detail = "nothing in this range can be exported; see `coverage`".to_owned();
            if let Ok(Some(other)) = shared.stand_in_for_export(footage, range, choice) {
                let name = other.stream.stream();
                let length = human::duration(other.adds);
                detail += &format!(". The stream `{name}` has {length} of it: ask with `stream={name}`");
            }
            let coverage = coverage::describe(&selection.timeline, range, true);
            Err(ApiError::new(ErrorKind::NothingRecorded, detail).with_coverage(coverage))
        }
        Err(error) => Err(error.into()),
    }
}

/// Refuses a range of which a part is on a hub node that can't be asked.
pub(super) fn check_complete(selection: &Selection, range: TimeRange) -> Result<(), ApiError> {
    let Some(place) = selection.elsewhere() else { return Ok(()) };
    let amount = human::duration(totals(&selection.unseen).elsewhere);
    let detail =
        format!("{amount} of this range is {place}: wait for that node, or ask for an incomplete export");
    Err(ApiError::new(ErrorKind::NodeDown, detail).with_coverage(coverage::describe(
        &selection.timeline,
        range,
        true,
    )))
}

fn headers(plan: &ExportPlan) -> impl IntoResponse + use<> {
    let name = plan.file_name();
    let headers = [
        (header::CONTENT_TYPE.as_str(), "video/mp4".to_owned()),
        (header::CACHE_CONTROL.as_str(), "no-store".to_owned()),
        (header::CONTENT_DISPOSITION.as_str(), format!("attachment; filename=\"{name}\"")),
        ("x-holdfast-from", rfc3339(plan.from)),
        ("x-holdfast-to", rfc3339(plan.to)),
        ("x-holdfast-gaps", plan.gaps().to_string()),
        ("x-holdfast-conflicts", plan.conflicts.len().to_string()),
    ];
    let mut response = headers.map(|(name, value)| (name.to_owned(), value)).to_vec();
    if plan.leaves_out_footage() {
        response.push(("x-holdfast-incomplete".to_owned(), "true".to_owned()));
    }
    response.extend(plan.chosen.clone().map(|choice| ("x-holdfast-recorder".to_owned(), choice)));
    if let Some(stop) = &plan.stop {
        response.push(("x-holdfast-stopped-at".to_owned(), rfc3339(stop.at)));
        response.push(("x-holdfast-stopped-why".to_owned(), stop.why.to_owned()));
    }
    axum::response::AppendHeaders(response)
}
