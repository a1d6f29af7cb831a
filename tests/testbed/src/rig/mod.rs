//! A complete installation on one machine, for the demo, the end-to-end tests, torture and benchmarks: hub nodes, and
//! sites with their RTSP cameras and gateways. How they are joined is a choice of [`Network`]:
//!
//! | network | hub | each site | faults |
//! |---|---|---|---|
//! | [`Cables`] | all nodes in this namespace | behind a virtual cable; with a gateway, behind NAT | a site's line is cut |
//! | [`Switches`] | each node in its own namespace | on the same switch | any machine is cut from any other |
//! | [`EmulatedWan`] | all nodes in one namespace | behind NAT and a line with delay and rate | |
//! | [`Datacenters`] | each node behind a line with delay | on the router between those lines | a datacenter is cut off |
//! | [`WiredWan`] | all nodes in one namespace | behind NAT and a virtual cable | |
//!
//! A [`TestStore`] gives the hub an object store, and a [`Modem`] makes a site's line thin.
//!
//! Its processes end with it, also if it is killed. Namespaces left by a killed run are removed by the next.

mod cable;
mod cameras;
mod command_line;
mod daemon;
mod datacenters;
mod disks;
mod emulated;
mod encryption;
mod gateway;
mod install;
mod lan;
mod machine;
mod modem;
mod net;
mod network;
mod pair;
mod pauses;
mod plan;
mod power;
mod process;
mod replacement;
mod rtsp;
mod runner;
mod site;
mod store;
mod switch;
mod wait;
mod wired;

use std::path::{Path, PathBuf};

use anyhow::Context;
use ops::client::Client;
use serde_json::Value;

pub use cable::{Cable, Cables};
pub use cameras::{CAMERA_PORT, CameraServer};
pub use command_line::Printed;
pub use daemon::{Daemon, Installed, Role};
pub use datacenters::{Datacenter, Datacenters};
pub use disks::{FragileDisk, Share};
pub use emulated::{EmulatedLine, EmulatedWan};
pub use encryption::{encrypt_all_rigs, recovery_key_file};
pub use gateway::Gateway;
use install::Installer;
pub use install::{authority, install_node, install_site};
pub use lan::{Lan, LanHost};
pub use modem::Modem;
pub use net::ip;
pub use network::{Network, NodePlace, Place, SitePlace};
pub use pair::{Pair, PairPlan};
pub use pauses::Pauses;
pub use plan::{CameraPlan, GatewayLine, RigPlan, Settings, SiteSpec, Timeouts};
pub use process::{Process, programs};
pub use rtsp::RtspServer;
pub use runner::Runner;
pub use site::Site;
pub use store::{
    BucketKind, Replica, SpreadStore, StandaloneStore, StoreKind, StoreReader, StoredObject, StoredVersion,
    TestStore, Weather,
};
pub use switch::Switches;
pub use wait::{eventually, wait_until};
pub use wired::WiredWan;

/// Small, since all sites and the hub may share a small disk.
const FREE_LOW_MB: u64 = 12;

pub struct Rig<N: Network = Cables> {
    pub sites: Vec<Site<N::Line>>,
    /// The nodes, which all vote. The first has the issuing authority.
    pub hubs: Vec<Daemon>,
    /// That of the first node.
    pub vault: PathBuf,
    /// The address of the first node's HTTP API.
    pub hub_http: String,
    /// Environment variables of daemons that the rig starts from now on, as `NAME=value`.
    pub environment: Vec<String>,
    installer: Installer,
    pub network: N,
}

impl<N: Network> Rig<N> {
    /// Makes the recovery key, and writes its fingerprint into every node's configuration. Returns that line.
    pub fn name_recovery_key(&self) -> anyhow::Result<String> {
        let line = encryption::make_recovery_key(self.dir())?;
        self.hubs.iter().try_for_each(|node| {
            node.change(|text| text.replace("\n[encryption]\n", &format!("\n[encryption]\n{line}\n")))
        })?;
        Ok(line)
    }

    /// Configures all daemons for [`Self::start_encrypted`].
    pub fn encrypt_sites(&self) -> anyhow::Result<()> {
        let line = self.name_recovery_key()?;
        self.sites.iter().try_for_each(|site| site.encrypt(&line))
    }

