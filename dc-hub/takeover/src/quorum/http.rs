//! HTTP API of the control log: its state, decisions with their reasons, and operators' requests.

use std::collections::BTreeMap;
use std::sync::Arc;

use access::{Caller, Right};
use api::control::{
    CapacityPlan, ControlLogBackup, ControlState, DeletionBody, DrainProgress, NodeFailures, NodeRequest,
    NodeRequestBody, NodeRequestOutcome, RequestOutcome, SiteExplanation, SiteRequest, SiteRequestBody,
};
use api::status::ExposedCameraPasswords;
use axum::extract::{Path, Query, State};
use axum::{Extension, Json};
use cluster::issuers::Issuers;
use control_log::MembershipChangeError;
use decide::NodeId;
use serve::{ApiError, AuditDetails, ErrorKind, Reach, needs};
use service::metrics::Encoder;
use tokio::sync::Semaphore;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;
use wire::SiteId;

use super::Quorum;
use super::node_requests::NodeRejection;
use super::plan::PlannedNode;
use super::site_requests::Rejection;
use super::views::exposed_passwords;

/// An answer, and what the audit log says about it.
type Done<T> = Result<(Extension<AuditDetails>, Json<T>), ApiError>;

pub fn routes() -> OpenApiRouter<Quorum> {
    OpenApiRouter::default()
        .routes(needs(Right::View, Reach::AllSites, routes!(get_control_log)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(back_up_control_log)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(change_nodes)))
        .routes(needs(Right::View, Reach::AllSites, routes!(get_drain)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(resume_deletion)))
        .routes(needs(Right::View, Reach::AnySite, routes!(plan_node_failures)))
        .routes(needs(Right::View, Reach::Site, routes!(explain_site)))
        .routes(needs(Right::Operate, Reach::Site, routes!(change_site)))
}

/// What the hub nodes have agreed on
#[utoipa::path(get, path = "/control", tag = "hub", responses((status = 200, body = ControlState)))]
async fn get_control_log(State(quorum): State<Quorum>) -> Json<ControlState> {
    Json(quorum.control_state())
}

/// A backup of the control log, for `dc-hub restore`
///
/// It contains hashes of passwords and tokens, but no keys.
#[utoipa::path(get, path = "/control/export", tag = "hub", responses((status = 200, body = ControlLogBackup)))]
async fn back_up_control_log(State(quorum): State<Quorum>) -> Result<Json<control_log::LogBackup>, ApiError> {
    let backup = quorum.log().export();
    // It would take the place of the operator's last good one.
    if backup.state.at().is_none() {
        let why = "this node has no control log yet: ask another node for the backup";
        return Err(ApiError::new(ErrorKind::NotDecided, why));
    }
    Ok(Json(backup))
}

/// Who records a site's cameras, and what that was decided on
#[utoipa::path(get, path = "/sites/{site}/why", tag = "sites", responses((status = 200, body = SiteExplanation)))]
async fn explain_site(
    State(quorum): State<Quorum>,
    Path(site): Path<String>,
) -> Result<Json<SiteExplanation>, ApiError> {
    let site = named(&site)?;
    quorum.explain(&site).map(Json).ok_or_else(|| unknown(&site))
}

/// Delete old footage again, after the control log was restored and its holds are right
#[utoipa::path(
    post,
    path = "/resume-deletion",
    tag = "hub",
    request_body = DeletionBody,
    responses((status = 200, body = RequestOutcome)),
)]
async fn resume_deletion(
    State(quorum): State<Quorum>,
    Extension(caller): Extension<Caller>,
    Json(mut asked): Json<DeletionBody>,
) -> Done<RequestOutcome> {
    asked.by = caller.acting_as(&asked.by);
    answer(quorum.resume_deletion(asked).await)
}

