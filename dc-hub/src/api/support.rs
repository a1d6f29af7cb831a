//! The routes of a support desk: a recorder's log, restarts, and one file for a bug report.
//!
//! All are POST, so that each use has its own record in the audit log. They reach the site through its own connection.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use access::{Caller, Right};
use api::control::SiteExplanation;
use api::status::{Status, human};
use api::support::{
    LINES_DEFAULT, LINES_MAX, RecorderLog, RestartCost, SupportReport, change_texts, without_module_output,
};
use axum::extract::{Path, Query, State};
use axum::{Extension, Json};
use cluster::relay::{Relay, call};
use decide::control::NodeRole;
use futures::{StreamExt, stream};
use provision::messages::{Request, Response, RestartRequest, SupportRequest};
use provision::{Provisioner, rejection_error};
use serde::Deserialize;
use serde_json::{Value, json};
use serve::{ApiError, AuditDetails, Audited, DryRun, ErrorKind, Reach, needs};
use utoipa::IntoParams;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;
use wire::SiteId;
use wire::text::{excerpt, excerpt_within};

use super::node_status::NodeStatus;

call!(LOG = "support/log": SiteId => Vec<String>, within Duration::from_secs(5));

/// How much of its log a node keeps in memory. The lines about all of its sites share this space.
const NODE_LOG_KEPT_BYTES: usize = 8 << 20;
/// The most log lines that one node contributes to a report.
const NODE_ANSWER_LINES_MAX: usize = 500;
/// The most bytes of log lines that one node contributes to a report.
const NODE_ANSWER_BYTES_MAX: usize = 200 << 10;
/// A report waits this long for all of the site's parts, which is less than the minute after which proxies give up.
const REPORT_TIMEOUT: Duration = Duration::from_secs(40);
/// How many cameras a report has diagnosed at the same time.
const CAMERAS_AT_ONCE: usize = 4;
/// A site's reason for refusing a request is cut to this length.
const REFUSAL_BYTES_MAX: usize = 500;
/// The most cameras that a message names. More would make it unreadable.
const NAMED_MAX: usize = 20;

/// The state that the support routes share.
#[derive(Clone)]
pub(super) struct SupportApi {
    sites: Arc<dyn Provisioner>,
    node: Arc<NodeStatus>,
    relay: Relay,
}

pub(super) fn routes() -> OpenApiRouter<SupportApi> {
    OpenApiRouter::default()
        .routes(needs(Right::Administer, Reach::Site, routes!(read_recorder_log)))
        .routes(needs(Right::Administer, Reach::Site, routes!(restart_agent)))
        .routes(needs(Right::Administer, Reach::Site, routes!(restart_camera)))
        .routes(needs(Right::Administer, Reach::Site, routes!(make_support_report)))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct LogQuery {
    /// How many of the newest lines, from 1 to 5000; by default 200.
    #[param(minimum = 1, maximum = 5000)]
    lines: Option<u32>,
}

/// Read a recorder's recent log, why it has last started, and its load, memory, temperature and disks
#[utoipa::path(post, path = "/sites/{site}/recorder-log", tag = "sites", params(LogQuery),
    responses((status = 200, body = RecorderLog)))]
async fn read_recorder_log(
    State(api): State<SupportApi>,
    Path(site): Path<SiteId>,
    Query(LogQuery { lines }): Query<LogQuery>,
) -> Result<(Extension<AuditDetails>, Json<RecorderLog>), ApiError> {
    let lines = lines.unwrap_or(LINES_DEFAULT);
    if !(1..=LINES_MAX).contains(&lines) {
        return Err(ApiError::invalid("lines", format!("must be from 1 to {LINES_MAX}")));
    }
    api.explain(&site)?;
    let log = api.log(&site, lines).await?;
    let note = format!("read {} of the recorder's log", human::count(log.lines.len(), "line"));
    Ok((Extension(AuditDetails::new(note)), Json(log)))
}

/// Restart a site's agent, while its standby records
///
/// The site's own configuration limits how often that is possible. A dry run says what won't be recorded.
#[utoipa::path(post, path = "/sites/{site}/restart", tag = "sites", params(DryRun),
    responses((status = 200, body = api::Outcome<RestartCost>)))]
