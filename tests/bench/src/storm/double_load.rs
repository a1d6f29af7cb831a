//! `storm --double-load`: whether takeovers work in a hub that has twice as many sites as it can receive.
//!
//! The nodes share one core, and the simulated sites have another. Sites join until the nodes fall behind, and then as many again.
//! So the load is the same on every machine and with every build.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use serde_json::json;
use testbed::rig::Daemon;
use wire::clock::now;

use super::fleet::{Deaths, Fleet, Said};
use super::{Args, OVERLOADED_GAP_MAX_S, cores, false_starts, judge_return, share};
use crate::cpu::Snapshot;
use crate::findings::{Aim, Findings};

const NODES_CORE: &str = "0";
const SITES_CORE: &str = "1";
const TAKEOVER_MAX: Duration = Duration::from_secs(90);
const FALSE_STARTS_MAX: f64 = 2.0;
const FIRST_SITES: usize = 12;
/// Nodes keep up if they receive this share of what is recorded.
const RECEIVED_MIN: f64 = 0.9;
/// Each step of the search aims at this use of the nodes' core, and multiplies the sites by a factor within these bounds.
const BUSY_AIM: f64 = 0.95;
const STEP_MIN: f64 = 1.25;
const STEP_MAX: f64 = 2.5;
const STEP_MEASURED: Duration = Duration::from_secs(5);
const LOAD_MEASURED: Duration = Duration::from_secs(10);
/// How long the hub is watched after its lines are back, before recorders die.
const WATCHED: Duration = Duration::from_secs(40);

/// The bytes that one node has received of each site, by its metrics.
struct Received {
    bytes: BTreeMap<String, u64>,
    at: Instant,
}

impl Received {
    fn of_node(node: &Daemon) -> anyhow::Result<Self> {
        let of_site = |line: &str| {
            let labelled = line.strip_prefix("holdfast_site_received_bytes_total{site=\"")?;
            let (site, bytes) = labelled.split_once("\"} ")?;
            Some((site.to_owned(), bytes.parse().ok()?))
        };
        Ok(Self { bytes: node.metrics()?.lines().filter_map(of_site).collect(), at: now() })
    }

    fn per_s_since(&self, before: &Self) -> f64 {
        let bytes = self.bytes.values().sum::<u64>().saturating_sub(before.bytes.values().sum());
        bytes as f64 / (self.at - before.at).as_secs_f64()
    }
}

/// The bytes that all nodes together have received of each site.
fn received_of_each_site(fleet: &Fleet<'_>) -> anyhow::Result<Vec<u64>> {
    let nodes = fleet.nodes().map(Received::of_node).collect::<anyhow::Result<Vec<_>>>()?;
    let of_site = |site: &str| nodes.iter().filter_map(|node| node.bytes.get(site)).sum();
    Ok(fleet.site_names().map(of_site).collect())
}

/// What the sites offered and the nodes received during one measurement.
struct Flow {
    offered_mbit: f64,
    received_mbit: f64,
    nodes_cores: f64,
    sites_cores: f64,
}

impl Flow {
    fn measure(fleet: &Fleet<'_>, length: Duration) -> anyhow::Result<Self> {
        let nodes: Vec<_> =
            fleet.installation.nodes().map(|node| node.process_id()).collect::<anyhow::Result<_>>()?;
        let nodes_before = Vec::from_iter(nodes.iter().map(|node| Snapshot::take(*node)));
        // The nodes are children of this process, so they are part of its figure.
        let all_before = Snapshot::take(std::process::id());
        let began = now();
        let received_before = Vec::from_iter(fleet.nodes().map(Received::of_node));
        std::thread::sleep(length);
        let mut received_per_s = 0.0;
        for (node, before) in fleet.nodes().zip(received_before) {
            received_per_s += Received::of_node(node)?.per_s_since(&before?);
        }
        let seconds = began.elapsed().as_secs_f64();
        let used = |(node, before): (&u32, &Snapshot)| Snapshot::take(*node).seconds_since(before);
        let nodes_s: f64 = nodes.iter().zip(&nodes_before).map(used).sum();
        let all_s = Snapshot::take(std::process::id()).seconds_since(&all_before);
        let flow = Self {
            offered_mbit: fleet.bytes_per_s() * 8e-6,
            received_mbit: received_per_s * 8e-6,
            nodes_cores: nodes_s / seconds,
            sites_cores: (all_s - nodes_s) / seconds,
        };
        eprintln!(
            "  {:.1} of {:.1} Mbit/s arrive; the nodes take {:.2} cores, and the sites {:.2}",
            flow.received_mbit, flow.offered_mbit, flow.nodes_cores, flow.sites_cores
        );
        Ok(flow)
    }

