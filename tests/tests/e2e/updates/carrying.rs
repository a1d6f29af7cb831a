//! A package reaches a site although its keeper changes and a node dies, and every site that doesn't install it says why.

use std::fs;
use std::path::Path;

use anyhow::{Context, ensure};
use holdfast_tests::cluster::{Cluster, Layout, play_in};
use holdfast_tests::packages::{Signer, install};
use holdfast_tests::scene::PATIENCE;
use serde_json::{Value, json};
use testbed::rig::{Daemon, eventually, wait_until};
use update::{Outcome, Places, State};

const PACKAGE_BYTES: usize = 3_000_000;
/// So that the download lasts three seconds.
const LIMIT: &str = "\n[[uplink.limit]]\nclass = \"backlog\"\nrate_mbit_max = 8\n";

fn states(update: &Value) -> Value {
    update["sites"].as_array().into_iter().flatten().map(|site| site["state"].clone()).collect()
}

fn await_update(hub: &Daemon, what: &str, holds: impl Fn(&Value) -> bool) -> anyhow::Result<Value> {
    eventually(what, PATIENCE, || {
        let update = hub.get("/updates/1")?;
        ensure!(holds(&update), "{update:#}");
        Ok(update)
    })
}

fn stop_message(hub: &Daemon) -> anyhow::Result<Option<String>> {
    let problems = hub.get("/problems")?;
    let stop =
        problems["problems"].as_array().into_iter().flatten().find(|one| one["kind"] == "update_stopped");
    Ok(stop.map(|problem| problem["message"].to_string()))
}

fn has_no_files(dir: &Path) -> bool {
    fs::read_dir(dir).map_or(true, |mut files| files.next().is_none())
}

fn is_refused(hub: &Daemon, arguments: &str, words: &str) -> anyhow::Result<()> {
    let printed = hub.holdfast_of(None, &format!("update {arguments}"))?;
    ensure!(!printed.succeeded && printed.json["error"].to_string().contains(words), "{words}: {printed:?}");
    Ok(())
}

fn mistakes_begin_nothing(hub: &Daemon, signer: &Signer, good: &Path) -> anyhow::Result<()> {
    let other = signer.package("0.4.2-1", "arm64", 1000)?;
    let [good, name] = [good, other.as_path()].map(Path::display);
    is_refused(hub, &format!("{good} --label wave=9"), "no site in service has wave=9")?;
    is_refused(hub, &format!("{good} {name} --all"), "must have one version")?;
    fs::write(&other, "something else")?;
    is_refused(hub, &format!("{name} --all"), "doesn't match its signature")?;
    fs::remove_file(other.with_added_extension("minisig"))?;
    is_refused(hub, &format!("{name} --all"), "has no signature")?;
    ensure!(hub.get("/updates")?["updates"] == json!([]) && has_no_files(&hub.store.join("updates")));
    Ok(())
}

#[test]
fn a_download_goes_on_at_another_keeper_and_a_site_that_goes_back_stops_the_update() {
    let cluster = Cluster::new(Layout { hubs: 3, sites: 3, one_camera: true, ..Layout::default() }).unwrap();
    cluster.sites[0].change(|text| text.to_owned() + LIMIT).unwrap();
    play_in(cluster, |cluster| {
        let (shop, signer) = (&cluster.sites[0], Signer::new(cluster.dir(), "operator")?);
        signer.pin_at(shop)?;
        Signer::new(cluster.dir(), "stranger")?.pin_at(&cluster.sites[1])?;
        let [first, second, third] = {
            let keeper = cluster.keeper(0)?;
            [0, 1, 2].map(|step| &cluster.hubs[(keeper + step) % 3])
        };
        let package = signer.package("0.4.1-1", "amd64", PACKAGE_BYTES)?;
        mistakes_begin_nothing(first, &signer, &package)?;

        first.holdfast(&format!("update {} --all --no-wait", package.display()))?;
        await_update(third, "the first site has a part of it", |update| {
            states(update) == json!(["downloading", "refused", "not_packaged"])
                && update["sites"][0]["download"]["received_bytes"].as_u64() > Some(300_000)
        })?;
        second.holdfast(&format!("vault move shop-1 --to {}", second.name))?;
        first.kill()?;
        install(shop, &package, Outcome::failed(State::RolledBack, "it didn't start"))?;
        let metrics = second.metrics()?;
        let sent = metrics.lines().find_map(|line| line.strip_prefix("holdfast_update_sent_bytes_total"));
        let sent: usize = sent.and_then(|rest| rest.rsplit(' ').next()).context("no metric")?.parse()?;
        ensure!((1..PACKAGE_BYTES - 300_000).contains(&sent), "the new keeper has sent {sent} bytes");

        let stopped = await_update(second, "it has stopped", |update| update["state"] == "stopped")?;
        ensure!(states(&stopped) == json!(["went_back", "refused", "not_packaged"]), "{stopped:#}");
        await_update(third, "the other node says the same", |update| *update == stopped)?;
        let message = stop_message(third)?.context("the stop is no problem")?;
        ensure!(message.contains("shop-1") && message.contains("it didn't start"), "{message}");
        let folders =
            [second.store.join("updates"), third.store.join("updates"), Places::of(&shop.config).spool];
        wait_until("the package is deleted", PATIENCE, || Ok(folders.iter().all(|dir| has_no_files(dir))))?;
        third.holdfast("update --cancel 1")?;
        ensure!(stop_message(third)?.is_none(), "the problem stays");

        // With a node dead. The command follows the update, and succeeds only with it.
        let package = signer.package("0.4.1-2", "amd64", 1000)?;
        second.ask(|hub| hub.put("/sites/shop-1/labels", &json!({ "wave": "1" })))?;
        let done = std::thread::scope(|threads| {
            threads.spawn(|| install(shop, &package, State::Installed.into()));
            third.holdfast(&format!("update {} --label wave=1 --timeout 60", package.display()))
        })?;
        ensure!(done["state"] == "done" && states(&done) == json!(["updated"]), "{done:#}");
        let audit = third.get("/audit")?.to_string();
        ensure!(audit.contains("update 2 sends version 0.4.1-2 to 1 site (wave=1)"), "{audit}");
        Ok(())
    });
}

#[test]
#[ignore = "long"]
fn a_site_that_is_offline_gets_its_update_when_it_returns() {
    let cluster = Cluster::new(Layout { hubs: 1, sites: 1, one_camera: true, ..Layout::default() }).unwrap();
    play_in(cluster, |cluster| {
        let hub = &cluster.hubs[0];
        let shop = &cluster.sites[0];
        let signer = Signer::new(cluster.dir(), "operator")?;
        signer.pin_at(shop)?;
        shop.stop()?;
        let package = signer.package("0.4.1-1", "amd64", 1000)?;
        let begun = hub.holdfast_of(None, &format!("update {} --all --timeout 2", package.display()))?;
        ensure!(!begun.succeeded && states(&begun.json) == json!(["offline"]), "{begun:?}");
        shop.start()?;
        install(shop, &package, State::Installed.into())?;
        let done = hub.holdfast("update --show 1")?;
        ensure!(done["state"] == "done" && states(&done) == json!(["updated"]), "{done:#}");
        Ok(())
    });
}
