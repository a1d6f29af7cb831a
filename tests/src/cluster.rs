//! A rig with several hub nodes on a switch, and helpers that wait for what the nodes agree on. Any machine can be cut
//! from any other, in either direction; any daemon can be killed, or frozen.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::time::Duration;

use anyhow::{Context, ensure};
use archive::Archive;
use serde_json::{Value, json};
use testbed::oracle::{self, Comparison};
use testbed::rig::{
    CAMERA_PORT, CameraPlan, Daemon, Network, Rig, RigPlan, Site, SiteSpec, StoreKind, Switches, TestStore,
    Timeouts, wait_until,
};
use wire::{SiteId, StreamId, UnixMicros};

use crate::disk::Disk;
use crate::scene::{CAMERA_SPEC, PATIENCE, STANDBY, await_footage};

const START: Duration = Duration::from_secs(30);
const SMALL_CAMERA_SPEC: &str = "codec=h264,size=64x48,fps=2,gop=2,kbit=16";

/// The layout of a cluster.
#[derive(Clone, Copy, Debug, Default)]
pub struct Layout {
    /// Hub nodes, which all vote.
    pub hubs: u8,
    /// Sites with a camera each.
    pub sites: u8,
    /// Puts each node's control log on its own disk, which can be made to hang.
    pub own_disks: bool,
    /// Gives sites a second path to the hubs, `lte`, which cuts don't affect.
    pub second_path: bool,
    /// Gives the first node, which keeps the sites' vaults, no standby capacity.
    pub apart: bool,
    /// Makes the second site's machine, instead of a node, record the first site's camera: `always`, or when it is `lost`.
    pub neighbour: Option<&'static str>,
    /// Nodes keep their standby capacity despite `neighbour`.
    pub roomy: bool,
    /// All sites record the first site's camera at two small frames a second, which makes twenty sites cheap.
    pub one_camera: bool,
}

/// Hub nodes, sites and the network between them.
pub struct Cluster {
    /// Those of the control logs, by node. Dropped before the daemons, which can't exit while blocked on a hung disk.
    disks: Vec<Disk>,
    rig: Rig<Switches>,
    dir: tempfile::TempDir,
    /// Whether the hub provides no standby.
    unprotected: bool,
}

impl Deref for Cluster {
    type Target = Rig<Switches>;

    fn deref(&self) -> &Self::Target {
        &self.rig
    }
}

/// The name of every site's camera.
pub const CAMERA: &str = "till-1";

/// How completely a site's camera was recorded.
#[derive(Clone, Debug)]
pub struct Account {
    /// The camera's log compared with all archives combined.
    pub found: Comparison,
    /// Intervals missing from all archives, between the first and the last recording.
    pub holes: Vec<(UnixMicros, UnixMicros)>,
}

impl Cluster {
    /// Creates the cluster without starting it.
    pub fn new(parts: Layout) -> anyhow::Result<Self> {
        let spec = if parts.one_camera { SMALL_CAMERA_SPEC } else { CAMERA_SPEC };
        Self::with_camera(parts, &CameraPlan::new(CAMERA, spec))
    }

    /// The camera's id must be [`CAMERA`].
    pub fn with_camera(parts: Layout, camera: &CameraPlan) -> anyhow::Result<Self> {
        Self::with_cameras(parts, std::slice::from_ref(camera))
    }

    /// One camera's id must be [`CAMERA`].
    pub fn with_cameras(parts: Layout, cameras: &[CameraPlan]) -> anyhow::Result<Self> {
        let dir = tempfile::Builder::new().prefix("holdfast-cluster-").tempdir().context("make a folder")?;
        let site = |number| Ok(SiteSpec::new(SiteId::new(format!("shop-{number}"))?, cameras.to_vec()));
        let sites = (1..=parts.sites).map(site).collect::<anyhow::Result<_>>()?;
        let plan = RigPlan {
            timeouts: Timeouts { start: START, ..Timeouts::default() },
            shared_cameras: parts.one_camera,
            ..RigPlan::new(parts.hubs.into(), sites, STANDBY)
        };
        let rig = Rig::on(Switches::new(parts.second_path)?, dir.path(), plan)?;
        let disks =
            (0..rig.hubs.len()).filter(|_| parts.own_disks).map(|hub| Disk::mount(&rig.control_dir(hub)));
        let disks = disks.collect::<anyhow::Result<_>>()?;
        if parts.apart {
            rig.hubs[0].change(without_standby_room)?;
        }
        let cluster = Self { disks, rig, dir, unprotected: parts.neighbour.is_some() && !parts.roomy };
        if let Some(when) = parts.neighbour {
            cluster.make_neighbours(when, parts.roomy)?;
        }
        Ok(cluster)
    }

