//! What a support desk reads of a site and does there through the hub, and what it must never get.

use anyhow::{Context, ensure};
use holdfast_tests::account::stop_and_verify_merged;
use holdfast_tests::scene::{CAMERA_SPEC, PATIENCE, QUICK, STANDBY, Scene, Side, play, site};
use serde_json::{Value, json};
use testbed::rig::{CameraPlan, Daemon, eventually};
use wire::clock::wall;

use super::pair_view::{PASSWORD, log_in};

/// Every secret of these tests has this word.
const PLANTED: &str = "planted";

fn with_login(id: &str, password: &str) -> CameraPlan {
    let plan = CameraPlan::new(id, format!("{CAMERA_SPEC},onvif=wsse,user=viewer,password={PLANTED}-right"));
    CameraPlan { credentials: Some(("viewer".to_owned(), format!("{PLANTED}-{password}"))), ..plan }
}

/// Waits until the agent's present run has begun for this reason, and returns the answer to `site logs`.
fn await_start(hub: &Daemon, why: &str) -> anyhow::Result<Value> {
    eventually(&format!("the agent has started after `{why}`"), PATIENCE, || {
        let log = hub.holdfast("site logs shop-1")?;
        ensure!(log["starts"][0]["why"].as_str().is_some_and(|text| text.contains(why)), "{}", log["starts"]);
        Ok(log)
    })
}

fn ensure_refused(hub: &Daemon, command: &str, words: &str) -> anyhow::Result<()> {
    let printed = hub.holdfast_of(None, command)?;
    ensure!(!printed.succeeded && printed.json.to_string().contains(words), "`{command}`: {}", printed.json);
    Ok(())
}

fn report(scene: &Scene) -> anyhow::Result<Value> {
    let file = scene.file("report.json");
    let printed =
        scene.rig.hubs[0].holdfast_of(None, &format!("support shop-1 --force --out {}", file.display()))?;
    ensure!(printed.json["error"].is_null(), "{printed:?}");
    let report: Value = serde_json::from_slice(&std::fs::read(file)?)?;
    ensure!(printed.succeeded == (report["missing"] == json!([])), "{printed:?}");
    Ok(report)
}

#[test]
fn the_standby_covers_a_restart_and_the_site_limits_restarts_and_names_who_asked() {
    play(&[site("shop-1", vec![with_login("door", "right")])], &STANDBY, |scene| {
        let rate = |from: &str, to: &str| scene.rig.sites[0].change(|text| text.replace(from, to));
        rate("#restarts_per_hour = 4", "restarts_per_hour = 2")?;
        scene.start()?;
        scene.await_protected(0)?;
        let hub = &scene.rig.hubs[0];
        ensure_refused(hub, "site restart shop-1", "--yes")?;
        let preview = hub.holdfast("site restart shop-1 --dry-run")?;
        ensure!(preview.to_string().contains("The standby records 1 camera"), "{preview}");
        await_start(hub, "no earlier run")?;

        let restarted = wall();
        hub.holdfast("site restart shop-1 --yes")?;
        await_start(hub, "at the request of root")?;
        scene.await_authority(0, "the site records again", |life| life == "Home")?;
        scene.await_recording(0)?;
        scene.await_recorded(Side::Site, 0, wall(), 2.0)?;

        let rebooted = wall();
        hub.holdfast("camera restart shop-1 door --yes")?;
        // The test camera only agrees.
        scene.rig.kill_cameras(0)?;
        eventually("the gap names who has asked", PATIENCE, || {
            let coverage = scene.coverage(Side::Hub, 0, "door", (rebooted, wall()))?;
            ensure!(coverage.to_string().contains("restarted at the request of root"), "{coverage}");
            Ok(())
        })?;
        ensure_refused(hub, "site restart shop-1 --yes", "allows 2 restarts an hour")?;
        rate("restarts_per_hour = 2", "restarts_per_hour = 0")?;
        scene.rig.reload_agent(0)?;
        eventually("the site forbids it", PATIENCE, || {
            ensure_refused(hub, "camera restart shop-1 door --yes", "forbids")
        })?;

        let grants = json!([{ "role": "operator", "scope": "all", "export": true }]);
        hub.post("/users", &json!({ "user": "olga", "password": PASSWORD, "grants": grants }))?;
        let operator = log_in(scene, &hub.url(), "olga", PASSWORD)?;
        for (path, action) in [
            ("recorder-log", "readRecorderLog"),
            ("restart", "restartAgent"),
            ("cameras/door/restart", "restartCamera"),
            ("support-report", "makeSupportReport"),
        ] {
            let answer = operator.post(&format!("/sites/shop-1/{path}"), &Value::Null);
            ensure!(answer.as_ref().is_err_and(|error| error.to_string().contains(" may ")), "{answer:?}");
            eventually(&format!("the audit log has {action}"), PATIENCE, || {
                let found = hub.get(&format!("/audit?action={action}&who=olga"))?;
                ensure!(found["records"][0]["site"] == "shop-1", "{found}");
                Ok(())
            })?;
        }

        scene.await_acked(0, (restarted, rebooted))?;
        let account = stop_and_verify_merged(scene)?.remove(0);
        let holes =
            Vec::from_iter(account.holes_after(restarted).into_iter().filter(|hole| hole.1 < rebooted));
        ensure!(holes.is_empty(), "the restart has left holes: {holes:?}");
        Ok(())
    });
}

