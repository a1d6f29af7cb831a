//! A site that has missed releases sends its footage and gets its update, and nothing else.

mod scripted;

use std::net::SocketAddr;

use anyhow::{Context, bail, ensure};
use holdfast_tests::cluster::{CAMERA, Cluster, Layout, play_in};
use holdfast_tests::packages::Signer;
use holdfast_tests::scene::{PATIENCE, QUICK, play, site};
use serde_json::{Value, json};
use testbed::rig::{Daemon, eventually, wait_until};
use tokio::runtime::Runtime;
use wire::proto::{self, hub_message};

use scripted::{ScriptedSite, hello};

const CAUSE: &str = "its agent is too old for this hub: update it";
const PROBLEM: &str =
    "site shop-1 runs a release before 0.6.0: update it with `apt install ./PACKAGE` at the site";

/// Waits until these are the messages of all problems about versions and settings.
fn await_problems(node: &Daemon, expected: &[&str]) -> anyhow::Result<()> {
    eventually("the node names the old site once", PATIENCE, || {
        let status = node.get("/status")?;
        let kinds = ["site_too_old", "sites_outdated", "settings_not_applied"];
        let problems = status["problems"].as_array().into_iter().flatten();
        let found = problems.filter(|problem| kinds.iter().any(|kind| problem["kind"] == *kind));
        let messages = Vec::from_iter(found.filter_map(|problem| problem["message"].as_str()));
        ensure!(messages == expected, "{}: {:#}", node.name, status["problems"]);
        Ok(())
    })
}

fn ensure_refused<T: std::fmt::Debug>(answer: anyhow::Result<T>) -> anyhow::Result<()> {
    ensure!(answer.as_ref().is_err_and(|error| format!("{error:#}").contains(CAUSE)), "{answer:?}");
    Ok(())
}

fn delivery(node: &Daemon) -> anyhow::Result<Value> {
    Ok(node.get("/sites/shop-1/settings")?["delivery"].take())
}

#[test]
fn an_old_site_sends_footage_and_gets_its_update_and_its_settings_wait() {
    let cluster = Cluster::new(Layout { hubs: 3, sites: 1, one_camera: true, ..Layout::default() });
    play_in(cluster.and_then(Cluster::without_standbys).unwrap(), |cluster| {
        let shop = &cluster.sites[0];
        let keeper = &cluster.hubs[cluster.keeper(0)?];
        let address = SocketAddr::from((keeper.address(), shop.configured_hub()?.port()));
        shop.kill()?;
        let runtime = Runtime::new()?;
        let hello = proto::Hello { knows_received: true, takes_updates: true, ..hello("0.5.0") };
        let identity = shop.load_identity()?;
        let mut old =
            shop.beside_api(|| runtime.block_on(ScriptedSite::connect(&identity, address, hello)))?;
        runtime.block_on(old.send_footage())?;

        let settings = json!({ "site": { "time_zone": "Asia/Tokyo" } });
        let own = json!({ "fleet": { "sites": [{ "id": "shop-1", "settings": settings }] } });
        let camera = json!({ "id": "door", "url": "rtsp://10.0.0.9/door" });
        let with_camera = json!({ "fleet": { "sites": [{ "id": "shop-1", "cameras": [camera] }] } });
        for node in &cluster.hubs {
            await_problems(node, &[PROBLEM])?;
            ensure_refused(node.post("/fleet", &own))?;
            ensure_refused(node.post("/fleet", &with_camera))?;
        }
        ensure_refused(keeper.holdfast(&format!("camera remove shop-1 {CAMERA}")))?;

        let profile = json!({ "name": "shops", "settings": settings });
        keeper
            .post("/fleet", &json!({ "fleet": { "profiles": [profile], "sites": [{ "id": "shop-1" }] } }))?;
        let package = Signer::new(cluster.dir(), "operator")?.package("9.0.0-1", "amd64", 1000)?;
        keeper.holdfast(&format!("update {} --site shop-1 --no-wait", package.display()))?;
        wait_until("the site is offered the update", PATIENCE, || Ok(old.asked.lock().has_offered_update))?;
        for node in &cluster.hubs {
            eventually("the profile waits for the update", PATIENCE, || {
                let delivery = delivery(node)?;
                let has_cause = delivery["detail"].as_str().is_some_and(|detail| detail.contains(CAUSE));
                ensure!(delivery["state"] == "waiting" && has_cause, "{delivery:#}");
                Ok(())
            })?;
            await_problems(node, &[PROBLEM])?;
        }
        // A site that encrypts needs its keys to send footage.
        let requests = old.asked.lock().requests.clone();
        ensure!(requests.iter().all(|request| request == "Keys"), "{requests:?}");

        old.close();
        shop.start()?;
        wait_until("the updated site has the profile", PATIENCE, || {
            Ok(delivery(keeper)?["state"] == "applied")
        })?;
        cluster.hubs.iter().try_for_each(|node| await_problems(node, &[]))
    });
}

#[test]
fn a_site_that_does_not_know_received_is_refused_with_advice_at_both_ends() {
    play(&[site("shop-1", Vec::new())], &QUICK, |scene| {
        scene.rig.start_hub()?;
        let shop = &scene.rig.sites[0];
        let advice = Runtime::new()?.block_on(async {
            let mut old =
                ScriptedSite::connect(&shop.load_identity()?, shop.configured_hub()?, hello("0.1.0")).await?;
            let first = old.next().await?.context("the hub has said nothing")?;
            let hub_message::Kind::Refuse(refuse) = first else { bail!("not refused: {first:?}") };
            let next = old.next().await;
            ensure!(!matches!(next, Ok(Some(_))), "the session goes on: {next:?}");
            Ok(refuse.detail)
        })?;
        ensure!(advice.contains("run `apt install` with the current package at the site"), "{advice}");
        let hub = &scene.rig.hubs[0];
        await_problems(hub, &[PROBLEM])?;
        let link = hub.get("/status")?["sites"]["shop-1"].take();
        ensure!(link["connected"] == false && link["detail"] == advice, "{link:#}");
        Ok(())
    });
}