/// Change who records a site, which node keeps it, or which machine belongs to it
#[utoipa::path(
    post,
    path = "/sites/{site}/actions",
    tag = "sites",
    request_body = SiteRequestBody,
    responses((status = 200, body = RequestOutcome)),
)]
async fn change_site(
    State(quorum): State<Quorum>,
    Extension(caller): Extension<Caller>,
    Path(site): Path<String>,
    Json(mut asked): Json<SiteRequestBody>,
) -> Done<RequestOutcome> {
    let site = named(&site)?;
    if asked.request.is_for_administrators() && !caller.may(Right::Administer, &site) {
        return Err(serve::forbidden(&caller, &format!("administer site {site}")));
    }
    if matches!(asked.request, SiteRequest::AllowRestore { .. }) {
        serve::only_root_under_four_eyes(&caller, &format!("let the machine of {site} fetch its footage"))?;
    }
    asked.by = caller.acting_as(&asked.by);
    answer(quorum.handle_site_request(&site, asked).await)
}

fn answer(outcome: Result<RequestOutcome, Rejection>) -> Done<RequestOutcome> {
    match outcome {
        Ok(outcome) => Ok((Extension(AuditDetails::new(outcome.message.clone())), Json(outcome))),
        Err(rejection) => {
            let kind = match &rejection {
                Rejection::UnknownSite(_) => ErrorKind::UnknownSite,
                Rejection::NotCommitted(_) => ErrorKind::NotDecided,
                Rejection::Impossible(_) | Rejection::Refused(_) => ErrorKind::Refused,
            };
            Err(ApiError::new(kind, rejection.to_string()))
        }
    }
}

/// Whether the remaining nodes could stand by for every site if some fail
#[utoipa::path(
    get,
    path = "/plan",
    tag = "hub",
    params(NodeFailures),
    responses((status = 200, body = CapacityPlan)),
)]
async fn plan_node_failures(
    State(quorum): State<Quorum>,
    Extension(caller): Extension<Caller>,
    Extension(issuers): Extension<Arc<Issuers>>,
    Query(failures): Query<NodeFailures>,
) -> Result<Json<CapacityPlan>, ApiError> {
    let lose = failures.lose.unwrap_or(1);
    if lose > super::plan::LOSE_MAX {
        let most = super::plan::LOSE_MAX;
        return Err(ApiError::invalid(
            "lose",
            format!("is {lose}, but at most {most} node failures can be planned for"),
        ));
    }
    // One at a time and off the async runtime: any viewer may ask, and it places every site many times.
    static PLANNING: Semaphore = Semaphore::const_new(1);
    let permit = PLANNING.acquire().await.map_err(ApiError::internal)?;
    let plan = move || {
        let _permit = permit;
        let is_visible = |site: &SiteId| caller.may(Right::View, site);
        let nodes = planned_nodes(&quorum, &issuers);
        super::plan::plan(&quorum.log().state(), &nodes, lose, &quorum.standby_cameras(), &is_visible)
    };
    tokio::task::spawn_blocking(plan).await.map(Json).map_err(ApiError::internal)
}

fn planned_nodes(quorum: &Quorum, issuers: &Issuers) -> BTreeMap<NodeId, PlannedNode> {
    let (members, keepers) = (quorum.log().members().borrow().clone(), quorum.keepers.as_ref());
    let planned = |id: NodeId, name: &str| PlannedNode {
        name: name.to_owned(),
        is_down: keepers.is_some_and(|keepers| keepers.is_down(id)),
        has_issuer: issuers.has_issuer(id) == Some(true),
        only_footage_of: keepers
            .into_iter()
            .flat_map(|keepers| keepers.periods_lost_with(id).into_keys())
            .collect(),
    };
    members.iter().map(|(id, member)| (*id, planned(*id, &member.name))).collect()
}

