//! A site's recorder, cameras and gateway.

use std::path::{Path, PathBuf};

use anyhow::Context;
use ops::client::Client;
use ops::init::{self, InstallationPlan, PlannedCamera, SitePlan};
use testbed::rig::{CameraPlan, Gateway, GatewayLine, Process, programs, wait_until};
use wan::netns::Netns;
use wire::{SiteId, UnixMicros};

use super::hub::{self, LabHub, PATIENCE};
use super::network::{CameraAccess, SiteNetwork};

const HTTP: &str = "127.0.0.1:8090";

#[derive(Clone)]
pub(crate) struct SiteOptions {
    pub(crate) tier: &'static str,
    pub(crate) cameras: Vec<CameraPlan>,
    /// Further cameras in the recorder's configuration. Each is a session with the first camera, which saves encoders.
    pub(crate) copies: usize,
}

pub(crate) struct LabSite {
    pub(crate) id: SiteId,
    pub(crate) archive: PathBuf,
    pub(crate) camera_logs: PathBuf,
    pub(crate) gateway: Option<Gateway>,
    options: SiteOptions,
    dir: PathBuf,
    config: PathBuf,
    cameras: Option<Process>,
    agent: Option<Process>,
    pub(crate) network: SiteNetwork,
}

impl LabSite {
    pub(crate) const CAMERA_PORT: u16 = 8554;

    pub(super) fn new(lab: &Path, network: SiteNetwork, options: SiteOptions) -> anyhow::Result<Self> {
        let (id, lan, hub) = (network.site.clone(), &network.lan, hub::address(0));
        let dir = lab.join(id.as_str());
        let (archive, camera_logs) = (dir.join("archive"), dir.join("cameras"));
        std::fs::create_dir_all(&dir)?;
        let url = |camera: &CameraPlan| {
            format!("rtsp://{}:{}/{}", lan.cameras.address, Self::CAMERA_PORT, camera.id)
        };
        let cameras = options.cameras.iter().map(|camera| PlannedCamera::new(&camera.id, url(camera)));
        let copy = |number| PlannedCamera::new(format!("copy-{number}"), url(&options.cameras[0]));
        let mut plan = InstallationPlan::new(lab.join("installation"));
        plan.hub = None;
        plan.sites.push(SitePlan {
            hub_address: Some(hub.parse().context("hub address")?),
            http_listen: Some(HTTP.to_owned()),
            tier: Some(options.tier.to_owned()),
            archive_dir: Some(archive.display().to_string()),
            cameras: cameras.chain((1..=options.copies).map(copy)).collect(),
            ..SitePlan::new(id.clone())
        });
        let config = init::init(&plan)?.sites.into_iter().next().context("the plan has a site")?.1;
        let gateway =
            || Gateway::new(&dir.join("gateway"), dir.join("gateway.log"), lan, &hub, GatewayLine::Wan);
        let gateway = (network.through == CameraAccess::Gateway).then(gateway).transpose()?;
        Ok(Self {
            id,
            archive,
            camera_logs,
            gateway,
            options,
            dir,
            config,
            cameras: None,
            agent: None,
            network,
        })
    }

    pub(super) fn start(&mut self, hub: &LabHub) -> anyhow::Result<()> {
        let host = &self.network.lan.cameras;
        let (address, log) = (host.address.to_string(), self.dir.join("cameras.log"));
        let command =
            programs::cameras(&address, Self::CAMERA_PORT, &self.camera_logs, &self.options.cameras)?;
        let cameras = Process::start("camera server", &command, Some(&host.namespace), &log)?;
        self.cameras.insert(cameras).await_line("ready", PATIENCE)?;
        self.start_agent()?;
        let (id, Some(gateway)) = (&self.id, &mut self.gateway) else { return Ok(()) };
        // The first node has the issuing authority.
        hub.with_client(0, move |client| gateway.join(&client, id).map(|()| gateway))??.start()
    }