    fn received_share(&self) -> f64 {
        self.received_mbit / self.offered_mbit
    }
}

pub(super) fn run(fleet: &mut Fleet<'_>, args: &Args, found: &mut Findings) -> anyhow::Result<()> {
    cores::pin(std::process::id(), SITES_CORE).context("--double-load needs two cores")?;
    let capacity = match args.capacity {
        Some(sites) => sites as usize,
        None => find_capacity(fleet)?,
    };
    let sites = 2 * capacity;
    found.state("capacity_sites", capacity as f64, None);
    found.summarize("sites", json!(sites));
    // Joining takes minutes in an overloaded hub, and a site without a standby would be less of a load.
    fleet.pin_nodes(cores::BOTH)?;
    fleet.join_until(sites)?;
    found.note("standbys_after_the_last_join_s", fleet.await_standbys()?.as_secs_f64());
    fleet.pin_nodes(NODES_CORE)?;
    let flow = Flow::measure(fleet, LOAD_MEASURED)?;
    found.note("nodes_cores", flow.nodes_cores);
    found.note("sites_cores", flow.sites_cores);
    found.state("offered_to_received", 1.0 / flow.received_share(), Some(Aim::AtLeast(2.0 * RECEIVED_MIN)));

    eprintln!("all lines are cut for {} s", args.cut_s);
    let back = fleet.cut_lines(Duration::from_secs(args.cut_s))?;
    let received_before = received_of_each_site(fleet)?;
    let mut said = Said::default();
    while back.elapsed() < WATCHED {
        fleet.listen(&mut said, back)?;
    }
    judge_return(fleet, &said, found)?;
    found.at_most("overload_unnamed", f64::from(u8::from(!said.is_overload_named)), 0.0);
    let received = received_of_each_site(fleet)?;
    let starved = received.iter().zip(&received_before).filter(|(after, before)| after == before);
    found.at_most("starved_sites", starved.count() as f64, 0.0);
    // From its death on, a site's second standby drops a head start that was no false one.
    let mut false_starts = false_starts::of_each_site(fleet)?;

    let deaths = args.deaths as usize;
    eprintln!("{deaths} recorders die in one second, and every second of them closes no connection");
    let takeovers = fleet.end_recorders((deaths, Deaths::HalfSilent), TAKEOVER_MAX, |_| Ok(()))?;
    let limit_s = TAKEOVER_MAX.as_secs_f64();
    found.at_most("decided_max_s", share(&takeovers, |one| one.decided_s, 1.0), limit_s);
    found.at_most("gap_max_s", share(&takeovers, |one| one.gap_s, 1.0), OVERLOADED_GAP_MAX_S);
    found.note("gap_min_s", share(&takeovers, |one| one.gap_s, 0.0));
    let false_takeovers = fleet.false_takeovers()?;
    found.at_most("false_takeovers_in_all", false_takeovers as f64, 0.0);
    false_starts[deaths..].copy_from_slice(&false_starts::of_each_site(fleet)?[deaths..]);
    found.note("false_starts", false_starts.iter().sum::<usize>() as f64);
    let most = false_starts.into_iter().max().context("there are sites")?;
    found.at_most("false_starts_of_one_site", most as f64, FALSE_STARTS_MAX);
    found.summarize("killed", json!(deaths));
    found.summarize("taken_over", json!(takeovers.len()));
    found.summarize("false_takeovers", json!(false_takeovers));
    Ok(())
}

/// Lets sites join until the nodes fall behind. Returns how many they can receive.
fn find_capacity(fleet: &mut Fleet<'_>) -> anyhow::Result<usize> {
    fleet.pin_nodes(NODES_CORE)?;
    let mut kept_up_with = 0;
    let mut sites = FIRST_SITES;
    loop {
        fleet.join_until(sites)?;
        fleet.await_protection()?;
        let mut flow = Flow::measure(fleet, STEP_MEASURED)?;
        if flow.received_share() < RECEIVED_MIN {
            // The joining may still have kept them busy.
            flow = Flow::measure(fleet, STEP_MEASURED)?;
        }
        if flow.received_share() < RECEIVED_MIN {
            ensure!(kept_up_with > 0, "the nodes can't even receive {sites} sites; let nothing else run");
            return Ok(kept_up_with.max((sites as f64 * flow.received_share()) as usize));
        }
        kept_up_with = sites;
        sites = (sites as f64 * (BUSY_AIM / flow.nodes_cores).clamp(STEP_MIN, STEP_MAX)) as usize;
    }
}
