//! Delivers waiting changes to a site, and keeps the hub's copy of its catalog up to date.

use std::sync::Arc;
use std::time::Duration;

use anyhow::bail;
use catalog::{Catalog, CatalogMirror, MirrorCommand};
use provision::messages::{Request, Response, catalog_digest};
use quinn::Connection;
use wire::SiteId;
use wire::text::excerpt;

use super::links::call;
use super::mirrors::CatalogMirrors;
use super::settings;

const RETRY_INTERVAL: Duration = Duration::from_secs(3);

/// Returns when the connection or the control log is closed.
pub(super) async fn run(mirrors: &CatalogMirrors, site: &SiteId, connection: &Connection) {
    if !await_registration(mirrors, site).await {
        return;
    }
    let delivery = Delivery { mirrors, site, connection };
    let mut last_error = String::new();
    loop {
        let Err(error) = delivery.follow().await;
        if connection.close_reason().is_some() {
            return;
        }
        let error = excerpt(&error.to_string());
        if error != last_error {
            tracing::warn!(%site, error, "can't exchange camera settings with the site; trying again");
        }
        last_error = error;
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

/// A new site is registered after its first connection. Returns false if the control log closes first.
async fn await_registration(mirrors: &CatalogMirrors, site: &SiteId) -> bool {
    let mut entries = mirrors.log.follow();
    while let Some(applied) = entries.latest().await {
        if applied.state.site(site).is_some_and(|known| !known.revoked) {
            return true;
        }
    }
    false
}

struct Delivery<'a> {
    mirrors: &'a CatalogMirrors,
    site: &'a SiteId,
    connection: &'a Connection,
}

impl Delivery<'_> {
    async fn follow(&self) -> anyhow::Result<std::convert::Infallible> {
        // Before any change is delivered, since the site may have lost its catalog.
        self.handle(self.describe(&self.mirror(), false).await?).await?;
        loop {
            let mirror = self.mirror();
            let response = match mirror.waiting.first() {
                Some(change) => {
                    settings::send_ahead(&self.mirrors.log, self.site, self.connection).await?;
                    call(self.connection, &Request::Apply(change.clone())).await?
                }
                None => tokio::select! {
                    response = self.describe(&mirror, true) => response?,
                    _ = self.mirrors.wait_for(self.site, |now| !Arc::ptr_eq(now, &mirror)) => continue,
                },
            };
            let is_ignored = match (&response, mirror.waiting.first()) {
                (Response::Catalog(catalog), Some(change)) => !catalog.has_seen(change.id),
                (response, _) => matches!(response, Response::Ok),
            };
            if is_ignored {
                bail!("the site has ignored a request");
            }
            self.handle(response).await?;
        }
    }

    async fn describe(&self, mirror: &CatalogMirror, wait: bool) -> anyhow::Result<Response> {
        call(self.connection, &Request::Describe { known: catalog_digest(&mirror.catalog), wait }).await
    }

    async fn handle(&self, mut response: Response) -> anyhow::Result<()> {
        let mirror = self.mirror();
        let is_lost = |catalog: &Catalog| catalog.revision() == 0 && mirror.catalog.revision() > 0;
        if matches!(&response, Response::Catalog(catalog) if is_lost(catalog)) {
            settings::send_ahead(&self.mirrors.log, self.site, self.connection).await?;
            response = call(self.connection, &Request::Restore(mirror.catalog.clone())).await?;
            // Otherwise a site could make the hub send the catalog again and again, without a pause.
            if matches!(response, Response::Ok) {
                bail!("the site has ignored its restored camera settings");
            }
        }
        match response {
            Response::Ok => Ok(()),
            Response::Catalog(catalog) if !is_lost(&catalog) => {
                if !mirror.waiting.iter().any(|change| catalog.has_seen(change.id)) {
                    let bytes = serde_json::to_vec(&catalog)?.len();
                    tokio::select! {
                        () = self.mirrors.throttle(self.site, bytes) => {}
                        // The answer to that change brings a newer catalog.
                        _ = self.mirrors.wait_for(self.site, |now| !now.waiting.is_empty()) => return Ok(()),
                    }
                }
                Ok(self.mirrors.propose(self.site, MirrorCommand::Report(catalog)).await??)
            }
            Response::Failed(why) => {
                if mirror.stalled.is_none() && !mirror.waiting.is_empty() {
                    self.mirrors.propose(self.site, MirrorCommand::Stall(excerpt(&why))).await??;
                }
                bail!(why)
            }
            _ => bail!("the site gave an unexpected answer"),
        }
    }

    fn mirror(&self) -> Arc<CatalogMirror> {
        self.mirrors.get(self.site).unwrap_or_default()
    }
}
