//! `replicate = "events"` with a hub of the previous release, and with a site of it.

use std::time::Duration;

use anyhow::ensure;
use holdfast_tests::scene::{PATIENCE, QUICK, camera, site};
use serde_json::json;
use testbed::rig::programs::Release;
use testbed::rig::{CameraPlan, EmulatedWan, Rig, RigPlan, eventually};
use wire::clock::wall;

use super::update::install_release;
use crate::e2e::events_uplink::{around_events, await_in_sync, await_only, configure, post, problems};

pub(super) fn with_previous_release(
    door: CameraPlan,
    story: impl FnOnce(&Rig<EmulatedWan>) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let mut dir = tempfile::Builder::new().prefix("holdfast-events-releases-").tempdir()?;
    let wan = EmulatedWan::new(Duration::from_millis(20))?;
    let rig = Rig::on(wan, dir.path(), RigPlan::new(1, vec![site("shop-1", vec![door])], QUICK))?;
    install_release(Release::Second, &rig, dir.path())?;
    story(&rig).inspect_err(|_| {
        dir.disable_cleanup(true);
        rig.print_logs();
    })
}

#[test]
#[ignore = "long"]
fn a_hub_of_the_previous_release_takes_and_acknowledges_footage_around_events() {
    with_previous_release(around_events("door"), |rig| {
        let (hub, shop) = (&rig.hubs[0], &rig.sites[0].agent);
        shop.install(None);
        shop.change(configure)?;
        rig.start()?;
        eventually("the site records", PATIENCE, || {
            ensure!(shop.get("/status")?["streams"]["door/main"]["state"] == "recording");
            Ok(())
        })?;
        let (began, second) = (wall(), Duration::from_secs(1));
        await_only(hub, "door", (began, began + 10 * second), &[])?;
        let event = post(shop, "alarm", wall())?;
        let end = event + 6 * second;
        await_only(hub, "door", (began, end), &[event])?;
        ensure!(shop.get("/status")?["uplink"]["live_bytes"].as_u64() > Some(0));
        await_in_sync(shop, end)?;

        shop.stop()?;
        shop.start()?;
        let late = post(shop, "alarm", began + 2 * second)?;
        await_only(hub, "door", (began, end), &[event, late])?;
        await_in_sync(shop, end)
    })
    .unwrap();
}

#[test]
#[ignore = "long"]
fn a_site_of_the_previous_release_is_told_to_update() {
    with_previous_release(camera("door"), |rig| {
        let hub = &rig.hubs[0];
        hub.install(None);
        rig.start()?;
        let footage = json!({ "motion": true, "replicate": "events", "replicate_sub": "on_demand" });
        let settings = json!({ "settings": { "site": { "footage": footage } } });
        eventually("the hub takes the settings", PATIENCE, || {
            hub.ask(|api| api.put("/sites/shop-1/settings", &settings))
        })?;
        eventually("it is a problem", PATIENCE, || {
            let problems = json!(problems(hub, "settings_not_applied")?).to_string();
            ensure!(problems.contains("update it"), "{problems}");
            Ok(())
        })
    })
    .unwrap();
}
