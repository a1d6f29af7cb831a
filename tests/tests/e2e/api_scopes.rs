//! What an operator of one site sees and may do, and that dry runs change nothing.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};

use anyhow::{Context, ensure};
use holdfast_tests::scene::{PATIENCE, QUICK, STANDBY, Scene, Side, camera, play, site};
use ops::client::Client;
use serde_json::{Value, json};
use testbed::rig::wait_until;

#[test]
fn a_site_operator_sees_all_of_that_site_and_nothing_of_others() {
    let sites = [site("shop-1", vec![camera("till-1")]), site("shop-2", vec![camera("till-2")])];
    play(&sites, &STANDBY, |scene| {
        scene.start()?;
        (0..2).try_for_each(|site| scene.await_protected(site))?;
        let (root, operator) = (scene.rig.hub()?, operator(scene)?);
        let changes = BufReader::new(operator.download("/changes")?.1);
        root.post("/users", &json!({ "user": "vic", "grants": [] }))?;
        let foreign = root.post("/sites/shop-2/cameras/till-2/fetch", &range("till-2"))?;
        root.post("/sites/shop-2/holds", &range("till-2"))?;
        root.post("/sites/shop-1/exports", &range("till-1"))?;
        for action in ["holds", "exports", "cameras/till-1/fetch"] {
            operator.post(&format!("/sites/shop-1/{action}"), &range("till-1"))?;
        }
        let foreign = format!("/fetches/{}", foreign["id"]);
        ensure!(
            operator.get(&foreign).is_err()
                && operator.delete(&foreign).is_err()
                && root.get(&foreign).is_ok()
        );
        let drill = drill(scene, &root, &operator)?;

        for site in [1, 0] {
            scene.rig.kill_cameras(site)?;
            let path = format!("/problems?site={}", scene.rig.sites[site].id);
            let is_reported = || Ok(root.get(&path)?["problems"][0]["kind"] == "not_recorded");
            wait_until("the dead camera is the most urgent problem", PATIENCE, is_reported)?;
        }
        for path in ["/status", "/problems", "/plan?lose=0", "/holds", "/fetches", "/drills", &drill] {
            let (all, own) = (root.get(path)?.to_string(), operator.get(path)?.to_string());
            ensure!(all.contains("shop-2"), "{path}: {all}");
            ensure!(own.contains("shop-1") && !own.contains("shop-2"), "{path}: {own}");
        }
        check_changes(changes)?;
        scene.rig.stop()
    });
}

fn operator(scene: &mut Scene) -> anyhow::Result<Client> {
    let grant = json!({ "role": "operator", "scope": { "sites": ["shop-1"] }, "export": true });
    let created =
        scene.rig.hub()?.post("/tokens", &json!({ "name": "local", "grants": [grant], "days": 1 }))?;
    let token = created["token"].as_str().context("no token")?;
    scene.secrets.push(token.to_owned());
    std::fs::write(scene.file("token"), token)?;
    Client::open(&format!("http://{}", scene.rig.hub_http), &scene.file("token"), PATIENCE)
}

/// The last minute, as the body of a hold, an export or a fetch.
fn range(camera: &str) -> Value {
    let now = wire::clock::wall().0;
    json!({
        "cameras": [camera], "from_us": now - 60_000_000, "to_us": now, "until_us": now + 3_600_000_000, "reason": "theft",
    })
}

/// Drills both sites, and returns the path of the result.
fn drill(scene: &Scene, root: &Client, operator: &Client) -> anyhow::Result<String> {
    let request = |sites: &[&str], dry_run: bool| json!({ "sites": sites, "kind": "recorder", "shadow": true, "length_s": 12, "dry_run": dry_run });
    let refusal =
        operator.post("/drills", &request(&["shop-2"], false)).err().context("drilled another site")?;
    ensure!(refusal.to_string().contains("may not operate site shop-2"), "{refusal}");
    let is_own = |answer: &Value| !answer["sites"]["shop-1"].is_null() && answer["sites"]["shop-2"].is_null();
    ensure!(is_own(&operator.post("/drills", &request(&[], true))?));
    let started = root.post("/drills", &request(&[], false))?;
    ensure!(started["ok"] == true, "{started:#}");
    let path = format!("/drills/{}", started["id"].as_str().context("no id")?);
    ensure!(is_own(&operator.post(&format!("{path}/stop?dry_run=true"), &json!({}))?));
    let stop = ["drill", "--stop", &path["/drills/".len()..], "--dry-run"];
    let stopped = scene.holdfast(Side::Hub, 0, &stop)?;
    ensure!(stopped["sites"]["shop-1"] == "this is a dry run", "{stopped:#}");
    wait_until("both sites have a report", 2 * PATIENCE, || Ok(root.get(&path)?["reports"][1].is_object()))?;
    Ok(path)
}