    /// Creates an installation in `dir`, which must not have one yet. Starts nothing.
    pub fn on(network: N, dir: &Path, plan: RigPlan) -> anyhow::Result<Self> {
        let count = plan.nodes;
        let mut installer = Installer::new(dir, plan)?;
        let places = installer.lay_sites(&network)?;
        let hubs = (0..count).map(|index| installer.node(&network, index, count));
        let hubs = hubs.collect::<anyhow::Result<Vec<_>>>()?;
        let sites = installer.sites(&network, places)?;
        let first = hubs.first().context("a hub has a node")?;
        let (vault, hub_http) = (first.store.clone(), first.http().to_string());
        Ok(Self { sites, hubs, vault, hub_http, environment: Vec::new(), installer, network })
    }

    /// Installs another node. It is neither started, nor a member yet, nor in `hubs`.
    pub fn install_next_node(&self) -> anyhow::Result<Daemon> {
        self.installer.node(&self.network, self.hubs.len(), self.hubs.len() + 1)
    }

    /// Removes a node that is dead and wiped from the hub, and adds it again under a new id.
    pub fn replace_node(&self, node: usize) -> anyhow::Result<()> {
        let address = self.network.node_address(node).context("a node of several has an address")?;
        self.hubs[node].rejoin(self.hubs.iter(), address.into(), &self.environment)
    }

    /// Starts all nodes, and waits until they listen.
    pub fn start_hub(&self) -> anyhow::Result<()> {
        self.hubs.iter().try_for_each(|node| node.start_with(&self.environment))
    }

    /// Starts a site's cameras and waits until they answer.
    pub fn start_cameras(&self, site: usize) -> anyhow::Result<()> {
        let site = &self.sites[site];
        site.camera_server.start(&site.cameras, &site.camera_logs, self.installer.plan.timeouts.start)
    }

    /// Starts a site's agent and waits until it records and answers.
    pub fn start_agent(&self, site: usize) -> anyhow::Result<()> {
        self.sites[site].start_with(&self.environment)
    }

    /// Lets a site's gateway join and starts it, if the site has one.
    pub fn start_gateway(&self, site: usize) -> anyhow::Result<()> {
        let Site { id, gateway: Some(gateway), .. } = &self.sites[site] else { return Ok(()) };
        self.hubs[0].ask(|client| gateway.join(&client, id))?;
        gateway.start()
    }

    pub fn start(&self) -> anyhow::Result<()> {
        if encryption::is_for_all_rigs() { self.start_encrypted() } else { self.start_as_configured() }
    }

    /// Every site encrypts from its first frame on, and its address is confirmed.
    pub fn start_encrypted(&self) -> anyhow::Result<()> {
        self.encrypt_sites()?;
        self.start_as_configured()?;
        self.hubs[0].init_encryption(self.dir())?;
        self.hubs[0].confirm_addresses(self.sites.len())
    }

    fn start_as_configured(&self) -> anyhow::Result<()> {
        self.start_hub()?;
        for site in 0..self.sites.len() {
            if self.installer.plan.cameras_of(site) == site {
                self.start_cameras(site)?;
            }
            self.start_agent(site)?;
        }
        (0..self.sites.len()).try_for_each(|site| self.start_gateway(site))
    }

    /// The agents stop first, so that their last segments still reach the hub.
    pub fn stop_daemons(&self) -> anyhow::Result<()> {
        self.daemons().try_for_each(|daemon| daemon.stop_if_running())
    }

    /// The agents, then the nodes.
    pub fn daemons(&self) -> impl Iterator<Item = &Daemon> {
        self.sites.iter().map(|site| &site.agent).chain(&self.hubs)
    }

    /// A node that reports itself as the leader.
    pub fn leader(&self) -> anyhow::Result<usize> {
        let leads = |node: &Daemon| {
            node.get("/control").is_ok_and(|control| control["log"]["leadership"]["own_term"].is_number())
        };
        self.hubs.iter().position(leads).context("no node leads")
    }

    pub fn node_named(&self, name: &str) -> anyhow::Result<usize> {
        self.hubs.iter().position(|node| node.name == name).with_context(|| format!("{name} is no node here"))
    }

    /// The node that a site uploads to, according to the first running node.
    pub fn keeper(&self, site: usize) -> anyhow::Result<usize> {
        let node = self.hubs.iter().find(|node| node.is_running()).context("no node runs")?;
        let (control, id) = (node.get("/control")?, self.sites[site].id.as_str());
        let member = &control["log"]["members"][control["sites"][id]["vault"].to_string()]["member"];
        self.node_named(member["name"].as_str().with_context(|| format!("no node keeps {id}"))?)
    }

    /// A node's report of who has authority over a site, and why.
    pub fn why(&self, node: usize, site: usize) -> anyhow::Result<Value> {
        self.hubs[node].get(&format!("/sites/{}/why", self.sites[site].id))
    }

