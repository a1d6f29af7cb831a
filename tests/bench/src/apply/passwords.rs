//! `holdfast-bench passwords`: whether a large hub stays as small and as quick as it began, when all its passwords keep changing.
//!
//! Three real nodes with a directory as their store. No site has joined, so the hub holds every password.

use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use serde_json::json;
use testbed::rig::{Daemon, StoreKind, TestStore, eventually, programs};
use wire::clock::{now, wall};

use super::fleet_file::{FleetFile, Size};
use crate::cpu::peak_memory_mb;
use crate::findings::Findings;
use crate::latency::Latency;
use crate::loopback::{Installation, LoopbackPlan};

const PATIENCE: Duration = Duration::from_secs(180);
const FEW_SITES: usize = 10;
/// Of state and memory, as a multiple of the new fleet's.
const GROWTH_MAX: f64 = 1.5;
/// As a multiple of a command's time with [`FEW_SITES`].
const COMMAND_MAX: f64 = 2.0;

#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Args {
    #[arg(long, default_value_t = 2_000, value_parser = clap::value_parser!(u16).range(1..=5_000))]
    sites: u16,
    /// Cameras of each site
    #[arg(long, default_value_t = 12, value_parser = clap::value_parser!(u8).range(1..))]
    cameras: u8,
    /// How often all passwords are changed
    #[arg(long, default_value_t = 10)]
    changes: u8,
    /// The last line of the output is one JSON object
    #[arg(long)]
    json: bool,
}

struct Hub<'a> {
    installation: &'a Installation,
    store: TestStore,
    fleet: FleetFile,
    cameras: usize,
}

/// Returns whether the targets were met. Fails if a node can't join, or the hub doesn't come back whole.
pub(crate) fn run(args: &Args) -> anyhow::Result<bool> {
    let (size, mut found) =
        (|sites| Size { sites, cameras_per_site: args.cameras.into() }, Findings::default());
    let command_ms =
        Hub::with(size(FEW_SITES), |hub| Ok(found.note("small_command_ms", hub.time_command()?)))?;
    Hub::with(size(args.sites.into()), |hub| {
        let (state_mb, node_mb) =
            (found.note("new_state_mb", hub.state_mb()?), found.note("new_node_mb", hub.peak_mb()?));
        for change in 1..=args.changes {
            hub.fleet.password = format!("changed-{change}-times");
            let run = hub.fleet.apply(hub.first(), &[])?;
            ensure!(run.changes()? >= hub.cameras, "some passwords stay");
            eprintln!("change {change} took {:.1} s; a node has had {:.0} MB", run.seconds, hub.peak_mb()?);
        }
        found.at_most("state_mb", hub.state_mb()?, GROWTH_MAX * state_mb);
        found.at_most("node_mb", hub.peak_mb()?, GROWTH_MAX * node_mb);
        found.at_most("command_ms", hub.time_command()?, COMMAND_MAX * command_ms);
        for (name, step) in [
            ("join_s", Hub::replace_node as fn(&_) -> _),
            ("restore_s", Hub::restore),
            ("rebuild_s", Hub::rebuild),
        ] {
            let began = now();
            step(hub).context(name)?;
            found.note(name, began.elapsed().as_secs_f64());
        }
        Ok(())
    })?;
    Ok(found.conclude(args.json))
}

