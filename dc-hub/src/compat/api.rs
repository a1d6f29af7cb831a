//! Routes and JSON keys of release 2be55a4, and the labels of release 4acab18f.

use std::sync::Arc;
use std::time::Duration;

use access::{Caller, Right};
use axum::body::{Body, to_bytes};
use axum::extract::{Path, Request, State};
use axum::http::{Method, header};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Extension, Router};
use control_log::ControlLog;
use serde_json::{Value, json};
use serve::compat::edit_json;
use serve::{ApiError, LongLabelsFn, Reach, needs, unlisted_get};
use takeover::drills::DrillService;
use utoipa_axum::router::OpenApiRouter;
use wire::SiteId;

use super::drill_picture;

/// Marks a request whose body may have `wish` in the place of `action`.
#[derive(Clone, Copy)]
struct Wish {
    revokes_for_ever: bool,
}

/// Old routes are renamed before `router` sees them, so rights, dry runs and audit records are those of the present ones.
pub(crate) fn translated(router: Router, active_min: Duration) -> Router {
    Router::new().fallback_service(router).layer(from_fn_with_state(active_min, translate))
}

async fn translate(
    State(active_min): State<Duration>,
    mut request: Request,
    next: Next,
) -> Result<Response, ApiError> {
    let Some(path) = request.uri().path().strip_prefix("/api/v1/").map(str::to_owned) else {
        return Ok(next.run(request).await);
    };
    let path: Vec<&str> = path.split('/').collect();
    let is_post = request.method() == Method::POST;
    match path[..] {
        ["confirm-deletion"] => request = moved(request, "resume-deletion")?,
        ["sites", site, "wishes"] => {
            request = moved(request, &format!("sites/{site}/actions"))?;
            request.extensions_mut().insert(Wish { revokes_for_ever: true });
        }
        ["nodes"] => {
            request.extensions_mut().insert(Wish { revokes_for_ever: false });
        }
        _ => {}
    }
    let response = next.run(request).await;
    if !response.status().is_success() {
        return Ok(response);
    }
    Ok(match (is_post, &path[..]) {
        (true, ["confirm-deletion" | "resume-deletion" | "nodes"])
        | (true, ["sites", _, "wishes" | "actions" | "holds"] | ["sites", _, "holds", _, "release"]) => {
            edit_json(response, add_says).await
        }
        (true, ["drills"]) => {
            edit_json(response, |drill| values_at(drill, "/sites").for_each(add_says)).await
        }
        (false, ["sites", site, "holds"]) => edit_json(response, |holds| holds["site"] = json!(site)).await,
        (false, ["sites", _, "why"]) => edit_json(response, |why| add_keys_of_why(why, active_min)).await,
        (false, ["control"]) => {
            edit_json(response, |state| copy_key(state, "/log/leadership", "own_term", "mine")).await
        }
        (false, ["control", "export"]) => {
            edit_json(response, |backup| {
                values_at(backup, "/state/sites").for_each(|site| add_active_min(site, active_min));
            })
            .await
        }
        _ => response,
    })
}

fn moved(mut request: Request, path: &str) -> Result<Request, ApiError> {
    let query = request.uri().query().map(|query| format!("?{query}")).unwrap_or_default();
    let mut uri = request.uri().clone().into_parts();
    uri.path_and_query = Some(format!("/api/v1/{path}{query}").parse().map_err(ApiError::internal)?);
    *request.uri_mut() = uri.try_into().map_err(ApiError::internal)?;
    Ok(request)
}

/// Must run beside the handlers, where the caller is known and the body is within its limits.
pub(crate) async fn wish_as_action(request: Request, next: Next) -> Result<Response, ApiError> {
    let Some(&Wish { revokes_for_ever }) = request.extensions().get() else {
        return Ok(next.run(request).await);
    };
    let (mut parts, body) = request.into_parts();
    let bytes = to_bytes(body, usize::MAX).await.map_err(ApiError::internal)?;
    let Ok(Value::Object(mut body)) = serde_json::from_slice(&bytes) else {
        return Ok(next.run(Request::from_parts(parts, Body::from(bytes))).await);
    };
    if let Some(wish) = body.remove("wish") {
        body.entry("action").or_insert(wish);
    }
    if revokes_for_ever && body.get("action").is_some_and(|action| action == "revoke") {
        body.entry("for_ever").or_insert(true.into());
    }
    parts.headers.remove(header::CONTENT_LENGTH);
    Ok(next.run(Request::from_parts(parts, Body::from(Value::Object(body).to_string()))).await)
}

/// Release 4acab18f has stored labels of any length.
pub(crate) fn long_labels(log: ControlLog) -> LongLabelsFn {
    Arc::new(move |bytes| {
        let state = log.state();
        state.accounts().label_values().filter(|value| value.len() > bytes).cloned().collect()
    })
}

fn values_at<'a>(value: &'a mut Value, pointer: &str) -> impl Iterator<Item = &'a mut Value> + use<'a> {
    value
        .pointer_mut(pointer)
        .and_then(Value::as_object_mut)
        .into_iter()
        .flat_map(|object| object.values_mut())
}

fn copy_key(value: &mut Value, pointer: &str, present: &str, old: &str) {
    if let Some(Value::Object(object)) = value.pointer_mut(pointer)
        && let Some(copy) = object.get(present).cloned()
    {
        object.insert(old.to_owned(), copy);
    }
}

fn add_says(outcome: &mut Value) {
    copy_key(outcome, "", "message", "says");
}

fn add_active_min(site: &mut Value, active_min: Duration) {
    if let Some(Value::Object(policy)) = site.pointer_mut("/spec/failback/Automatic") {
        policy.insert("active_min".to_owned(), json!(active_min));
    }
}

fn add_keys_of_why(why: &mut Value, active_min: Duration) {
    const FACTS: &str = "/verdict/telling/facts";
    add_active_min(&mut why["known"], active_min);
    for (present, old) in [
        ("voters_had_time", "listened"),
        ("long_silence", "long"),
        ("planned_outage", "plan"),
        ("path_settled", "settled"),
        ("votes", "silent"),
        ("abstain_reason", "unfit"),
    ] {
        copy_key(why, FACTS, present, old);
    }
    if let Some(facts) = why.pointer_mut(FACTS) {
        let hearing = match facts["heard_by"].as_str() {
            Some("ThisNode") => "Here",
            Some("OtherNode") => "Elsewhere",
            Some("Gateway") => "Relayed",
            _ => "Nobody",
        };
        facts["hearing"] = hearing.into();
    }
}

/// Not in the API's description.
pub(crate) fn routes() -> OpenApiRouter<DrillService> {
    OpenApiRouter::default().routes(needs(
        Right::View,
        Reach::AnySite,
        unlisted_get("/drills/{id}/{picture}", get(get_drill_picture)),
    ))
}

async fn get_drill_picture(
    State(drills): State<DrillService>,
    Extension(caller): Extension<Caller>,
    Path((id, picture)): Path<(String, String)>,
) -> Result<Response, ApiError> {
    let site = picture.strip_suffix(".svg").and_then(|site| SiteId::new(site).ok());
    let site = site.filter(|site| caller.may(Right::View, site));
    let draw = move || Some(drill_picture::draw(&drills.store().report(&id, &site?)?));
    let drawn = tokio::task::spawn_blocking(draw).await.map_err(ApiError::internal)?;
    let missing = "there is no such report on this node: ask the node that stores the site's footage";
    let drawn = drawn.ok_or_else(|| ApiError::not_found(missing))?;
    Ok(([(header::CONTENT_TYPE, "image/svg+xml")], drawn).into_response())
}
