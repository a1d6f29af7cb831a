//! A site while its hub's object store is away, and after it is back.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::scene::{PATIENCE, QUICK, camera, play, site};
use testbed::rig::{Daemon, Rig, StoreKind, TestStore, eventually};

/// A site waits for three intervals and a minute, and looks every 15 s.
const OVERDUE_WITHIN: Duration = Duration::from_secs(150);

#[test]
#[ignore = "long"]
fn a_site_is_not_acked_and_does_not_send_again_what_waits_for_the_store() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        outage(&scene.rig, &TestStore::start(StoreKind::Directory, scene.rig.dir())?)
    });
}

fn uplink(site: &Daemon, key: &str) -> anyhow::Result<u64> {
    let status = site.get("/status")?;
    status["uplink"][key].as_u64().with_context(|| format!("{} has no uplink.{key}: {status}", site.name))
}

fn outage(rig: &Rig, store: &TestStore) -> anyhow::Result<()> {
    let hub = &rig.hubs[0];
    let shop = &rig.sites[0];
    store.configure(&rig.hubs, "")?;
    rig.start()?;
    store.init(hub)?;
    hub.await_stored(wire::clock::wall())?;

    store.take_away()?;
    let live_before = uplink(shop, "live_bytes")?;
    eventually("the site says that the hub doesn't store", OVERDUE_WITHIN, || {
        let problems = shop.get("/status")?["problems"].to_string();
        ensure!(problems.contains("hub_does_not_store") && problems.contains(" hours"), "{problems}");
        Ok(())
    })?;
    let problems = hub.get("/problems")?.to_string();
    ensure!(!problems.contains("backlog_grows") && !problems.contains("will_be_lost"), "{problems}");
    let plan = shop.get("/sites/shop-1/reconcile")?;
    let unsent = plan["to_hub"]["segments"].as_u64();
    let unstored = plan["to_store"]["segments"].as_u64();
    ensure!(plan["equal"] == false && unsent <= Some(2) && unstored >= Some(20), "{plan}");

    let unacked = uplink(shop, "unacked")?;
    ensure!(unacked >= 20, "only {unacked} entries are unacked after a minute without the store");
    let unstored_bytes = uplink(shop, "live_bytes")? - live_before;
    let backlog_before = uplink(shop, "backlog_bytes")?;
    hub.stop()?;
    hub.start()?;
    eventually("the site has sent what it recorded during the restart", PATIENCE, || {
        let plan = hub.get("/sites/shop-1/reconcile")?;
        ensure!(plan["waits_for"] == "the hub's object store" && plan["to_hub"]["segments"] == 0, "{plan}");
        Ok(())
    })?;

    store.bring_back()?;
    let result = hub.holdfast("reconcile shop-1 --timeout 60")?;
    ensure!(result["ok"] == true, "{result}");
    eventually("the site has its acks", PATIENCE, || {
        let unacked = uplink(shop, "unacked")?;
        ensure!(unacked <= 3, "{unacked} entries are unacked");
        Ok(())
    })?;
    let sent = uplink(shop, "backlog_bytes")? - backlog_before;
    ensure!(
        sent < unstored_bytes / 2,
        "it has sent {sent} bytes of backlog, with {unstored_bytes} at the hub"
    );
    eventually("the site's problem has ended", PATIENCE, || {
        let problems = shop.get("/status")?["problems"].to_string();
        ensure!(!problems.contains("hub_does_not_store"), "{problems}");
        Ok(())
    })
}
