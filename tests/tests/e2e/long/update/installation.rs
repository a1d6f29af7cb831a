//! Three nodes and three sites as the last release sets them up, and what an operator does with the nodes.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::packages::Signer;
use holdfast_tests::scene::{STANDBY, camera, site};
use testbed::rig::{
    CameraPlan, Daemon, EmulatedWan, GatewayLine, Network, Rig, RigPlan, StoreKind, TestStore, programs,
};
use toml_edit::{DocumentMut, Item, Table};

use super::CAMERA;

/// Nine encoders would fall seconds behind on two slow cores, which a standby can't tell from a full line.
const LOAD_SPEC: &str = "canned=1,size=640x360,fps=25,gop=25,kbit=2000";

pub(super) struct Installation {
    pub(super) rig: Rig<EmulatedWan>,
    /// The folder with the programs of the last release.
    pub(super) old: PathBuf,
    /// The folder with the programs that replace them. `None` stands for the unoptimised ones of this build.
    pub(super) new: Option<PathBuf>,
    pub(super) store: Option<TestStore>,
    /// Every site has pinned its key.
    pub(super) signer: Signer,
}

impl Installation {
    pub(super) fn new(more_cameras: usize, store: Option<StoreKind>, dir: &Path) -> anyhow::Result<Self> {
        let old = programs::last_release()?;
        // Unoptimised nodes are late under this load on two cores, and a drill then rightly fails.
        let new = (more_cameras > 1).then(programs::optimised).transpose()?;
        let load = (0..more_cameras).map(|number| CameraPlan::new(format!("yard-{number}"), LOAD_SPEC));
        let cameras: Vec<_> = [camera(CAMERA)].into_iter().chain(load).collect();
        let behind_nat = |id| site(id, cameras.clone()).with_gateway(GatewayLine::Wan);
        let sites = vec![behind_nat("shop-1"), behind_nat("shop-2"), site("shop-3", cameras.clone())];
        let rig =
            Rig::on(EmulatedWan::new(Duration::from_millis(20))?, dir, RigPlan::new(3, sites, STANDBY))?;
        init_with(&old, &rig)?;
        rig.daemons().for_each(|daemon| daemon.install(Some(&old)));
        rig.sites.iter().flat_map(|site| &site.gateway).for_each(|gateway| gateway.install(Some(&old)));
        let store = store.map(|kind| TestStore::start(kind, dir)).transpose()?;
        store.iter().try_for_each(|store| store.configure(&rig.hubs, ""))?;
        let signer = Signer::new(dir, "operator")?;
        rig.sites.iter().try_for_each(|site| signer.pin_at(site))?;
        Ok(Self { rig, old, new, store, signer })
    }

    pub(super) fn is_updated(&self, daemon: &Daemon) -> bool {
        daemon.has_installed(self.new.as_deref())
    }

    pub(super) fn update_node(&self, node: usize) -> anyhow::Result<()> {
        let node = &self.rig.hubs[node];
        node.stop()?;
        node.install(self.new.as_deref());
        node.start()
    }

    /// Moves it to the first of these nodes that doesn't keep it. With a store, the restart of its keeper may have moved it already.
    pub(super) fn move_first_site(&self, nodes: &[usize]) -> anyhow::Result<()> {
        let rig = &self.rig;
        let keeper = rig.keeper(0)?;
        let target = *nodes.iter().find(|node| **node != keeper).context("another node")?;
        let command = format!("vault move {} --to {}", rig.sites[0].name, rig.hubs[target].name);
        rig.hubs[keeper].holdfast(&command).map(drop)
    }
}

/// Replaces the rig's certificates and configurations by those that the `holdfast init` of a release writes.
fn init_with(release: &Path, rig: &Rig<EmulatedWan>) -> anyhow::Result<()> {
    let written = rig.dir().join("old-init");
    let mut init = Command::new(programs::of_release("holdfast", Some(release))?);
    init.arg("init").arg(&written);
    for (index, node) in rig.hubs.iter().enumerate() {
        let address = rig.network.node_address(index).context("a node has an address")?;
        init.arg(format!("--hub={}={address}", node.name));
    }
    let done = init.args(rig.sites.iter().map(|site| format!("--site={}", site.id))).output()?;
    ensure!(done.status.success(), "the old `holdfast init`: {done:?}");
    copy_files(&written, &rig.dir().join("installation"))
}

/// Each configuration is given the folders, addresses and cameras of the one that it replaces.
fn copy_files(from: &Path, to: &Path) -> anyhow::Result<()> {
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let source = entry.path();
        let target = to.join(entry.file_name());
        if source.is_dir() {
            copy_files(&source, &target)?;
        } else if source.extension().is_some_and(|extension| extension == "toml") {
            let mut config: DocumentMut = fs::read_to_string(source)?.parse()?;
            let settings: DocumentMut = fs::read_to_string(&target)?.parse()?;
            set_all(&mut config, &settings);
            fs::write(target, config.to_string())?;
        } else {
            fs::copy(source, target)?;
        }
    }
    Ok(())
}

/// Leaves all else in `config` as it is, including its comments and its empty sections.
fn set_all(config: &mut Table, settings: &Table) {
    for (key, setting) in settings {
        match (config.get_mut(key), setting) {
            (Some(Item::Table(section)), Item::Table(settings)) => set_all(section, settings),
            // The release may not know this section.
            (None, Item::Table(settings)) if settings.is_empty() => {}
            _ => config[key] = setting.clone(),
        }
    }
}
