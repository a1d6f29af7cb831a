//! Sets up the cameras of sites from the hub.
//!
//! A change goes into the control log. The node that has the site's session delivers it and logs the outcome, so
//! it doesn't matter which node took the request, or whether that node survives. Searches and trials change
//! nothing and go straight to the site, which has a connection to every node.
//!
//! A site that is [too old](::api::status::is_too_old) is sent nothing from here. What is set for it waits in the log for its update.

mod api;
mod delivery;
mod links;
mod locks;
mod mirrors;
mod settings;
mod site_records;
mod unapplied;

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use control_log::ControlLog;
use quinn::Connection;
use service::workers::Workers;
use wire::SiteId;

pub(crate) use links::call;
use links::{Link, Links};
use mirrors::CatalogMirrors;
use settings::SettingsDelivery;
pub use unapplied::unapplied_settings;

const LOCKS_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Default)]
pub struct ProvisioningService {
    links: Arc<Links>,
    mirrors: OnceLock<CatalogMirrors>,
    settings: OnceLock<SettingsDelivery>,
    records: OnceLock<site_records::SiteRecords>,
}

impl ProvisioningService {
    /// Must be called before sites connect. Returns what serves the API.
    pub fn start(
        &self,
        log: &ControlLog,
        audit: audit::AuditLog,
        workers: &Workers,
    ) -> Arc<dyn provision::Provisioner> {
        self.records.get_or_init(|| site_records::SiteRecords {
            audit,
            log: log.clone(),
            quotas: Default::default(),
            late: Default::default(),
        });
        let mirrors = self.mirrors.get_or_init(|| CatalogMirrors::follow(log, workers)).clone();
        self.settings.get_or_init(|| SettingsDelivery::follow(mirrors.clone(), workers));
        Arc::new(api::HubProvisioner { links: self.links.clone(), mirrors })
    }

    /// The connected sites whose audit records this node can't collect, or not as fast as they are written.
    pub fn sites_with_late_records(&self) -> Vec<String> {
        let late = self.records.get().map(|records| records.late.lock().clone()).unwrap_or_default();
        late.into_iter().filter(|site| self.links.is_connected(site)).map(String::from).collect()
    }

    /// Requests may use the connection until the result is dropped.
    pub fn link(&self, site: &SiteId, connection: &Connection, is_too_old: bool) -> Link {
        self.links.add(site, connection, is_too_old)
    }

    /// Call it before a session takes footage. A new machine would send what must stay at the site until it has its settings.
    /// Gives up after a while, since replication goes on whatever fails here.
    pub async fn send_locks_ahead(&self, site: &SiteId, connection: &Connection) {
        if let Some(mirrors) =
            self.mirrors.get().filter(|mirrors| settings::keeps_footage_at_site(&mirrors.log, site))
        {
            // `serve_session` tries again, and reports why it fails.
            let _ = tokio::time::timeout(LOCKS_TIMEOUT, settings::send_ahead(&mirrors.log, site, connection))
                .await;
        }
    }

    /// Delivers changes and collects audit records over a session's connection. Never returns: replication goes on whatever fails here.
    pub async fn serve_session(
        self: Arc<Self>,
        site: SiteId,
        connection: Connection,
        is_too_old: bool,
    ) -> anyhow::Result<()> {
        let _link = self.link(&site, &connection, is_too_old);
        if let (Some(mirrors), Some(settings), Some(records)) =
            (self.mirrors.get(), self.settings.get(), self.records.get())
            && !is_too_old
        {
            tokio::join!(
                delivery::run(mirrors, &site, &connection),
                settings.run(&site, &connection),
                records.collect(&site, &connection)
            );
        }
        std::future::pending().await
    }
}
