//! Holdfast as a contender: a hub, and an agent with a backlog and live cameras, run as their packages would run them.
//!
//! A first run with empty archives measures the cameras' baseline lag. The second run adds the backlog.

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use anyhow::Context;
use ops::init::{HubPlan, SitePlan};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use testbed::rig::{
    CameraPlan, CameraServer, Daemon, Installed, Place, Role, Timeouts, authority, install_node,
    install_site, wait_until,
};
use wire::{SiteId, UnixMicros};

use super::case::Times;
use super::line::{self, HUB, Line};
use super::watch::{ContenderSamples, watch};

const HUB_PORT: u16 = 7443;
const HUB_HTTP_PORT: u16 = 8080;
const SITE_HTTP_PORT: u16 = 8081;
const CAMERAS: [&str; 2] = ["till-1", "door-1"];
/// Small, since the line is what is measured.
const CAMERA: &str = "codec=h264,size=320x180,kbit=300";
const START: Duration = Duration::from_secs(20);

/// From the arrival of a frame at the agent until its fragment is durable at the hub.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Lag {
    pub(crate) p50: u64,
    pub(crate) p99: u64,
    pub(crate) max: u64,
    /// Fragments measured.
    pub(crate) count: u64,
}

/// Measurements of an agent that is catching up.
pub(crate) struct AgentMeasurements {
    pub(crate) watched: ContenderSamples,
    pub(crate) idle_lag: Lag,
    pub(crate) lag: Lag,
    /// The agent's final uplink status.
    pub(crate) uplink: Value,
}

/// A hub and a site that are installed once, and run on many lines with ever new vaults and archives.
pub(crate) struct Installation {
    dir: PathBuf,
    site: SiteId,
    hub_config: PathBuf,
    pub(crate) site_config: PathBuf,
    congestion: Option<String>,
}

impl Installation {
    pub(crate) fn make(dir: &Path, site: &SiteId, congestion: Option<String>) -> anyhow::Result<Self> {
        let hub = HubPlan {
            listen: Some(format!("0.0.0.0:{HUB_PORT}")),
            http_listen: Some(format!("127.0.0.1:{HUB_HTTP_PORT}")),
            ..HubPlan::new("hub-1")
        };
        let planned = SitePlan {
            hub_address: Some(format!("{HUB}:{HUB_PORT}").parse().context("hub address")?),
            http_listen: Some(format!("127.0.0.1:{SITE_HTTP_PORT}")),
            cameras: cameras().map(|camera| camera.planned(Ipv4Addr::LOCALHOST)).into(),
            ..SitePlan::new(site.clone())
        };
        let (hub_config, site_config) = (install_node(dir, hub)?, install_site(dir, planned)?);
        Ok(Self { dir: dir.to_owned(), site: site.clone(), hub_config, site_config, congestion })
    }

    /// Lets the agent catch up with `archive` over a line.
    pub(crate) fn run(
        &self,
        line: &Line,
        times: &Times,
        archive: &Path,
    ) -> anyhow::Result<AgentMeasurements> {
        let cameras = self.start_cameras(line)?;
        let idle_lag = {
            let scratch = self.scratch()?;
            let daemons = self.start_daemons(line, &scratch.path().join("archive"), scratch.path())?;
            daemons.await_live()?;
            std::thread::sleep(times.idle);
            daemons.lag()?
        };
        let scratch = self.scratch()?;
        let daemons = self.start_daemons(line, archive, scratch.path())?;
        let running = [
            ("hub", daemons.hub.process_id()?),
            ("agent", daemons.agent.process_id()?),
            ("cameras", cameras.process_id()?),
        ];
        let watched = watch(line, times, &running, || daemons.durable_bytes())?;
        let uplink = daemons.uplink()?;
        Ok(AgentMeasurements { watched, idle_lag, lag: lag(&uplink)?, uplink })
    }

    /// A fresh vault directory for each run, so that everything has to be sent.
    pub(crate) fn scratch(&self) -> anyhow::Result<tempfile::TempDir> {
        tempfile::Builder::new().prefix("vault-").tempdir_in(&self.dir).context("make a folder")
    }

    pub(crate) fn start_cameras(&self, line: &Line) -> anyhow::Result<CameraServer> {
        let server =
            CameraServer::new(line::name(&line.site), Ipv4Addr::LOCALHOST, self.dir.join("cameras.log"));
        server.start(&cameras(), &self.dir.join("cameras"), START)?;
        Ok(server)
    }