/// Puts a secret into each setting of the site that can hold one.
fn plant_settings(site: &Daemon) -> anyhow::Result<()> {
    std::fs::write(
        site.config.with_file_name("till-token"),
        format!("{PLANTED}-{:032x}", wire::clock::seed()),
    )?;
    let address = site.address();
    site.change(|text| {
        format!(
            "{text}\n# The old password was {PLANTED}-comment.\n\
             [[camera]]\nid = \"in-url\"\n[[camera.stream]]\nname = \"main\"\nurl = \"rtsp://{address}:8554/none?token={PLANTED}-query\"\n\n\
             [[camera]]\nid = \"in-path\"\n[[camera.stream]]\nname = \"main\"\nurl = \"rtsp://{address}:8554/user=admin&password={PLANTED}-path&channel=1\"\n\n\
             [[event_token]]\nname = \"till\"\ntoken_file = \"till-token\"\n\n\
             [[module]]\nname = \"plates\"\ncameras = [\"door\"]\ncommand = [\"/bin/sh\", \"-c\", \"echo {PLANTED}-output >&2; exit 1\"]\n"
        )
    })
}

#[test]
fn the_log_reaches_back_before_a_crash_and_no_secret_is_in_it_or_in_the_report() {
    let cameras = vec![with_login("door", "right"), with_login("safe", "wrong")];
    play(&[site("shop-1", cameras)], &QUICK, |scene| {
        plant_settings(&scene.rig.sites[0])?;
        let alert = format!(
            "\n[[alert]]\nwebhook = \"http://127.0.0.1:1/{PLANTED}\"\nsecret = \"{PLANTED}-0123456789abcdef\"\n"
        );
        scene.rig.hubs[0].change(|text| text.to_owned() + &alert)?;
        scene.rig.start()?;
        scene.await_recorded(Side::Hub, 0, wall(), 2.0)?;
        let (hub, agent) = (&scene.rig.hubs[0], &scene.rig.sites[0]);
        let event =
            json!({ "kind": "intrusion", "text": PLANTED, "label": PLANTED, "fields": { "card": PLANTED } });
        [hub, agent]
            .iter()
            .try_for_each(|at| at.post("/sites/shop-1/cameras/door/events", &event).map(drop))?;

        let crashed = wall();
        scene.rig.kill_agent(0)?;
        scene.rig.start_agent(0)?;
        let log = await_start(hub, "had crashed or was killed")?;
        let first = log["lines"][0].as_str().context("no line")?;
        ensure!(first < wire::time::rfc3339(crashed).as_str(), "it begins with {first}");
        ensure!(
            log["machine"]["memory_bytes"].as_u64() > Some(0) && log["disks"][0]["in_use"] == true,
            "{log}"
        );

        let found = eventually("the report has the failures", PATIENCE, || {
            let found = report(scene)?;
            ensure!(found["missing"] == json!([]), "{}", found["missing"]);
            ensure!(found["cameras"]["safe"].to_string().contains("401"), "{}", found["cameras"]);
            ensure!(found["cameras"]["in-url"].to_string().contains("DESCRIBE"), "{}", found["cameras"]);
            ensure!(found["status"].to_string().contains("its last message"), "{}", found["status"]);
            Ok(found)
        })?;
        ensure!(found["settings"]["camera"][1]["id"] == "safe", "{}", found["settings"]);
        ensure!(found["hub_logs"].to_string().contains("site connected"), "{}", found["hub_logs"]);
        for (what, answer) in [("log", hub.holdfast("site logs shop-1 --lines 5000")?), ("report", found)] {
            let text = format!("{answer:#}");
            let leak = text.lines().find(|line| line.contains(PLANTED));
            ensure!(leak.is_none(), "the {what} has {leak:?}");
            scene.ensure_no_secret(what, &text)?;
        }

        scene.rig.kill_agent(0)?;
        let found = report(scene)?;
        ensure!(found["missing"][0].is_string() && found["hub"]["why"].is_object(), "{found}");
        Ok(())
    });
}