/// How far a hub node has been emptied
#[utoipa::path(get, path = "/nodes/{name}/drain", tag = "hub", responses((status = 200, body = DrainProgress)))]
async fn get_drain(
    State(quorum): State<Quorum>,
    Path(name): Path<String>,
) -> Result<Json<DrainProgress>, ApiError> {
    let node = quorum
        .member_named(&name)
        .map_err(|unknown| ApiError::new(ErrorKind::NotFound, unknown.to_string()))?;
    // The drain goes on when the node is back.
    let unanswered = |why| DrainProgress {
        draining: quorum.log().state().is_draining(node),
        waits_for: format!("its answer: {why}"),
        ..DrainProgress::default()
    };
    Ok(Json(quorum.drain_progress(node).await.unwrap_or_else(unanswered)))
}

/// Add, drain, remove or revoke a hub node
#[utoipa::path(
    post,
    path = "/nodes",
    tag = "hub",
    request_body = NodeRequestBody,
    responses((status = 200, body = NodeRequestOutcome)),
)]
async fn change_nodes(
    State(quorum): State<Quorum>,
    Extension(caller): Extension<Caller>,
    Extension(issuers): Extension<Arc<Issuers>>,
    Json(mut asked): Json<NodeRequestBody>,
) -> Done<NodeRequestOutcome> {
    // A node that was removed still has its certificate.
    if matches!(asked.request, NodeRequest::Add { .. }) {
        serve::only_root_under_four_eyes(&caller, "add a hub node")?;
    }
    asked.by = caller.acting_as(&asked.by);
    let revoked = if let NodeRequest::Revoke { name, .. } = &asked.request {
        Some(issuers.of_node(name))
    } else {
        None
    };
    let dry_run = asked.dry_run;
    match quorum.handle_node_request(asked).await {
        Ok(mut done) => {
            if let Some(revoked) = revoked {
                let both = |of_issuer| format!("{}. {of_issuer}", done.message);
                let told = issuers.revoke_with_node(revoked, dry_run).await;
                done.message = told.map(both).map_err(|why| ApiError::new(ErrorKind::Refused, both(why)))?;
            }
            Ok((Extension(AuditDetails::new(done.message.clone())), Json(done)))
        }
        Err(rejection) => {
            let kind = match &rejection {
                NodeRejection::Change(
                    MembershipChangeError::NotDone(_)
                    | MembershipChangeError::Unknown(_)
                    | MembershipChangeError::Busy,
                ) => ErrorKind::NotDecided,
                _ => ErrorKind::Refused,
            };
            Err(ApiError::new(kind, rejection.to_string()))
        }
    }
}

/// Sites whose cameras need new passwords, with the revoked machines that may know the old ones.
pub fn sites_with_exposed_passwords(
    state: &decide::control::ControlState,
) -> BTreeMap<String, ExposedCameraPasswords> {
    let sites = state.sites().iter();
    sites
        .filter_map(|(name, site)| exposed_passwords(site).map(|exposed| (name.to_string(), exposed)))
        .collect()
}

pub fn encode_exposed_password_metrics(state: &decide::control::ControlState, metrics: &mut Encoder) {
    let sites = state.sites().iter().filter(|(_, site)| !site.revoked);
    metrics
        .gauge(
            "holdfast_site_needs_new_passwords",
            "1 while a revoked machine may know the passwords of the site's cameras.",
        )
        .values(
            sites
                .map(|(name, site)| ([("site", name.as_str())], u32::from(site.exposed_passwords.is_some()))),
        );
}

fn named(text: &str) -> Result<SiteId, ApiError> {
    SiteId::new(text).map_err(|error| ApiError::invalid("site", error))
}

fn unknown(site: &SiteId) -> ApiError {
    ApiError::new(ErrorKind::UnknownSite, Rejection::UnknownSite(site.clone()).to_string())
}

impl Quorum {
    /// The number of voters, for display.
    pub fn describe_voters(&self) -> String {
        let state = self.log().state();
        match state.membership().voters().len() {
            0 => "no voters yet: the control log has not been created".to_owned(),
            1 => "a single node".to_owned(),
            voters => format!("{voters} voters: {} must agree", voters / 2 + 1),
        }
    }
}
