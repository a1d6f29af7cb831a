//! Writes the files of nodes and sites, with the code of `holdfast init`.
//!
//! | in the rig's folder | holds |
//! |---|---|
//! | `installation` | the authority, certificates and configurations |
//! | `NODE/vault`, `NODE/control` | what a node stores; without `NODE` if the network allows only one |
//! | `sites/SITE` | an archive |
//! | `cameras/SITE` | what the cameras have sent |
//! | `logs` | the output of every process |

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use ops::init::{self, HubPlan, InstallationPlan, NodePlan, PlannedCamera, SitePlan};
use recorder::recording::camera::AddressRange;
use wire::SiteId;

use super::cameras::CameraServer;
use super::daemon::{Daemon, Installed, Role};
use super::gateway::Gateway;
use super::network::{Network, NodePlace, SitePlace};
use super::plan::{RigPlan, SiteSpec};
use super::site::Site;

/// Adds a node to the installation in `dir`, and returns its configuration file. If the installation is new, the node gets
/// the issuing authority. Its changes don't wait, so that tests see their effect: see [`Daemon::set_wait`].
pub fn install_node(dir: &Path, node: HubPlan) -> anyhow::Result<PathBuf> {
    let plan = InstallationPlan { hub: Some(node), ..InstallationPlan::new(dir.join("installation")) };
    let config = init::init(&plan)?.hub.context("the plan has a hub")?;
    let text = std::fs::read_to_string(&config).context("read the configuration")?;
    std::fs::write(&config, text.replace("\nshorten_after_s = ", "\n#shorten_after_s = "))?;
    Ok(config)
}

/// Adds a site, and returns its configuration file.
pub fn install_site(dir: &Path, site: SitePlan) -> anyhow::Result<PathBuf> {
    let plan = InstallationPlan { sites: vec![site], ..InstallationPlan::new(dir.join("installation")) };
    Ok(init::init(&plan)?.sites.pop().context("the plan has a site")?.1)
}

/// The certificate of the authority of the installation in `dir`.
pub fn authority(dir: &Path) -> PathBuf {
    dir.join("installation/ca/ca.pem")
}

pub(super) struct Installer {
    pub(super) dir: PathBuf,
    pub(super) plan: RigPlan,
    /// Where the hub may connect to cameras.
    routed: Vec<(SiteId, AddressRange)>,
}

impl Installer {
    pub(super) fn new(dir: &Path, plan: RigPlan) -> anyhow::Result<Self> {
        std::fs::create_dir_all(dir.join("logs")).context("make log folder")?;
        Ok(Self { dir: dir.to_owned(), plan, routed: Vec::new() })
    }

    /// Before the nodes are installed, which are told where the cameras are.
    pub(super) fn lay_sites<N: Network>(&mut self, network: &N) -> anyhow::Result<Vec<SitePlace<N::Line>>> {
        let places = self.plan.sites.iter().enumerate().map(|(index, spec)| network.lay_site(index, spec));
        let places = places.collect::<anyhow::Result<Vec<_>>>()?;
        for (index, spec) in self.plan.sites.iter().enumerate() {
            let routed = places[self.plan.cameras_of(index)].routed;
            self.routed.extend(routed.map(|range| (spec.id.clone(), range)));
        }
        Ok(places)
    }

    /// After the first node, which gets the issuing authority only if it is the first to be installed.
    pub(super) fn sites<N: Network>(
        &self,
        network: &N,
        places: Vec<SitePlace<N::Line>>,
    ) -> anyhow::Result<Vec<Site<N::Line>>> {
        let cameras: Vec<_> = places.iter().map(|place| place.cameras_address).collect();
        let mut sites = Vec::new();
        for (index, (spec, place)) in self.plan.sites.iter().zip(places).enumerate() {
            let plan = self.site_plan(spec, &place, cameras[self.plan.cameras_of(index)])?;
            let config = install_site(&self.dir, plan)?;
            network.configure(&place, &config)?;
            sites.push(self.site(spec, place, config)?);
        }
        Ok(sites)
    }

