//! An installation with a store, and waits that say what they last saw.

use std::ops::Deref;
use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::scene::{CAMERA_SPEC, PATIENCE, STANDBY};
use serde_json::{Value, json};
use testbed::rig::{
    BucketKind, CameraPlan, Daemon, Pauses, Rig, RigPlan, SiteSpec, StoreKind, Switches, TestStore, Timeouts,
    eventually,
};
use wire::clock::wall;
use wire::{SiteId, UnixMicros};

use super::acked::{Acked, list};
use super::secrecy;

/// Long enough that encrypted bytes don't have them by chance.
pub(super) const SITE_STEM: &str = "harbour-";
pub(super) const CAMERA: &str = "checkout-till";
pub(super) const CAMERA_PASSWORD: &str = "camera-secret-4711";
pub(super) const USER: &str = "night-watchman";
pub(super) const USER_PASSWORD: &str = "a long password of a person";
/// Half a megabyte a second.
pub(super) const LARGE_CAMERA: &str = "codec=h264,size=640x360,kbit=4000";
/// Lines of `[store]` with which all that is played comes from the store.
pub(super) const NO_CACHE: &str = "cache_mb = 0";
const START: Duration = Duration::from_secs(30);

#[derive(Clone, Copy)]
pub(super) struct Layout {
    pub(super) nodes: usize,
    /// With one camera each.
    pub(super) sites: usize,
    pub(super) camera: &'static str,
    /// See [`RigPlan::copies`].
    pub(super) copies: usize,
    /// Further lines of `[store]`. With `None` the nodes don't know the store yet.
    pub(super) store: Option<&'static str>,
    /// Instead of the run's.
    pub(super) kind: Option<StoreKind>,
    /// Instead of any kind: such a bucket of MinIO, and for the nodes only the rights that the guide lists.
    pub(super) bucket: Option<BucketKind>,
}

pub(super) struct Stage {
    pub(super) acked: Acked,
    pub(super) objects_searched: usize,
    rig: Rig<Switches>,
    pub(super) store: TestStore,
    pub(super) pauses: Pauses,
    dir: tempfile::TempDir,
}

impl Layout {
    pub(super) const ONE_NODE: Self = Self {
        nodes: 1,
        sites: 1,
        camera: CAMERA_SPEC,
        copies: 0,
        store: Some(""),
        kind: None,
        bucket: None,
    };
    pub(super) const THREE_NODES: Self = Self { nodes: 3, ..Self::ONE_NODE };
}

impl Deref for Stage {
    type Target = Rig<Switches>;

    fn deref(&self) -> &Self::Target {
        &self.rig
    }
}

impl Stage {
    pub(super) fn new(layout: Layout, kind: StoreKind) -> anyhow::Result<Self> {
        let dir = tempfile::Builder::new().prefix("holdfast-store-").tempdir().context("make a folder")?;
        let camera = CameraPlan {
            credentials: Some(("viewer".to_owned(), CAMERA_PASSWORD.to_owned())),
            ..CameraPlan::new(CAMERA, format!("{},user=viewer,password={CAMERA_PASSWORD}", layout.camera))
        };
        let site =
            |number| Ok(SiteSpec::new(SiteId::new(format!("{SITE_STEM}{number}"))?, vec![camera.clone()]));
        let sites = (1..=layout.sites).map(site).collect::<anyhow::Result<_>>()?;
        let plan = RigPlan {
            timeouts: Timeouts { start: START, ..Timeouts::default() },
            copies: layout.copies,
            ..RigPlan::new(layout.nodes, sites, STANDBY)
        };
        let mut rig = Rig::on(Switches::new(false)?, dir.path(), plan)?;
        let store = match layout.bucket {
            Some(bucket) => TestStore::with_versions(bucket, dir.path())?.restricted(&[])?,
            None => TestStore::start(kind, dir.path())?,
        };
        let pauses = Pauses::new(dir.path())?;
        rig.environment.push(pauses.variable());
        layout.store.iter().try_for_each(|more| store.configure(&rig.hubs, more))?;
        let copies = (1..=layout.copies).map(|number| format!("copy-{number}"));
        let acked = Acked::new(std::iter::once(CAMERA.to_owned()).chain(copies).collect());
        Ok(Self { acked, objects_searched: 0, rig, store, pauses, dir })
    }

