//! A site shortens its retention only with the hub's permit.

use std::time::Duration;

use anyhow::ensure;
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, Side, camera, play, site};
use serde_json::{Value, json};
use testbed::rig::{Daemon, eventually, wait_until};
use wire::clock::wall;

use super::announced;

const SITES: [&str; 3] = ["shop-1", "shop-2", "shop-3"];
/// The shortest that a site takes: 86.4 s.
const SHORTEST_DAYS: f64 = 0.001;

/// The sites send nothing to the hub, and delay a shorter retention by `delay_s`.
fn start(scene: &Scene, wait_s: u64, delay_s: u64) -> anyhow::Result<()> {
    let guards = format!("\n[fleet]\nkeep_days_min = 0\nshorten_after_s = {delay_s}\n");
    scene.rig.sites.iter().try_for_each(|site| site.change(|text| text.replace("\n[fleet]\n", &guards)))?;
    scene.rig.hubs[0].set_wait(wait_s)?;
    scene.start()?;
    for (id, machine) in SITES.iter().zip(&scene.rig.sites) {
        eventually("the site takes its settings", PATIENCE, || {
            set(scene, id, None, None)?;
            ensure!(machine.get("/status")?["replicate"]["till-1/main"] == "on_demand");
            scene.rig.hubs[0].get(&format!("/sites/{id}/why")).map(drop)
        })?;
    }
    Ok(())
}

fn set(scene: &Scene, site: &str, at_site: Option<f64>, at_hub: Option<f64>) -> anyhow::Result<()> {
    let footage = json!({ "replicate": "on_demand", "keep_days_max": at_site });
    let settings = json!({ "site": { "footage": footage }, "hub_keep_days_max": at_hub });
    let body = json!({ "settings": settings, "accept_deletion": true });
    scene.client(Side::Hub, 0)?.put(&format!("/sites/{site}/settings"), &body).map(drop)
}

/// What a site says of its shorter retention: `none`, `delayed`, or `due` if only the permit is missing.
fn await_delay(site: &Daemon, expected: &str) -> anyhow::Result<()> {
    eventually(&format!("{} reports {expected}", site.name), PATIENCE, || {
        let report = site.get("/status")?["settings"].take();
        let found = match &report["exceptions"][0] {
            Value::Null => "none",
            delayed if delayed["due_us"].is_null() => "due",
            _ => "delayed",
        };
        ensure!(found == expected, "{report}");
        Ok(())
    })
}

fn limit_at_site(hub: &Daemon, site: &str) -> anyhow::Result<Value> {
    Ok(hub.get(&format!("/sites/{site}/settings"))?["combined"]["site"]["footage"]["keep_days_max"].take())
}

#[test]
fn cancelling_one_request_restores_the_retention_at_hub_and_site() {
    play(&[site(SITES[0], vec![camera("till-1")])], &QUICK, |scene| {
        start(scene, 600, 1)?;
        let (hub, shop) = (&scene.rig.hubs[0], &scene.rig.sites[0]);
        set(scene, SITES[0], Some(SHORTEST_DAYS), Some(SHORTEST_DAYS))?;
        let waiting = eventually("the site's deletion is announced", PATIENCE, || {
            let told = json!(announced(hub)?).to_string();
            ensure!(told.contains("root shortened the retention at the site shop-1"), "{told}");
            hub.holdfast("deletions")
        })?;
        await_delay(shop, "due")?;
        eventually("the site's own delay is a problem too, with the hub's deadline", PATIENCE, || {
            let status = hub.get("/status")?;
            ensure!(
                status["problems"].to_string().contains("retention_shortens"),
                "{:#}",
                status["problems"]
            );
            let due = &status["unapplied_settings"][SITES[0]][0]["due_us"];
            let mut deletions = status["waiting_deletions"].as_array().into_iter().flatten();
            ensure!(deletions.any(|one| one["due_us"] == *due), "{due}: {:#}", status["waiting_deletions"]);
            Ok(())
        })?;

        let cancelled = hub.holdfast(&format!("deletions cancel {}", waiting["deletions"][0]["id"]))?;
        ensure!(
            cancelled["cancelled"][1].is_object() && cancelled["not_undone"] == json!([]),
            "{cancelled:#}"
        );
        await_delay(shop, "none")?;
        ensure!(limit_at_site(hub, SITES[0])?.is_null() && announced(hub)?.is_empty());

        hub.set_wait(2)?;
        hub.signal("HUP")?;
        wait_until("the wait is shorter", PATIENCE, || Ok(hub.get("/deletions")?["shorten_after_s"] == 2))?;
        set(scene, SITES[0], Some(SHORTEST_DAYS), None)?;
        wait_until("the site has applied it", PATIENCE, || {
            Ok(hub.get("/deletions")?["deletions"] == json!([]))
        })?;
        await_delay(shop, "none")?;
        ensure!(limit_at_site(hub, SITES[0])? == SHORTEST_DAYS);
        Ok(())
    });
}

