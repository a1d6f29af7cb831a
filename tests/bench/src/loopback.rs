//! A hub and its sites on loopback, without namespaces.

use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use archive::verify::{VerifyReport, verify};
use ops::init::{self, HubPlan, InstallationPlan, NodePlan, SitePlan};
use testbed::rig::{Daemon, Installed, Place, Process, Role, Timeouts, authority};
use wire::SiteId;

const TIMEOUTS: Timeouts = Timeouts { start: Duration::from_secs(60), silence: Duration::from_secs(30) };
/// Small, so that no agent deletes what is to be sent.
const FREE_LOW_MB: u64 = 12;

pub(crate) struct LoopbackPlan {
    pub(crate) dir: PathBuf,
    pub(crate) sites: u32,
    pub(crate) nodes: usize,
    /// Whether standbys may connect to cameras on loopback.
    pub(crate) has_cameras: bool,
    /// Of the first node.
    pub(crate) vault: PathBuf,
    /// In addition to that of the vault.
    pub(crate) disks: Vec<PathBuf>,
    /// The folder with the daemons, if it isn't that of this program.
    pub(crate) programs: Option<PathBuf>,
}

impl LoopbackPlan {
    pub(crate) fn new(dir: &Path, sites: u32) -> Self {
        Self {
            dir: dir.to_owned(),
            sites,
            nodes: 1,
            has_cameras: false,
            vault: dir.join("vault"),
            disks: Vec::new(),
            programs: None,
        }
    }
}

#[derive(Clone)]
pub(crate) struct InstalledSite {
    pub(crate) id: SiteId,
    /// With its configuration and certificate.
    pub(crate) folder: PathBuf,
}

pub(crate) struct Installation {
    /// The first node.
    pub(crate) hub: Daemon,
    /// Where sites connect to it.
    pub(crate) address: SocketAddr,
    pub(crate) others: Vec<Daemon>,
    other_addresses: Vec<SocketAddr>,
    pub(crate) sites: Vec<InstalledSite>,
    dir: PathBuf,
    programs: Option<PathBuf>,
}

impl Installation {
    pub(crate) fn make(plan: &LoopbackPlan) -> anyhow::Result<Self> {
        let (dir, addresses) =
            (&plan.dir, (0..plan.nodes).map(|_| free_address()).collect::<anyhow::Result<Vec<_>>>()?);
        let mut files = InstallationPlan::new(dir.join("installation"));
        files.hub_address = addresses[0].to_string().parse().context("hub address")?;
        for number in 1..=plan.sites {
            files.sites.push(SitePlan {
                tier: Some("none".to_owned()),
                free_low_mb: Some(FREE_LOW_MB),
                ..SitePlan::new(SiteId::new(format!("site-{number:05}"))?)
            });
        }
        let mut nodes = (0..plan.nodes)
            .map(|at| make_node(plan, &files, &addresses, at))
            .collect::<anyhow::Result<Vec<_>>>()?;
        let hub = nodes.remove(0);
        for disk in &plan.disks {
            hub.change(|text| format!("{text}\n[[vault.disk]]\ndir = {:?}\n", disk.display().to_string()))?;
        }
        let site = |(id, config): (SiteId, PathBuf)| {
            Ok(InstalledSite { id, folder: config.parent().context("a site has a folder")?.to_owned() })
        };
        let sites = if files.sites.is_empty() { Vec::new() } else { init::init(&files)?.sites };
        Ok(Self {
            hub,
            address: addresses[0],
            others: nodes,
            other_addresses: addresses[1..].to_vec(),
            sites: sites.into_iter().map(site).collect::<anyhow::Result<_>>()?,
            dir: dir.clone(),
            programs: plan.programs.clone(),
        })
    }

    pub(crate) fn nodes(&self) -> impl Iterator<Item = &Daemon> + Clone {
        std::iter::once(&self.hub).chain(&self.others)
    }

    pub(crate) fn addresses(&self) -> impl Iterator<Item = SocketAddr> {
        std::iter::once(self.address).chain(self.other_addresses.iter().copied())
    }

    /// Returns the first node's process id.
    pub(crate) fn start_hub(&self) -> anyhow::Result<u32> {
        self.start_nodes(&[])?;
        self.hub.process_id()
    }

    /// With environment variables, as `NAME=value`.
    pub(crate) fn start_nodes(&self, environment: &[String]) -> anyhow::Result<()> {
        let sites_max = api::defaults::SITES_MAX.max(self.sites.len() as u64);
        let environment = [environment, &[format!("HOLDFAST__LIMITS__SITES_MAX={sites_max}")]].concat();
        self.nodes().try_for_each(|node| node.start_with(&environment))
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
        let logs = self.nodes().map(|node| node.log.clone()).chain(sites);
        let mut text = format!("{error:#}");
        for log in logs.filter_map(|log| std::fs::read_to_string(log).ok()) {
            let lines: Vec<_> = log.lines().collect();
            text = format!("{text}\n\n{}", lines[lines.len().saturating_sub(15)..].join("\n"));
        }
        anyhow::anyhow!(text)
    }
}

fn make_node(
    plan: &LoopbackPlan,
    files: &InstallationPlan,
    addresses: &[SocketAddr],
    at: usize,
) -> anyhow::Result<Daemon> {
    let member = |(at, address): (usize, &SocketAddr)| NodePlan {
        name: format!("hub-{}", at + 1),
        address: address.to_string(),
    };
    let members: Vec<_> = addresses.iter().enumerate().map(member).collect();
    let (name, place) = (members[at].name.clone(), free_place()?);
    let own = |kind: &str| plan.dir.join(if at == 0 { kind.to_owned() } else { format!("{name}/{kind}") });
    std::fs::create_dir_all(own("")).context("make a node's folder")?;
    let vault = if at == 0 { plan.vault.clone() } else { own("vault") };
    let cameras = files
        .sites
        .iter()
        .filter(|_| plan.has_cameras)
        .map(|site| Ok((site.id.clone(), "127.0.0.1/32".parse()?)));
    let hub = HubPlan {
        listen: Some(addresses[at].to_string()),
        http_listen: Some(place.http.to_string()),
        vault_dir: Some(vault.display().to_string()),
        control_dir: Some(own("control").display().to_string()),
        folder: (at > 0).then(|| name.clone()),
        members: if members.len() > 1 { members } else { Vec::new() },
        cameras: cameras.collect::<anyhow::Result<_>>()?,
        ..HubPlan::new(&name)
    };
    let made = init::init(&InstallationPlan { hub: Some(hub), sites: Vec::new(), ..files.clone() })?;
    let installed = Installed {
        role: Role::Node,
        config: made.hub.context("the plan has a hub")?,
        store: vault,
        log: own("hub.log"),
        authority: authority(&plan.dir),
        name,
    };
    let node = Daemon::new(installed, place, TIMEOUTS);
    node.install(plan.programs.as_deref());
    Ok(node)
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