    /// The sites start last, so that nothing is acknowledged before the store's rules apply.
    pub(super) fn start(&mut self) -> anyhow::Result<()> {
        self.start_hub()?;
        self.store.init(&self.hubs[0])?;
        self.start_sites()?;
        self.await_well()
    }

    /// Also adds an account, so that the hub has a secret of its own.
    pub(super) fn start_sites(&mut self) -> anyhow::Result<()> {
        for site in 0..self.sites.len() {
            self.start_cameras(site)?;
            self.start_agent(site)?;
        }
        let grant = json!({ "role": "viewer", "scope": "all", "export": false });
        let account = json!({ "user": USER, "password": USER_PASSWORD, "grants": [grant] });
        eventually("the hub has an account", PATIENCE, || self.hubs[0].post("/users", &account))?;
        for site in &self.rig.sites {
            eventually(&format!("{} records", site.name), PATIENCE, || {
                let status = site.get("/status")?;
                let streams = status["streams"].as_object().context("a site has streams")?;
                ensure!(
                    streams.values().all(|stream| stream["state"] == "recording"),
                    "{}",
                    status["streams"]
                );
                Ok(())
            })?;
        }
        self.acked.begin();
        Ok(())
    }

    pub(super) fn start_node(&self, node: usize) -> anyhow::Result<()> {
        self.hubs[node].start_with(&self.environment)
    }

    /// Waits until each running node has read the store's index anew and sees no problem with the store, and all sites are connected.
    pub(super) fn await_well(&self) -> anyhow::Result<()> {
        let since = wall();
        for node in self.hubs.iter().filter(|node| node.is_running()) {
            eventually(&format!("{} is content with the store", node.name), PATIENCE, || {
                let status = node.store_status()?;
                let is_indexed = report_of(&status, node)["indexed_us"].as_i64() > Some(since.0);
                ensure!(
                    status["state"] == "working" && list(&status["problems"]).is_empty() && is_indexed,
                    "{status}"
                );
                Ok(())
            })?;
        }
        self.sites.iter().try_for_each(|site| {
            eventually(&format!("{} is connected", site.name), PATIENCE, || {
                let uplink = site.get("/status")?["uplink"].take();
                ensure!(uplink["connected"] == true, "{uplink}");
                Ok(())
            })
        })
    }

    /// Waits until the sites know as acknowledged all that they have recorded by now, and notes it.
    pub(super) fn await_acked(&mut self) -> anyhow::Result<()> {
        self.acked.await_all(&self.rig, wall())?;
        self.acked.note(&self.rig)
    }

    /// Notes what is acknowledged now, and deletes it at the sites. So they can't make up for what the hub loses.
    pub(super) fn delete_at_sites(&mut self) -> anyhow::Result<()> {
        self.acked.note(&self.rig)?;
        self.acked.delete_at_sites()
    }

    /// Plays at a node all that was noted and ends after `after`.
    pub(super) fn check_plays(&mut self, node: usize, after: UnixMicros) -> anyhow::Result<()> {
        self.acked.check_plays(&self.rig, node, after..UnixMicros::MAX).map(drop)
    }

    /// The same for a period. Returns the number of segments.
    pub(super) fn check_period(
        &mut self,
        node: usize,
        period: std::ops::Range<UnixMicros>,
    ) -> anyhow::Result<usize> {
        self.acked.check_plays(&self.rig, node, period)
    }

    /// All that was recorded gets acknowledged and plays at each running node, and nothing in the store is readable.
    pub(super) fn finish(&mut self) -> anyhow::Result<()> {
        self.await_acked()?;
        self.delete_at_sites()?;
        for node in 0..self.hubs.len() {
            if self.hubs[node].is_running() {
                self.check_plays(node, UnixMicros(0))?;
            }
        }
        self.check_secrecy()
    }

    pub(super) fn check_secrecy(&mut self) -> anyhow::Result<()> {
        let mut secrets =
            Vec::from([SITE_STEM, CAMERA, CAMERA_PASSWORD, USER, USER_PASSWORD].map(String::from));
        let key = std::fs::read_to_string(self.store.recovery_key_file()).context("read the recovery key")?;
        secrets.extend(key.split_whitespace().max_by_key(|word| word.len()).map(String::from));
        self.objects_searched += secrecy::check(&self.store, &secrets, self.acked.sample()?)?;
        Ok(())
    }

