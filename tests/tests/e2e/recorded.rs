//! `holdfast status` and `holdfast why` report who records a camera within ten seconds of any failure.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::scene::{QUICK, STANDBY, Scene, Side, camera, play, site};
use serde_json::{Value, json};
use testbed::rig::wait_until;

const KNOWN_WITHIN: Duration = Duration::from_secs(10);

/// The first camera's `recorded_now`, `by` and `cause` from `holdfast status`. A newly connected site may have no cameras
/// yet.
fn response(scene: &Scene, side: Side) -> anyhow::Result<[Value; 3]> {
    let status = scene.holdfast(side, 0, &["status"])?;
    let camera = &status["sites"][0]["cameras"][0];
    ensure!(camera["id"] == "till-1" || status["ok"] == false, "all is well, without a camera: {status:#}");
    let by_site = camera["by"] == "site";
    ensure!(by_site || status["ok"] == false, "it needs attention: {status:#}");
    Ok(["recorded_now", "by", "cause"].map(|key| camera[key].clone()))
}

fn await_reported(scene: &Scene, what: &str, expected: [Value; 3]) -> anyhow::Result<()> {
    let mut last = None;
    let is_reported = || {
        let now = response(scene, Side::Hub)?;
        let right = now == expected;
        last = Some(now);
        Ok(right)
    };
    wait_until(what, KNOWN_WITHIN, is_reported).with_context(|| format!("it says {last:?}"))?;
    let why = scene.why(0)?;
    let camera = &why["recording"]["cameras"][0];
    ensure!(camera["recorded_now"] == expected[0] && camera["by"] == expected[1], "{why:#}");
    let metrics = metrics(scene)?;
    let by = match (&expected[0], expected[1].as_str()) {
        (Value::Bool(true), Some(by)) => by,
        (Value::Bool(_), _) => "nobody",
        _ => "unknown",
    };
    let value = u8::from(expected[0] == true);
    let line = format!("holdfast_camera_recorded{{site=\"shop-1\",camera=\"till-1\",by=\"{by}\"}} {value}");
    ensure!(metrics.lines().any(|found| found == line), "{line}\n{metrics}");
    Ok(())
}

fn metrics(scene: &Scene) -> anyhow::Result<String> {
    let url = scene.hub_url("/")?.replace("/api/v1/", "/metrics");
    let mut answer = ureq::get(&url).call().context("ask for metrics")?;
    answer.body_mut().read_to_string().context("read metrics")
}

fn by_site() -> [Value; 3] {
    [json!(true), json!("site"), Value::Null]
}

fn by_nobody(cause: &str) -> [Value; 3] {
    [json!(false), Value::Null, json!(cause)]
}

fn unknown() -> [Value; 3] {
    [Value::Null, Value::Null, json!("no_contact")]
}

#[test]
fn status_distinguishes_a_dead_recorder_from_a_wan_cut_without_a_standby() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        scene.start()?;
        await_reported(scene, "the site records", by_site())?;
        ensure!(response(scene, Side::Site)? == by_site(), "the agent says otherwise");
        scene.rig.kill_agent(0)?;
        await_reported(scene, "the recorder is dead", by_nobody("host_down"))?;

        scene.rig.kill_hub()?;
        scene.rig.start_hub()?;
        await_reported(scene, "a hub that has heard nothing knows nothing", unknown())?;
        scene.rig.start_agent(0)?;
        await_reported(scene, "the site records again", by_site())?;

        scene.rig.sites[0].cable.cut()?;
        await_reported(scene, "the line is cut", unknown())?;
        ensure!(response(scene, Side::Site)? == by_site(), "the site records on");
        scene.rig.sites[0].cable.heal()?;
        await_reported(scene, "the line works again", by_site())?;

        scene.rig.kill_cameras(0)?;
        await_reported(scene, "the camera is gone", by_nobody("camera_down"))?;
        ensure!(response(scene, Side::Site)? == by_nobody("camera_down"), "the agent says otherwise");
        scene.rig.start_cameras(0)
    });
}

#[test]
fn an_active_standby_is_reported_as_recording_only_while_it_records() {
    play(&[site("shop-1", vec![camera("till-1")])], &STANDBY, |scene| {
        scene.start()?;
        scene.await_protected(0)?;
        scene.rig.kill_agent(0)?;
        await_reported(scene, "the standby records", [json!(true), json!("standby"), Value::Null])?;

        // The site disables its standby, and its recorder dies before failback.
        let config = scene.rig.sites[0].config.clone();
        let text = std::fs::read_to_string(&config)?;
        ensure!(text.contains("tier = \"warm\""), "{text}");
        std::fs::write(&config, text.replace("tier = \"warm\"", "tier = \"none\""))?;
        scene.rig.start_agent(0)?;
        await_reported(scene, "the site records again", by_site())?;
        wait_until("the hub knows that", KNOWN_WITHIN, || {
            Ok(scene.why(0)?["known"]["spec"]["tier"] == "None")
        })?;
        scene.rig.kill_agent(0)?;
        await_reported(scene, "nobody records", by_nobody("host_down"))?;
        scene.rig.start_agent(0)?;
        await_reported(scene, "the site records at last", by_site())
    });
}

#[test]
fn a_revoked_site_is_reported_as_not_recorded() {
    play(&[site("shop-1", vec![camera("till-1")])], &STANDBY, |scene| {
        scene.start()?;
        scene.await_protected(0)?;
        scene.rig.kill_agent(0)?;
        await_reported(scene, "the standby records", [json!(true), json!("standby"), Value::Null])?;
        let request = json!({ "action": "revoke", "for_ever": true, "by": "tester" });
        scene.rig.hub()?.post("/sites/shop-1/actions", &request)?;
        await_reported(scene, "nobody records", by_nobody("revoked"))
    });
}
