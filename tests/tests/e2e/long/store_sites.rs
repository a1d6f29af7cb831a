//! A site of the previous release and one of today, while their hub's object store is away and after it is back.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::scene::{PATIENCE, QUICK, camera, site};
use testbed::rig::programs::Release;
use testbed::rig::{Daemon, EmulatedWan, Rig, RigPlan, StoreKind, TestStore, eventually};

use super::update::install_release;

/// A site waits for three intervals and a minute, and looks every 15 s.
const OVERDUE_WITHIN: Duration = Duration::from_secs(150);

#[test]
#[ignore = "long"]
fn no_site_is_acked_or_sends_again_what_waits_for_the_store() {
    let mut dir = tempfile::Builder::new().prefix("holdfast-store-sites-").tempdir().unwrap();
    let sites = ["shop-1", "shop-2"].map(|id| site(id, vec![camera("till-1")])).into();
    let wan = EmulatedWan::new(Duration::from_millis(20)).unwrap();
    let rig = Rig::on(wan, dir.path(), RigPlan::new(1, sites, QUICK)).unwrap();
    install_release(Release::Second, &rig, dir.path()).unwrap();
    let store = TestStore::start(StoreKind::Directory, dir.path()).unwrap();
    if let Err(error) = outage(&rig, &store) {
        dir.disable_cleanup(true);
        rig.print_logs();
        panic!("{error:#}");
    }
}

fn uplink(site: &Daemon, key: &str) -> anyhow::Result<u64> {
    let status = site.get("/status")?;
    status["uplink"][key].as_u64().with_context(|| format!("{} has no uplink.{key}: {status}", site.name))
}

fn outage(rig: &Rig<EmulatedWan>, store: &TestStore) -> anyhow::Result<()> {
    let (hub, sites): (_, [&Daemon; 2]) = (&rig.hubs[0], [&rig.sites[0], &rig.sites[1]]);
    let of_today = sites[1];
    hub.install(None);
    of_today.install(None);
    store.configure(&rig.hubs, "")?;
    rig.start()?;
    store.init(hub)?;
    hub.await_stored(wire::clock::wall())?;

    store.take_away()?;
    let live_before = [uplink(sites[0], "live_bytes")?, uplink(sites[1], "live_bytes")?];
    eventually("the site says that the hub doesn't store", OVERDUE_WITHIN, || {
        let problems = of_today.get("/status")?["problems"].to_string();
        ensure!(problems.contains("hub_does_not_store") && problems.contains(" hours"), "{problems}");
        Ok(())
    })?;
    let problems = hub.get("/problems")?.to_string();
    ensure!(!problems.contains("backlog_grows") && !problems.contains("will_be_lost"), "{problems}");
    let plan = of_today.get("/sites/shop-2/reconcile")?;
    let (unsent, unstored) = (plan["to_hub"]["segments"].as_u64(), plan["to_store"]["segments"].as_u64());
    ensure!(plan["equal"] == false && unsent <= Some(2) && unstored >= Some(20), "{plan}");

    let mut before = Vec::new();
    for (site, live_before) in sites.into_iter().zip(live_before) {
        let unacked = uplink(site, "unacked")?;
        ensure!(
            unacked >= 20,
            "{} has only {unacked} entries unacked after a minute without the store",
            site.name
        );
        before.push((uplink(site, "live_bytes")? - live_before, uplink(site, "backlog_bytes")?));
    }
    hub.stop()?;
    hub.start()?;
    eventually("both sites have sent what they recorded during the restart", PATIENCE, || {
        for site in sites {
            let plan = hub.get(&format!("/sites/{}/reconcile", site.name))?;
            ensure!(
                plan["waits_for"] == "the hub's object store" && plan["to_hub"]["segments"] == 0,
                "{plan}"
            );
        }
        Ok(())
    })?;

    store.bring_back()?;
    for (site, (unstored, backlog_before)) in sites.into_iter().zip(before) {
        let result = hub.holdfast(&format!("reconcile {} --timeout 60", site.name))?;
        ensure!(result["ok"] == true, "{result}");
        eventually(&format!("{} has its acks", site.name), PATIENCE, || {
            let unacked = uplink(site, "unacked")?;
            ensure!(unacked <= 3, "{unacked} entries are unacked");
            Ok(())
        })?;
        let sent = uplink(site, "backlog_bytes")? - backlog_before;
        ensure!(
            sent < unstored / 2,
            "{} has sent {sent} bytes of backlog, with {unstored} at the hub",
            site.name
        );
    }
    eventually("the site's problem has ended", PATIENCE, || {
        let problems = of_today.get("/status")?["problems"].to_string();
        ensure!(!problems.contains("hub_does_not_store"), "{problems}");
        Ok(())
    })
}
