//! The simulated sites of an installation, all in this process.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use testbed::rig::wait_until;
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinSet;
use wire::transport::QuicThreads;

use super::counts::Counts;
use super::site::{Hub, Site};
use crate::loopback::{Installation, InstalledSite};

/// Time allowed for registering all sites, in addition to connecting them.
const REGISTERED_MAX: Duration = Duration::from_secs(60);
/// Unlike agents, these sites don't try again, so their handshakes must not queue up until they time out.
const CONNECTING_MAX: usize = 16;

#[derive(Clone, Copy)]
pub(crate) struct CrowdPlan {
    /// Of each site.
    pub(crate) cameras: usize,
    /// Between two heartbeats of a site.
    pub(crate) beat: Duration,
    /// How many sites connect in a second at most.
    pub(crate) per_second: u32,
    /// Whether the other side speaks only QUIC.
    pub(crate) is_bare: bool,
}

/// The sites end when this is dropped.
pub(crate) struct Crowd {
    pub(crate) counts: Arc<Counts>,
    /// Until all sites were registered.
    pub(crate) took: Duration,
    _runtime: Runtime,
    _quic: QuicThreads,
}

impl Crowd {
    /// Runs `behave` for each site, and waits until the hub knows all of them. A site whose future ends counts as lost.
    pub(crate) fn connect<F>(
        installation: &Installation,
        plan: CrowdPlan,
        behave: impl Fn(Site, Arc<Hub>) -> F + Send + 'static,
    ) -> anyhow::Result<Self>
    where
        F: Future<Output = anyhow::Result<()>> + Send + 'static,
    {
        let quic = QuicThreads::start(1).context("start threads")?;
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let (counts, sites) = (Arc::new(Counts::default()), installation.sites.len());
        let hub = Hub {
            address: installation.address,
            quic: quic.handle(),
            counts: counts.clone(),
            bare: plan.is_bare,
        };
        let running = runtime.spawn(connect_all(installation.sites.clone(), Arc::new(hub), plan, behave));
        let connecting = Duration::from_secs(sites as u64) / plan.per_second;
        let took = wait_until("every site is in the control log", connecting + REGISTERED_MAX, || {
            ensure!(!running.is_finished(), "the sites have ended");
            ensure!(counts.take().lost == 0, "a site has lost its connection; is the machine overloaded?");
            Ok(counts.sites() == sites && (plan.is_bare || recording(installation)? == sites as u64))
        })?;
        Ok(Self { counts, took, _runtime: runtime, _quic: quic })
    }
}

/// The number of sites that the hub knows to be recording.
fn recording(installation: &Installation) -> anyhow::Result<u64> {
    installation.hub.get("/sites?state=recording&limit=1")?["total"].as_u64().context("the number of sites")
}

/// Connects the sites one by one, and keeps them connected.
async fn connect_all<F>(
    sites: Vec<InstalledSite>,
    hub: Arc<Hub>,
    plan: CrowdPlan,
    behave: impl Fn(Site, Arc<Hub>) -> F,
) -> anyhow::Result<()>
where
    F: Future<Output = anyhow::Result<()>> + Send + 'static,
{
    let mut pace = tokio::time::interval(Duration::from_secs(1) / plan.per_second);
    let mut running = JoinSet::new();
    for InstalledSite { id, folder } in sites {
        pace.tick().await;
        while running.len() >= hub.counts.sites() + CONNECTING_MAX {
            pace.tick().await;
        }
        let site = behave(Site::new(id, &folder, plan.cameras, plan.beat)?, hub.clone());
        let counts = hub.counts.clone();
        running.spawn(async move {
            let error = site.await.err().unwrap_or_else(|| anyhow!("it ended"));
            counts.lost();
            eprintln!("a site was lost: {error:#}");
        });
    }
    while running.join_next().await.is_some() {}
    Ok(())
}