    pub(crate) fn start_daemons(
        &self,
        line: &Line,
        archive: &Path,
        scratch: &Path,
    ) -> anyhow::Result<Daemons> {
        static RUNS: AtomicU32 = AtomicU32::new(0);
        let run = RUNS.fetch_add(1, Ordering::Relaxed);
        let daemon = |role, name: &str, config: &Path, store: &Path, place| {
            let (log, authority) = (self.dir.join(format!("{name}-{run}.log")), authority(&self.dir));
            let installed = Installed {
                role,
                name: name.to_owned(),
                config: config.to_owned(),
                store: store.to_owned(),
                log,
                authority,
            };
            Daemon::new(installed, place, Timeouts::default())
        };
        let place = Place::new(Some(line::name(&line.hub)), HUB, HUB_HTTP_PORT);
        let hub = daemon(Role::Node, "hub", &self.hub_config, &scratch.join("vault"), place);
        // The environment overrides the configuration file.
        hub.start_with(&[
            format!("HOLDFAST__VAULT__DIR={}", hub.store.display()),
            format!("HOLDFAST__CONTROL__DIR={}", scratch.join("control").display()),
        ])?;
        let place = Place::new(Some(line::name(&line.site)), line::SITE, SITE_HTTP_PORT);
        let agent = daemon(Role::Agent, "agent", &self.site_config, archive, place);
        let mut settings = vec![format!("HOLDFAST__ARCHIVE__DIR={}", archive.display())];
        settings.extend(self.congestion.iter().map(|name| format!("HOLDFAST__UPLINK__CONGESTION={name}")));
        agent.start_with(&settings)?;
        Ok(Daemons { agent, hub, site: self.site.clone() })
    }
}

fn cameras() -> [CameraPlan; 2] {
    CAMERAS.map(|id| CameraPlan::new(id, CAMERA))
}

/// A running hub and agent, killed on drop.
pub(crate) struct Daemons {
    agent: Daemon,
    hub: Daemon,
    site: SiteId,
}

impl Daemons {
    fn uplink(&self) -> anyhow::Result<Value> {
        Ok(self.agent.get("/status")?["uplink"].take())
    }

    /// A number from the agent's uplink status.
    pub(crate) fn uplink_figure(&self, key: &str) -> anyhow::Result<u64> {
        self.uplink()?[key].as_u64().with_context(|| format!("the agent's status has no uplink.{key}"))
    }

    /// Stops the agent, then the hub. Returns the bytes that the hub had received.
    pub(crate) fn stop(self) -> anyhow::Result<u64> {
        self.agent.stop()?;
        let status = self.hub.get("/status")?;
        self.hub.stop()?;
        Ok(status["sites"][self.site.as_str()]["bytes_in"].as_u64().unwrap_or(0))
    }

    fn lag(&self) -> anyhow::Result<Lag> {
        lag(&self.uplink()?)
    }

    /// Waits until the hub has parts of every camera.
    fn await_live(&self) -> anyhow::Result<()> {
        let live = || Ok(self.lag().unwrap_or_default().count >= CAMERAS.len() as u64);
        wait_until("the cameras are live at the hub", START, live).map(drop)
    }

    /// The end of the first camera's footage at the hub, if there is any in the last minute.
    pub(crate) fn newest_at_hub(&self) -> anyhow::Result<Option<UnixMicros>> {
        let (now, camera) = (wire::clock::wall(), CAMERAS[0]);
        let from = now - Duration::from_secs(60);
        let path = format!("/sites/{}/cameras/{camera}/coverage?from={}&to={}", self.site, from.0, now.0);
        let coverage = self.hub.get(&path)?;
        let here = |span: &&Value| span["state"] == "recorded" || span["state"] == "tail";
        let spans = coverage["spans"].as_array().context("coverage has spans")?;
        Ok(spans.iter().rev().find(here).and_then(|span| span["to_us"].as_i64()).map(UnixMicros))
    }

    /// Parts are counted when they are synced in the journal.
    pub(crate) fn durable_bytes(&self) -> anyhow::Result<u64> {
        let status = self.hub.get("/status")?;
        let site = &status["sites"][self.site.as_str()];
        Ok(site["bytes_in"].as_u64().unwrap_or(0)) // absent until the site has connected
    }
}

fn lag(uplink: &Value) -> anyhow::Result<Lag> {
    serde_json::from_value(uplink["live_lag_since_start_ms"].clone()).context("read the agent's lag")
}
