//! An installation in three datacenters, and the steps that the guide gives its operator.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::cluster::recorder;
use holdfast_tests::scene::{PATIENCE, STANDBY, camera, site};
use serde_json::Value;
use testbed::rig::{Daemon, Datacenters, Rig, RigPlan, SpreadStore, Timeouts, eventually};
use wire::UnixMicros;
use wire::clock::wall;

use super::Layout;
use crate::store::acked::{Acked, list};

pub(super) const DATACENTERS: [&str; 3] = ["east", "west", "north"];
/// In the layout with a replicated bucket: whose bucket the nodes use, who has the replica, and who has only the witness.
pub(super) const PRIMARY: usize = 0;
pub(super) const REPLICA: usize = 1;
const WITNESS: usize = 2;
const CAMERA: &str = "till";
const SITES: usize = 3;
const ROUND_TRIP: Duration = Duration::from_millis(30);
const START: Duration = Duration::from_secs(30);
/// Garage and MinIO need up to two minutes to give up a server that has fallen silent, and then the hub may have to repair the store.
pub(super) const REPAIR: Duration = Duration::from_secs(180);

pub(super) struct Stage {
    pub(super) layout: Layout,
    pub(super) acked: Acked,
    // Declared before `rig`, whose namespaces it runs in.
    pub(super) store: SpreadStore,
    pub(super) rig: Rig<Datacenters>,
    dir: tempfile::TempDir,
}

impl Stage {
    /// Starts only the store.
    pub(super) fn new(layout: Layout) -> anyhow::Result<Self> {
        let dir =
            tempfile::Builder::new().prefix("holdfast-datacenter-").tempdir().context("make a folder")?;
        let sites = (1..=SITES).map(|number| site(&format!("shop-{number}"), vec![camera(CAMERA)])).collect();
        let plan = RigPlan {
            timeouts: Timeouts { start: START, ..Timeouts::default() },
            ..RigPlan::new(DATACENTERS.len(), sites, STANDBY)
        };
        let rig = Rig::on(Datacenters::new(&DATACENTERS, ROUND_TRIP)?, dir.path(), plan)?;
        let all = &rig.network.all;
        let store = match layout {
            Layout::Zones => SpreadStore::garage(all, dir.path())?,
            Layout::Replicated => SpreadStore::replicated_minio([&all[PRIMARY], &all[REPLICA]], dir.path())?,
        };
        let acked = Acked::new(vec![CAMERA.to_owned()]).with_patience(REPAIR);
        let stage = Self { layout, acked, store, rig, dir };
        (0..DATACENTERS.len()).try_for_each(|node| stage.configure(node))?;
        Ok(stage)
    }

    /// The nodes keep no cache, so all that they play comes from the store.
    fn configure(&self, index: usize) -> anyhow::Result<()> {
        let (node, all) = (&self.rig.hubs[index], &self.rig.network.all);
        node.change(|text| text.replace("#domain = \"dc-1\"", &format!("domain = \"{}\"", all[index].name)))?;
        if self.layout == Layout::Replicated {
            let witness = format!("address = \"{}:7443\"\n", all[WITNESS].address);
            node.change(|text| text.replace(&witness, &format!("{witness}role = \"witness\"\n")))?;
        }
        if !self.is_full(index) {
            return node.change(|text| text.replace("#role = \"full\"", "role = \"witness\""));
        }
        let server = if self.layout == Layout::Zones { index } else { PRIMARY };
        node.change(|text| format!("{text}\n{}cache_mb = 0\n", self.store.section(&all[server])))
    }

    pub(super) fn is_full(&self, node: usize) -> bool {
        self.layout == Layout::Zones || node != WITNESS
    }

    pub(super) fn full_nodes(&self) -> impl Iterator<Item = usize> {
        (0..DATACENTERS.len()).filter(|node| self.is_full(*node))
    }

    /// Returns once all sites are protected, and every full node keeps one.
    pub(super) fn start(&mut self) -> anyhow::Result<()> {
        let rig = &self.rig;
        rig.start_hub()?;
        let init = format!("store init --recovery-key-file {}", self.store.recovery_key_file().display());
        eventually("the hub has a store", PATIENCE, || rig.hubs[0].holdfast(&init))?;
        let root_key = rig.authority().with_file_name("ca-key.pem");
        for node in self.full_nodes().skip(1).map(|node| &rig.hubs[node]) {
            let grant = format!("node grant-issuer {} --root-key {}", node.name, root_key.display());
            eventually(&format!("{} has an issuer", node.name), PATIENCE, || node.holdfast(&grant))?;
        }
        for site in 0..SITES {
            rig.start_cameras(site)?;
            rig.start_agent(site)?;
        }
        for (site, node) in self.full_nodes().enumerate() {
            let (name, keeper) = (&rig.sites[site].name, &rig.hubs[node]);
            eventually(&format!("{} keeps {name}", keeper.name), PATIENCE, || {
                if self.keeper(0, site)? != node {
                    keeper.holdfast(&format!("vault move {name} --to {}", keeper.name))?;
                }
                self.ensure_received(0, site, UnixMicros(0))
            })?;
        }
        self.await_all_well()?;
        self.acked.begin();
        Ok(())
    }