async fn restart_agent(
    State(api): State<SupportApi>,
    Extension(caller): Extension<Caller>,
    Path(site): Path<SiteId>,
    Query(dry_run): Query<DryRun>,
) -> Result<Audited<RestartCost>, ApiError> {
    // Read what the standby protects first, before the site begins to hand its cameras over.
    let explanation = api.explain(&site)?;
    let cameras = api.restart(&site, None, &caller, dry_run).await?;
    let is_covered = |camera: &String| {
        explanation
            .standby_cameras
            .get(&format!("{site}/{camera}"))
            .is_some_and(|standby| standby.protected == Some(true))
    };
    let (covered, unrecorded_cameras): (Vec<_>, Vec<_>) = cameras.into_iter().partition(is_covered);
    let in_sub_stream = explanation.line.and_then(|line| line.takeover).map_or(0, |fit| fit.in_sub_stream);
    let message = describe_agent_restart(&site, covered.len(), in_sub_stream, &unrecorded_cameras);
    Ok(dry_run.outcome(RestartCost { unrecorded_cameras }, message))
}

/// Restart a camera through ONVIF
///
/// A channel of an NVR restarts with all its other channels. The site's own configuration limits how often that is possible. A dry
/// run says what won't be recorded.
#[utoipa::path(post, path = "/sites/{site}/cameras/{camera}/restart", tag = "cameras", params(DryRun),
    responses((status = 200, body = api::Outcome<RestartCost>)))]
async fn restart_camera(
    State(api): State<SupportApi>,
    Extension(caller): Extension<Caller>,
    Path((site, camera)): Path<(SiteId, String)>,
    Query(dry_run): Query<DryRun>,
) -> Result<Audited<RestartCost>, ApiError> {
    api.explain(&site)?;
    let camera = excerpt(&camera);
    let unrecorded_cameras = api.restart(&site, Some(camera.clone()), &caller, dry_run).await?;
    let lost = match unrecorded_cameras.len() {
        0 | 1 => "Nobody can record it".to_owned(),
        count => {
            format!(
                "Its device has {count} cameras: {}. Nobody can record them",
                list_names(&unrecorded_cameras)
            )
        }
    };
    let message = format!(
        "Restart camera {camera} of {site}.\n{lost} until it is back, which often takes a minute or two."
    );
    Ok(dry_run.outcome(RestartCost { unrecorded_cameras }, message))
}

/// Collect what a bug report about a site needs
///
/// It has versions, settings, the status, the logs of the site and the hub, and the cameras' dialogues. It has no password, token,
/// key, picture or text of an event. What can't be collected is named in `missing`.
#[utoipa::path(post, path = "/sites/{site}/support-report", tag = "sites", responses((status = 200, body = SupportReport)))]
async fn make_support_report(
    State(api): State<SupportApi>,
    Path(site): Path<SiteId>,
) -> Result<(Extension<AuditDetails>, Json<Value>), ApiError> {
    let explanation = api.explain(&site)?;
    let cameras = Vec::from_iter(explanation.recording.cameras.iter().map(|camera| camera.id.clone()));
    let mut report =
        SupportReport { site: site.to_string(), made_us: wire::clock::wall(), ..SupportReport::default() };
    report.hub = api.hub_part(site.clone(), explanation).await?;
    api.add_hub_logs(&site, &mut report).await;
    if tokio::time::timeout(REPORT_TIMEOUT, api.add_site_parts(&site, cameras, &mut report)).await.is_err() {
        report.missing.push("the rest: the site's line is too slow".to_owned());
    }
    // Remove the modules' output from the whole report, since the hub's problems and the diagnoses quote their failures too.
    let mut report = json!(report);
    change_texts(&mut report, &without_module_output);
    Ok((Extension(AuditDetails::new("made a report for support")), Json(report)))
}