impl Hub<'_> {
    fn with<T>(size: Size, work: impl FnOnce(&mut Hub<'_>) -> anyhow::Result<T>) -> anyhow::Result<T> {
        let cameras = size.sites * size.cameras_per_site;
        eprintln!("{} sites with {cameras} cameras", size.sites);
        let dir =
            tempfile::Builder::new().prefix("holdfast-passwords-").tempdir().context("make a folder")?;
        let installation =
            Installation::make(&LoopbackPlan { nodes: 3, ..LoopbackPlan::new(dir.path(), 1) })?;
        let play = || {
            let store = TestStore::start(StoreKind::Directory, dir.path())?;
            store.configure(installation.nodes(), "")?;
            installation.start_nodes(&[])?;
            store.init(&installation.hub)?;
            let mut hub = Hub {
                installation: &installation,
                store,
                fleet: FleetFile::write(dir.path(), size)?,
                cameras,
            };
            hub.fleet.apply(hub.first(), &[])?.changes()?;
            hub.await_backups()?;
            work(&mut hub)
        };
        play().map_err(|error| installation.with_logs(error))
    }

    fn first(&self) -> &Daemon {
        &self.installation.hub
    }

    fn state_mb(&self) -> anyhow::Result<f64> {
        Ok(self.first().download("/control/export")?.len() as f64 / 1e6)
    }

    /// The most that any node has had.
    fn peak_mb(&self) -> anyhow::Result<f64> {
        self.installation
            .nodes()
            .try_fold(0.0, |most: f64, node| Ok(most.max(peak_memory_mb(node.process_id()?)?)))
    }

    fn time_command(&self) -> anyhow::Result<f64> {
        Ok(Latency::of_command(self.first(), "shop-0")?.p50_ms)
    }

    /// Waits until each running node has written all that it knows into the store.
    fn await_backups(&self) -> anyhow::Result<()> {
        let since = wall();
        // It restores what `time_command` has changed, and the token makes a backup due.
        self.first().client()?.put("/sites/shop-0/labels", &json!({ "region": "r0" }))?;
        let grants = json!([{ "role": "viewer", "scope": "all" }]);
        self.first()
            .post("/tokens", &json!({ "name": format!("at-{}", since.0), "days": 1, "grants": grants }))?;
        self.installation.nodes().filter(|node| node.is_running()).try_for_each(|node| {
            eventually("a node has written a backup", PATIENCE, || {
                let nodes = node.store_status()?["nodes"].take();
                let own =
                    nodes.as_array().into_iter().flatten().find(|one| one["name"] == node.name.as_str());
                let backup = &own.context("it doesn't list itself")?["report"]["backup"];
                ensure!(backup["done_us"].as_i64() > Some(since.0), "{backup}");
                Ok(())
            })
        })
    }

    fn ensure_whole_at(&self, node: &Daemon) -> anyhow::Result<()> {
        let changes =
            eventually("the hub can plan", PATIENCE, || self.fleet.apply(node, &["--dry-run"])?.changes())?;
        ensure!(changes == 0, "{} differs from the fleet file in {changes} things", node.name);
        Ok(())
    }

    fn replace_node(&self) -> anyhow::Result<()> {
        let (lost, address) =
            self.installation.nodes().zip(self.installation.addresses()).last().context("no node")?;
        lost.kill()?;
        lost.wipe()?;
        lost.rejoin(self.installation.nodes(), address, &[])?;
        self.await_backups()?;
        self.ensure_whole_at(lost)
    }

    fn lose_all_nodes(&self) -> anyhow::Result<()> {
        self.installation
            .nodes()
            .filter(|node| node.is_running())
            .try_for_each(|node| node.kill().map(drop))?;
        self.first().wipe()
    }

    fn restore(&self) -> anyhow::Result<()> {
        let (node, backup) = (self.first(), self.store.recovery_key_file().with_file_name("backup.json"));
        let mut save = Command::new(programs::sibling_binary("holdfast")?);
        save.args(["node", "backup", "--at", &node.url(), "--token-file"]).arg(node.token_file());
        let output = save.arg(&backup).output()?;
        ensure!(output.status.success(), "{output:?}");
        self.lose_all_nodes()?;
        node.renumber(self.installation.nodes())?;
        let mut restore = Command::new(programs::sibling_binary("dc-hub")?);
        let output =
            restore.args(["restore", "--config"]).arg(&node.config).arg("--from").arg(&backup).output()?;
        ensure!(output.status.success(), "{output:?}");
        self.start_from_backup()
    }

    /// A backup has all but the passwords, so the file has to be applied once more.
    fn start_from_backup(&self) -> anyhow::Result<()> {
        let node = self.first();
        node.start()?;
        let again =
            eventually("the hub takes the file", PATIENCE, || self.fleet.apply(node, &[])?.changes())?;
        ensure!(again == self.cameras, "{again} things were missing, with {} cameras", self.cameras);
        self.ensure_whole_at(node)
    }

    fn rebuild(&self) -> anyhow::Result<()> {
        self.await_backups()?;
        self.lose_all_nodes()?;
        self.store.rebuild(self.first())?;
        self.start_from_backup()
    }
}