    /// Leaves the hub without standbys, so that all footage is a site's own.
    pub fn without_standbys(mut self) -> anyhow::Result<Self> {
        self.hubs.iter().try_for_each(|hub| hub.change(without_standby_room))?;
        self.unprotected = true;
        Ok(self)
    }

    /// Makes the second site's machine a host for the first site. Nodes get no standby capacity unless `roomy` is set.
    fn make_neighbours(&self, when: &str, roomy: bool) -> anyhow::Result<()> {
        for hub in self.hubs.iter().filter(|_| !roomy) {
            hub.change(without_standby_room)?;
        }
        let (lost, host) = (&self.sites[0], &self.sites[1]);
        let hosts = format!("\n[standby]\nhosts = [\"{}\"]\n", host.name);
        lost.change(|text| text.replace("\n[standby]\n", &hosts))?;
        let url = format!("rtsp://{}:{CAMERA_PORT}/{CAMERA}", lost.address());
        let section = format!(
            "\n[[host]]\nsite = \"{}\"\nwhen = \"{when}\"\n\n[[host.camera]]\nid = \"{CAMERA}\"\n\n\
             [[host.camera.stream]]\nname = \"main\"\nurl = \"{url}\"\n",
            lost.name
        );
        host.change(|text| text.to_owned() + &section)
    }

    /// Starts everything, and waits until every site is at home and protected.
    pub fn start(&self) -> anyhow::Result<()> {
        self.rig.start()?;
        (0..self.sites.len()).try_for_each(|site| self.await_home(site))
    }

    /// Sets an environment variable, as `NAME=value`, for the daemons that the rig starts from now on.
    pub fn set_variable(&mut self, variable: String) {
        self.rig.environment.push(variable);
    }

    /// Keeps its files when it is dropped.
    pub fn keep_files(&mut self) {
        self.dir.disable_cleanup(true);
    }

    /// The disk of a node's control log.
    pub fn disk(&self, hub: usize) -> anyhow::Result<&Disk> {
        self.disks.get(hub).context("it has a disk of its own")
    }

    /// Sends a membership request to the leader.
    pub fn change_nodes(&self, request: &Value) -> anyhow::Result<()> {
        self.hubs[self.leader()?].post("/nodes", request).map(drop)
    }

    /// The node that keeps a site's vault.
    pub fn vault_node(&self, site: usize) -> anyhow::Result<usize> {
        let vault = self.why(0, site)?["known"]["vault"].as_u64().context("a node keeps the vault")?;
        Ok(usize::try_from(vault)? - 1)
    }

    /// The node on which a site's standby is placed.
    pub fn standby_node(&self, site: usize) -> anyhow::Result<usize> {
        self.await_node_view((0, site), "a node has the place", |known| known["placement"].is_string())?;
        let why = self.why(0, site)?;
        let host = why["known"]["placement"].as_str().context("a node has the place")?;
        self.node_named(host)
    }

    /// Installs and starts another node, and has the leader add it. Returns its index.
    pub fn add_hub(&mut self) -> anyhow::Result<usize> {
        let (index, hub) = (self.hubs.len(), self.install_next_node()?);
        hub.start()?;
        let address = self.network.node_address(index).context("a node has an address")?;
        let request =
            json!({"action": "add", "node": index + 1, "name": hub.name, "address": address, "by": "tester"});
        self.change_nodes(&request)?;
        self.rig.hubs.push(hub);
        Ok(index)
    }

    /// Asks the leader to remove a node, then stops that node.
    pub fn remove_hub(&mut self, hub: usize) -> anyhow::Result<()> {
        let request = json!({"action": "remove", "name": self.hubs[hub].name, "by": "tester"});
        self.change_nodes(&request)?;
        self.rig.hubs.remove(hub).stop().map(drop)
    }

    /// Waits until a node's view of a site's virtual server satisfies a condition.
    pub fn await_node_view(
        &self,
        (hub, site): (usize, usize),
        what: &str,
        right: impl Fn(&Value) -> bool,
    ) -> anyhow::Result<Duration> {
        wait_until(what, PATIENCE, || Ok(self.why(hub, site).is_ok_and(|why| right(&why["known"]))))
    }

