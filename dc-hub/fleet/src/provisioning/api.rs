//! The hub's side of the camera operations.

use std::sync::Arc;
use std::time::Duration;

use api::status::TOO_OLD;
use catalog::{CatalogChange, CatalogMirror, MirrorCommand};
use decide::control::CommandRefusal;
use provision::messages::{Request, Response};
use provision::{ProvisionFuture, Provisioner, SiteCatalogState, SubmitOutcome, rejection_error};
use serve::{ApiError, ErrorKind};
use tokio::time::timeout;
use wire::SiteId;
use wire::text::excerpt;

use super::links::{Links, call};
use super::mirrors::CatalogMirrors;

/// For a site that has just connected for the first time.
const FIRST_REPORT_TIMEOUT: Duration = Duration::from_secs(15);
/// Less than the minute after which clients and proxies give up.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(45);
/// After this a change is reported as waiting.
const OUTCOME_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) struct HubProvisioner {
    pub(super) links: Arc<Links>,
    pub(super) mirrors: CatalogMirrors,
}

impl HubProvisioner {
    async fn known_cameras(&self, site: &SiteId) -> Result<SiteCatalogState, ApiError> {
        let connected = self.links.is_connected(site);
        let is_revoked = self.mirrors.log.state().site(site).map(|known| known.revoked);
        if !connected && is_revoked == Some(true) {
            let detail = format!("site {site} is out of service: see `holdfast why {site}`");
            return Err(ApiError::new(ErrorKind::Refused, detail));
        }
        if !connected && is_revoked.is_none() {
            let detail = format!(
                "site {site} has never connected to this hub: check the name, and that its agent runs"
            );
            return Err(ApiError::new(ErrorKind::UnknownSite, detail));
        }
        self.check_release(site)?;
        let mirror = timeout(FIRST_REPORT_TIMEOUT, self.mirrors.wait_for(site, |_| true)).await;
        let mirror = mirror
            .map_err(|_| unavailable(site, "has not reported its cameras yet: check that its agent runs"))?;
        Ok(SiteCatalogState { mirror, connected: self.links.is_connected(site) })
    }

    /// Asks again if the site reconnects meanwhile.
    async fn ask_site(&self, site: &SiteId, request: Request) -> Result<Response, ApiError> {
        self.check_release(site)?;
        while let Some(connection) = self.links.connection(site).await {
            match call(&connection, &request).await {
                Ok(response) => return Ok(response),
                Err(_) if connection.close_reason().is_some() => {}
                Err(error) => {
                    return Err(unavailable(
                        site,
                        &format!("gave no valid answer: {}", excerpt(&error.to_string())),
                    ));
                }
            }
        }
        Err(unavailable(site, "is not connected: try again when it is back"))
    }

    /// Refuses a site that is too old. It could misread a request, and the hub's copy of its cameras isn't kept up to date.
    fn check_release(&self, site: &SiteId) -> Result<(), ApiError> {
        if self.links.is_too_old(site) {
            return Err(ApiError::new(ErrorKind::Refused, format!("site {site}: {TOO_OLD}")));
        }
        Ok(())
    }

    async fn submit_change(&self, site: &SiteId, change: CatalogChange) -> Result<SubmitOutcome, ApiError> {
        let id = change.id;
        self.check_release(site)?;
        match self.mirrors.propose(site, MirrorCommand::Submit(change)).await {
            Ok(Ok(())) => {}
            Ok(Err(CommandRefusal::Cameras(rejection))) => return Err(rejection_error(rejection)),
            Ok(Err(refusal)) => return Err(ApiError::new(ErrorKind::Refused, refusal.to_string())),
            Err(error) => return Err(ApiError::new(ErrorKind::NotDecided, error.to_string())),
        }
        let is_settled =
            |mirror: &Arc<CatalogMirror>| mirror.catalog.has_seen(id) || mirror.stalled.is_some();
        tokio::select! {
            _ = timeout(OUTCOME_TIMEOUT, self.mirrors.wait_for(site, is_settled)) => {}
            () = self.links.until_offline(site) => {}
        }
        let cameras = self.known_cameras(site).await?;
        Ok(match cameras.mirror.catalog.revision_of(id) {
            Some(revision) => SubmitOutcome::Decided(revision.clone()),
            None => SubmitOutcome::Waiting(cameras),
        })
    }
}

impl Provisioner for HubProvisioner {
    fn cameras<'a>(&'a self, site: &'a SiteId) -> ProvisionFuture<'a, SiteCatalogState> {
        Box::pin(self.known_cameras(site))
    }

    fn ask<'a>(&'a self, site: &'a SiteId, request: Request) -> ProvisionFuture<'a, Response> {
        let late = move |_| {
            ApiError::new(ErrorKind::SiteTimeout, format!("site {site} didn't answer in time: try again"))
        };
        Box::pin(async move { timeout(ANSWER_TIMEOUT, self.ask_site(site, request)).await.map_err(late)? })
    }

    fn submit<'a>(&'a self, site: &'a SiteId, change: CatalogChange) -> ProvisionFuture<'a, SubmitOutcome> {
        Box::pin(self.submit_change(site, change))
    }
}

fn unavailable(site: &SiteId, what: &str) -> ApiError {
    ApiError::new(ErrorKind::SiteUnavailable, format!("site {site} {what}"))
}
