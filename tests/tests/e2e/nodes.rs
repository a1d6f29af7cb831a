//! Nodes join and leave a running hub. Sites learn about it, and takeovers still work.

use anyhow::{Context, ensure};
use holdfast_tests::browser;
use holdfast_tests::cluster::play;
use holdfast_tests::scene::PATIENCE;
use holdfast_tests::status::Hub;
use testbed::rig::wait_until;

#[test]
fn a_node_joins_another_leaves_and_a_dead_recorder_is_taken_over() {
    play(3, 1, |cluster| {
        let added = cluster.add_hub()?;
        let name = cluster.hubs[added].name.clone();
        wait_until("the site beats to the new node", PATIENCE, || {
            let status = cluster.sites[0].get("/status")?;
            Ok(status["voters"][&name]["over"].is_string())
        })?;
        cluster.await_home(0)?;
        let keeper = cluster.vault_node(0)?;
        let refused =
            cluster.remove_hub(keeper).err().context("the node that keeps the vault was removed")?;
        ensure!(format!("{refused:#}").contains("stores the footage"), "{refused:#}");
        // Remove a founding node that doesn't keep the vault.
        let leaves = (0..3).find(|hub| *hub != keeper).context("there are three")?;
        let gone = cluster.hubs[leaves].name.clone();
        cluster.remove_hub(leaves)?;
        wait_until("the site beats to three nodes", PATIENCE, || {
            let status = cluster.sites[0].get("/status")?;
            Ok(status["voters"][&gone]["over"].is_null() && status["voters"][&name]["over"].is_string())
        })?;
        cluster.await_home(0)?;
        cluster.sites[0].kill()?;
        let standby = cluster.await_standby((cluster.leader()?, 0))?;
        cluster.await_recorded(&cluster.hubs[standby], 0, wire::clock::wall(), 2.0)?;
        cluster.start_agent(0)?;
        cluster.await_home(0)
    });
}

#[test]
fn a_follower_that_is_left_alone_reports_that_there_is_no_majority() {
    play(3, 1, |cluster| {
        let leader = cluster.leader()?;
        let (follower, other) = ((leader + 1) % 3, (leader + 2) % 3);
        let (hub, dir) = (Hub::of(&cluster.hubs[follower]), tempfile::tempdir()?);
        let rig = serde_json::json!({"hub": hub.url, "tokenFile": hub.token});
        browser::run_described("no-majority", dir.path(), rig, hub.namespace.as_deref(), |action| {
            [leader, other].into_iter().try_for_each(|node| match action.starts_with("kill-hub") {
                true => cluster.hubs[node].kill().map(drop),
                false => cluster.hubs[node].start(),
            })
        })
    });
}