    /// Waits until a node reports that a standby has authority. Returns the standby's index.
    pub fn await_standby(&self, (hub, site): (usize, usize)) -> anyhow::Result<usize> {
        self.await_node_view((hub, site), "a standby has authority", |known| recorder(known).is_some())?;
        let why = self.why(hub, site)?;
        let host = recorder(&why["known"]).context("a standby has authority")?;
        self.node_named(host)
    }

    /// Waits until a site is at home, its own recorder records, and some node could take it over.
    pub fn await_home(&self, site: usize) -> anyhow::Result<()> {
        let home = || {
            let all: Option<Vec<Value>> = (0..self.hubs.len()).map(|hub| self.why(hub, site).ok()).collect();
            let Some(all) = all else { return Ok(false) };
            let at_home = all
                .iter()
                .all(|why| why["known"]["life"] == "Home" && why["verdict"]["telling"]["line"] == "Well");
            let protected = self.unprotected
                || all.iter().any(|why| {
                    let cameras = why["protection"].as_object().cloned().unwrap_or_default();
                    let placed = why["known"]["placement"].is_string();
                    placed && !cameras.is_empty() && cameras.values().all(|how| how == "Protected")
                });
            let status = self.sites[site].get("/status")?;
            Ok(at_home
                && protected
                && status["uplink"]["connected"] == true
                && status["uplink"]["unacked"] == 0)
        };
        wait_until("the site is at home and protected", PATIENCE, home).map(drop)
    }

    /// Waits until a machine has the given number of seconds of a site's camera since `from`.
    pub fn await_recorded(
        &self,
        machine: &Daemon,
        site: usize,
        from: UnixMicros,
        seconds: f64,
    ) -> anyhow::Result<()> {
        let enough = || Ok(self.recorded_s(machine, site, from)? >= seconds);
        let what = format!("{seconds} s of {} are at {}", self.sites[site].name, machine.name);
        await_footage(&what, from, seconds, enough)
    }

    /// Seconds of a site's camera that a machine has since `from`.
    pub fn recorded_s(&self, machine: &Daemon, site: usize, from: UnixMicros) -> anyhow::Result<f64> {
        let (site, to) = (&self.sites[site].name, wire::clock::wall());
        let path = format!("/sites/{site}/cameras/{CAMERA}/coverage?from={}&to={}", from.0, to.0);
        // A node without footage of a camera reports it as unknown.
        Ok(machine.get(&path).ok().and_then(|coverage| coverage["recorded_s"].as_f64()).unwrap_or(0.0))
    }

    /// The number of authority changes that a node has seen for a site since it started.
    pub fn authority_changes(&self, hub: usize, site: usize) -> anyhow::Result<usize> {
        let why = self.why(hub, site)?;
        let decided = why["decided"].as_array().cloned().unwrap_or_default();
        Ok(decided.iter().filter(|was| was["event"].get("Authority").is_some()).count())
    }

    /// Waits until all nodes agree on a site's epoch and authority state.
    pub fn await_agreement(&self, site: usize) -> anyhow::Result<Value> {
        let mut agreed = Value::Null;
        wait_until("all nodes know the same", PATIENCE, || {
            let known = |hub| self.why(hub, site).map(|why| why["known"].clone());
            let all: Vec<Value> = (0..self.hubs.len()).map(known).collect::<anyhow::Result<_>>()?;
            let same = |one: &Value| one["epoch"] == all[0]["epoch"] && one["life"] == all[0]["life"];
            agreed.clone_from(&all[0]);
            Ok(all.iter().all(same))
        })?;
        Ok(agreed)
    }

    /// The origins of a site's footage since `from` in one machine's store, from any recorder.
    pub fn origins(
        &self,
        machine: &Daemon,
        site: usize,
        from: UnixMicros,
    ) -> anyhow::Result<BTreeSet<String>> {
        let (site, to) = (&self.sites[site].name, wire::clock::wall());
        let path = format!("/sites/{site}/cameras/{CAMERA}/coverage?from={}&to={}", from.0, to.0);
        // A node without footage of a camera reports it as unknown.
        let spans = machine.get(&path).ok().and_then(|response| response["spans"].as_array().cloned());
        let origin = |span: &Value| Some(span["origin"].as_str()?.to_owned());
        Ok(spans.unwrap_or_default().iter().filter_map(origin).collect())
    }

