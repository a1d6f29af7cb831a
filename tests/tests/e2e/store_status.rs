//! What the hub says of its object store: on good days, on bad ones, and after the death of a keeper.

use anyhow::{Context, ensure};
use holdfast_tests::browser;
use holdfast_tests::cluster::{Cluster, Layout, play_in, play_with_store};
use holdfast_tests::scene::PATIENCE;
use holdfast_tests::status::Hub;
use serde_json::{Value, json};
use testbed::rig::{Daemon, StoreKind, TestStore, eventually};

use super::store_moves::await_playable;

pub(super) fn await_status(
    node: &Daemon,
    what: &str,
    holds: impl Fn(&Value) -> bool,
) -> anyhow::Result<Value> {
    eventually(&format!("{}: {what}", node.name), PATIENCE, || {
        let status = node.store_status()?;
        ensure!(holds(&status), "{status}");
        Ok(status)
    })
}

#[test]
fn every_node_tells_of_a_failing_store_and_of_footage_that_only_a_dead_node_has() {
    let layout = Layout { hubs: 3, sites: 1, one_camera: true, ..Layout::default() };
    play_with_store(layout, StoreKind::Directory, "", |cluster, store| {
        let keeper = cluster.vault_node(0)?;
        let others = [1, 2].map(|step| &cluster.hubs[(keeper + step) % 3]);
        await_status(others[0], "footage is stored", |status| {
            let has_time = status["stored_until_us"].as_i64() > Some(0);
            has_time && status["stored_bytes"].as_u64() > Some(0) && status["problems"] == json!([])
        })?;
        let printed = others[0].holdfast("store status")?;
        ensure!(
            printed["stored_until_us"].as_i64() > Some(0) && printed["pending_bytes"].is_u64(),
            "{printed}"
        );
        let plan = others[0].holdfast_of(None, "plan --price-gb-month 0,02 --keep 30d")?.json;
        ensure!(plan["store"]["sites"] == 1 && plan["store"]["cost"]["total"].is_f64(), "{plan}");

        store.take_away()?;
        let mut ids = Vec::new();
        for node in &cluster.hubs {
            let status = await_status(node, "the keeper can't upload", |status| {
                status["state"] == "failing"
                    && status["nodes"][keeper]["report"]["pending_bytes"].as_u64() > Some(0)
            })?;
            let problem = &status["problems"][0];
            ensure!(problem["kind"] == "store_failing" && problem["severity"] == "warning", "{status}");
            ensure!(
                node.get("/problems")?.to_string().contains("store_failing"),
                "{} doesn't list it",
                node.name
            );
            let metrics = node.metrics()?;
            let working = metrics.lines().find(|line| line.starts_with("holdfast_store_working"));
            ensure!(working.is_some_and(|line| line.ends_with(" 0")), "{working:?}");
            let probes = [node.health()?, node.readiness()?];
            ensure!(probes.iter().all(|answer| answer.trim() == "ok"), "{probes:?}");
            ids.push(problem["id"].clone());
        }
        ensure!(ids.iter().all(|id| *id == ids[0]), "{ids:?}");
        ensure!(!others[0].holdfast_of(None, "store status")?.succeeded, "a failing store is ok");

        cluster.hubs[keeper].kill()?;
        let died = wire::clock::wall();
        for node in others {
            let awaited = json!([cluster.hubs[keeper].name]);
            let status =
                await_status(node, "it waits for the dead node", |status| status["waits_for"] == awaited)?;
            ensure!(status["stored_until_us"].as_i64().context("a time")? < died.0, "{status}");
        }
        store.bring_back()?;
        for node in others {
            let status = node.await_stored(died)?;
            ensure!(
                status["waits_for"] == json!([]) && status["nodes"][keeper]["state"] == "down",
                "{status}"
            );
        }
        cluster.hubs[keeper].start()
    });
}

#[test]
#[ignore = "long: three nodes, and a move; ops/test.sh --long"]
fn a_keeper_that_dies_during_the_first_upload_is_awaited_only_until_the_site_has_sent_that_again()
-> anyhow::Result<()> {
    let cluster = Cluster::new(Layout { hubs: 3, sites: 1, one_camera: true, ..Layout::default() })?;
    let store = TestStore::start(StoreKind::Directory, cluster.dir())?;
    store.configure(&cluster.hubs, "")?;
    play_in(cluster, |cluster| {
        let (keeper, from) = (cluster.vault_node(0)?, wire::clock::wall());
        cluster.await_recorded(&cluster.hubs[keeper], 0, from, 2.0)?;
        // A dangling link in the place of their folder keeps all packs out.
        std::os::unix::fs::symlink("nowhere/at-all", store.directory().join("packs"))?;
        store.init(&cluster.hubs[0])?;
        let others = [1, 2].map(|step| &cluster.hubs[(keeper + step) % 3]);
        for node in others {
            await_status(node, "the first upload fails", |status| {
                let report = &status["nodes"][keeper]["report"];
                report["first_upload_bytes"].as_u64() > Some(0) && !report["failure"].is_null()
            })?;
        }
        cluster.hubs[keeper].kill()?;
        let died = wire::clock::wall();
        store.delete("packs")?;
        for node in others {
            await_playable(cluster, node, (from, died)).context("the footage is missing")?;
            node.await_stored(died).context("the footage is there, so the status is wrong")?;
        }
        Ok(())
    });
    Ok(())
}

#[test]
#[ignore = "a browser, and a store that fails"]
fn the_web_interface_tells_of_a_failing_store() {
    let layout = Layout { hubs: 1, sites: 1, ..Layout::default() };
    play_with_store(layout, StoreKind::Directory, "cache_mb = 0", |cluster, store| {
        let (hub, dir) = (Hub::of(&cluster.hubs[0]), tempfile::tempdir()?);
        let rig = json!({"hub": hub.url, "tokenFile": hub.token});
        browser::run_described("store", dir.path(), rig, hub.namespace.as_deref(), |action| {
            if action.starts_with("take-store") { store.take_away() } else { store.bring_back() }
        })
    });
}
