//! A camera counts as protected only once a probe has shown that its standby can record it. The log explains why a camera
//! isn't recorded.

use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::account::stop_and_verify_merged;
use holdfast_tests::scene::{PATIENCE, QUICK, STANDBY, Scene, Side, camera, play, site};
use serde_json::{Value, json};
use testbed::rig::{CameraPlan, Settings, eventually, programs, wait_until};

/// A camera's reported state must be correct within this time.
const KNOWN_WITHIN: Duration = Duration::from_secs(10);

/// A camera that wants `viewer` to say `right-7431`.
fn guarded(id: &str, password: &str) -> CameraPlan {
    let plan = CameraPlan::new(id, format!("{},user=viewer,password=right-7431", camera(id).spec));
    CameraPlan { credentials: Some(("viewer".to_owned(), password.to_owned())), ..plan }
}

/// Edits a site's configuration, effective at the agent's next start.
fn edit(scene: &Scene, old: &str, new: &str) -> anyhow::Result<()> {
    let file = &scene.rig.sites[0].config;
    let text = std::fs::read_to_string(file).context("read the configuration")?;
    ensure!(text.contains(old), "`{old}` is not in the configuration");
    std::fs::write(file, text.replace(old, new)).context("write the configuration")
}

/// The hub's standby status for a camera. Null while it doesn't know the site.
fn standby_camera(scene: &Scene, id: &str) -> Value {
    scene.why(0).map_or(Value::Null, |why| why["standby_cameras"][format!("shop-1/{id}")].clone())
}

/// Waits until a camera has the expected protection.
fn await_protection(scene: &Scene, id: &str, expected: &str, within: Duration) -> anyhow::Result<Duration> {
    let so = || {
        let why = scene.why(0).unwrap_or_default();
        Ok(why["protection"][format!("shop-1/{id}")] == expected)
    };
    wait_until(&format!("{id} is {expected}"), within, so)
}

/// Waits until the hub reports `expected` for a camera.
fn await_description(scene: &Scene, id: &str, expected: &str) -> anyhow::Result<Duration> {
    let mut response = Value::Null;
    let says = || {
        response = standby_camera(scene, id);
        Ok(response["description"].as_str().is_some_and(|says| says.contains(expected)))
    };
    let waited = wait_until(&format!("{id} is said to be {expected}"), KNOWN_WITHIN, says);
    waited.with_context(|| format!("{response:#}"))
}

#[test]
fn a_camera_is_protected_only_if_its_standby_can_record_it() {
    let cameras = vec![guarded("till-1", "right-7431"), guarded("safe-1", "wrong-7431"), camera("door-1")];
    play(&[site("shop-1", cameras)], &STANDBY, |scene| {
        edit(scene, "/door-1\"", "/nowhere\"")?;
        scene.rig.start()?;
        let refused =
            await_description(scene, "safe-1", "NOT protected: the camera rejects the username or password")?;
        let missing = await_description(scene, "door-1", "NOT protected: the camera has no stream")?;
        let good = await_protection(scene, "till-1", "Protected", KNOWN_WITHIN)?;
        println!("known after {refused:?}, {missing:?} and {good:?}");
        let till = standby_camera(scene, "till-1");
        ensure!(till["protected"] == true && till["worked_us"].is_i64(), "{till:#}");
        let status = scene.holdfast(Side::Hub, 0, &["status"])?;
        let problems = status["problems"].to_string();
        ensure!(
            problems.contains("safe-1 is NOT protected: the camera rejects the username or password"),
            "{problems}"
        );
        ensure!(problems.contains("door-1 is NOT protected"), "{problems}");
        ensure!(!status.to_string().contains("wrong-7431\""), "a password is shown");

        edit(scene, "password = \"wrong-7431\"", "password = \"right-7431\"")?;
        edit(scene, "/nowhere\"", "/door-1\"")?;
        scene.rig.kill_agent(0)?;
        scene.rig.start_agent(0)?;
        for id in ["safe-1", "door-1"] {
            let good = || Ok(standby_camera(scene, id)["protected"] == true);
            let took = wait_until(&format!("{id} is protected"), KNOWN_WITHIN, good)?;
            println!("{id} is protected {took:?} after its correction");
        }
        scene.await_protected(0)?;
        scene.await_recorded(Side::Hub, 0, wire::clock::wall(), 3.0)?;
        stop_and_verify_merged(scene).map(drop)
    });
}

