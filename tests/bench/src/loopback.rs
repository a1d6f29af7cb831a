//! One hub node and its sites on loopback, without namespaces or cameras.

use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use archive::verify::{VerifyReport, verify};
use ops::init::{self, HubPlan, InstallationPlan, SitePlan};
use testbed::rig::{Daemon, Installed, Place, Process, Role, Timeouts, authority};
use wire::SiteId;

const TIMEOUTS: Timeouts = Timeouts { start: Duration::from_secs(60), silence: Duration::from_secs(30) };
/// Small, so that no agent deletes what is to be sent.
const FREE_LOW_MB: u64 = 12;

pub(crate) struct LoopbackPlan {
    pub(crate) dir: PathBuf,
    pub(crate) sites: u32,
    pub(crate) vault: PathBuf,
    /// In addition to that of the vault.
    pub(crate) disks: Vec<PathBuf>,
    /// The folder with the daemons, if it isn't that of this program.
    pub(crate) programs: Option<PathBuf>,
}

impl LoopbackPlan {
    pub(crate) fn new(dir: &Path, sites: u32) -> Self {
        Self { dir: dir.to_owned(), sites, vault: dir.join("vault"), disks: Vec::new(), programs: None }
    }
}

#[derive(Clone)]
pub(crate) struct InstalledSite {
    pub(crate) id: SiteId,
    /// With its configuration and certificate.
    pub(crate) folder: PathBuf,
}

pub(crate) struct Installation {
    pub(crate) hub: Daemon,
    /// Where sites connect.
    pub(crate) address: SocketAddr,
    pub(crate) sites: Vec<InstalledSite>,
    dir: PathBuf,
    programs: Option<PathBuf>,
}

impl Installation {
    pub(crate) fn make(plan: &LoopbackPlan) -> anyhow::Result<Self> {
        let (dir, address, place) = (&plan.dir, free_address()?, free_place()?);
        let mut files = InstallationPlan::new(dir.join("installation"));
        files.hub_address = address.to_string().parse().context("hub address")?;
        files.hub = Some(HubPlan {
            listen: Some(address.to_string()),
            http_listen: Some(place.http.to_string()),
            vault_dir: Some(plan.vault.display().to_string()),
            control_dir: Some(dir.join("control").display().to_string()),
            ..HubPlan::new("hub-1")
        });
        for number in 1..=plan.sites {
            files.sites.push(SitePlan {
                tier: Some("none".to_owned()),
                free_low_mb: Some(FREE_LOW_MB),
                ..SitePlan::new(SiteId::new(format!("site-{number:05}"))?)
            });
        }
        let made = init::init(&files)?;
        let site = |(id, config): (SiteId, PathBuf)| {
            Ok(InstalledSite { id, folder: config.parent().context("a site has a folder")?.to_owned() })
        };
        let installed = Installed {
            role: Role::Node,
            name: "hub-1".to_owned(),
            config: made.hub.context("the plan has a hub")?,
            store: plan.vault.clone(),
            log: dir.join("hub.log"),
            authority: authority(dir),
        };
        let hub = Daemon::new(installed, place, TIMEOUTS);
        hub.install(plan.programs.as_deref());
        for disk in &plan.disks {
            hub.change(|text| format!("{text}\n[[vault.disk]]\ndir = {:?}\n", disk.display().to_string()))?;
        }
        let sites = made.sites.into_iter().map(site).collect::<anyhow::Result<_>>()?;
        Ok(Self { hub, address, sites, dir: dir.clone(), programs: plan.programs.clone() })
    }

    /// Returns its process id.
    pub(crate) fn start_hub(&self) -> anyhow::Result<u32> {
        let sites_max = api::defaults::SITES_MAX.max(self.sites.len() as u64);
        self.hub.start_with(&[format!("HOLDFAST__LIMITS__SITES_MAX={sites_max}")])?;
        self.hub.process_id()
    }

    /// Runs a subcommand of this program in the hub's place. Its first arguments are the hub's folder and address.
    pub(crate) fn start_stand_in(&self, subcommand: &str, more: &[&str]) -> anyhow::Result<Process> {
        let own = std::env::current_exe().context("find this program")?;
        let folder = self.hub.config.parent().context("the hub has a folder")?;
        let mut command = vec![own.display().to_string(), subcommand.to_owned()];
        command.extend([folder.display().to_string(), self.address.to_string()]);
        command.extend(more.iter().map(|word| (*word).to_owned()));
        let mut process = Process::start("bare QUIC", &command, None, &self.dir.join("bare.log"))?;
        process.await_line("listening", TIMEOUTS.start)?;
        Ok(process)
    }

    pub(crate) fn start_agent(&self, site: &InstalledSite, archive: &Path) -> anyhow::Result<Daemon> {
        let installed = Installed {
            role: Role::Agent,
            name: site.id.to_string(),
            config: site.folder.join("site.toml"),
            store: archive.to_owned(),
            log: self.dir.join(format!("{}.log", site.id)),
            authority: authority(&self.dir),
        };
        let agent = Daemon::new(installed, free_place()?, TIMEOUTS);
        agent.install(self.programs.as_deref());
        agent.start_with(&[
            format!("HOLDFAST__ARCHIVE__DIR={}", archive.display()),
            format!("HOLDFAST__HTTP__LISTEN={}", agent.http()),
        ])?;
        Ok(agent)
    }

    /// Stops the hub, and reads all of its vault. Fails unless that is intact and has exactly this much footage.
    pub(crate) fn stop_and_verify(&self, bytes: u64) -> anyhow::Result<VerifyReport> {
        self.hub.stop()?;
        let report = verify(&self.hub.store, |_| {})?;
        ensure!(report.ok, "the vault is damaged: {}", report.bad.join("; "));
        ensure!(
            report.bytes == bytes && report.without_bytes == 0,
            "{bytes} bytes were sent, but the vault has {}, and lacks {} segments",
            report.bytes,
            report.without_bytes
        );
        Ok(report)
    }

    /// Makes the next start of the hub its first.
    pub(crate) fn wipe_hub(&self) -> anyhow::Result<()> {
        let folders = [self.hub.store.clone(), self.dir.join("control")];
        folders.iter().try_for_each(std::fs::remove_dir_all).context("delete the hub's data")
    }

    /// Adds the end of the daemons' logs to an error, since their folder is temporary.
    pub(crate) fn with_logs(&self, error: anyhow::Error) -> anyhow::Error {
        let sites = self.sites.iter().map(|site| self.dir.join(format!("{}.log", site.id)));
        let logs = std::iter::once(self.hub.log.clone()).chain(sites);
        let mut text = format!("{error:#}");
        for log in logs.filter_map(|log| std::fs::read_to_string(log).ok()) {
            let lines: Vec<_> = log.lines().collect();
            text = format!("{text}\n\n{}", lines[lines.len().saturating_sub(15)..].join("\n"));
        }
        anyhow::anyhow!(text)
    }
}

/// A port that is free now for TCP and UDP.
pub(crate) fn free_address() -> anyhow::Result<SocketAddr> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).context("find a free port")?;
    let address = listener.local_addr().context("find a free port")?;
    UdpSocket::bind(address).context("find a free port")?;
    Ok(address)
}

fn free_place() -> anyhow::Result<Place> {
    Ok(Place::new(None, Ipv4Addr::LOCALHOST, free_address()?.port()))
}
