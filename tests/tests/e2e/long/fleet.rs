//! Seven nodes and forty sites lose two nodes and ten recorders at once.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::cluster::{Cluster, Layout, play_in};
use holdfast_tests::scene::PATIENCE;
use serde_json::{Value, json};
use testbed::rig::{Daemon, programs, wait_until};
use wire::clock::wall;

const NODES: u8 = 7;
const SITES: u8 = 40;
const DEAD_RECORDERS: usize = 10;
/// Until standbys record all ten. It includes an election, and new places for the standbys of the dead nodes.
const TAKEOVER: Duration = Duration::from_secs(45);

/// The cameras go on answering. If they didn't, so many silent sites would be taken for an outage of the network, and frozen.
#[test]
#[ignore = "long"]
fn every_camera_is_recorded_again_after_two_nodes_and_ten_recorders_die() {
    // Less optimised than in the packages, these 47 daemons need more than two cores while nothing happens.
    let optimised = programs::optimised().unwrap();
    let cluster =
        Cluster::new(Layout { hubs: NODES, sites: SITES, one_camera: true, ..Layout::default() }).unwrap();
    cluster.daemons().for_each(|daemon| daemon.install(Some(&optimised)));
    play_in(cluster, |cluster| {
        let all = 0..cluster.sites.len();
        let keepers = all.clone().map(|site| cluster.keeper(site)).collect::<anyhow::Result<Vec<_>>>()?;
        let kept: Vec<_> =
            (0..cluster.hubs.len()).map(|node| keepers.iter().filter(|of| **of == node).count()).collect();
        println!("the nodes keep {kept:?} sites");
        ensure!(kept.iter().all(|sites| (4..=8).contains(sites)), "the nodes keep {kept:?} sites");
        let leader = cluster.leader()?;
        let dead_nodes = [leader, (leader + 1) % cluster.hubs.len()];
        // Half of the recorders lose their keeper too.
        let (orphans, others): (Vec<_>, Vec<_>) =
            all.clone().partition(|site| dead_nodes.contains(&keepers[*site]));
        let dead_sites = [&orphans[..DEAD_RECORDERS / 2], &others[..DEAD_RECORDERS / 2]].concat();

        dead_nodes.iter().try_for_each(|node| cluster.hubs[*node].kill().map(drop))?;
        dead_sites.iter().try_for_each(|site| cluster.sites[*site].kill().map(drop))?;
        let died = wall();
        let living: Vec<_> = cluster.hubs.iter().filter(|node| node.is_running()).collect();
        for (turn, site) in dead_sites.iter().enumerate() {
            cluster.await_recorded(living[turn % living.len()], *site, died, 2.0)?;
        }
        let took = wall().since(died);
        println!("standbys have recorded all after {took:.1?}");
        ensure!(took < TAKEOVER, "it took {took:?}");
        for site in all.clone().filter(|site| !dead_sites.contains(site)) {
            cluster.await_recorded(&cluster.sites[site], site, died, 2.0)?;
        }
        living.iter().try_for_each(|node| await_truth(cluster, node))?;
        let frozen = &living[0].get("/control")?["frozen"];
        ensure!(*frozen == json!([]), "sites are frozen: {frozen}");

        dead_nodes.iter().try_for_each(|node| cluster.hubs[*node].start())?;
        dead_sites.iter().try_for_each(|site| cluster.start_agent(*site))?;
        all.clone().try_for_each(|site| cluster.await_home(site))?;
        let mut problems = Value::Null;
        let is_well = || {
            problems = cluster.hubs[leader].get("/problems")?;
            Ok(problems["total"] == 0)
        };
        wait_until("all is well again", PATIENCE, is_well).map(drop).with_context(|| problems.to_string())
    });
}

/// Waits until a node says who records each camera, and which nodes are down.
fn await_truth(cluster: &Cluster, node: &Daemon) -> anyhow::Result<()> {
    let mut wrong = Vec::new();
    let is_true = || {
        let status = node.get("/status")?;
        wrong.clear();
        for site in &cluster.sites {
            let camera = &status["recording"][&site.name]["cameras"][0];
            let by = if site.is_running() { "site" } else { "standby" };
            if camera["recorded_now"] != true || camera["by"] != by {
                wrong.push(format!("{} is recorded by its {by}: {camera}", site.name));
            }
        }
        let problems = status["problems"].to_string();
        let untold =
            cluster.hubs.iter().filter(|other| !other.is_running() && !problems.contains(&other.name));
        wrong.extend(untold.map(|other| format!("no problem names {}", other.name)));
        Ok(wrong.is_empty())
    };
    wait_until("the node knows what is the case", PATIENCE, is_true)
        .map(drop)
        .with_context(|| format!("{}: {wrong:#?}", node.name))
}