impl SupportApi {
    /// Makes this node keep more of its log in memory, and answer other nodes' calls for the lines about a site.
    pub(super) fn start(sites: Arc<dyn Provisioner>, node: Arc<NodeStatus>, relay: &Relay) -> Self {
        service::recent_log::keep_bytes(NODE_LOG_KEPT_BYTES);
        relay.answer_blocking(LOG, &(), |(), site| {
            Ok(service::recent_log::newest(NODE_ANSWER_LINES_MAX, NODE_ANSWER_BYTES_MAX, |line| {
                is_about(line, &site)
            }))
        });
        Self { sites, node, relay: relay.clone() }
    }

    /// Returns what the hub knows about a site, or an error if it has no such site.
    fn explain(&self, site: &SiteId) -> Result<SiteExplanation, ApiError> {
        let unknown = || ApiError::new(ErrorKind::UnknownSite, format!("this hub has no site {site}"));
        self.node.quorum.explain(site).ok_or_else(unknown)
    }

    /// Sends a request to a site's agent, and turns a refusal or failure into an error.
    async fn ask(&self, site: &SiteId, request: Request) -> Result<Response, ApiError> {
        match self.sites.ask(site, request).await? {
            Response::Refused(why) => {
                Err(ApiError::new(ErrorKind::Refused, excerpt_within(&why, REFUSAL_BYTES_MAX)))
            }
            Response::Rejected(rejection) => Err(rejection_error(rejection)),
            Response::Failed(why) => Err(ApiError::new(ErrorKind::SiteUnavailable, excerpt(&why))),
            response => Ok(response),
        }
    }

    async fn log(&self, site: &SiteId, lines: u32) -> Result<RecorderLog, ApiError> {
        match self.ask(site, Request::Support(SupportRequest::Log { lines })).await? {
            Response::Log(log) => Ok(*log),
            _ => Err(unexpected_answer()),
        }
    }

    /// Asks a site to restart `camera`, or its agent if that is `None`. Returns the cameras whose recording at the site is interrupted.
    async fn restart(
        &self,
        site: &SiteId,
        camera: Option<String>,
        caller: &Caller,
        dry_run: DryRun,
    ) -> Result<Vec<String>, ApiError> {
        let request = RestartRequest {
            id: wire::clock::seed(),
            camera,
            by: caller.name().to_owned(),
            dry_run: dry_run.is_set(),
        };
        match self.ask(site, Request::Support(SupportRequest::Restart(request))).await? {
            Response::Restarts(cameras) => Ok(cameras.iter().map(|camera| excerpt(camera)).collect()),
            _ => Err(unexpected_answer()),
        }
    }

    /// Returns the hub's part of a report: its version, and its problems and explanation for this site. The part has nothing about
    /// other sites, since the caller may administer only this one.
    async fn hub_part(&self, site: SiteId, explanation: SiteExplanation) -> Result<Value, ApiError> {
        let node = self.node.clone();
        let collect = move || {
            let status = serve::diagnosed(Status::Hub(Box::new(node.status())));
            let problems = Vec::from_iter(
                status.problems().iter().filter(|problem| problem.site.as_deref() == Some(site.as_str())),
            );
            let software = wire::version::with_commit(wire::version::VERSION, wire::version::commit());
            json!({ "software": software, "problems": problems, "why": explanation })
        };
        tokio::task::spawn_blocking(collect).await.map_err(ApiError::internal)
    }

    /// Adds each full node's log lines about the site to the report. A node that doesn't answer is named in `missing`.
    async fn add_hub_logs(&self, site: &SiteId, report: &mut SupportReport) {
        let mut nodes: BTreeMap<_, _> = self.relay.members().into_iter().collect();
        nodes.retain(|_, member| member.role == NodeRole::Full);
        for (node, answer) in self.relay.ask_all(nodes.into_keys().collect(), LOG, site).await {
            let name = self.relay.label(node);
            match answer {
                Ok(lines) => drop(report.hub_logs.insert(name, lines)),
                Err(error) => report.missing.push(format!("the log of {name}: {error}")),
            }
        }
    }

