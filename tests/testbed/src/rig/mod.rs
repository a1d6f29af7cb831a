//! A complete installation on one machine, for the demo and the end-to-end tests: a hub in this network
//! namespace, and each site with its RTSP cameras in its own namespace behind a virtual cable. For a site
//! with a gateway, that namespace is the router of a [`Lan`].
//!
//! Its processes end with it, also if it is killed. Namespaces left by a killed run are removed by the next.

mod gateway;
mod lan;
mod net;
mod plan;
mod process;
mod wait;

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use ops::client::Client;
use ops::init::{self, HubPlan, InstallationPlan, SitePlan};
use recorder::camera::AddressRange;
use service::config::Secret;
use wire::SiteId;
use wire::discover::HubAddress;

pub use gateway::Gateway;
pub use lan::{COMMON_SUBNET, Lan, LanHost};
use net::SITE_HTTP_PORT;
pub use net::{Cable, ip};
pub use plan::{CameraPlan, GatewayLine, Settings, SiteSpec};
pub use process::{Process, programs};
pub use wait::wait_until;

/// The timeout of HTTP requests.
const SILENCE: Duration = Duration::from_secs(10);
/// How long a daemon may take to start.
const START: Duration = Duration::from_secs(20);
/// Log lines that show that a hub accepts sites, and that an agent records and serves HTTP.
const HUB_IS_THERE: &str = "listening";
const AGENT_IS_THERE: &str = "serving HTTP";
/// Small values, since all sites and the hub may share a small disk.
const FREE_LOW_MB: u64 = 12;
const CAMERA_PORT: u16 = 8554;
/// The ONVIF port of cameras whose `spec` has `onvif`.
const ONVIF_PORT: u16 = CAMERA_PORT + 1;
const TLS_PORT: u16 = CAMERA_PORT + 2;

/// One site, running or not.
pub struct Site {
    pub id: SiteId,
    pub cameras: Vec<CameraPlan>,
    /// Its WAN link and network namespace.
    pub cable: Cable,
    /// Only a site with a gateway has one.
    pub lan: Option<Lan>,
    /// The gateway's own line.
    pub lte: Option<Cable>,
    pub archive: PathBuf,
    /// Where its cameras log what they send.
    pub camera_logs: PathBuf,
    /// Its configuration file, in the folder with its certificate and key.
    pub config: PathBuf,
    log: PathBuf,
    camera_server: Option<Process>,
    agent: Option<Process>,
    gateway: Option<Gateway>,
}

impl Site {
    fn add_gateway(&mut self, line: GatewayLine, block: &net::Block, index: usize) -> anyhow::Result<()> {
        let lan = self.lan.as_ref().context("a site with a gateway has a LAN")?;
        if line == GatewayLine::Lte {
            self.lte = Some(Cable::lay_second(&lan.gateway.namespace, block, index)?);
        }
        let hub = format!("{}:{}", self.lte.as_ref().unwrap_or(&self.cable).hub_address, block.ports()[0]);
        let log = self.log.with_file_name(format!("{}-gateway.log", self.id));
        self.gateway = Some(Gateway::new(&self.config.with_file_name("gateway"), log, lan, &hub, line)?);
        // The recorder's certificate names the router, which forwards the port.
        let [outside, inside] =
            [self.cable.site_address, lan.recorder.address].map(|ip| format!("{ip}:{SITE_HTTP_PORT}"));
        Ok(std::fs::write(&self.config, std::fs::read_to_string(&self.config)?.replace(&outside, &inside))?)
    }
}

pub struct Rig {
    dir: PathBuf,
    pub sites: Vec<Site>,
    pub vault: PathBuf,
    /// The address of the hub's HTTP API.
    pub hub_http: String,
    hub_config: PathBuf,
    hub: Option<Process>,
    /// Environment variables of daemons started from now on, as `NAME=value`.
    pub environment: Vec<String>,
    _block: net::Block,
}

