//! A retention without room, and footage from outside the hours, are problems wherever one asks.

use std::time::Duration;

use anyhow::ensure;
use holdfast_tests::clock::Clock;
use holdfast_tests::cluster::{self, CAMERA};
use holdfast_tests::scene::{PATIENCE, QUICK, camera, play, site};
use jiff::Timestamp;
use serde_json::{Value, json};
use testbed::rig::{CameraPlan, Daemon, eventually, wait_until};
use wire::clock::wall;

use super::disk_full::Disk;

const NO_ROOM: &str = "retention_not_reached";
const OUTSIDE: &str = "recorded_outside_hours";

/// Waits until the daemon's problems of this kind are one for each of these texts.
fn await_problems(daemon: &Daemon, kind: &str, texts: &[&str]) -> anyhow::Result<()> {
    eventually(&format!("{} has {kind}: {texts:?}", daemon.name), 3 * PATIENCE, || {
        let problems = daemon.get("/status")?["problems"].take();
        let all = problems.as_array().into_iter().flatten().filter(|one| one["kind"] == kind);
        let messages = Vec::from_iter(all.map(|one| one["message"].to_string()));
        let is_said = |text: &&str| messages.iter().any(|message| message.contains(text));
        ensure!(messages.len() == texts.len() && texts.iter().all(is_said), "{problems:#}");
        Ok(())
    })
}

/// Hours that leave out today and tomorrow.
fn another_day() -> anyhow::Result<String> {
    let day = Timestamp::from_microsecond((wall() + Duration::from_secs(3 * 24 * 3600)).0)?;
    Ok(day.strftime("%a").to_string())
}

#[test]
#[ignore = "long: a quarter of the room has to be used"]
fn thirty_days_without_room_are_a_problem_unless_the_hub_keeps_them() {
    const SMALL: &str = "vault_gb_per_site_max = 0.025";
    let large = CameraPlan::new("till-1", "codec=h264,size=640x360,fps=10,gop=10,kbit=8000");
    play(&[site("shop-1", vec![large])], &QUICK, |scene| {
        let hub = &scene.rig.hubs[0];
        let shop = &scene.rig.sites[0];
        let _disk = Disk::mount(&shop.archive)?;
        hub.change(|text| text.replace("\n[limits]\n", &format!("\n[limits]\n{SMALL}\n")))?;
        scene.start()?;
        hub.holdfast("retention set --default --days 30 --everywhere --yes")?;
        await_problems(hub, NO_ROOM, &["the quota of site shop-1 has room for"])?;
        hub.change(|text| text.replace(SMALL, "vault_gb_per_site_max = 5000"))?;
        hub.signal("HUP")?;
        wait_until("the hub knows that the site's disk is small", 2 * PATIENCE, || {
            Ok(hub.get("/status")?["sites"]["shop-1"]["outlook"]["retention"]["room_s"].is_number())
        })?;
        await_problems(hub, NO_ROOM, &[])?;
        await_problems(shop, NO_ROOM, &[])?;

        hub.holdfast("retention set shop-1 --days 1 --yes")?;
        await_problems(hub, NO_ROOM, &["the hub doesn't keep its footage for so long"])?;
        hub.holdfast("retention set shop-1 --days 30 --yes")?;
        await_problems(hub, NO_ROOM, &[])?;

        let set = |footage: Value| {
            let change = json!({ "settings": { "site": { "footage": footage } }, "accept_deletion": true });
            hub.client()?.put("/sites/shop-1/settings", &change)
        };
        set(json!({ "replicate": "on_demand" }))?;
        await_problems(shop, NO_ROOM, &["but 30 days are asked"])?;
        await_problems(hub, NO_ROOM, &["site shop-1: the archive has room for"])?;

        shop.change(|text| text.replace("\n[archive]\n", "\n[archive]\nkeep_gb_max = 0.02\n"))?;
        shop.signal("HUP")?;
        await_problems(shop, NO_ROOM, &[])?;
        await_problems(hub, NO_ROOM, &[])
    });
}

#[test]
#[ignore = "long: new hours get half a minute to arrive"]
fn every_node_names_a_camera_that_ignores_the_hubs_hours() {
    cluster::play(3, 1, |cluster| {
        let set = |cameras: Value| {
            let site =
                json!({ "time_zone": "UTC", "footage": { "hours": another_day()? }, "cameras": cameras });
            let change = json!({ "settings": { "site": site }, "accept_deletion": true });
            let hub = &cluster.hubs[0];
            hub.beside_api(|| hub.client()?.put("/sites/shop-1/settings", &change))
        };
        cluster.sites[0].change(|text| text.replace("\n[fleet]\n", "\n[fleet]\nshorten_after_s = 1\n"))?;
        cluster.sites[0].signal("HUP")?;
        let changed = wall();
        set(json!({}))?;
        for hub in &cluster.hubs {
            await_problems(hub, OUTSIDE, &[&format!("site.toml defines {CAMERA}")])?;
        }
        let problems = cluster.hubs[0].get("/status")?["problems"].take();
        let found = problems.as_array().into_iter().flatten().find(|one| one["kind"] == OUTSIDE);
        ensure!(found.and_then(|one| one["since_us"].as_i64()) > Some(changed.0), "{problems:#}");
        set(json!({ CAMERA: { "hours": "always" } }))?;
        cluster.hubs.iter().try_for_each(|hub| await_problems(hub, OUTSIDE, &[]))
    });
}

#[test]
#[ignore = "long: new hours get half a minute to arrive"]
fn footage_that_a_wrong_clock_has_let_through_is_found_by_its_true_time() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        let shop = &scene.rig.sites[0];
        let with_hours = format!("\nid = \"till-1\"\nhours = \"{}\"\n", another_day()?);
        shop.change(|text| {
            text.replace("#time_zone =", "time_zone =").replace("\nid = \"till-1\"\n", &with_hours)
        })?;
        scene.rig.start()?;
        wait_until("the site has noted its hours", PATIENCE, || {
            Ok(shop.archive.join("hours-since.json").exists())
        })?;
        let noted = wall();
        shop.agent.power_off()?;
        shop.cable.cut()?;
        Clock::new(scene, "clock", "-20000d")?.attach(&shop.agent)?;
        scene.rig.start_agent(0)?;
        wait_until("it has recorded for longer than hours take to arrive", 2 * PATIENCE, || {
            let is_recording = shop.get("/status")?["streams"]["till-1/main"]["state"] == "recording";
            Ok(is_recording && wall().since(noted) > Duration::from_secs(40))
        })?;
        shop.cable.heal()?;
        await_problems(shop, OUTSIDE, &["a recorder with a wrong clock"])?;
        await_problems(&scene.rig.hubs[0], OUTSIDE, &["a recorder with a wrong clock"])
    });
}
