//! Every node says the same about the hub and its sites, and the hub notices its own failures.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::cluster::play;
use holdfast_tests::scene::PATIENCE;
use holdfast_tests::status::Hub;
use serde_json::{Value, json};
use testbed::rig::{Daemon, wait_until};

const NOTICED_WITHIN: Duration = Duration::from_secs(10);

/// What has to be the same at all nodes.
fn view(node: &Daemon) -> anyhow::Result<Value> {
    let each = |list: &Value, key: &str| -> Value {
        list.as_array().into_iter().flatten().map(|one| one[key].clone()).collect()
    };
    let (problems, nodes) = (node.get("/problems")?["problems"].take(), node.get("/nodes")?["nodes"].take());
    let (site, camera) = (node.get("/sites")?["sites"][0].take(), node.get("/cameras")?["cameras"][0].take());
    Ok(json!({
        "kinds": each(&problems, "kind"), "ids": each(&problems, "id"), "nodes": each(&nodes, "state"),
        "site": site["state"], "keeper": site["keeper"], "silent": site["silent_nodes"],
        "camera": [camera["camera"], camera["name"], camera["state"]],
    }))
}

/// Waits until these nodes have the same view, and it has the `expected` members.
fn await_view(nodes: &[&Daemon], limit: Duration, expected: &Value) -> anyhow::Result<()> {
    let (mut views, expected) = (Vec::new(), expected.as_object().context("an object")?);
    let agree = || {
        views = nodes.iter().map(|node| view(node)).collect::<anyhow::Result<_>>()?;
        Ok(views
            .iter()
            .all(|view| *view == views[0] && expected.iter().all(|(key, value)| view[key] == *value)))
    };
    let waited = wait_until("the nodes agree", limit, agree);
    waited.map(drop).with_context(|| format!("expected {}, but they say {}", json!(expected), json!(views)))
}

fn ensure_metrics(node: &Daemon, lines: &[&str]) -> anyhow::Result<()> {
    let metrics = node.metrics()?;
    let missing = lines.iter().find(|line| !metrics.lines().any(|found| found == **line));
    ensure!(missing.is_none(), "{missing:?} is not in\n{metrics}");
    Ok(())
}

#[test]
fn every_node_knows_every_site_and_says_when_its_keeper_is_lost() {
    play(3, 1, |cluster| {
        let at = cluster.vault_node(0)?;
        let [keeper, one, other] = [0, 1, 2].map(|next| &cluster.hubs[(at + next) % 3]);
        let camera = json!(["till-1", view(keeper)?["camera"][1], "recording"]);
        let well = json!({ "kinds": [], "nodes": ["up", "up", "up"], "site": "recording", "keeper": keeper.name, "camera": camera });
        await_view(&[keeper, one, other], PATIENCE, &well)?;
        for node in [keeper, one, other] {
            wait_until("it knows the site's footage, standby and copies", PATIENCE, || {
                let site = node.get("/sites")?["sites"][0].take();
                let has_copies = node.get("/status")?["single_copy"]["at_site_bytes"].is_u64();
                Ok(site["bytes"].as_u64() > Some(0) && site["standby"]["ready_cameras"] == 1 && has_copies)
            })?;
            ensure!(node.readiness()? == "ok" && Hub::of(node).holdfast(&["node", "list"])?["ok"] == true);
        }

        keeper.freeze()?;
        let mut kinds = vec!["node_down", "majority_at_risk", "site_away"];
        kinds.extend((at == 0).then_some("no_issuer")); // only the first node has one
        let lost =
            json!({ "kinds": kinds, "site": "recording_offline", "silent": [keeper.name], "camera": camera });
        await_view(&[one, other], NOTICED_WITHIN, &lost)?;
        let status = Hub::of(one).holdfast(&["status"])?;
        ensure!(status["ok"] == false && status["sites"][0]["cameras"][0]["by"] == "site", "{status:#}");
        ensure!(
            status["nodes"][at]["state"] == "down" && status["nodes"][at]["report"].is_null(),
            "{status:#}"
        );
        let down = format!("holdfast_node_up{{node=\"{}\"}} 0", keeper.name);
        let stranded = "holdfast_site_footage_arrives{site=\"shop-1\"} 0";
        ensure_metrics(other, &[&down, stranded, "holdfast_hub_failures_tolerated 0.0"])?;

        // A node that starts now has never heard the keeper.
        other.kill()?;
        wait_until("the last node isn't ready", NOTICED_WITHIN, || {
            Ok(one.readiness()?.contains("majority"))
        })?;
        other.start()?;
        await_view(&[one, other], PATIENCE, &lost)?;
        ensure!(other.readiness()? == "ok");
        keeper.thaw()
    });
}

#[test]
#[ignore = "long: a site measures its backlog every 15 s"]
fn every_node_reports_a_backlog_that_only_grows_and_a_path_that_is_cut() {
    play(3, 1, |cluster| {
        let limit = |class| format!("\n[[uplink.limit]]\nclass = \"{class}\"\nrate_mbit_max = 0.1\n");
        // One camera would fit into the lowest limits.
        cluster.sites[0].change(|text| {
            let camera = &text[text.find("\n[[camera]]").unwrap_or_default()..];
            let more = ["till-2", "till-3"].map(|id| camera.replace("= \"till-1\"", &format!("= \"{id}\"")));
            format!("{text}{}{}{}", more.concat(), limit("live"), limit("backlog"))
        })?;
        cluster.reload_agent(0)?;
        let nodes = Vec::from_iter(&cluster.hubs);
        await_view(&nodes, 2 * PATIENCE, &json!({ "kinds": ["backlog_grows"] }))?;
        ensure_metrics(nodes[2], &["holdfast_site_backlog_grows{site=\"shop-1\"} 1"])?;
        ensure!(nodes[2].get("/status")?["single_copy"]["at_site_bytes"].as_u64() > Some(0));

        nodes[cluster.vault_node(0)?].cut(&cluster.sites[0])?;
        await_view(&nodes, NOTICED_WITHIN, &json!({ "kinds": ["site_away"], "site": "recording_offline" }))
    });
}