impl Rig {
    /// Creates an installation in `dir`, which must not have one yet. Starts nothing.
    pub fn new(dir: &Path, sites: &[SiteSpec], settings: &Settings) -> anyhow::Result<Self> {
        net::sweep();
        let block = net::Block::take()?;
        let [hub_port, http_port] = block.ports();
        let hub_http = format!("127.0.0.1:{http_port}");
        let vault = dir.join("vault");
        let mut plan = InstallationPlan::new(dir.join("installation"));
        let mut hub = HubPlan::new("hub-1");
        hub.listen = Some(format!("0.0.0.0:{hub_port}"));
        hub.http_listen = Some(hub_http.clone());
        hub.vault_dir = Some(path_text(&vault)?);
        hub.control_dir = Some(path_text(&dir.join("control"))?);
        hub.stable_min_s = Some(settings.failback_s);
        let mut made = Vec::new();
        for (index, spec) in sites.iter().enumerate() {
            let cable = Cable::lay(&block, index)?;
            let lan = spec.gateway.map(|_| Lan::behind(&cable.namespace, COMMON_SUBNET)).transpose()?;
            let cameras_at = lan.as_ref().map_or(cable.site_address, |lan| lan.cameras.address);
            if lan.is_none() {
                hub.cameras.push((spec.id.clone(), AddressRange::single(cameras_at.into())));
            }
            let archive = dir.join("sites").join(spec.id.as_str());
            let mut site = SitePlan::new(spec.id.clone());
            site.hub_address = Some(
                format!("{}:{hub_port}", cable.hub_address).parse::<HubAddress>().context("hub address")?,
            );
            site.archive_dir = Some(path_text(&archive)?);
            site.segment_s = Some(settings.segment_s);
            site.fragment_ms = Some(settings.fragment_ms);
            site.free_low_mb = Some(FREE_LOW_MB);
            site.tier = Some(settings.tier.to_owned());
            site.http_listen = Some(format!("{}:{SITE_HTTP_PORT}", cable.site_address));
            site.cameras = spec.cameras.iter().map(|camera| camera_plan(camera, cameras_at)).collect();
            plan.sites.push(site);
            made.push((spec.clone(), cable, lan, archive));
        }
        plan.hub = Some(hub);
        let installed = init::init(&plan)?;
        let logs = dir.join("logs");
        std::fs::create_dir_all(&logs).context("make log folder")?;
        let mut sites = Vec::new();
        for ((spec, cable, lan, archive), (_, config)) in made.into_iter().zip(installed.sites) {
            let mut site = Site {
                log: logs.join(format!("{}.log", spec.id)),
                camera_logs: dir.join("cameras").join(spec.id.as_str()),
                id: spec.id,
                cameras: spec.cameras,
                cable,
                lan,
                lte: None,
                archive,
                config,
                camera_server: None,
                agent: None,
                gateway: None,
            };
            if let Some(line) = spec.gateway {
                site.add_gateway(line, &block, sites.len())?;
            }
            sites.push(site);
        }
        Ok(Self {
            sites,
            vault,
            hub_http,
            hub_config: installed.hub.context("the plan has a hub")?,
            hub: None,
            environment: Vec::new(),
            dir: dir.to_owned(),
            _block: block,
        })
    }

    /// Starts the hub and waits until it listens.
    pub fn start_hub(&mut self) -> anyhow::Result<()> {
        ensure!(self.hub.is_none(), "the hub is running");
        let log = self.dir.join("logs/hub.log");
        let command = self.with_environment(programs::daemon("dc-hub", &self.hub_config)?);
        let mut hub = Process::start("dc-hub", &command, None, &log)?;
        hub.await_line(HUB_IS_THERE, START)?;
        self.hub = Some(hub);
        Ok(())
    }

    /// Starts a site's cameras and waits until they answer.
    pub fn start_cameras(&mut self, site: usize) -> anyhow::Result<()> {
        let site = &mut self.sites[site];
        ensure!(site.camera_server.is_none(), "the cameras of {} are running", site.id);
        std::fs::create_dir_all(&site.camera_logs).context("make camera log folder")?;
        let (namespace, address) = match &site.lan {
            Some(lan) => (&lan.cameras.namespace, lan.cameras.address.to_string()),
            None => (&site.cable.namespace, site.cable.site_address.to_string()),
        };
        let command = programs::cameras(&address, CAMERA_PORT, &site.camera_logs, &site.cameras)?;
        let log = self.dir.join("logs").join(format!("{}-cameras.log", site.id));
        let mut server = Process::start("camera server", &command, Some(namespace), &log)?;
        server.await_line("ready", START)?;
        site.camera_server = Some(server);
        Ok(())
    }

    /// Starts a site's agent and waits until it records and answers.
    pub fn start_agent(&mut self, site: usize) -> anyhow::Result<()> {
        let command = self.with_environment(programs::daemon("site-agent", &self.sites[site].config)?);
        let site = &mut self.sites[site];
        ensure!(site.agent.is_none(), "the agent of {} is running", site.id);
        let namespace = site.lan.as_ref().map_or(&site.cable.namespace, |lan| &lan.recorder.namespace);
        let mut agent = Process::start("site-agent", &command, Some(namespace), &site.log)?;
        agent.await_line(AGENT_IS_THERE, START)?;
        site.agent = Some(agent);
        Ok(())
    }

    pub fn start(&mut self) -> anyhow::Result<()> {
        self.start_hub()?;
        for site in 0..self.sites.len() {
            self.start_cameras(site)?;
            self.start_agent(site)?;
        }
        for site in 0..self.sites.len() {
            if let Some(gateway) = &self.sites[site].gateway {
                gateway.join(&self.hub()?, &self.sites[site].id)?;
                self.gateway(site)?.start()?;
            }
        }
        Ok(())
    }

    pub fn gateway(&mut self, site: usize) -> anyhow::Result<&mut Gateway> {
        self.sites[site].gateway.as_mut().context("the site has no gateway")
    }

    /// Waits until the hub ends by itself; false if it doesn't in time.
    pub fn await_hub_end(&mut self, limit: Duration) -> bool {
        let ended = self.hub.as_mut().is_none_or(|hub| hub.await_end(limit));
        self.hub.take_if(|_| ended);
        ended
    }