    /// Stops everything, and compares what the cameras sent with all archives together.
    pub fn account(&self) -> anyhow::Result<BTreeMap<String, Account>> {
        self.stop()?;
        self.account_in(|_| true)
    }

    pub fn stop(&self) -> anyhow::Result<()> {
        self.stop_daemons()?;
        let servers = self.sites.iter().map(|site| &site.camera_server);
        servers.filter(|server| server.is_running()).try_for_each(|server| server.kill().map(drop))
    }

    /// Like `account_in`, for one site.
    pub fn account_of(&self, site: &str, chosen: impl Fn(&Daemon) -> bool) -> anyhow::Result<Account> {
        let sites: Vec<_> = self.sites.iter().filter(|machine| machine.name == site).collect();
        self.account_for(&sites, chosen)?.remove(site).context("there is such a site")
    }

    /// Compares what the cameras sent with the chosen machines' archives combined. The cluster must be stopped.
    pub fn account_in(&self, chosen: impl Fn(&Daemon) -> bool) -> anyhow::Result<BTreeMap<String, Account>> {
        self.account_for(&self.sites.iter().collect::<Vec<_>>(), chosen)
    }

    fn account_for(
        &self,
        sites: &[&Site<()>],
        chosen: impl Fn(&Daemon) -> bool,
    ) -> anyhow::Result<BTreeMap<String, Account>> {
        let machines = self.daemons().filter(|machine| chosen(machine));
        let archives = machines.map(|machine| Ok(Archive::open(&machine.store)?));
        let archives: Vec<Archive> = archives.collect::<anyhow::Result<_>>()?;
        let archives: Vec<&Archive> = archives.iter().collect();
        let stream = StreamId::new(CAMERA, "main")?;
        let mut accounts = BTreeMap::new();
        for site in sites {
            let log = site.camera_logs.join(format!("{CAMERA}.log"));
            let all = oracle::read_merged(&archives, &site.id, &stream)?;
            let found = oracle::compare(&oracle::read_log(&log)?, &all, &all)?;
            ensure!(found.lost + found.foreign == 0 && found.sent > 0, "{}: {found:?}", site.name);
            accounts.insert(site.name.clone(), Account { found, holes: all.gaps });
        }
        Ok(accounts)
    }
}

/// Creates a cluster and runs `story` in it. Panics on error.
pub fn play(hubs: u8, sites: u8, story: impl FnOnce(&mut Cluster) -> anyhow::Result<()>) {
    play_with(Layout { hubs, sites, ..Layout::default() }, story);
}

/// Like `play`, with a custom layout.
pub fn play_with(parts: Layout, story: impl FnOnce(&mut Cluster) -> anyhow::Result<()>) {
    play_in(Cluster::new(parts).unwrap_or_else(|error| panic!("make a cluster: {error:#}")), story);
}

/// Like `play_with`, and the hub has an object store. `more` are further lines of `[store]`.
pub fn play_with_store(
    parts: Layout,
    kind: StoreKind,
    more: &str,
    story: impl FnOnce(&mut Cluster, &TestStore) -> anyhow::Result<()>,
) {
    let cluster = Cluster::new(parts).unwrap_or_else(|error| panic!("make a cluster: {error:#}"));
    let store =
        TestStore::start(kind, cluster.dir()).unwrap_or_else(|error| panic!("start a store: {error:#}"));
    store.configure(&cluster.hubs, more).unwrap_or_else(|error| panic!("configure the store: {error:#}"));
    play_in(cluster, |cluster| {
        store.init(&cluster.hubs[0])?;
        story(cluster, &store)
    });
}

/// Starts an existing cluster and runs `story` in it.
pub fn play_in(mut cluster: Cluster, story: impl FnOnce(&mut Cluster) -> anyhow::Result<()>) {
    if let Err(error) = cluster.start().and_then(|()| story(&mut cluster)) {
        cluster.keep_files();
        cluster.print_logs();
        panic!("{error:#}");
    }
}

/// The host that has authority, unless it is the site's own recorder.
pub fn recorder(known: &Value) -> Option<&str> {
    let stage = known["life"].as_object()?.values().next()?;
    (stage["mode"] != "Armed").then(|| stage["host"].as_str()).flatten()
}

pub fn without_standby_room(config: &str) -> String {
    config.replace("#streams_max", "streams_max").replace("streams_max = 64", "streams_max = 0")
}