    /// Waits until no full node has a problem, and every camera is protected.
    pub(super) fn await_all_well(&self) -> anyhow::Result<()> {
        self.full_nodes().map(|node| &self.rig.hubs[node]).try_for_each(|node| {
            eventually(&format!("all is well at {}", node.name), REPAIR, || {
                let status = node.get("/status")?;
                ensure!(list(&status["problems"]).is_empty(), "{}", status["problems"]);
                let protected = &status["protected_cameras"]["protected"];
                ensure!(*protected == SITES, "{protected} cameras are protected");
                Ok(())
            })
        })
    }

    /// The node that keeps a site, according to `asked`.
    fn keeper(&self, asked: usize, site: usize) -> anyhow::Result<usize> {
        let (control, id) = (self.rig.hubs[asked].get("/control")?, self.rig.sites[site].id.as_str());
        let member = &control["log"]["members"][control["sites"][id]["vault"].to_string()]["member"];
        self.rig.node_named(member["name"].as_str().with_context(|| format!("no node keeps {id}"))?)
    }

    /// The node that has taken a site over, or else the one that stands by for it, according to `asked`.
    pub(super) fn standby(&self, asked: usize, site: usize) -> anyhow::Result<Value> {
        let known = self.rig.why(asked, site)?["known"].take();
        Ok(recorder(&known).map_or_else(|| known["placement"].clone(), Value::from))
    }

    /// Fails unless the site's keeper has footage from after `since`, from whichever recorder.
    pub(super) fn ensure_received(&self, asked: usize, site: usize, since: UnixMicros) -> anyhow::Result<()> {
        let keeper = &self.rig.hubs[self.keeper(asked, site)?];
        let from = since.max(wall() - PATIENCE);
        let coverage = keeper.get(&self.path(site, "coverage", from..wall()))?;
        ensure!(coverage["recorded_s"].as_f64() > Some(0.0), "{} has {coverage}", keeper.name);
        Ok(())
    }

    pub(super) fn is_kept_by(&self, asked: usize, site: usize, node: usize) -> anyhow::Result<bool> {
        Ok(self.keeper(asked, site)? == node)
    }

    /// That of something about a period of the site's camera, below `/api/v1`.
    pub(super) fn path(&self, site: usize, what: &str, period: std::ops::Range<UnixMicros>) -> String {
        let name = &self.rig.sites[site].name;
        format!("/sites/{name}/cameras/{CAMERA}/{what}?from={}&to={}", period.start.0, period.end.0)
    }

    /// Waits until the sites know as acknowledged all that they have recorded by now, and notes it.
    pub(super) fn await_acked(&mut self) -> anyhow::Result<()> {
        self.acked.await_all(&self.rig, wall())?;
        self.acked.note(&self.rig)
    }

    /// Restarts a node with the replica as its store.
    pub(super) fn use_replica(&self, node: usize) -> anyhow::Result<()> {
        let node = &self.rig.hubs[node];
        let [old, new] = [PRIMARY, REPLICA].map(|at| SpreadStore::endpoint_line(&self.rig.network.all[at]));
        node.change(|text| text.replace(&old, &new))?;
        node.stop()?;
        node.start()
    }

    /// Keeps the files, and prints the error, the end of each log and what the nodes say now.
    pub(super) fn with_evidence(&mut self, error: anyhow::Error) -> anyhow::Error {
        self.dir.disable_cleanup(true);
        eprintln!("{error:#}");
        self.rig.print_logs();
        let print = |node: &Daemon, path: &str| match node.get(path) {
            Ok(answer) => eprintln!("--- {path} at {}: {answer}", node.name),
            Err(error) => eprintln!("--- {path} at {}: {error:#}", node.name),
        };
        for node in self.rig.hubs.iter().filter(|node| node.is_running()) {
            print(node, "/store");
            print(node, "/problems");
        }
        error.context(format!("with its files in {}", self.dir.path().display()))
    }
}
