//! Scrubs of sites, requested at the hub: `holdfast scrub SITE`.
//!
//! The hub forwards requests to the site's session and returns the site's answers. It stores nothing.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use access::Right;
use api::Outcome;
use api::footage::SiteScrub;
use archive::ArchiveReader;
use axum::Json;
use axum::extract::{Path, Query, State};
use cluster::sites::SiteRegistry;
use parking_lot::Mutex;
use serve::{ApiError, Audited, DryRun, ErrorKind, Reach, needs};
use tokio::sync::{mpsc, oneshot};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;
use wire::{SiteId, proto};

/// Requests that can wait for one site's session; more are rejected.
const WAITING_MAX: usize = 16;
/// Timeout of a site's answer.
const ANSWER: Duration = Duration::from_secs(10);

/// A request to a site.
#[derive(Debug)]
pub struct ScrubCall {
    /// Whether to start a scrub; otherwise only its progress is requested.
    pub begin: bool,
    pub reply: oneshot::Sender<proto::ScrubReport>,
}

/// Why there is no answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ScrubError {
    NotConnected,
    Busy,
    NoAnswer,
}

/// Sessions of sites that accept requests.
#[derive(Debug, Default)]
pub struct ScrubRequestSenders(Mutex<BTreeMap<SiteId, mpsc::Sender<ScrubCall>>>);

impl ScrubRequestSenders {
    /// Registers a site's session, replacing the previous one.
    pub fn listen(&self, site: &SiteId) -> mpsc::Receiver<ScrubCall> {
        let (questions, heard) = mpsc::channel(WAITING_MAX);
        self.0.lock().insert(site.clone(), questions);
        heard
    }

    async fn ask(&self, site: &SiteId, begin: bool) -> Result<proto::ScrubReport, ScrubError> {
        let questions = self.0.lock().get(site).cloned().ok_or(ScrubError::NotConnected)?;
        let (reply, answer) = oneshot::channel();
        questions.try_send(ScrubCall { begin, reply }).map_err(|refused| match refused {
            mpsc::error::TrySendError::Full(_) => ScrubError::Busy,
            mpsc::error::TrySendError::Closed(_) => ScrubError::NotConnected,
        })?;
        match tokio::time::timeout(ANSWER, answer).await {
            Ok(Ok(scrubbed)) => Ok(scrubbed),
            Ok(Err(_)) => Err(ScrubError::NotConnected),
            Err(_) => Err(ScrubError::NoAnswer),
        }
    }
}

/// Requests that a site has not answered yet.
#[derive(Debug, Default)]
pub struct PendingScrubCalls {
    last: u64,
    waiting: BTreeMap<u64, oneshot::Sender<proto::ScrubReport>>,
}

impl PendingScrubCalls {
    /// Registers a request and returns the message for the site.
    pub fn put(&mut self, question: ScrubCall) -> proto::ScrubRequest {
        self.waiting.retain(|_, reply| !reply.is_closed());
        self.last += 1;
        self.waiting.insert(self.last, question.reply);
        proto::ScrubRequest { number: self.last, begin: question.begin }
    }

    /// Passes on an answer. Unexpected answers are ignored.
    pub fn handle_report(&mut self, scrubbed: proto::ScrubReport) {
        if let Some(reply) = self.waiting.remove(&scrubbed.number) {
            let _ = reply.send(scrubbed); // whoever asked may be gone
        }
    }
}

/// State shared by the request handlers.
#[derive(Clone)]
pub struct ScrubApiState {
    pub scrubs: Arc<ScrubRequestSenders>,
    pub sites: Arc<SiteRegistry>,
    pub archive: ArchiveReader,
}

pub fn routes() -> OpenApiRouter<ScrubApiState> {
    OpenApiRouter::default().routes(needs(Right::View, Reach::Site, routes!(get_site_scrub))).routes(needs(
        Right::Operate,
        Reach::Site,
        routes!(start_site_scrub),
    ))
}

/// What re-reading the site's own archive has found
#[utoipa::path(get, path = "/sites/{site}/scrub", tag = "sites", responses((status = 200, body = SiteScrub)))]
async fn get_site_scrub(
    State(shared): State<ScrubApiState>,
    Path(site): Path<String>,
) -> Result<Json<SiteScrub>, ApiError> {
    shared.ask(site, false).await
}