fn check_changes(stream: impl BufRead) -> anyhow::Result<()> {
    let mut expected = BTreeSet::from(["site", "camera", "problem", "export", "hold", "fetch", "drill"]);
    let (mut lines, mut topic) = (stream.lines(), String::new());
    while !expected.is_empty() {
        let line = lines.next().with_context(|| format!("no change of {expected:?}"))??;
        if let Some(name) = line.strip_prefix("event: ") {
            expected.remove(name);
            name.clone_into(&mut topic);
        }
        let is_foreign =
            line.contains("shop-2") || topic == "user" || topic == "export" && line.contains("root");
        ensure!(!is_foreign, "{topic}: {line}");
    }
    Ok(())
}

#[test]
fn dry_runs_change_nothing() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        scene.start()?;
        let hub = scene.rig.hub()?;
        let account = |name: &str| json!({ "user": name, "name": name, "grants": [], "days": 1 });
        hub.post("/users", &account("vic"))?;
        hub.post("/tokens", &account("wall"))?;
        let export = hub.post("/sites/shop-1/exports", &range("till-1"))?;
        let export = format!("/exports/{}", export["export"]["id"].as_str().context("no id")?);
        let fetch = hub.post("/sites/shop-1/cameras/till-1/fetch", &range("till-1"))?;
        hub.post("/admin-link", &json!({}))?;
        hub.post("/join-tokens", &json!({ "site": "shop-2" }))?;
        let is_registered = || Ok(scene.why(0).is_ok());
        wait_until("the site is in the control log", PATIENCE, is_registered)?;
        let settings = || {
            let state = hub.get("/control/export")?["state"].take();
            anyhow::Ok(
                [&state["accounts"], &state["joins"], &state["sites"]["shop-1"]["revoked_until"]]
                    .map(Value::clone),
            )
        };
        let before = settings()?;
        for answer in [
            hub.post("/users?dry_run=true", &account("ada"))?,
            hub.post("/tokens?dry_run=true", &account("ada"))?,
            hub.post("/admin-link?dry_run=true", &json!({}))?,
            hub.put("/users/vic/grants?dry_run=true", &json!([{ "role": "viewer", "scope": "all" }]))?,
            hub.put("/users/vic/password?dry_run=true", &json!({ "password": "correct horse battery" }))?,
            hub.put("/sites/shop-1/labels?dry_run=true", &json!({ "region": "north" }))?,
            hub.delete("/users/vic?dry_run=true")?,
            hub.delete("/tokens/wall?dry_run=true")?,
            hub.delete(&format!("{export}?dry_run=true"))?,
            hub.delete(&format!("/fetches/{}?dry_run=true", fetch["id"]))?,
            hub.post("/sites/shop-1/cameras/till-1/fetch?dry_run=true", &range("till-1"))?,
            hub.post(
                "/join-tokens?dry_run=true",
                &json!({ "site": "shop-1", "replace": true, "stolen": true }),
            )?,
            hub.delete("/join-tokens/shop-2?dry_run=true")?,
            hub.put("/camera-networks/shop-1?dry_run=true", &json!({ "networks": ["10.7.1.0/24"] }))?,
            hub.post("/scrub?dry_run=true", &json!({}))?,
            hub.post("/sites/shop-1/scrub?dry_run=true", &json!({}))?,
        ] {
            let is_preview = answer["message"].as_str().is_some_and(|text| text.starts_with("would: "));
            ensure!(is_preview && answer["asked"] != true, "{answer:#}");
        }
        ensure!(hub.post("/users?dry_run=true", &account("vic")).is_err(), "the account exists");
        for misplaced in [
            hub.post("/sites/shop-1/holds?dry_run=true", &range("till-1")),
            hub.post("/admin-link", &json!({ "dry_run": true })),
            hub.delete("/users/vic?dry_run"),
        ] {
            ensure!(misplaced.is_err_and(|error| error.to_string().starts_with("dry_run: ")));
        }
        ensure!(
            before[..2].iter().all(Value::is_object) && settings()? == before && hub.get(&export).is_ok()
        );
        let fetches = hub.get("/fetches")?;
        ensure!(fetches["fetches"][0]["id"] == fetch["id"] && fetches["fetches"][1].is_null(), "{fetches:#}");
        scene.rig.stop()
    });
}

#[test]
fn hub_and_site_forecast_how_long_their_disk_space_lasts() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        scene.start()?;
        for (side, archive) in [(Side::Site, "archive"), (Side::Hub, "vault")] {
            let client = scene.client(side, 0)?;
            wait_until("the estimate fits a camera of 300 kbit/s", PATIENCE, || {
                let rate = client.get("/status")?[archive]["storage"]["recording_bps"].as_u64();
                let days = client.get("/sites")?["sites"][0]["storage_days"].as_f64();
                Ok(rate.is_some_and(|rate| (30_000..900_000).contains(&rate)) && days > Some(0.0))
            })?;
        }
        scene.rig.stop()
    });
}