    /// Where a node keeps its control log.
    pub fn control_dir(&self, node: usize) -> PathBuf {
        self.hubs[node].store.with_file_name("control")
    }

    pub fn gateway(&self, site: usize) -> anyhow::Result<&Gateway> {
        self.sites[site].gateway.as_ref().context("the site has no gateway")
    }

    pub fn kill_agent(&self, site: usize) -> anyhow::Result<()> {
        self.sites[site].kill().map(drop)
    }

    pub fn kill_cameras(&self, site: usize) -> anyhow::Result<()> {
        self.sites[site].camera_server.kill().map(drop)
    }

    /// Makes a site's agent reload its configuration.
    pub fn reload_agent(&self, site: usize) -> anyhow::Result<()> {
        self.sites[site].signal("HUP")
    }

    /// Stops a site's agent with SIGTERM and waits for its exit.
    pub fn stop_agent(&self, site: usize) -> anyhow::Result<()> {
        self.sites[site].stop().map(drop)
    }

    pub fn agent_process_id(&self, site: usize) -> anyhow::Result<u32> {
        self.sites[site].process_id()
    }

    /// The certificate of the installation's authority.
    pub fn authority(&self) -> PathBuf {
        authority(self.dir())
    }

    pub fn dir(&self) -> &Path {
        &self.installer.dir
    }

    /// Prints the last lines of every log, for debugging a failure.
    pub fn print_logs(&self) {
        eprintln!("everything is kept in {}", self.dir().display());
        let logs = std::fs::read_dir(self.dir().join("logs")).into_iter().flatten().flatten();
        for log in logs.map(|log| log.path()) {
            let text = std::fs::read_to_string(&log).unwrap_or_default();
            let lines: Vec<_> = text.lines().collect();
            eprintln!("--- the end of {}", log.display());
            lines.iter().skip(lines.len().saturating_sub(25)).for_each(|line| eprintln!("{line}"));
        }
    }
}

/// With every API within reach of this process. "The hub" is its first node.
impl Rig {
    /// With one node.
    pub fn new(dir: &Path, sites: &[SiteSpec], settings: &Settings) -> anyhow::Result<Self> {
        Self::with_plan(dir, RigPlan::new(1, sites.to_vec(), settings.clone()))
    }

    pub fn with_plan(dir: &Path, plan: RigPlan) -> anyhow::Result<Self> {
        Self::on(
            Cables::new(u8::try_from(plan.nodes)?)?,
            dir,
            RigPlan { free_low_mb: Some(FREE_LOW_MB), ..plan },
        )
    }

    pub fn kill_hub(&self) -> anyhow::Result<()> {
        self.hubs[0].kill().map(drop)
    }

    /// Stops the hub with SIGTERM and waits for its exit.
    pub fn stop_hub(&self) -> anyhow::Result<()> {
        self.hubs[0].stop().map(drop)
    }

    /// Stops everything.
    pub fn stop(&self) -> anyhow::Result<()> {
        // Before the agents stop, or standbys would take over in the meantime.
        if self.hubs[0].is_running() {
            self.log_hub_answers()?;
        }
        self.stop_daemons()?;
        for site in &self.sites {
            site.gateway.iter().try_for_each(|gateway| gateway.stop_if_running())?;
            site.camera_server.stop_if_running()?;
        }
        Ok(())
    }

    /// Writes the hub's state beside the logs, where tests search it for secrets. Errors are answers too.
    fn log_hub_answers(&self) -> std::io::Result<()> {
        let paths = ["/status", "/control/export", "/cameras", "/gaps", "/audit"];
        let answers = paths.map(|path| anyhow::Ok(self.hub()?.get(path)?.to_string()));
        let answers = answers.into_iter().chain([self.hub().and_then(|hub| hub.metrics())]);
        let lines: Vec<_> =
            answers.map(|answer| answer.unwrap_or_else(|error| format!("{error:#}"))).collect();
        std::fs::write(self.dir().join("logs/hub-answers.log"), lines.join("\n"))
    }

    /// An HTTP client for the hub.
    pub fn hub(&self) -> anyhow::Result<Client> {
        self.hubs[0].client()
    }

    /// An HTTP client for a site.
    pub fn site(&self, site: usize) -> anyhow::Result<Client> {
        self.sites[site].client()
    }

    /// The address of a site's HTTP API.
    pub fn site_http(&self, site: usize) -> String {
        self.sites[site].url()
    }

    pub fn hub_config(&self) -> &Path {
        &self.hubs[0].config
    }

    pub fn hub_log(&self) -> PathBuf {
        self.hubs[0].log.clone()
    }
}