/// Have a site re-read its whole archive now
#[utoipa::path(
    post,
    path = "/sites/{site}/scrub",
    tag = "sites",
    params(DryRun),
    responses((status = 200, body = Outcome<SiteScrub>)),
)]
async fn start_site_scrub(
    State(shared): State<ScrubApiState>,
    Path(site): Path<String>,
    Query(dry_run): Query<DryRun>,
) -> Result<Audited<SiteScrub>, ApiError> {
    let Json(scrub) = shared.ask(site, !dry_run.is_set()).await?;
    let message = format!("{} re-reads its whole archive at full speed", scrub.site);
    Ok(dry_run.outcome(scrub, message))
}

impl ScrubApiState {
    async fn ask(&self, site: String, begin: bool) -> Result<Json<SiteScrub>, ApiError> {
        let site = SiteId::new(site).map_err(|error| ApiError::invalid("site", error))?;
        if !self.knows(&site) {
            let detail = format!("no site `{site}` ever connected to this hub node, or has footage here");
            return Err(ApiError::new(ErrorKind::UnknownSite, detail));
        }
        let report = self.scrubs.ask(&site, begin).await.map_err(|silent| self.refusal(&site, silent))?;
        Ok(Json(SiteScrub {
            site,
            read_segments: report.read_segments,
            read_bytes: report.read_bytes,
            bad: report.bad,
            missing: report.missing,
            failing: report.failing,
            repaired: report.repaired,
            given_up: report.given_up,
            wanted: report.wanted,
            asked: report.asked,
            pass_segments: report.pass_segments,
            pass_bytes: report.pass_bytes,
        }))
    }

    fn knows(&self, site: &SiteId) -> bool {
        self.sites.snapshot().contains_key(site)
            || self.archive.streams().iter().any(|(other, _)| other == site)
    }

    fn refusal(&self, site: &SiteId, silent: ScrubError) -> ApiError {
        let (kind, detail) = match silent {
            ScrubError::NotConnected => {
                let why = self.sites.delay_reason(site);
                let why = why.unwrap_or_else(|| "its connection has just ended".to_owned());
                let ask = "ask the node that stores its footage, or the site itself";
                (ErrorKind::SiteUnavailable, format!("{site}: {why}; {ask}"))
            }
            ScrubError::Busy => {
                (ErrorKind::Busy, format!("{site}: {WAITING_MAX} requests are waiting already"))
            }
            ScrubError::NoAnswer => {
                let after = ANSWER.as_secs();
                let why = "its agent is outdated, or its connection is broken";
                (ErrorKind::SiteTimeout, format!("{site} did not answer within {after} s: {why}"))
            }
        };
        ApiError::new(kind, detail)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn site() -> SiteId {
        SiteId::new("shop-1").unwrap()
    }

    #[tokio::test]
    async fn responses_reach_the_requester() {
        let (scrubs, mut unanswered) = (ScrubRequestSenders::default(), PendingScrubCalls::default());
        let mut heard = scrubs.listen(&site());
        let answering = async {
            let request = unanswered.put(heard.recv().await.unwrap());
            unanswered.handle_report(proto::ScrubReport { number: request.number + 1, ..Default::default() });
            unanswered.handle_report(proto::ScrubReport {
                number: request.number,
                bad: 3,
                ..Default::default()
            });
            request.begin
        };
        let (site, asking) = (site(), &scrubs);
        let (answer, begin) = tokio::join!(asking.ask(&site, true), answering);
        assert!(begin && answer.unwrap().bad == 3);
    }

    #[tokio::test]
    async fn disconnected_and_overloaded_sites_are_distinguished() {
        let scrubs = ScrubRequestSenders::default();
        assert_eq!(scrubs.ask(&site(), true).await.unwrap_err(), ScrubError::NotConnected);
        let heard = scrubs.listen(&site());
        let questions = scrubs.0.lock().get(&site()).cloned().unwrap();
        for _ in 0..WAITING_MAX {
            let (reply, _) = oneshot::channel();
            questions.try_send(ScrubCall { begin: false, reply }).unwrap();
        }
        assert_eq!(scrubs.ask(&site(), true).await.unwrap_err(), ScrubError::Busy);
        drop(heard);
        assert_eq!(scrubs.ask(&site(), true).await.unwrap_err(), ScrubError::NotConnected);
    }
}
