//! All hub nodes go down, or one loses its control log. Sites keep recording, and no live site is taken over.

use anyhow::{Context, ensure};
use holdfast_tests::cluster::{Cluster, Layout, play, play_with};
use holdfast_tests::scene::PATIENCE;
use serde_json::{Value, json};
use testbed::rig::wait_until;

const SITES: u8 = 20;

#[test]
#[ignore = "long"]
fn a_datacenter_that_was_off_comes_back_and_takes_over_none_of_its_sites() {
    let parts = Layout { hubs: 3, sites: SITES, one_camera: true, ..Layout::default() };
    play_with(parts, |cluster| {
        let epochs = |cluster: &Cluster| -> anyhow::Result<Vec<Value>> {
            let control = cluster.hubs[0].get("/control")?;
            let sites = control["sites"].as_object().context("the control log's sites")?;
            Ok(sites.values().map(|site| site["epoch"].clone()).collect())
        };
        let before = epochs(cluster)?;
        ensure!(before.len() == usize::from(SITES), "{before:?}");
        let off = wire::clock::wall();
        cluster.hubs.iter().try_for_each(|hub| hub.kill().map(drop))?;
        for site in &cluster.sites {
            wait_until("the site has noticed", PATIENCE, || {
                Ok(site.get("/status")?["uplink"]["connected"] == false)
            })?;
        }
        (0..3).try_for_each(|hub| cluster.hubs[hub].start())?;
        for site in 0..usize::from(SITES) {
            cluster.await_home(site)?;
            for hub in 0..3 {
                let moves = cluster.authority_changes(hub, site)?;
                ensure!(moves == 0, "a site that was alive was taken over: {:#}", cluster.why(hub, site)?);
            }
        }
        ensure!(epochs(cluster)? == before, "the control log isn't what it was");
        // Footage recorded during the outage has arrived.
        let keeper = cluster.vault_node(0)?;
        cluster.await_recorded(
            &cluster.hubs[keeper],
            0,
            off,
            wire::clock::wall().since(off).as_secs_f64() - 2.0,
        )
    });
}

#[test]
fn a_node_that_lost_its_control_log_must_rejoin_under_a_new_id() {
    play(3, 1, |cluster| {
        let lost = cluster.vault_node(0)?;
        let name = cluster.hubs[lost].name.clone();
        cluster.hubs[lost].kill()?;
        std::fs::remove_dir_all(cluster.control_dir(lost)).context("lose the control log")?;
        let started = cluster.hubs[lost].start().err().context("it began without its control log")?;
        let says = format!("{started:#}");
        ensure!(
            says.contains("the control log of this node is missing") && says.contains("node add"),
            "{says}"
        );

        wait_until("the others have a leader", PATIENCE, || Ok(cluster.leader().is_ok()))?;
        let remove =
            json!({"action": "remove", "name": name, "lost": true, "two_voters": true, "by": "tester"});
        cluster.change_nodes(&remove)?;
        let number = format!("\nnode = {}\n", lost + 1);
        cluster.hubs[lost].change(|text| text.replace(&number, "\nnode = 4\n"))?;
        cluster.hubs[lost].start()?;
        let address = format!("{}:7443", cluster.hubs[lost].address());
        let add = json!({"action": "add", "node": 4, "name": name, "address": address, "by": "tester"});
        cluster.change_nodes(&add)?;
        cluster.await_home(0)?;
        for hub in 0..3 {
            ensure!(cluster.authority_changes(hub, 0)? == 0, "{:#}", cluster.why(hub, 0)?);
        }

        // Its vote is needed now.
        let other = (lost + 1) % 3;
        cluster.hubs[other].kill()?;
        cluster.sites[0].kill()?;
        cluster.await_standby((lost, 0)).map(drop)
    });
}
