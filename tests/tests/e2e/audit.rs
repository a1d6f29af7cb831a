//! Changes and access to footage are audited on every hub node, and at a disconnected site.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::cluster;
use holdfast_tests::scene::{PATIENCE, QUICK, Side, camera, play, site};
use serde_json::{Value, json};
use testbed::rig::{Daemon, eventually, wait_until};
use wire::UnixMicros;

use super::cases;

#[test]
fn footage_access_and_changes_are_audited() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        scene.start()?;
        let began = wire::clock::wall();
        scene.await_recorded(Side::Hub, 0, began, 3.0)?;
        let (hub, now) = (scene.rig.hub()?, wire::clock::wall());
        let viewer = json!({ "name": "wall", "days": 1, "grants": [{ "role": "viewer", "scope": "all" }] });
        let token = hub.post("/tokens", &viewer)?["token"].as_str().unwrap_or_default().to_owned();
        let file = scene.file("wall-token");
        std::fs::write(&file, token)?;
        let wall = ops::client::Client::open(&format!("http://{}", scene.rig.hub_http), &file, PATIENCE)?;
        let path =
            |name: &str| format!("{}/{name}?from={}&to={}", scene.camera_path(0, "till-1"), began.0, now.0);
        for _ in 0..3 {
            drop(wall.download(&path("hls.m3u8"))?);
        }
        ensure!(wall.download(&path("export.mp4")).is_err(), "a viewer has exported footage");
        scene.holdfast(Side::Hub, 0, &["maintenance", "on", "shop-1", "--by", "ada"])?;

        let response = scene.holdfast(Side::Hub, 0, &["audit", "--from", "-5m"])?;
        let is = |record: &&Value, who: &str, action: &str, outcome: &str| {
            record["who"] == who && record["action"] == action && record["outcome"] == outcome
        };
        let count = |who, action, outcome| {
            response["records"]
                .as_array()
                .into_iter()
                .flatten()
                .filter(|record| is(record, who, action, outcome))
                .count()
        };
        ensure!(count("root", "createToken", "done") == 1, "{response:#}");
        ensure!(
            count("token wall", "play", "done") == 1,
            "a player that repeats its request is one view: {response:#}"
        );
        ensure!(count("token wall", "export", "refused") == 1, "{response:#}");
        ensure!(count("root", "changeSite", "done") == 1, "{response:#}");
        let seen = scene.holdfast(
            Side::Hub,
            0,
            &["audit", "--from", "-5m", "--action", "play", "--site", "shop-1"],
        )?;
        let record = &seen["records"][0];
        ensure!(
            record["footage_from_us"] == began.0
                && record["only_listed"] == true
                && record["camera"] == "till-1",
            "a playlist names what it lists: {seen:#}"
        );
        a_case_counts_with_all_that_its_file_shows(&scene.rig.hubs[0], began)?;

        ensure!(hub.get("/audit")?["missing"].is_null());
        ensure!(scene.rig.sites[0].get("/audit")?["missing"][0]["machine"] == "the hub");
        scene.rig.stop_agent(0)?;
        eventually("the answer says whose records it lacks", PATIENCE, || {
            let found = scene.rig.hubs[0].holdfast_of(None, "audit --site shop-1 --footage -1h")?.json;
            ensure!(found["ok"] == false && found["missing"][0]["machine"] == "site shop-1", "{found:#}");
            Ok(())
        })?;
        ensure!(hub.get("/audit?site=shop-2")?["missing"].is_null());
        scene.rig.stop()
    });
}

/// A file begins at the keyframe before the time that was asked for.
fn a_case_counts_with_all_that_its_file_shows(hub: &Daemon, began: UnixMicros) -> anyhow::Result<()> {
    let make = |from| {
        let case = hub.holdfast(&cases::create(hub, "till-1", from, &from.0.to_string())?)?;
        let first =
            case["files"][0]["times"][0]["at_us"].as_i64().context("the time of its first picture")?;
        anyhow::Ok((case, UnixMicros(first)))
    };
    let (_, keyframe) = make(began + Duration::from_secs(2))?;
    let (case, first) = make(keyframe + Duration::from_millis(500))?;
    ensure!(case["from_us"].as_i64() > Some(first.0 + 100_000), "{case:#}");
    let id = cases::text(&case["id"])?;
    hub.download(&format!("/exports/{id}/files/all.zip"))?;
    hub.download(&format!("/exports/{id}/files/{}", cases::text(&case["files"][0]["name"])?))?;
    let query = format!("camera=till-1&footage_from={}&footage_to={}", first.0, first.0 + 100_000);
    let found = hub.get(&format!("/audit?action=downloadExport&{query}"))?;
    ensure!(found["records"].as_array().map(Vec::len) == Some(2), "{found:#}");
    Ok(())
}

#[test]
fn every_hub_node_has_the_audit_logs_of_all() {
    cluster::play(3, 1, |cluster| {
        for hub in &cluster.hubs {
            hub.post("/scrub", &json!({}))?;
        }
        for hub in &cluster.hubs {
            let has_all = || {
                let records = hub.get("/audit?action=startScrub")?["records"].clone();
                Ok(records.as_array().is_some_and(|records| records.len() == cluster.hubs.len()))
            };
            wait_until("a node has the records of all", PATIENCE, has_all)?;
        }
        cluster.hubs[2].kill()?;
        wait_until("a node says whose latest records it may lack", PATIENCE, || {
            let missing = cluster.hubs[0].get("/audit")?["missing"].to_string();
            Ok(missing.contains(&format!("node {}", cluster.hubs[2].name)))
        })?;
        Ok(())
    });
}