#[test]
#[ignore = "long: a camera is silent for 20 s; ops/test.sh --long"]
fn a_camera_that_the_hub_no_longer_reaches_is_a_problem_while_its_site_records_it() {
    play(&[site("shop-1", vec![camera("till-1")])], &STANDBY, |scene| {
        scene.start()?;
        scene.await_protected(0)?;
        let hub = &scene.rig.hubs[0];
        let await_well = || {
            eventually("all is well", PATIENCE, || {
                let mut command = Command::new(programs::sibling_binary("holdfast")?);
                command.args(["status", "--at", &hub.url(), "--token-file"]).arg(hub.token_file());
                let printed = String::from_utf8(command.output()?.stdout)?;
                ensure!(printed.contains("\nall is well; 1 of 1 camera is protected\n"), "{printed}");
                Ok(())
            })
        };
        await_well()?;
        let list = hub.get("/problems")?;
        ensure!(list["protected_cameras"] == json!({ "protected": 1, "total": 1 }), "{list:#}");

        scene.rig.sites[0].cable.block_cameras()?;
        await_description(scene, "till-1", "NOT protected: the camera does not answer")?;
        let early = hub.get("/status")?;
        ensure!(early["problems"] == json!([]), "a VPN that reconnects is no problem: {early:#}");
        ensure!(early["protected_cameras"] == json!({ "protected": 0, "total": 1 }), "{early:#}");
        eventually("the camera is a problem", 2 * PATIENCE, || {
            let problems = hub.get("/status")?["problems"].take();
            let is_named = problems[0]["kind"] == "standby_fails" && problems[0]["camera"] == "till-1";
            ensure!(is_named && problems[1].is_null(), "{problems:#}");
            Ok(())
        })?;

        scene.rig.sites[0].cable.heal()?;
        await_well()?;
        scene.rig.stop()
    });
}

/// A standby keeps a site for minutes, so a correction must not wait for the next takeover.
#[test]
fn a_corrected_password_reaches_a_standby_that_has_taken_over() {
    let late = Settings { tier: "warm", ..QUICK };
    play(
        &[site("shop-1", vec![guarded("till-1", "right-7431"), guarded("safe-1", "wrong-7431")])],
        &late,
        |scene| {
            scene.rig.start()?;
            await_protection(scene, "till-1", "Protected", PATIENCE)?;
            // A way that has just opened accuses nobody for 12 s.
            scene.await_recorded(Side::Hub, 0, wire::clock::wall(), 13.0)?;
            scene.rig.kill_agent(0)?;
            scene.await_authority(0, "the standby has authority", |life| {
                life["Standby"]["mode"] == "Recording"
            })?;
            scene.await_recorded(Side::Hub, 0, wire::clock::wall(), 2.0)?;
            edit(scene, "password = \"wrong-7431\"", "password = \"right-7431\"")?;
            scene.rig.start_agent(0)?;
            let took = await_protection(scene, "safe-1", "Recorded", KNOWN_WITHIN)?;
            println!("the standby records it {took:?} after its correction");
            ensure!(scene.why(0)?["known"]["life"] != "Home", "the standby had given the site back");
            scene.rig.stop()
        },
    );
}

#[test]
fn probing_a_single_session_camera_does_not_disconnect_its_recorder() {
    let lonely = CameraPlan::new("till-1", format!("{},sessions=1", camera("till-1").spec));
    play(&[site("shop-1", vec![lonely])], &STANDBY, |scene| {
        edit(scene, "\nid = \"till-1\"\n", "\nid = \"till-1\"\nsingle_session = true\n")?;
        scene.start()?;
        let began = wire::clock::wall();
        scene.await_protected(0)?;
        scene.await_recorded(Side::Hub, 0, began, 5.0)?;
        ensure!(standby_camera(scene, "till-1")["worked_us"].is_i64(), "it was not tried");
        let stream = scene.rig.site(0)?.get("/status")?["streams"]["till-1/main"].clone();
        ensure!(stream["connects"] == 1, "its recorder lost the camera: {stream:#}");
        // Stopping the agent hands the camera to the standby, and with one session that costs frames.
        let stopped = wire::clock::wall();
        for account in stop_and_verify_merged(scene)? {
            ensure!(account.holes.iter().all(|(_, end)| *end > stopped), "{:?}", account.holes);
        }
        Ok(())
    });
}

#[test]
fn an_unrecorded_camera_is_logged_once() {
    play(&[site("shop-1", vec![camera("till-1"), guarded("safe-1", "wrong-7431")])], &QUICK, |scene| {
        scene.rig.start()?;
        let lines = |scene: &Scene, camera: &str, what: &str| -> anyhow::Result<Vec<String>> {
            let log = std::fs::read_to_string(scene.file("logs/shop-1.log")).context("the site's log")?;
            let of = |line: &&str| line.contains(camera) && line.contains(what);
            Ok(log.lines().filter(of).map(str::to_owned).collect())
        };
        let await_lines = |scene: &Scene, camera: &str, what: &str, count: usize| {
            let printed = || Ok(lines(scene, camera, what)?.len() == count);
            wait_until(&format!("{camera}: {what}, {count} times"), KNOWN_WITHIN, printed)
        };
        await_lines(scene, "safe-1", "camera is not being recorded", 1)?;
        await_lines(scene, "till-1", "camera is being recorded", 1)?;
        scene.rig.kill_cameras(0)?;
        await_lines(scene, "till-1", "camera is not being recorded", 1)?;
        scene.rig.start_cameras(0)?;
        await_lines(scene, "till-1", "camera is being recorded", 2)?;
        // The password is retried only once, after 10 to 15 s.
        scene.await_recorded(Side::Site, 0, wire::clock::wall(), 20.0)?;
        let refused = lines(scene, "safe-1", "refused the password")?;
        ensure!(refused.len() == 1, "each attempt is a line: {refused:#?}");
        ensure!(!refused[0].contains("wrong-7431") && refused[0].contains("main"), "{refused:#?}");
        ensure!(lines(scene, "till-1", "camera is not being recorded")?.len() == 1, "each attempt is a line");
        scene.rig.stop()
    });
}