    fn site_plan<L>(
        &self,
        spec: &SiteSpec,
        place: &SitePlace<L>,
        cameras_at: Ipv4Addr,
    ) -> anyhow::Result<SitePlan> {
        let RigPlan { settings, free_low_mb, copies, .. } = &self.plan;
        let cameras = spec.cameras.iter().map(|camera| camera.planned(cameras_at));
        let copy =
            |number| PlannedCamera { id: format!("copy-{number}"), ..spec.cameras[0].planned(cameras_at) };
        Ok(SitePlan {
            hub_address: Some(place.hub.to_string().parse().context("hub address")?),
            archive_dir: Some(path_text(&self.archive(&spec.id))?),
            segment_s: Some(settings.segment_s),
            fragment_ms: Some(settings.fragment_ms),
            free_low_mb: *free_low_mb,
            tier: Some(settings.tier.to_owned()),
            http_listen: Some(place.recorder.http.to_string()),
            cameras: cameras.chain((1..=*copies).map(copy)).collect(),
            ..SitePlan::new(spec.id.clone())
        })
    }

    fn site<L>(&self, spec: &SiteSpec, place: SitePlace<L>, config: PathBuf) -> anyhow::Result<Site<L>> {
        let id = &spec.id;
        let gateway = |line| {
            let lan = place.lan.as_ref().context("a site with a gateway has a LAN")?;
            let hub = place.gateway_hub.unwrap_or(place.hub).to_string();
            Gateway::new(
                &config.with_file_name("gateway"),
                self.log(&format!("{id}-gateway")),
                lan,
                &hub,
                line,
            )
        };
        let gateway = spec.gateway.map(gateway).transpose()?;
        let (name, store, log) = (id.to_string(), self.archive(id), self.log(id.as_str()));
        let installed =
            Installed { role: Role::Agent, name, config, store, log, authority: authority(&self.dir) };
        let cameras_log = self.log(&format!("{id}-cameras"));
        Ok(Site {
            id: id.clone(),
            cameras: spec.cameras.clone(),
            archive: self.archive(id),
            camera_logs: self.dir.join("cameras").join(id.as_str()),
            gateway,
            camera_server: CameraServer::new(place.cameras_namespace, place.cameras_address, cameras_log),
            agent: Daemon::new(installed, place.recorder, self.plan.timeouts),
            lan: place.lan,
            cable: place.line,
        })
    }

    /// A node of a hub that has `count`.
    pub(super) fn node(&self, network: &impl Network, index: usize, count: usize) -> anyhow::Result<Daemon> {
        let name_of = |index: usize| format!("hub-{}", index + 1);
        let member = |index| {
            Some(NodePlan { name: name_of(index), address: network.node_address(index)?.to_string() })
        };
        let members: Vec<_> = (0..count).filter_map(member).collect();
        ensure!(count == 1 || members.len() == count, "this network has room for only one hub node");
        let name = name_of(index);
        let (folder, home) = match members.is_empty() {
            true => ("hub".to_owned(), self.dir.clone()),
            false => (name.clone(), self.dir.join(&name)),
        };
        let NodePlace { place, port } = network.lay_node(index, &name)?;
        let (store, log) = (home.join("vault"), self.log(&folder));
        let node = HubPlan {
            folder: Some(folder),
            members,
            listen: port.map(|port| format!("0.0.0.0:{port}")),
            http_listen: Some(place.http.to_string()),
            vault_dir: Some(path_text(&store)?),
            control_dir: Some(path_text(&home.join("control"))?),
            stable_min_s: Some(self.plan.settings.failback_s),
            cameras: self.routed.clone(),
            ..HubPlan::new(&name)
        };
        let (config, authority) = (install_node(&self.dir, node)?, authority(&self.dir));
        let installed = Installed { role: Role::Node, name, config, store, log, authority };
        Ok(Daemon::new(installed, place, self.plan.timeouts))
    }

    fn archive(&self, site: &SiteId) -> PathBuf {
        self.dir.join("sites").join(site.as_str())
    }

    fn log(&self, name: &str) -> PathBuf {
        self.dir.join("logs").join(format!("{name}.log"))
    }
}

fn path_text(path: &Path) -> anyhow::Result<String> {
    Ok(path.to_str().context("the folder's name is not UTF-8")?.to_owned())
}
