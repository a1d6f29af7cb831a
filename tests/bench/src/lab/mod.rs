//! Hub nodes in one namespace, and sites behind NAT routers, each at the end of an emulated WAN.

mod hub;
mod network;
mod site;

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use wan::netns::{self, OwnedNamespace};

pub(crate) use hub::{LabHub, PATIENCE};
pub(crate) use network::CameraAccess;
use network::SiteNetwork;
pub(crate) use site::{LabSite, SiteOptions};

pub(crate) struct LabOptions {
    pub(crate) voters: usize,
    pub(crate) sites: u8,
    pub(crate) rtt: Duration,
    pub(crate) through: CameraAccess,
    pub(crate) site: SiteOptions,
}

pub(crate) struct Lab {
    pub(crate) sites: Vec<LabSite>,
    pub(crate) hub: LabHub,
    _hub_namespace: OwnedNamespace,
    dir: tempfile::TempDir,
}

impl Lab {
    pub(crate) fn new(options: &LabOptions) -> anyhow::Result<Self> {
        let dir = tempfile::Builder::new().prefix("holdfast-lab-").tempdir().context("make a folder")?;
        netns::sweep()?;
        let namespace = format!("hfw-{}-hub", std::process::id());
        let _hub_namespace = OwnedNamespace::new(&namespace)?;
        let network = |number| SiteNetwork::new(number, &namespace, options.rtt, options.through);
        let networks = (1..=options.sites).map(network).collect::<anyhow::Result<Vec<_>>>()?;
        let hub = LabHub::new(dir.path(), namespace, options.voters, &networks)?;
        let site = |network| LabSite::new(dir.path(), network, options.site.clone());
        let sites = networks.into_iter().map(site).collect::<anyhow::Result<_>>()?;
        Ok(Self { sites, hub, _hub_namespace, dir })
    }

    /// Starts everything and waits until all sites are protected.
    pub(crate) fn start(&mut self) -> anyhow::Result<()> {
        self.hub.nodes().try_for_each(|node| self.hub.start(node))?;
        self.sites.iter_mut().try_for_each(|site| site.start(&self.hub))?;
        self.sites.iter().try_for_each(|site| site.await_home(&self.hub))
    }

    pub(crate) fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Keeps logs and archives, and returns their folder.
    pub(crate) fn keep(&mut self) -> PathBuf {
        self.dir.disable_cleanup(true);
        self.dir.path().to_owned()
    }
}
