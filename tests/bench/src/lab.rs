//! A rig on an emulated WAN, and waits for the stages of a failover. Threads may share it, one for each site.

use std::ops::Deref;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context;
use serde::Serialize;
use testbed::rig::{
    CameraPlan, EmulatedWan, GatewayLine, Rig, RigPlan, Settings, SiteSpec, Timeouts, wait_until,
};
use wire::{SiteId, UnixMicros};

/// The limit of every wait.
pub(crate) const PATIENCE: Duration = Duration::from_secs(90);
/// `failback.stable_min_s`: short, so that the next failover can come.
const FAILBACK_S: u64 = 3;

/// How the hub reaches the cameras.
#[derive(clap::ValueEnum, Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum CameraAccess {
    /// Each site has a network of its own, to which the hub has a route
    Route,
    /// All sites use 192.168.1.0/24 and have a camera gateway
    Gateway,
}

pub(crate) struct LabOptions {
    pub(crate) voters: usize,
    pub(crate) sites: u8,
    pub(crate) rtt: Duration,
    pub(crate) through: CameraAccess,
    pub(crate) site: SiteOptions,
}

#[derive(Clone)]
pub(crate) struct SiteOptions {
    pub(crate) tier: &'static str,
    pub(crate) cameras: Vec<CameraPlan>,
    /// See [`RigPlan::copies`].
    pub(crate) copies: usize,
}

pub(crate) struct Lab {
    rig: Rig<EmulatedWan>,
    site: SiteOptions,
    dir: tempfile::TempDir,
}

impl Deref for Lab {
    type Target = Rig<EmulatedWan>;

    fn deref(&self) -> &Self::Target {
        &self.rig
    }
}

impl Lab {
    pub(crate) fn new(options: &LabOptions) -> anyhow::Result<Self> {
        let dir = tempfile::Builder::new().prefix("holdfast-lab-").tempdir().context("make a folder")?;
        let site = options.site.clone();
        let gateway = (options.through == CameraAccess::Gateway).then_some(GatewayLine::Wan);
        let spec = |number| {
            Ok(SiteSpec {
                gateway,
                ..SiteSpec::new(SiteId::new(format!("shop-{number}"))?, site.cameras.clone())
            })
        };
        let sites = (1..=options.sites).map(spec).collect::<anyhow::Result<_>>()?;
        let settings = Settings { failback_s: FAILBACK_S, tier: site.tier, ..Settings::default() };
        let plan = RigPlan {
            timeouts: Timeouts { start: PATIENCE, silence: PATIENCE },
            copies: site.copies,
            ..RigPlan::new(options.voters, sites, settings)
        };
        Ok(Self { rig: Rig::on(EmulatedWan::new(options.rtt)?, dir.path(), plan)?, site, dir })
    }

    /// Starts everything, site by site, and waits until all sites are protected.
    pub(crate) fn start(&self) -> anyhow::Result<()> {
        self.start_hub()?;
        for site in 0..self.sites.len() {
            self.start_cameras(site)?;
            self.start_agent(site)?;
            self.start_gateway(site)?;
        }
        (0..self.sites.len()).try_for_each(|site| self.await_home(site))
    }

    /// Keeps logs and archives, and returns their folder.
    pub(crate) fn keep(&mut self) -> PathBuf {
        self.dir.disable_cleanup(true);
        self.dir.path().to_owned()
    }

    pub(crate) fn first_running_node(&self) -> anyhow::Result<usize> {
        self.hubs.iter().position(|node| node.is_running()).context("no hub node runs")
    }

    /// Waits until a site has authority, and every camera is protected and recorded.
    pub(crate) fn await_home(&self, site: usize) -> anyhow::Result<()> {
        let ready = if self.site.tier == "hot" { "Recorded" } else { "Protected" };
        let is_home = || {
            // Only the leader reports the verdict, and only the standby's node the protection.
            let (mut is_well, mut is_protected) = (false, false);
            for node in 0..self.hubs.len() {
                let why = self.why(node, site).unwrap_or_default();
                if why["known"]["life"] != "Home" {
                    return Ok(false);
                }
                let protection = why["protection"].as_object().into_iter().flatten();
                is_protected |= protection.filter(|(_, how)| *how == ready).count() == self.camera_count();
                is_well |= why["verdict"]["telling"]["line"] == "Well";
            }
            Ok(is_well && is_protected && self.is_recording(site)?)
        };
        let what = format!("{} is at home, recorded and protected", self.sites[site].id);
        wait_until(&what, PATIENCE, is_home).map(drop)
    }

    /// Waits until a site records all cameras and the hub has caught up.
    pub(crate) fn await_recording(&self, site: usize) -> anyhow::Result<()> {
        wait_until("the site records", PATIENCE, || self.is_recording(site)).map(drop)
    }

    fn is_recording(&self, site: usize) -> anyhow::Result<bool> {
        let status = self.sites[site].get("/status")?;
        let streams = status["streams"].as_object().into_iter().flatten();
        let recording = streams.filter(|(_, stream)| stream["state"] == "recording").count();
        Ok(status["uplink"]["connected"] == true
            && status["uplink"]["unacked"] == 0
            && recording == self.camera_count())
    }

    /// Waits until a standby has recorded `seconds` of each camera of a site since `from`, not counting copies.
    pub(crate) fn await_standby(&self, site: usize, from: UnixMicros, seconds: f64) -> anyhow::Result<()> {
        let has_enough =
            |camera: &CameraPlan| self.standby_s(site, &camera.id, from).is_ok_and(|has| has >= seconds);
        wait_until("the standby records", PATIENCE, || Ok(self.site.cameras.iter().all(has_enough))).map(drop)
    }

    fn standby_s(&self, site: usize, camera: &str, from: UnixMicros) -> anyhow::Result<f64> {
        let why = self.why(self.first_running_node()?, site)?;
        let mut stages = why["known"]["life"].as_object().into_iter().flatten();
        let host =
            stages.find_map(|(_, stage)| stage["host"].as_str()).context("no standby has authority")?;
        let (id, to) = (&self.sites[site].id, wire::clock::wall());
        let path = format!("/sites/{id}/cameras/{camera}/coverage?from={}&to={}", from.0, to.0);
        Ok(self.hubs[self.node_named(host)?].get(&path)?["recorded_s"].as_f64().unwrap_or(0.0))
    }

    fn camera_count(&self) -> usize {
        self.site.cameras.len() + self.site.copies
    }
}
