//! Drills on a multi-node hub: requested at any node, visible at all, interrupted by a leader change, and refused by a
//! site's operator.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::cluster::{Cluster, play};
use holdfast_tests::scene::PATIENCE;
use serde_json::{Value, json};
use testbed::rig::wait_until;

#[test]
fn drills_are_visible_on_all_nodes_and_interrupted_by_a_leader_change() {
    play(3, 1, |cluster| {
        let (keeper, leader) = (cluster.vault_node(0)?, cluster.leader()?);
        let asked = (0..3).find(|hub| *hub != keeper && *hub != leader).context("a third")?;
        let good = begin(cluster, asked, 8)?;
        let known = cluster.hubs[asked].get(&format!("/drills/{good}"))?;
        ensure!(known["running"] == json!(["shop-1"]), "who was asked knows it at once: {known:#}");
        for hub in 0..3 {
            let response = await_reported(cluster, hub, &good)?;
            ensure!(response["ok"] == true && response["sites"]["shop-1"] == true, "{response:#}");
            let report = &response["reports"][0];
            ensure!(
                report["ok"] == true && report["node"] == json!(cluster.hubs[keeper].name),
                "{response:#}"
            );
            let listed = cluster.hubs[hub].get("/drills")?;
            ensure!(listed["drills"][0]["id"] == json!(good), "{listed:#}");
            ensure!((8..300).contains(&age(cluster, hub)?), "the age of the last good one is wrong");
        }

        // The leader dies during the next drill. Its successor ends the drill, which doesn't count.
        cluster.await_home(0)?;
        let asked = (leader + 1) % 3;
        let cut_short = begin(cluster, asked, 120)?;
        let began = wire::clock::wall();
        cluster.await_standby((asked, 0))?;
        cluster.hubs[leader].kill()?;
        wait_until("the drill has ended, and authority is home", PATIENCE, || {
            let known = cluster.why(asked, 0)?["known"].clone();
            Ok(known["life"] == "Home" && known["drill"].is_null())
        })?;
        let took = wire::clock::wall().since(began);
        ensure!(took < Duration::from_secs(110), "it went on for {took:?}");
        cluster.hubs[leader].start()?;
        for hub in 0..3 {
            let response = await_reported(cluster, hub, &cut_short)?;
            ensure!(response["ok"] == false, "{response:#}");
            let problem = response["reports"][0]["problems"][0].as_str().unwrap_or_default();
            let interrupted = response["elsewhere"]["shop-1"]["interrupted"] == true;
            ensure!(interrupted || problem.starts_with("interrupted: "), "{response:#}");
            let after = wire::clock::wall().since(began).as_secs();
            ensure!(age(cluster, hub)? > after, "what was interrupted counts as good");
        }
        Ok(())
    });
}

#[test]
fn only_drills_that_the_site_allows_are_started() {
    play(1, 2, |cluster| {
        let file = &cluster.sites[0].config;
        let text = std::fs::read_to_string(file).context("read the configuration")?;
        let changed = text.replace("\n[standby]\n", "\n[standby]\ndrills = \"shadow\"\n");
        ensure!(changed != text, "there is no [standby]");
        std::fs::write(file, changed).context("write the configuration")?;
        cluster.sites[0].kill()?;
        cluster.start_agent(0)?;
        cluster.await_node_view((0, 0), "the log knows it", |known| known["drills"] == "shadow")?;
        (0..2).try_for_each(|site| cluster.await_home(site))?;
        let real = json!({ "sites": [], "kind": "recorder", "length_s": 8, "by": "tester" });
        let came = cluster.hubs[0].post("/drills", &real)?;
        let id = came["id"].as_str().context("it has a name")?.to_owned();
        let says = came["sites"]["shop-1"]["message"].as_str().unwrap_or_default();
        ensure!(came["sites"]["shop-1"]["ok"] == false && says.contains("standby.drills"), "{came:#}");
        ensure!(came["ok"] == false && came["sites"]["shop-2"]["ok"] == true, "{came:#}");
        let shadow = json!({ "sites": ["shop-1"], "kind": "recorder", "shadow": true, "length_s": 8, "by": "tester", "dry_run": true });
        let came = cluster.hubs[0].post("/drills", &shadow)?;
        ensure!(came["ok"] == true, "{came:#}");
        let response = await_reported(cluster, 0, &id)?;
        ensure!(
            response["ok"] == true && response["sites"].as_object().is_some_and(|sites| sites.len() == 1),
            "{response:#}"
        );
        Ok(())
    });
}

/// Starts a shadow drill through a node and returns its id.
fn begin(cluster: &Cluster, hub: usize, length_s: u64) -> anyhow::Result<String> {
    let asked = json!({ "sites": ["shop-1"], "kind": "recorder", "shadow": true, "length_s": length_s, "by": "tester" });
    let came = cluster.hubs[hub].post("/drills", &asked)?;
    ensure!(came["ok"] == true, "{came:#}");
    Ok(came["id"].as_str().context("it has a name")?.to_owned())
}

/// Waits until a node knows a drill's result.
fn await_reported(cluster: &Cluster, hub: usize, id: &str) -> anyhow::Result<Value> {
    let response = || cluster.hubs[hub].get(&format!("/drills/{id}"));
    let known = || {
        let all =
            response().ok().and_then(|response| response["sites"].as_object().cloned()).unwrap_or_default();
        Ok(!all.is_empty() && all.values().all(Value::is_boolean))
    };
    wait_until("it is known how the drill went", 3 * PATIENCE, known)?;
    response()
}

/// The age of the last successful drill, from a node's metrics.
fn age(cluster: &Cluster, hub: usize) -> anyhow::Result<u64> {
    let text = cluster.hubs[hub].metrics()?;
    let name = "holdfast_drill_last_good_age_seconds{site=\"shop-1\"} ";
    let age = text.lines().find_map(|line| line.strip_prefix(name));
    Ok(age.context("no drill was good")?.parse()?)
}