    /// Adds the site's status, settings, log and cameras' dialogues to the report. What can't be collected is named in `missing`.
    async fn add_site_parts(&self, site: &SiteId, cameras: Vec<String>, report: &mut SupportReport) {
        match self.ask(site, Request::Support(SupportRequest::Overview)).await {
            Ok(Response::Overview { status, settings }) => {
                report.status = status;
                report.settings = settings;
            }
            Err(error) if error.kind() == ErrorKind::SiteUnavailable => {
                return report.missing.push(format!("all that the site itself knows: {error}"));
            }
            other => report.missing.push(format!("the site's status and settings: {}", error_of(other))),
        }
        match self.log(site, LINES_MAX).await {
            Ok(log) => report.log = Some(log),
            Err(error) => report.missing.push(format!("the site's log: {error}")),
        }
        if cameras.is_empty() {
            report.missing.push("the cameras' dialogues: the hub knows no camera of the site yet".to_owned());
        }
        let diagnose = |camera: String| async move {
            let answer = self.ask(site, Request::Diagnose { camera: camera.clone() }).await;
            (camera, answer)
        };
        let mut answers = stream::iter(cameras).map(diagnose).buffered(CAMERAS_AT_ONCE);
        while let Some((camera, answer)) = answers.next().await {
            match answer {
                Ok(Response::Diagnosed(diagnosis)) => drop(report.cameras.insert(camera, diagnosis)),
                other => {
                    report.missing.push(format!("the dialogue with camera {camera}: {}", error_of(other)))
                }
            }
        }
    }
}

fn unexpected_answer() -> ApiError {
    ApiError::new(ErrorKind::SiteUnavailable, "the site gave an unexpected answer: update its agent")
}

/// Returns the error for an answer that isn't the expected one: its own error, or else [`unexpected_answer`].
fn error_of(answer: Result<Response, ApiError>) -> ApiError {
    answer.err().unwrap_or_else(unexpected_answer)
}

/// Whether a line of a node's log has this site in its field `site`.
fn is_about(line: &str, site: &SiteId) -> bool {
    let fields = line.split([' ', '{', '}']).filter_map(|word| word.strip_prefix("site="));
    fields.map(|value| value.trim_matches('"')).any(|value| value == site.as_str())
}

/// Joins the first [`NAMED_MAX`] names with commas, and says how many more there are.
fn list_names(cameras: &[String]) -> String {
    let first = cameras[..cameras.len().min(NAMED_MAX)].join(", ");
    match cameras.len().saturating_sub(NAMED_MAX) {
        0 => first,
        more => format!("{first} and {more} more"),
    }
}

/// Returns the message that says what an agent's restart costs. The standby records `covered` cameras meanwhile, `in_sub_stream` of
/// them only in their sub stream.
fn describe_agent_restart(
    site: &SiteId,
    covered: usize,
    in_sub_stream: u32,
    unrecorded: &[String],
) -> String {
    let mut lines = vec![format!("Restart the agent of {site}, which takes some seconds.")];
    if covered > 0 {
        lines.push(format!("The standby records {} meanwhile.", human::count(covered, "camera")));
    }
    if covered > 0 && in_sub_stream > 0 {
        lines.push(format!("The line has room only for the sub stream of {in_sub_stream} of them, so their main stream gets a gap."));
    }
    if !unrecorded.is_empty() {
        lines.push(format!("No standby is ready for these, so they get a gap: {}.", list_names(unrecorded)));
    }
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_gets_only_the_lines_about_its_own_site() {
        let site = SiteId::new("shop-1").unwrap();
        for line in [
            "INFO connected site=shop-1",
            "INFO link{site=\"shop-1\"}: closed",
            "WARN late site=shop-1 node=2",
        ] {
            assert!(is_about(line, &site), "{line}");
        }
        for line in
            ["INFO connected site=shop-10", "INFO paired partner=shop-1", "INFO open https://hub/#shop-1"]
        {
            assert!(!is_about(line, &site), "{line}");
        }
    }

    #[test]
    fn a_restart_says_what_wont_be_recorded() {
        let site = SiteId::new("shop-1").unwrap();
        let text = describe_agent_restart(&site, 7, 6, &["yard".to_owned()]);
        assert!(
            text.contains("records 7 cameras")
                && text.contains("sub stream of 6")
                && text.ends_with("gap: yard."),
            "{text}"
        );
        assert!(!describe_agent_restart(&site, 8, 0, &[]).contains("gap"));
    }
}
