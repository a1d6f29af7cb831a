//! The hub's nodes, shared by the threads of all sites.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::Context;
use archive::Archive;
use ops::client::Client;
use ops::init::{self, HubPlan, InstallationPlan, NodePlan};
use serde_json::Value;
use testbed::rig::{Process, programs};
use wan::netns::Netns;
use wire::{SiteId, UnixMicros};

use super::network::{CameraAccess, HUB, SiteNetwork};

/// The limit of every wait.
pub(crate) const PATIENCE: Duration = Duration::from_secs(90);
const FIRST_PORT: usize = 7443;
const FIRST_HTTP_PORT: usize = 8080;
/// `failback.stable_min_s`: short, so that the next failover can come.
const FAILBACK_S: u64 = 3;

pub(crate) struct LabHub {
    pub(crate) namespace: String,
    nodes: Vec<HubNode>,
}

struct HubNode {
    name: String,
    config: PathBuf,
    vault: PathBuf,
    log: PathBuf,
    http: String,
    process: Mutex<Option<Process>>,
}

/// Where sites reach a node.
pub(super) fn address(node: usize) -> String {
    format!("{HUB}:{}", FIRST_PORT + node)
}

impl LabHub {
    pub(super) fn new(
        dir: &Path,
        namespace: String,
        voters: usize,
        sites: &[SiteNetwork],
    ) -> anyhow::Result<Self> {
        let member = |node: usize| NodePlan { name: format!("hub-{}", node + 1), address: address(node) };
        let members: Vec<NodePlan> = (0..voters).map(member).collect();
        let mut cameras = Vec::new();
        for network in sites.iter().filter(|network| network.through == CameraAccess::Route) {
            cameras.push((network.site.clone(), network.lan.range.parse()?));
        }
        let mut plan = InstallationPlan::new(dir.join("installation"));
        let mut nodes = Vec::new();
        for (node, NodePlan { name, .. }) in members.iter().enumerate() {
            let vault = dir.join(name).join("vault");
            let http = format!("127.0.0.1:{}", FIRST_HTTP_PORT + node);
            plan.hub = Some(HubPlan {
                folder: Some(name.clone()),
                members: members.clone(),
                listen: Some(format!("0.0.0.0:{}", FIRST_PORT + node)),
                http_listen: Some(http.clone()),
                vault_dir: Some(vault.display().to_string()),
                control_dir: Some(dir.join(name).join("control").display().to_string()),
                stable_min_s: Some(FAILBACK_S),
                cameras: cameras.clone(),
                ..HubPlan::new(name)
            });
            let config = init::init(&plan)?.hub.context("the plan has a hub")?;
            let log = dir.join(format!("{name}.log"));
            nodes.push(HubNode { name: name.clone(), config, vault, log, http, process: Mutex::default() });
        }
        Ok(Self { namespace, nodes })
    }

    pub(crate) fn nodes(&self) -> Range<usize> {
        0..self.nodes.len()
    }

    pub(super) fn node_named(&self, name: &str) -> Option<usize> {
        self.nodes.iter().position(|node| node.name == name)
    }

    /// The first node that runs.
    pub(crate) fn first_running_node(&self) -> anyhow::Result<usize> {
        self.nodes().find(|node| self.process(*node).is_some()).context("no hub node runs")
    }

    pub(crate) fn start(&self, node: usize) -> anyhow::Result<()> {
        let HubNode { config, log, .. } = &self.nodes[node];
        let mut process =
            Process::start("dc-hub", &programs::daemon("dc-hub", config)?, Some(&self.namespace), log)?;
        process.await_line("listening", PATIENCE)?;
        *self.process(node) = Some(process);
        Ok(())
    }

    /// Sends SIGKILL to the leader. Returns its index and the time.
    pub(crate) fn kill_leader(&self) -> anyhow::Result<(usize, UnixMicros)> {
        let leads = |node: &usize| {
            self.get(*node, "/control")
                .is_ok_and(|control| control["log"]["leadership"]["own_term"].is_number())
        };
        let leader = self.nodes().find(leads).context("no node leads")?;
        let process = self.process(leader).take().context("the leader isn't running")?;
        let at = wire::clock::wall();
        process.kill()?;
        Ok((leader, at))
    }

    pub(crate) fn stop(&self) -> anyhow::Result<()> {
        self.nodes().filter_map(|node| self.process(node).take()).try_for_each(Process::stop)
    }

    /// The nodes must be stopped.
    pub(crate) fn open_vaults(&self) -> anyhow::Result<Vec<Archive>> {
        self.nodes.iter().map(|node| Ok(Archive::open(&node.vault)?)).collect()
    }

    pub(crate) fn why(&self, node: usize, site: &SiteId) -> anyhow::Result<Value> {
        self.get(node, &format!("/sites/{site}/why"))
    }

    pub(super) fn get(&self, node: usize, path: &str) -> anyhow::Result<Value> {
        self.with_client(node, |client| client.get(path))?
    }

    /// Runs `work` in the hub's namespace.
    pub(crate) fn with_client<T: Send>(
        &self,
        node: usize,
        work: impl FnOnce(Client) -> T + Send,
    ) -> anyhow::Result<T> {
        let HubNode { http, vault, .. } = &self.nodes[node];
        let client = Client::open(&format!("http://{http}"), &vault.join("http-token"), PATIENCE)?;
        Netns::from(self.namespace.as_str()).inside(|| work(client))
    }

    fn process(&self, node: usize) -> MutexGuard<'_, Option<Process>> {
        self.nodes[node].process.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
