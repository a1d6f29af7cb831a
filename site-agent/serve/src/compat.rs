//! Answers of the API as release 2be55a4 gave them. Errors have its keys everywhere; what contradicts the present is only
//! for installations that behave like it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use access::Caller;
use api::footage::{Camera, Footage};
use axum::Json;
use axum::body::{Body, to_bytes};
use axum::extract::{MatchedPath, Request, State};
use axum::http::{HeaderValue, Method, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use serde_json::Value;
use service::compat::{RELEASE_HEADER, Release};
use service::config::check::EnumSetting;
use wire::SiteId;

use crate::context::app::{ApiState, blocking};
use crate::context::camera_info::FootageSummary;
use crate::guard::auth::session_cookie;
use crate::http::error::{self, ApiError};
use crate::http::page::PageQuery;
use crate::overview::cameras::{self, CameraFilter};

/// A request with one of these was written for the present lists.
const LIST_PARAMETERS: [&str; 8] = ["limit", "cursor", "site", "state", "label", "search", "sort", "strip"];

/// Names the release in every answer, and gives errors and segments their earlier form.
pub(crate) async fn adapt_answers(State(release): State<Release>, request: Request, next: Next) -> Response {
    let route = request.extensions().get::<MatchedPath>().cloned();
    let route = route.as_ref().map_or("", MatchedPath::as_str);
    let is_fragments = request.uri().path().ends_with(".m4s");
    let mut response = next.run(request).await;
    response.headers_mut().insert(RELEASE_HEADER, HeaderValue::from_static(release.name()));
    let is_error =
        response.headers().get(header::CONTENT_TYPE).is_some_and(|kind| kind == error::CONTENT_TYPE);
    if is_error {
        response = edit_json(response, |problem| add_error_keys(problem, route)).await;
    }
    if release == Release::First && (is_error || is_fragments && response.status().is_success()) {
        let kind = if is_error { "application/json" } else { "video/iso.segment" };
        response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(kind));
    }
    response
}

/// Changes the JSON object in one of our own answers. Any other body stays as it is.
pub async fn edit_json(response: Response, edit: impl FnOnce(&mut Value)) -> Response {
    let (mut parts, body) = response.into_parts();
    let bytes = match to_bytes(body, usize::MAX).await {
        Ok(bytes) => bytes,
        Err(error) => return ApiError::internal(error).into_response(),
    };
    let Ok(mut object @ Value::Object(_)) = serde_json::from_slice(&bytes) else {
        return Response::from_parts(parts, Body::from(bytes));
    };
    edit(&mut object);
    parts.headers.remove(header::CONTENT_LENGTH);
    Response::from_parts(parts, Body::from(object.to_string()))
}

fn add_error_keys(problem: &mut Value, route: &str) {
    let kind = problem["type"].as_str().and_then(|kind| kind.rsplit(':').next()).unwrap_or_default();
    let word = match kind {
        "invalid-request" => "bad parameter",
        "not-signed-in" => "unauthorized",
        "internal" => "internal error",
        "unknown-site" if !route.contains("/cameras/") => "no such site",
        "not-found" if route.contains("/drills") => "no such drill",
        "not-found" if route.contains("/fetches") => "no such fetch",
        "not-found" if route.contains("/disks") => "unknown disk",
        "not-found" if route.contains("/segments/") => "no such segment",
        "not-found" if route.is_empty() => "no such path",
        other => other,
    };
    let is_name = |text: &&str| text.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_');
    let parameter = problem["detail"].as_str().and_then(|detail| Some(detail.split_once(": ")?.0));
    let parameter = parameter.filter(is_name).filter(|_| kind == "invalid-request").map(str::to_owned);
    let word = word.replace('-', " ");
    problem["error"] = word.into();
    if let Some(parameter) = parameter {
        problem["parameter"] = parameter.into();
    }
}

/// Answers `GET /sites` and `GET /cameras` with plain lists, except to the web interface and to whoever uses what the
/// present lists offer. Must run after the caller's right was checked.
pub(crate) async fn plain_lists(
    State((shared, release)): State<(Arc<ApiState>, Release)>,
    request: Request,
    next: Next,
) -> Result<Response, ApiError> {
    let Some(caller) = caller_of_plain_list(&request).filter(|_| release == Release::First).cloned() else {
        return Ok(next.run(request).await);
    };
    let route = request.extensions().get::<MatchedPath>().map(|route| route.as_str().to_owned());
    Ok(match route.as_deref() {
        Some("/api/v1/sites") => {
            blocking(&shared, move |shared| Ok(Json(sites(shared, &caller)))).await?.into_response()
        }
        Some("/api/v1/cameras") => {
            blocking(&shared, move |shared| all_cameras(shared, &caller).map(Json)).await?.into_response()
        }
        _ => next.run(request).await,
    })
}

fn caller_of_plain_list(request: &Request) -> Option<&Caller> {
    let mut query = url::form_urlencoded::parse(request.uri().query().unwrap_or_default().as_bytes());
    let is_present = session_cookie(request.headers()).is_some()
        || query.any(|(name, _)| LIST_PARAMETERS.contains(&&*name));
    request.extensions().get().filter(|_| request.method() == Method::GET && !is_present)
}

#[derive(Serialize)]
struct Site {
    site: SiteId,
    cameras: usize,
    late: Option<String>,
    #[serde(flatten)]
    footage: Footage,
}

fn sites(shared: &ApiState, caller: &Caller) -> Vec<Site> {
    let mut sites: BTreeMap<SiteId, (BTreeSet<String>, FootageSummary)> = BTreeMap::new();
    for ((site, stream), holdings) in shared.holdings(caller) {
        let (cameras, total) = sites.entry(site).or_default();
        cameras.insert(stream.camera().to_owned());
        total.add(&holdings);
    }
    let describe = |(site, (cameras, total)): (SiteId, (BTreeSet<String>, FootageSummary))| Site {
        late: shared.served.cameras.late(&site),
        site,
        cameras: cameras.len(),
        footage: total.describe(),
    };
    sites.into_iter().map(describe).collect()
}

fn all_cameras(shared: &ApiState, caller: &Caller) -> Result<Vec<Camera>, ApiError> {
    let (mut all, mut page) = (Vec::new(), PageQuery::default());
    loop {
        let list = cameras::list(shared, caller, &CameraFilter::default(), &page)?;
        all.extend(list.cameras);
        page.cursor = list.next;
        if page.cursor.is_none() {
            return Ok(all);
        }
    }
}
