//! Four sites and a hub, and the faults that can be injected.
//!
//! Each camera is a separate server, so that it can fail alone. Camera faults use the first site. The second and fourth
//! sites have a standby, the third has none.

use std::collections::BTreeMap;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::clock::Clock;
use holdfast_tests::scene::{PATIENCE, Scene, Side, site};
use holdfast_tests::status::{Hub, ObservedSite, Observer, Recorder, WatchedArchive};
use ops::init::{InstallationPlan, SitePlan, init};
use testbed::rig::{CameraPlan, Process, SiteSpec, programs, wait_until};

use crate::e2e::disk_full::Disk;

/// One frame every half second, so that eight cameras cost little.
const SMALL: &str = "codec=h264,size=64x48,fps=2,gop=2,kbit=16";
const START: Duration = Duration::from_secs(30);
const FIRST_PORT: u16 = 8554;
/// A camera that never gets a fault.
const CONTROL: &str = "well-1";
/// All cameras, by site.
const BY_SITE: [&[&str]; 4] =
    [&[CONTROL, "dead-1", "hung-1", "safe-1", "moved-1"], &["bar-1"], &["gym-1"], &["inn-1"]];
pub(super) const CAMERAS: [&str; 8] =
    [CONTROL, "dead-1", "hung-1", "safe-1", "moved-1", "bar-1", "gym-1", "inn-1"];
/// The site without a standby.
const ALONE: usize = 2;

