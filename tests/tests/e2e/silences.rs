//! Acknowledging and silencing problems by command.

use anyhow::ensure;
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, Side, camera, play, site};
use serde_json::Value;
use testbed::rig::wait_until;

/// The problem that a camera isn't recorded, or null.
fn dead_camera(scene: &Scene) -> anyhow::Result<Value> {
    let status = scene.holdfast(Side::Hub, 0, &["status"])?;
    let mut problems = status["problems"].as_array().into_iter().flatten();
    let found = problems.find(|problem| problem["kind"] == "not_recorded").cloned();
    ensure!(found.is_none() || status["ok"] == false, "a problem stays one: {status:#}");
    Ok(found.unwrap_or_default())
}

#[test]
fn a_dead_camera_is_acknowledged_and_silenced_with_a_name() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        scene.start()?;
        let holdfast = |line: &str| scene.holdfast(Side::Hub, 0, &Vec::from_iter(line.split(' ')));
        for (line, cause) in [
            ("alert silence shop-9 --for 1h", "no site `shop-9`"),
            ("alert silence shop-1/till-9 --for 1h", "no such camera"),
            ("alert silence shop-1 --for 100d", "90 days"),
            ("alert unsilence 999999", "no silence 999999"),
        ] {
            let refused = holdfast(line)?;
            ensure!(refused["error"].to_string().contains(cause), "{line}: {refused:#}");
        }

        // Until its first footage is reported, the camera has the same problem, which would then end by itself.
        wait_until("the camera is recorded", PATIENCE, || {
            Ok(scene.rig.hub()?.get("/status")?["recording"]["shop-1"]["cameras"][0]["recorded_now"] == true)
        })?;
        scene.rig.kill_cameras(0)?;
        let mut problem = Value::Null;
        wait_until("the camera is a problem", PATIENCE, || {
            problem = dead_camera(scene)?;
            Ok(!problem.is_null())
        })?;
        ensure!(problem["silenced"].is_null(), "{problem:#}");
        let id = problem["id"].as_str().unwrap_or_default();
        let acknowledged = holdfast(&format!("alert acknowledge {id} --by ada --note unplugged"))?;
        ensure!(acknowledged["ok"] == true && acknowledged["until_us"].is_null(), "{acknowledged:#}");
        let problem = dead_camera(scene)?;
        ensure!(problem["silenced"]["by"] == "root (ada)", "{problem:#}");

        let ended = holdfast(&format!("alert unsilence {}", acknowledged["id"]))?;
        ensure!(ended["ok"] == true && dead_camera(scene)?["silenced"].is_null(), "{ended:#}");
        let silence = holdfast("alert silence shop-1/till-1 --for 2h --by grace")?;
        let (problem, list) = (dead_camera(scene)?, holdfast("alert silences")?);
        ensure!(
            silence["ok"] == true && problem["silenced"]["id"] == silence["id"],
            "{silence:#} {problem:#}"
        );
        ensure!(list["silences"].as_array().map(Vec::len) == Some(1), "{list:#}");

        let audit = holdfast("audit --from -5m")?.to_string();
        for expected in ["acknowledged by root (ada)", "silenced by root (grace)", "ended silence"] {
            ensure!(audit.contains(expected), "no `{expected}` in {audit}");
        }
        scene.rig.stop()
    });
}
