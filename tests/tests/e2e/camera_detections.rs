//! A camera reports tampering at its PullPoint. That is a problem at site and hub, and stays one when the standby takes over.

use std::io::Write;

use anyhow::{Context, ensure};
use holdfast_tests::scene::{CAMERA_SPEC, PATIENCE, STANDBY, Scene, Side, play, site};
use serde_json::{Value, json};
use testbed::rig::{CameraPlan, wait_until};

#[test]
fn tampering_that_a_camera_reports_is_a_problem_whoever_records_it() {
    let camera = CameraPlan::new("door", format!("{CAMERA_SPEC},onvif=wsse,onvif_events=plain"));
    play(&[site("shop-1", vec![camera])], &STANDBY, |scene| {
        scene.rig.sites[0]
            .change(|config| config.replace("\nonvif = ", "\nonvif_events = true\nonvif = "))?;
        scene.start()?;
        report_tampering(scene, true)?;
        let at_site = await_problem(scene, Side::Site)?;
        ensure!(at_site["message"].as_str().is_some_and(|text| text.contains("too dark")), "{at_site}");
        ensure!(await_problem(scene, Side::Hub)?["id"] == at_site["id"]);
        let metrics = scene.rig.sites[0].metrics()?;
        ensure!(
            metrics.contains("holdfast_camera_tampered{stream=\"door/main\",source=\"camera\"} 1"),
            "{metrics}"
        );

        report(scene, "RuleEngine/Smoke", true)?;
        wait_until("the diagnosis names an unknown topic", PATIENCE, || {
            let diagnosis = scene.holdfast(Side::Hub, 0, &["camera", "diagnose", "shop-1", "door"])?;
            Ok(diagnosis["unknown_topics"] == json!(["RuleEngine/Smoke (State)"]))
        })?;

        scene.await_protected(0)?;
        scene.rig.kill_agent(0)?;
        let await_standby = |what: &str, tamper: Value| {
            wait_until(what, PATIENCE, || {
                let status = scene.holdfast(Side::Hub, 0, &["status"])?;
                let detector = &status["standby_detectors"]["shop-1/door"][0];
                Ok(detector["state"] == "working" && detector["tamper"] == tamper)
            })
        };
        await_standby("the standby sees the tampering", json!("too dark"))?;
        ensure!(await_problem(scene, Side::Hub)?["id"] == at_site["id"]);
        report_tampering(scene, false)?;
        await_standby("the standby sees its end", Value::Null)?;
        wait_until("the hub has the site's event and the standby's", PATIENCE, || {
            let found = scene.holdfast(Side::Hub, 0, &["events", "--kind", "tamper"])?;
            let events = found["events"].as_array().context("events")?;
            Ok(events.len() == 2 && events.iter().all(|event| event["source"] == "camera"))
        })?;
        Ok(())
    });
}

fn report_tampering(scene: &Scene, is_on: bool) -> anyhow::Result<()> {
    report(scene, "VideoSource/ImageTooDark/ImagingService", is_on)
}

fn report(scene: &Scene, topic: &str, is_on: bool) -> anyhow::Result<()> {
    let event = json!({ "topic": format!("tns1:{topic}"), "data": { "State": is_on.to_string() } });
    let path = scene.rig.sites[0].camera_logs.join("door.events");
    let mut script = std::fs::OpenOptions::new().append(true).create(true).open(path)?;
    Ok(script.write_all(format!("{event}\n").as_bytes())?)
}

fn await_problem(scene: &Scene, side: Side) -> anyhow::Result<Value> {
    let mut found = None;
    wait_until("the tampering is a problem", PATIENCE, || {
        let status = scene.holdfast(side, 0, &["status"])?;
        let problems = status["problems"].as_array().context("problems")?;
        found = problems.iter().find(|problem| problem["kind"] == "camera_tampered").cloned();
        Ok(found.is_some())
    })?;
    found.context("the problem")
}