/// Sites are identified by index.
#[derive(Clone, Copy, Debug)]
pub(super) enum Fault {
    /// A camera's process is killed.
    CameraDead(&'static str),
    /// A camera accepts connections but never responds.
    CameraHangs(&'static str),
    /// A camera's password is changed.
    OtherPassword(&'static str),
    /// A camera's stream moves to another URL.
    OtherAddress(&'static str),
    /// The recorder gets a SIGKILL.
    Killed(usize),
    /// The recorder gets a SIGSTOP.
    Hangs(usize),
    /// The recorder is shut down cleanly.
    Stopped(usize),
    /// The link between the site and the hub is cut.
    Cut(usize),
    /// The recorder, its cameras and its line are gone at once.
    Dark(usize),
    /// There is no room left on the recorder's disk.
    DiskFull(usize),
    /// The recorder's machine has a wrong clock.
    ClockAhead(usize),
    /// The recorder's certificate has expired.
    Expired(usize),
    /// The recorder dies, restarts with its standby disabled, and dies again while the standby has authority.
    Unprotected(usize),
    /// The recorder dies, and the site is revoked while the standby has authority.
    Revoked(usize),
    /// The hub is killed, and started again.
    HubRestarted,
}

pub(super) fn sites() -> Vec<SiteSpec> {
    let camera = |id: &&str| CameraPlan::new(*id, SMALL);
    let named = ["shop", "bar", "gym", "inn"].iter().zip(BY_SITE);
    named.map(|(id, cameras)| site(id, cameras.iter().map(camera).collect())).collect()
}

/// The running installation and its observer.
pub(super) struct Installation<'a> {
    pub(super) observer: Observer,
    scene: &'a mut Scene,
    cameras: BTreeMap<&'static str, Process>,
    disks: BTreeMap<usize, Disk>,
}

impl<'a> Installation<'a> {
    /// Starts everything, and waits until all cameras are recorded and the standby is ready.
    pub(super) fn start(scene: &'a mut Scene) -> anyhow::Result<Self> {
        let rig = &scene.rig;
        let hub = Hub::of(&rig.hubs[0]);
        let observed = rig.sites.iter().zip(BY_SITE).map(|(site, cameras)| ObservedSite {
            id: site.id.to_string(),
            cameras: cameras.iter().map(ToString::to_string).collect(),
            home: WatchedArchive::new(Recorder::Site, &site.archive, &site.config),
        });
        let observed = observed.collect();
        let vault = WatchedArchive::new(Recorder::Standby, &rig.vault, rig.hub_config());
        let disks = [2, 3].map(|site| Ok((site, Disk::mount(&rig.sites[site].archive)?)));
        let disks = disks.into_iter().collect::<anyhow::Result<_>>()?;
        scene.rig.start_hub()?;
        let observer = Observer::start(hub, observed, vec![vault]);
        let mut installation = Self { observer, scene, cameras: BTreeMap::new(), disks };
        for (site, cameras) in BY_SITE.into_iter().enumerate() {
            installation.configure(site, give_ports)?;
            for camera in cameras {
                installation.start_camera(camera, camera, SMALL)?;
            }
        }
        installation.configure(ALONE, |text| text.replace("tier = \"warm\"", "tier = \"none\""))?;
        for site in 0..BY_SITE.len() {
            installation.scene.rig.start_agent(site)?;
            installation.scene.await_recording(site)?;
        }
        installation.scene.await_protected(1)?;
        installation.scene.await_protected(3)?;
        Ok(installation)
    }

    /// Waits until another `length` of the control camera has been recorded.
    pub(super) fn await_control(&self, length: Duration) -> anyhow::Result<()> {
        self.scene.await_recorded(Side::Site, 0, wire::clock::wall(), length.as_secs_f64())
    }

    /// Why cameras are not recorded, according to `holdfast status`.
    pub(super) fn causes(&self) -> anyhow::Result<BTreeMap<String, String>> {
        let response = self.scene.holdfast(Side::Hub, 0, &["status"])?;
        let sites = response["sites"].as_array().context("status has sites")?;
        let cameras = sites.iter().flat_map(|site| site["cameras"].as_array().into_iter().flatten());
        let cause = |camera: &serde_json::Value| {
            Some((camera["id"].as_str()?.to_owned(), camera["cause"].as_str().unwrap_or_default().to_owned()))
        };
        Ok(cameras.filter_map(cause).collect())
    }

    /// Injects a fault.
    pub(super) fn begin(&mut self, fault: Fault) -> anyhow::Result<()> {
        match fault {
            Fault::CameraDead(camera) => self.kill_camera(camera),
            Fault::CameraHangs(camera) => self.cameras[camera].signal("STOP"),
            Fault::OtherPassword(camera) => {
                self.kill_camera(camera)?;
                self.start_camera(camera, camera, &format!("{SMALL},user=viewer,password=changed"))
            }
            Fault::OtherAddress(camera) => {
                self.kill_camera(camera)?;
                self.start_camera(camera, "elsewhere", SMALL)
            }
            Fault::Killed(site) => self.scene.rig.kill_agent(site),
            Fault::Hangs(site) => self.scene.rig.sites[site].signal("STOP"),
            Fault::Stopped(site) => self.scene.rig.stop_agent(site),
            Fault::Cut(site) => self.cut(site),
            Fault::Dark(site) => {
                self.cut(site)?;
                self.scene.rig.kill_agent(site)?;
                BY_SITE[site].iter().try_for_each(|camera| self.kill_camera(camera))
            }
            Fault::DiskFull(site) => self.disks[&site].fill(0),
            Fault::ClockAhead(site) => {
                self.scene.rig.stop_agent(site)?;
                Clock::new(self.scene, "ahead", "+2h")?.start_agent(self.scene, site)
            }
            Fault::Expired(site) => {
                self.scene.rig.stop_agent(site)?;
                self.change_certificate(site, true)?;
                self.observer.set_cut_off(self.scene.rig.sites[site].id.as_str(), true);
                self.scene.rig.start_agent(site)
            }
            Fault::Unprotected(site) => {
                self.scene.rig.kill_agent(site)?;
                self.await_standby(site)?;
                self.configure(site, |text| text.replace("tier = \"warm\"", "tier = \"none\""))?;
                self.start_recording(site)?;
                self.scene.await_link(site, true)?;
                wait_until("the hub knows that there is to be no standby", PATIENCE, || {
                    Ok(self.scene.why(site)?["known"]["spec"]["tier"] == "None")
                })?;
                self.scene.rig.kill_agent(site)
            }
            Fault::Revoked(site) => {
                self.scene.rig.kill_agent(site)?;
                self.await_standby(site)?;
                let id = self.scene.rig.sites[site].id.to_string();
                self.scene.holdfast(Side::Hub, 0, &["revoke", &id, "--for-ever"]).map(drop)
            }
            Fault::HubRestarted => {
                self.scene.rig.kill_hub()?;
                self.scene.rig.start_hub()
            }
        }
    }

    /// Repairs a fault.
    pub(super) fn end(&mut self, fault: Fault) -> anyhow::Result<()> {
        match fault {
            Fault::Killed(site) | Fault::Stopped(site) => self.start_recording(site),
            Fault::Hangs(site) => self.scene.rig.sites[site].signal("CONT"),
            Fault::Cut(site) => {
                self.scene.rig.sites[site].cable.heal()?;
                self.observer.set_cut_off(self.scene.rig.sites[site].id.as_str(), false);
                Ok(())
            }
            Fault::DiskFull(site) => self.disks[&site].empty(),
            Fault::ClockAhead(site) => {
                self.scene.rig.stop_agent(site)?;
                self.start_recording(site)
            }
            Fault::Expired(site) => {
                self.scene.rig.stop_agent(site)?;
                self.change_certificate(site, false)?;
                self.scene.rig.start_agent(site)?;
                self.observer.set_cut_off(self.scene.rig.sites[site].id.as_str(), false);
                Ok(())
            }
            Fault::Unprotected(site) => {
                self.configure(site, |text| text.replace("tier = \"none\"", "tier = \"warm\""))?;
                self.start_recording(site)
            }
            _ => anyhow::bail!("{fault:?} is for the last round"),
        }
    }

    /// Starts an agent and lets it record for a moment. Of one that dies before its heartbeat connections are up, the hub
    /// can rightly say only that it doesn't know.
    fn start_recording(&self, site: usize) -> anyhow::Result<()> {
        self.scene.rig.start_agent(site)?;
        self.scene.await_recorded(Side::Site, site, wire::clock::wall(), 0.5)
    }

    fn cut(&self, site: usize) -> anyhow::Result<()> {
        self.observer.set_cut_off(self.scene.rig.sites[site].id.as_str(), true);
        self.scene.rig.sites[site].cable.cut()
    }

    fn await_standby(&self, site: usize) -> anyhow::Result<()> {
        let recording = |life: &serde_json::Value| life["Standby"]["mode"] == "Recording";
        self.scene.await_authority(site, "the standby has authority", recording).map(drop)
    }

    /// Starts a camera server whose stream is called `name`.
    fn start_camera(&mut self, camera: &'static str, name: &str, spec: &str) -> anyhow::Result<()> {
        let site = BY_SITE.iter().position(|cameras| cameras.contains(&camera)).context("a site has it")?;
        let site = &self.scene.rig.sites[site];
        std::fs::create_dir_all(&site.camera_logs).context("make the cameras' folder")?;
        let address = site.cable.site_address.to_string();
        let plan = CameraPlan::new(name, spec);
        let command = programs::cameras(&address, port(camera), &site.camera_logs, &[plan])?;
        let log = self.scene.rig.dir().join("logs").join(format!("camera-{camera}.log"));
        let mut server = Process::start("camera server", &command, Some(&site.cable.namespace), &log)?;
        server.await_line("ready", START)?;
        self.cameras.insert(camera, server);
        Ok(())
    }

    fn kill_camera(&mut self, camera: &'static str) -> anyhow::Result<()> {
        self.cameras.remove(camera).context("the camera runs")?.kill()
    }

    fn configure(&self, site: usize, change: impl FnOnce(&str) -> String) -> anyhow::Result<()> {
        self.scene.rig.sites[site].change(change)
    }

    /// Installs a new certificate from the installation's own authority, either valid or expired.
    fn change_certificate(&self, site: usize, expired: bool) -> anyhow::Result<()> {
        let site = &self.scene.rig.sites[site];
        let folder = site.config.parent().context("the site's folder")?;
        let installation = self.scene.file("installation");
        let old = self.scene.file(if expired { "valid" } else { "expired" });
        std::fs::rename(folder, &old).context("move the old folder away")?;
        if expired {
            let mut command = Command::new("env");
            command
                .args(Clock::new(self.scene, "long-ago", "-900d")?.environment()?)
                .arg(programs::sibling_binary("holdfast")?);
            command.arg("init").arg(&installation).args(["--site", site.id.as_str()]);
            // Each site reaches the hub by another address; site.toml stays as it was.
            let made = command.args(["--hub-address", "hub.example.com:7443"]).output();
            let made = made.context("start holdfast init")?;
            ensure!(made.status.success(), "holdfast init: {}", String::from_utf8_lossy(&made.stderr));
        } else {
            let mut plan = InstallationPlan::new(&installation);
            plan.sites.push(SitePlan::new(site.id.clone()));
            init(&plan)?;
        }
        std::fs::copy(old.join("site.toml"), &site.config).context("copy site.toml").map(drop)
    }
}

/// Gives each camera of a site its own port.
fn give_ports(config: &str) -> String {
    let port_of = |text: String, camera: &&str| {
        text.replace(&format!(":{FIRST_PORT}/{camera}\""), &format!(":{}/{camera}\"", port(camera)))
    };
    CAMERAS.iter().fold(config.to_owned(), port_of)
}

/// The next port is used for ONVIF.
fn port(camera: &str) -> u16 {
    let place = CAMERAS.iter().position(|known| *known == camera).unwrap_or_default();
    FIRST_PORT + 100 + 2 * u16::try_from(place).unwrap_or_default()
}