    /// The agent is killed when the calling thread ends.
    pub(crate) fn start_agent(&mut self) -> anyhow::Result<()> {
        let (command, log) = (programs::daemon("site-agent", &self.config)?, self.dir.join("agent.log"));
        let agent = Process::start("site-agent", &command, Some(&self.network.lan.recorder.namespace), &log)?;
        self.agent.insert(agent).await_line("serving HTTP", PATIENCE).map(drop)
    }

    /// Sends SIGKILL and returns the time. Its machine stays up.
    pub(crate) fn kill_agent(&mut self) -> anyhow::Result<UnixMicros> {
        let at = wire::clock::wall();
        self.agent.take().context("the agent isn't running")?.kill().map(|()| at)
    }

    /// Sends SIGTERM, waits for the exit, and returns the time of the signal.
    pub(crate) fn stop_agent(&mut self) -> anyhow::Result<UnixMicros> {
        let at = wire::clock::wall();
        self.agent.take().context("the agent isn't running")?.stop().map(|()| at)
    }

    /// Waits until the site has authority, and every camera is protected and recorded.
    pub(crate) fn await_home(&self, hub: &LabHub) -> anyhow::Result<()> {
        let ready = if self.options.tier == "hot" { "Recorded" } else { "Protected" };
        let is_home = || {
            // Only the leader reports the verdict, and only the standby's node the protection.
            let (mut is_well, mut is_protected) = (false, false);
            for node in hub.nodes() {
                let why = hub.why(node, &self.id).unwrap_or_default();
                if why["known"]["life"] != "Home" {
                    return Ok(false);
                }
                let protection = why["protection"].as_object().into_iter().flatten();
                is_protected |= protection.filter(|(_, how)| *how == ready).count() == self.camera_count();
                is_well |= why["verdict"]["telling"]["line"] == "Well";
            }
            Ok(is_well && is_protected && self.is_recording()?)
        };
        wait_until(&format!("{} is at home, recorded and protected", self.id), PATIENCE, is_home).map(drop)
    }

    /// Waits until the site records all cameras and the hub has caught up.
    pub(crate) fn await_recording(&self) -> anyhow::Result<()> {
        wait_until("the site records", PATIENCE, || self.is_recording()).map(drop)
    }

    fn is_recording(&self) -> anyhow::Result<bool> {
        let client = Client::open(&format!("http://{HTTP}"), &self.archive.join("http-token"), PATIENCE)?;
        let status =
            Netns::from(self.network.lan.recorder.namespace.as_str()).inside(|| client.get("/status"))??;
        let streams = status["streams"].as_object().into_iter().flatten();
        let recording = streams.filter(|(_, stream)| stream["state"] == "recording").count();
        Ok(status["uplink"]["connected"] == true
            && status["uplink"]["unacked"] == 0
            && recording == self.camera_count())
    }

    /// Waits until a standby has recorded `seconds` of each camera since `from`, not counting copies.
    pub(crate) fn await_standby(&self, hub: &LabHub, from: UnixMicros, seconds: f64) -> anyhow::Result<()> {
        let has_enough =
            |camera: &CameraPlan| self.standby_s(hub, &camera.id, from).is_ok_and(|has| has >= seconds);
        wait_until("the standby records", PATIENCE, || Ok(self.options.cameras.iter().all(has_enough)))
            .map(drop)
    }

    fn standby_s(&self, hub: &LabHub, camera: &str, from: UnixMicros) -> anyhow::Result<f64> {
        let why = hub.why(hub.first_running_node()?, &self.id)?;
        let mut stages = why["known"]["life"].as_object().into_iter().flatten();
        let node = stages.find_map(|(_, stage)| hub.node_named(stage["host"].as_str()?));
        let to = wire::clock::wall();
        let path = format!("/sites/{}/cameras/{camera}/coverage?from={}&to={}", self.id, from.0, to.0);
        Ok(hub.get(node.context("no standby has authority")?, &path)?["recorded_s"].as_f64().unwrap_or(0.0))
    }

    fn camera_count(&self) -> usize {
        self.options.cameras.len() + self.options.copies
    }
}