    /// The node that keeps a site, according to `asked`.
    pub(super) fn keeper_at(&self, asked: usize, site: usize) -> anyhow::Result<usize> {
        let (control, id) = (self.hubs[asked].get("/control")?, self.sites[site].id.as_str());
        let member = &control["log"]["members"][control["sites"][id]["vault"].to_string()]["member"];
        self.node_named(member["name"].as_str().with_context(|| format!("no node keeps {id}"))?)
    }

    /// Waits until a site uploads to a node other than `former`, which has footage from after `since`. Returns that node.
    pub(super) fn await_received_elsewhere(
        &self,
        site: usize,
        former: usize,
        since: UnixMicros,
    ) -> anyhow::Result<usize> {
        let (name, asked) = (&self.sites[site].name, self.others(former)[0]);
        eventually(&format!("another node than {} receives {name}", self.hubs[former].name), PATIENCE, || {
            let keeper = self.keeper_at(asked, site)?;
            ensure!(keeper != former, "it still keeps the site");
            let (node, uplink) = (&self.hubs[keeper], self.sites[site].get("/status")?["uplink"].take());
            let is_node = |hub: &str| hub.contains(&node.address().to_string()) || hub.contains(&node.name);
            let is_there = uplink["connected"] == true && uplink["hub"].as_str().is_some_and(is_node);
            ensure!(is_there, "{} keeps it, and the site has {uplink}", node.name);
            let coverage = node.get(&format!(
                "/sites/{name}/cameras/{CAMERA}/coverage?from={}&to={}",
                since.0,
                wall().0
            ))?;
            ensure!(coverage["recorded_s"].as_f64() > Some(0.0), "{} has {coverage}", node.name);
            Ok(keeper)
        })
    }

    pub(super) fn others(&self, node: usize) -> Vec<usize> {
        (0..self.hubs.len()).filter(|other| *other != node).collect()
    }

    /// From all other machines. It still reaches the store.
    pub(super) fn cut_off(&self, node: usize) -> anyhow::Result<()> {
        let node = &self.hubs[node];
        self.daemons().filter(|other| other.name != node.name).try_for_each(|other| node.cut(other))
    }

    pub(super) fn heal(&self) -> anyhow::Result<()> {
        self.daemons().try_for_each(Daemon::heal)
    }

    /// Waits until the first node reports a problem of the store that has all of `words`. Returns its summary.
    pub(super) fn await_problem(&self, words: &[&str], limit: Duration) -> anyhow::Result<Value> {
        let problem = eventually(&format!("a problem says {words:?}"), limit, || {
            let status = self.hubs[0].store_status()?;
            let says = |problem: &&Value| words.iter().all(|word| problem.to_string().contains(word));
            list(&status["problems"]).iter().find(says).cloned().with_context(|| status.to_string())
        })?;
        let printed = self.hubs[0].holdfast_of(None, "status")?;
        ensure!(printed.json["ok"] == false, "`holdfast status` is content despite {problem}");
        Ok(problem["summary"].clone())
    }

    /// Keeps the files, and prints the end of each log and what the daemons say now.
    pub(super) fn keep_evidence(&mut self) {
        self.dir.disable_cleanup(true);
        self.print_logs();
        let print = |daemon: &Daemon, path: &str, member: Option<&str>| match daemon.get(path) {
            Ok(answer) => {
                eprintln!("--- {path} at {}: {}", daemon.name, member.map_or(&answer, |key| &answer[key]))
            }
            Err(error) => eprintln!("--- {path} at {}: {error:#}", daemon.name),
        };
        for node in self.hubs.iter().filter(|node| node.is_running()) {
            let _ = node.thaw(); // it may have ended
            print(node, "/store", None);
            print(node, "/problems", Some("problems"));
        }
        self.sites
            .iter()
            .filter(|site| site.is_running())
            .for_each(|site| print(site, "/status", Some("uplink")));
    }
}

/// What a node reports of itself in the store's status.
pub(super) fn report_of<'a>(status: &'a Value, node: &Daemon) -> &'a Value {
    let own = list(&status["nodes"]).iter().find(|one| one["name"] == node.name.as_str());
    own.map_or(&Value::Null, |own| &own["report"])
}
