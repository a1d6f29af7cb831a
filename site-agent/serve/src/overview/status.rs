//! The daemon's status, and its problems.

use std::collections::BTreeSet;
use std::sync::Arc;

use access::{Caller, Right};
use api::status::{AgentStatus, ArchiveStatus, Problem, ProblemList, Status, Uplink};
use archive::ArchiveReader;
use axum::Extension;
use axum::extract::{Query, State};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use serde::{Deserialize, Serialize};
use utoipa::IntoParams;
use wire::SiteId;

use crate::context::app::{ApiState, App};
use crate::context::params::Flag;
use crate::http::error::ApiError;
use crate::http::page::PageQuery;

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct StatusQuery {
    /// At a hub with more than 40 sites: count the sites without problems instead of listing them.
    #[serde(default)]
    #[param(value_type = Option<bool>)]
    brief: Flag,
}

/// The state of this daemon, and of the sites that you may see
#[utoipa::path(get, path = "/status", tag = "daemon", params(StatusQuery), responses((status = 200, body = Status)))]
pub(crate) async fn get_status(
    State(shared): App,
    Extension(caller): Extension<Caller>,
    Query(query): Query<StatusQuery>,
) -> Result<Response, ApiError> {
    with_status(shared, caller, move |mut status| {
        if let (Status::Hub(hub), Flag(true)) = (&mut status, query.brief) {
            hub.shorten();
        }
        Ok(status)
    })
    .await
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct ProblemFilter {
    /// Only problems of this site.
    site: Option<String>,
}

/// What needs an operator, the most urgent first
#[utoipa::path(
    get,
    path = "/problems",
    tag = "sites",
    params(ProblemFilter, PageQuery),
    responses((status = 200, body = ProblemList)),
)]
pub(crate) async fn list_problems(
    State(shared): App,
    Extension(caller): Extension<Caller>,
    Query(filter): Query<ProblemFilter>,
    Query(page): Query<PageQuery>,
) -> Result<Response, ApiError> {
    with_status(shared, caller, move |status| {
        let mut problems = status.problems().to_vec();
        problems.retain(|problem| filter.site.is_none() || problem.site == filter.site);
        problems.sort_by_cached_key(position);
        let total = problems.len();
        let (problems, next) = page.take(problems, position)?;
        let protected_cameras = match &status {
            Status::Hub(hub) => Some(hub.count_protected_cameras(filter.site.as_deref())),
            Status::Site(_) => None,
        };
        Ok(ProblemList { problems, total, next, protected_cameras })
    })
    .await
}

fn position(problem: &Problem) -> String {
    let [site, camera] = [&problem.site, &problem.camera].map(|name| name.as_deref().unwrap_or_default());
    format!("{:04}.{site}.{camera}.{}", problem.urgency(), problem.id)
}

async fn with_status<T: Serialize>(
    shared: Arc<ApiState>,
    caller: Caller,
    answer: impl FnOnce(Status) -> Result<T, ApiError> + Send + 'static,
) -> Result<Response, ApiError> {
    let queue = shared.statuses.clone();
    let work = move || {
        let mut status = shared.status();
        match &mut status {
            Status::Hub(hub) if !caller.has_right_globally(Right::View) => {
                hub.restrict(&|site| SiteId::new(site).is_ok_and(|site| caller.may(Right::View, &site)));
            }
            Status::Hub(_) => {}
            Status::Site(agent) => {
                restrict_at_partner(agent, &caller, &shared.served.cameras.partner_sites())
            }
        }
        // That a camera is covered or turned is one of its events.
        let is_known = |problem: &Problem| match (problem.site.as_ref().map(SiteId::new), &problem.camera) {
            (Some(Ok(site)), _) if problem.kind.is_of_approvals() => caller.oversees_requests(&site),
            (Some(Ok(site)), Some(camera)) if caller.is_limited() => {
                caller.may_at_camera(Right::View, &site, camera)
            }
            _ => true,
        };
        match &mut status {
            Status::Hub(hub) => hub.problems.retain(is_known),
            Status::Site(agent) => agent.problems.retain(is_known),
        }
        // Serialized here, since a thousand sites would block the async runtime.
        let body = serde_json::to_vec(&answer(status)?).map_err(ApiError::internal)?;
        Ok(([(header::CONTENT_TYPE, "application/json")], body).into_response())
    };
    queue.run(work).await?
}

/// The people of neither site of a pair learn the state of the other.
fn restrict_at_partner(status: &mut AgentStatus, caller: &Caller, partner_sites: &BTreeSet<SiteId>) {
    let is_of_machine = caller.has_right_globally(Right::View);
    let is_visible = |name: &str| match partner_sites.iter().find(|site| site.as_str() == name) {
        Some(site) => caller.may(Right::View, site),
        None => is_of_machine,
    };
    status.hosted.retain(|hosted| is_visible(&hosted.site));
    status.recording.retain(|site, _| is_visible(site));
    status.pairs.retain(|pair| is_visible(&pair.site));
    status.problems.retain(|problem| problem.site.as_deref().map_or(is_of_machine, is_visible));
    if !is_of_machine {
        let AgentStatus { site, name, software, commit, problems, recording, hosted, pairs, uplink, .. } =
            std::mem::take(status);
        let uplink = Uplink { connected: uplink.connected, since_us: uplink.since_us, ..Uplink::default() };
        *status = AgentStatus {
            site,
            name,
            software,
            commit,
            problems,
            recording,
            hosted,
            pairs,
            uplink,
            ..AgentStatus::default()
        };
    }
}

impl ApiState {
    pub(crate) fn status(&self) -> Status {
        diagnosed((self.served.status)())
    }
}

/// The status of this process with all its problems.
pub fn diagnosed(status: Status) -> Status {
    let mut status = status.diagnosed(wire::clock::wall());
    if let Some(why) = playback::ffmpeg::sandbox_gaps() {
        status.add_unconfined_ffmpeg(why);
    }
    status
}

/// Without an estimate of the storage left, which differs between sites and hubs.
pub fn archive_status(
    archive: &ArchiveReader,
    retention: &retention::RetentionStatus,
    scrub: &scrub::ScrubStatus,
) -> ArchiveStatus {
    let sizes = archive.map_ledgers(|_, record| Some(record.local_bytes()));
    ArchiveStatus {
        ledgers: sizes.len() as u64,
        bytes: sizes.iter().sum(),
        stopped: archive.poisoned().map(str::to_owned),
        index_damage: archive.last_known_index_damage(),
        not_signing: archive.signer().trouble(),
        disks: archive.disk_status(),
        retention: retention.snapshot(),
        scrub: scrub.snapshot(),
        storage: None,
        outside_hours: Vec::new(),
    }
}
