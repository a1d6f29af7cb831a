//! When a node with an empty index takes its first site, and when it has read all.
//!
//! Three real nodes share a store. Only the first can open it, so it keeps all sites and writes their index. Then it dies, and the
//! second gets the store, whose every answer is late. The third only votes.

use std::time::Duration;

use anyhow::{Context, ensure};
use serde_json::Value;
use testbed::rig::{Daemon, StoreKind, TestStore, Weather, eventually};
use wire::clock::now;

use crate::live_ingest::load::{Load, LoadPlan};
use crate::live_ingest::site::Pace;
use crate::loopback::{Installation, LoopbackPlan};

const POLL_INTERVAL: Duration = Duration::from_millis(250);
const PATIENCE: Duration = Duration::from_secs(900);

#[derive(Clone, Copy)]
pub(super) struct Plan {
    pub(super) sites: u32,
    /// The index objects of each site, on average.
    pub(super) objects: u32,
    /// It is added to every request to the store.
    pub(super) delay: Duration,
}

/// The times count from the node's start.
pub(super) struct NewNode {
    /// Until the control log names it as the keeper of a site.
    pub(super) first_site: Duration,
    /// Until it has read the index of all sites, and keeps them.
    pub(super) all_sites: Duration,
    /// The moments at which it got further sites before it had read all.
    pub(super) steps: u32,
}

pub(super) fn measure(kind: StoreKind, plan: Plan) -> anyhow::Result<NewNode> {
    let dir = tempfile::Builder::new().prefix("holdfast-new-node-").tempdir().context("make a folder")?;
    let installation =
        Installation::make(&LoopbackPlan { nodes: 3, ..LoopbackPlan::new(dir.path(), plan.sites) })?;
    let store = TestStore::start(kind, dir.path())?;
    let play = || {
        start_with_one_reader(&installation, &store)?;
        write_index(&installation, &store, plan)?;
        replace_keeper(&installation, &store, plan)
    };
    play().map_err(|error| installation.with_logs(error))
}

/// `holdfast store init` needs the store at every node, so the others lose it afterwards.
fn start_with_one_reader(installation: &Installation, store: &TestStore) -> anyhow::Result<()> {
    store.configure(installation.nodes(), "")?;
    installation.start_nodes(&[])?;
    store.init(&installation.hub)?;
    for node in &installation.others {
        let section = store.section(node)?;
        node.stop()?;
        node.change(|text| text.replace(&section, ""))?;
        node.start()?;
    }
    await_whole_index(&installation.hub)
}

fn write_index(installation: &Installation, store: &TestStore, plan: Plan) -> anyhow::Result<()> {
    let load = Load::start(installation, LoadPlan { cameras: 1, kbit: 10, pace: Pace::Acknowledged })?;
    let wanted = u64::from(plan.sites) * u64::from(plan.objects);
    let began = now();
    // Each segment waits for the upload of the one before, so it gets an index object of its own.
    while load.acked_segments() < wanted {
        ensure!(began.elapsed() < PATIENCE, "only {} of {wanted} segments are stored", load.acked_segments());
        std::thread::sleep(POLL_INTERVAL);
    }
    load.drain()?;
    eprintln!("  {} sites have {} index objects", plan.sites, store.objects("index/")?.len());
    Ok(())
}

fn replace_keeper(installation: &Installation, store: &TestStore, plan: Plan) -> anyhow::Result<NewNode> {
    let node = &installation.others[0];
    ensure!(sites_kept_by(node)? == 0, "{} keeps sites without the store", node.name);
    installation.hub.kill()?;
    node.stop()?;
    store.configure([node], "")?;
    // Listings at the tests' interval would keep the processor busy.
    node.change(|text| text.replace("upload_every_s = 1\n", ""))?;
    store.set_weather(Weather::Slow(plan.delay))?;
    let began = now();
    node.start()?;
    let mut first_site = None;
    let mut steps = 0;
    let mut kept = 0;
    while kept < installation.sites.len() {
        ensure!(began.elapsed() < PATIENCE, "{} keeps only {kept} sites", node.name);
        std::thread::sleep(POLL_INTERVAL);
        let before = std::mem::replace(&mut kept, sites_kept_by(node)?);
        if kept > before {
            first_site.get_or_insert(began.elapsed());
            steps += u32::from(kept < installation.sites.len());
        }
    }
    let all_sites = began.elapsed();
    await_whole_index(node)?;
    Ok(NewNode { first_site: first_site.context("there is a site")?, all_sites, steps })
}

fn sites_kept_by(node: &Daemon) -> anyhow::Result<usize> {
    let control = node.get("/control")?;
    let is_keeper = |site: &&Value| {
        control["log"]["members"][site["vault"].to_string()]["member"]["name"] == node.name.as_str()
    };
    Ok(control["sites"].as_object().into_iter().flat_map(|sites| sites.values()).filter(is_keeper).count())
}

fn await_whole_index(node: &Daemon) -> anyhow::Result<()> {
    eventually(&format!("{} has the whole index", node.name), PATIENCE, || {
        let status = node.store_status()?;
        let mut nodes = status["nodes"].as_array().into_iter().flatten();
        let own = &nodes.find(|one| one["name"] == node.name.as_str()).context("it lists itself")?["report"];
        ensure!(own["indexed_us"].is_i64() && own["waiting_objects"] == 0, "{own}");
        Ok(())
    })
}