    /// Waits until a site's agent ends by itself; false if it doesn't in time.
    pub fn await_agent_end(&mut self, site: usize, limit: Duration) -> bool {
        let agent = &mut self.sites[site].agent;
        let ended = agent.as_mut().is_none_or(|agent| agent.await_end(limit));
        agent.take_if(|_| ended);
        ended
    }

    fn with_environment(&self, command: Vec<String>) -> Vec<String> {
        let environment = self.environment.iter().cloned();
        match self.environment.is_empty() {
            true => command,
            false => std::iter::once("env".to_owned()).chain(environment).chain(command).collect(),
        }
    }

    pub fn kill_hub(&mut self) -> anyhow::Result<()> {
        self.hub.take().context("the hub is not running")?.kill()
    }

    /// SIGKILLs a site's agent.
    pub fn kill_agent(&mut self, site: usize) -> anyhow::Result<()> {
        self.sites[site].agent.take().context("the agent is not running")?.kill()
    }

    /// SIGKILLs a site's cameras.
    pub fn kill_cameras(&mut self, site: usize) -> anyhow::Result<()> {
        self.sites[site].camera_server.take().context("the cameras are not running")?.kill()
    }

    /// Makes a site's agent reload its configuration.
    pub fn reload_agent(&self, site: usize) -> anyhow::Result<()> {
        self.signal_agent(site, "HUP")
    }

    /// Sends a signal to a site's agent, by name.
    pub fn signal_agent(&self, site: usize, name: &str) -> anyhow::Result<()> {
        self.sites[site].agent.as_ref().context("the agent is not running")?.signal(name)
    }

    /// Stops a site's agent with SIGTERM and waits for its exit.
    pub fn stop_agent(&mut self, site: usize) -> anyhow::Result<()> {
        self.sites[site].agent.take().context("the agent is not running")?.stop()
    }

    /// Stops the hub with SIGTERM and waits for its exit.
    pub fn stop_hub(&mut self) -> anyhow::Result<()> {
        self.hub.take().context("the hub is not running")?.stop()
    }

    /// Stops everything. The agents stop first, so that their last segments still reach the hub.
    pub fn stop(&mut self) -> anyhow::Result<()> {
        // Before the agents stop, or standbys would take over in the meantime.
        if self.hub.is_some() {
            self.log_hub_answers()?;
        }
        for site in &mut self.sites {
            if let Some(agent) = site.agent.take() {
                agent.stop()?;
            }
        }
        if let Some(hub) = self.hub.take() {
            hub.stop()?;
        }
        for site in &mut self.sites {
            site.gateway.iter_mut().try_for_each(Gateway::stop)?;
            if let Some(cameras) = site.camera_server.take() {
                cameras.stop()?;
            }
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
        Client::open(&format!("http://{}", self.hub_http), &self.vault.join("http-token"), SILENCE)
    }

    /// An HTTP client for a site.
    pub fn site(&self, site: usize) -> anyhow::Result<Client> {
        let (url, token) = (self.site_http(site), self.sites[site].archive.join("http-token"));
        Client::open_with_ca(&url, &token, SILENCE, &self.authority())
    }

    /// The address of a site's HTTP API.
    pub fn site_http(&self, site: usize) -> String {
        format!("https://{}:{SITE_HTTP_PORT}", self.sites[site].cable.site_address)
    }

    /// The certificate of the installation's authority.
    pub fn authority(&self) -> PathBuf {
        self.dir.join("installation/ca/ca.pem")
    }

    pub fn dir(&self) -> &Path {
        &self.dir
    }

    pub fn hub_process_id(&self) -> anyhow::Result<u32> {
        Ok(self.hub.as_ref().context("the hub is not running")?.id())
    }

    pub fn agent_process_id(&self, site: usize) -> anyhow::Result<u32> {
        Ok(self.sites[site].agent.as_ref().context("the agent is not running")?.id())
    }

    pub fn hub_config(&self) -> &Path {
        &self.hub_config
    }

    /// The hub's log file.
    pub fn hub_log(&self) -> PathBuf {
        self.dir.join("logs/hub.log")
    }
}

fn camera_plan(camera: &CameraPlan, address: Ipv4Addr) -> init::PlannedCamera {
    let url = match camera.spec.contains("transport=tls") {
        true => format!("rtsps://{address}:{TLS_PORT}/{}", camera.id),
        false => format!("rtsp://{address}:{CAMERA_PORT}/{}", camera.id),
    };
    let mut planned = init::PlannedCamera::new(&camera.id, url);
    planned.audio = camera.audio;
    if camera.spec.split(',').any(|setting| setting.starts_with("onvif=")) {
        let service = format!("http://{address}:{ONVIF_PORT}/{}/onvif/device_service", camera.id);
        planned.onvif = Some(service);
    }
    let credentials = camera.credentials.clone().map(|(user, password)| (user, Secret::new(password)));
    for stream in &mut planned.streams {
        stream.credentials.clone_from(&credentials);
        stream.replicate = camera.replicate;
    }
    planned
}

fn path_text(path: &Path) -> anyhow::Result<String> {
    Ok(path.to_str().context("the folder's name is not UTF-8")?.to_owned())
}
