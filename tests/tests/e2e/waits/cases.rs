//! Which deletions of cases are announced, and that none comes before its wait is over.

use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::scene::{self, PATIENCE, QUICK, camera, site};
use ops::client::Client;
use serde_json::{Value, json};
use testbed::rig::{Daemon, eventually, programs, wait_until};
use wire::clock::wall;

use super::{HOOK, Stage, announced, play, shorten};
use crate::e2e::cases::{create, text};

/// Returns the path of the case.
fn make_case(stage: &Stage, maker: &Client) -> anyhow::Result<String> {
    let case = json!({ "number": "7", "reason": "theft" });
    let asked = json!({ "cameras": ["till-1"], "from_us": stage.from, "to_us": stage.to, "case": case });
    let made = maker.post("/sites/shop-1/exports", &asked)?;
    let path = format!("/exports/{}", text(&made["export"]["id"])?);
    wait_until("the case is done", PATIENCE, || Ok(maker.get(&path)?["state"] == "done"))?;
    Ok(path)
}

/// The first change that waits, once the hub knows what it deletes.
fn first_forecast(hub: &Daemon) -> anyhow::Result<Value> {
    eventually("the hub knows what will go", PATIENCE, || {
        let first = hub.get("/deletions")?["deletions"][0].take();
        ensure!(first["loss"].to_string().contains("case"), "{first}");
        Ok(first)
    })
}

#[test]
fn a_case_that_its_maker_deletes_is_no_problem_while_the_hub_keeps_its_footage_as_long() {
    play(1, |stage| {
        let hub = &stage.rig.hubs[0];
        let manager = json!([{ "role": "viewer", "scope": "all", "export": true }]);
        let (maker, thief) = (stage.client(hub, "vera", &manager)?, stage.thief(hub)?);
        let case = make_case(stage, &maker)?;
        let await_announced = |count: usize| {
            // After each forecast the hub rests 50 times as long as that took.
            eventually("the deletion is announced", 3 * PATIENCE, || {
                let problems = announced(hub)?;
                let of_case =
                    problems.iter().filter(|problem| problem.to_string().contains("deleted the case"));
                ensure!(of_case.count() == count, "{problems:#?}");
                Ok(())
            })
        };

        maker.delete(&case)?;
        let listed = first_forecast(hub)?;
        ensure!(announced(hub)?.is_empty() && stage.alerts.requests(HOOK).is_empty(), "{listed:#}");

        // The case would have lasted a week.
        shorten(&thief, 6.0)?;
        await_announced(1)?;
        let until = stage.to + Duration::from_secs(8 * 86_400);
        let hold = json!({ "from_us": stage.from, "to_us": stage.to, "until_us": until, "reason": "theft" });
        let hold = hub.post("/sites/shop-1/holds", &hold)?["hold"].take();
        await_announced(0)?;
        thief.post(&format!("/sites/shop-1/holds/{hold}/release"), &json!({}))?;
        await_announced(1)?;

        hub.holdfast("deletions cancel")?;
        thief.delete(&case)?;
        await_announced(1)
    });
}

#[test]
fn a_case_whose_time_is_over_outlasts_the_wait_for_resuming_deletion_and_is_announced() {
    scene::play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        let (hub, backup) = (&scene.rig.hubs[0], scene.file("backup.json"));
        hub.set_wait(900)?;
        scene.start()?;
        let made = hub.holdfast(&(create(hub, "till-1", wall(), "7")? + " --no-hold"))?;
        let id = text(&made["id"])?;
        let video = hub.store.join("exports").join(id).join(text(&made["files"][0]["name"])?);
        wait_until("the hub has the case", PATIENCE, || {
            Ok(hub.get(&format!("/exports/{id}"))?["copies"].is_object())
        })?;

        // The hub is restored eight days after the case was made.
        let mut saved = hub.get("/control/export")?;
        let kept_from =
            saved.pointer_mut(&format!("/state/cases/cases/{id}/kept_from")).context("no case")?;
        *kept_from = json!(wall() - Duration::from_secs(8 * 86_400));
        std::fs::write(&backup, saved.to_string())?;
        hub.stop()?;
        std::fs::remove_dir_all(scene.file("control"))?;
        hub.change(|text| text.replace("\nnode = 1\n", "\nnode = 2\n"))?;
        let mut restore = Command::new(programs::sibling_binary("dc-hub")?);
        let restored =
            restore.arg("restore").arg("--config").arg(&hub.config).arg("--from").arg(&backup).output()?;
        ensure!(restored.status.success(), "{restored:?}");
        hub.start()?;

        eventually("deletion is resumed", PATIENCE, || hub.holdfast("resume-deletion"))?;
        let waiting = first_forecast(hub)?;
        ensure!(text(&waiting["loss"])?.contains("1 case with") && announced(hub)?.len() == 1, "{waiting:#}");
        // Time is counted only with the trusted clock by which the case is over.
        let counted = || anyhow::Ok(hub.get("/control/export")?["state"]["waits"]["running_time"].take());
        wait_until("the wait runs", PATIENCE, || Ok(counted()?["nanos"].as_u64() > Some(0)))?;
        let watched_until = wall() + Duration::from_secs(3);
        wait_until("the case stays", PATIENCE, || {
            ensure!(video.exists() && hub.get(&format!("/exports/{id}")).is_ok(), "the case is gone");
            Ok(wall() > watched_until)
        })?;

        hub.holdfast("deletions cancel")?;
        hub.set_wait(1)?;
        hub.signal("HUP")?;
        wait_until("the wait is shorter", PATIENCE, || Ok(hub.get("/deletions")?["shorten_after_s"] == 1))?;
        ensure!(video.exists());
        hub.holdfast("resume-deletion")?;
        wait_until("the case goes", PATIENCE, || Ok(!video.exists())).map(drop)
    });
}