#[test]
fn a_removed_site_does_not_shorten_its_retention_and_is_announced_even_by_a_hub_that_does_not_wait() {
    play(&[site(SITES[0], vec![camera("till-1")])], &QUICK, |scene| {
        start(scene, 0, 8)?;
        let (hub, shop) = (&scene.rig.hubs[0], &scene.rig.sites[0]);
        set(scene, SITES[0], Some(SHORTEST_DAYS), None)?;
        await_delay(shop, "delayed")?;
        hub.holdfast("site remove shop-1 --reason closed --running --accept-loss")?;
        wait_until("the deletion is announced", PATIENCE, || Ok(announced(hub)?.len() == 1))?;
        await_delay(shop, "due")?;

        let cancelled = hub.holdfast_of(None, "deletions cancel")?.json;
        ensure!(cancelled["ok"] == false, "{cancelled:#}");
        let is_named = |text: &Value| text.to_string().contains("shop-1 can't be told");
        ensure!(is_named(&cancelled["not_undone"]) && is_named(&cancelled["message"]), "{cancelled:#}");
        ensure!(announced(hub)?.is_empty());
        await_delay(shop, "due")
    });
}

#[test]
#[ignore = "long: two minutes or more; ops/test.sh --long"]
fn the_only_copy_expires_at_a_site_with_the_permit_but_not_after_a_cancellation_or_a_removal() {
    play(&SITES.map(|id| site(id, vec![camera("till-1")])), &QUICK, |scene| {
        start(scene, 15, 5)?;
        let (hub, from) = (&scene.rig.hubs[0], wall());
        let range = (from, from + Duration::from_secs(2));
        (0..SITES.len()).try_for_each(|at| scene.await_recorded(Side::Site, at, from, 2.0).map(drop))?;
        let has_footage =
            |at| anyhow::Ok(scene.coverage(Side::Site, at, "till-1", range)?["recorded_s"] == 2.0);

        set(scene, SITES[0], Some(SHORTEST_DAYS), Some(SHORTEST_DAYS))?;
        await_delay(&scene.rig.sites[0], "delayed")?;
        hub.holdfast("deletions cancel")?;
        set(scene, SITES[1], Some(SHORTEST_DAYS), None)?;
        await_delay(&scene.rig.sites[1], "delayed")?;
        hub.holdfast("site remove shop-2 --reason closed --running --accept-loss")?;
        set(scene, SITES[2], Some(SHORTEST_DAYS), None)?;

        // Footage that is half a minute younger, so the other sites have had time to delete theirs.
        let later = range.1 + Duration::from_secs(30);
        wait_until("the third site deletes", 4 * PATIENCE, || {
            let left = scene.coverage(Side::Site, 2, "till-1", (from, later))?;
            Ok(wall() > later && left["recorded_s"] == 0.0)
        })?;
        ensure!(has_footage(0)?, "the site has deleted what was cancelled");
        ensure!(has_footage(1)?, "the removed site has deleted its only copy");
        ensure!(announced(hub)?.len() == 1, "{:#?}", announced(hub));
        Ok(())
    });
}
