//! What becomes of cameras that were added through the API when the site's machine is replaced.

use anyhow::{Context, ensure};
use holdfast_tests::scene::Side::Hub;
use holdfast_tests::scene::{PATIENCE, STANDBY, Scene, play, site};
use serde_json::Value;
use testbed::rig::{Process, wait_until};

use super::sites::await_protection;
use super::{invite, run, start};
use crate::e2e::camera_setup::{
    PASSWORD, holdfast, listed, small_camera, stop_and_search_for_passwords, url,
};

#[test]
fn a_replacement_records_with_the_passwords_of_the_standby() {
    let camera = small_camera("till-1", &format!("user=admin,password={PASSWORD}"));
    play(&[site("cameras-only", vec![camera])], &STANDBY, |scene| {
        scene.rig.start_hub()?;
        scene.rig.start_cameras(0)?;
        let (rig, hub) = (&scene.rig, scene.rig.hub()?);
        let line = invite(scene, &format!("add shop-1 --cameras {}/32", rig.sites[0].cable.site_address))?;
        let first = join(scene, "first", &line, "warm")?;
        await_site(scene, "the site is at home", |site| site["life"] == "Home")?;
        holdfast(
            rig,
            Hub,
            &format!("add shop-1 till-1 --user admin --url {}", url(rig, "till-1")),
            PASSWORD,
        )?;
        await_protection(&hub, true)?;
        await_footage(scene)?;
        first.kill()?;
        await_site(scene, "the standby records", |site| site["life"]["Standby"]["mode"] == "Recording")?;
        await_footage(scene)?;

        let logged = std::fs::read_to_string(rig.hub_log())?.len();
        let second = join(scene, "second", &replace(scene, "gets the passwords of till-1")?, "warm")?;
        await_site(scene, "the new machine has authority", |site| site["life"] == "Home")?;
        await_footage(scene)?;
        await_protection(&hub, true)?;
        let log = std::fs::read_to_string(rig.hub_log())?;
        // Once it records, it may send another with what it has learnt about the camera. Lines begin with their time.
        let site_log = std::fs::read_to_string(scene.file("second/site.log"))?;
        let recording = site_log.lines().find(|line| line.contains("camera is being recorded"));
        let recording = recording.context("the replacement doesn't record")?;
        let configurations = Vec::from_iter(
            log[logged..].lines().filter(|line| line.contains("received the site's configuration")),
        );
        ensure!(
            configurations.first().is_some_and(|line| line.ends_with("cameras=1"))
                && configurations.iter().skip(1).all(|line| *line > recording),
            "the standby got an incomplete configuration first: {configurations:#?}"
        );
        ensure!(!scene.file("second/certificates/camera-handover").exists());
        await_site(scene, "the reminder stays", |site| site["exposed"].is_object())?;
        holdfast(rig, Hub, "set shop-1 till-1 --user admin --force", "next-camera-secret")?;
        await_site(scene, "the reminder ends", |site| site["exposed"].is_null())?;
        second.kill()?;

        let second = start_agent(scene, "second", "none")?;
        await_site(scene, "the site has no standby", |site| site["spec"]["tier"] == "None")?;
        second.kill()?;
        let third = join(scene, "third", &replace(scene, "has no password for till-1")?, "none")?;
        wait_until("the hub asks for the password", PATIENCE, || {
            Ok(listed(rig, Hub, "till-1")?["needs_password"] == true)
        })?;
        wait_until("the status says why the camera is not recorded", PATIENCE, || {
            Ok(hub.get("/status")?.to_string().contains("the camera refuses the site's recorder"))
        })?;
        third.kill()?;
        stop_and_search_for_passwords(scene)
    });
}

/// Returns the command for the new machine.
fn replace(scene: &Scene, note: &str) -> anyhow::Result<String> {
    let answer = scene.holdfast(Hub, 0, &["site", "replace", "shop-1", "--stolen"])?;
    ensure!(answer["message"].to_string().contains(note), "expected `{note}`: {}", answer["message"]);
    Ok(answer["command"].as_str().context("no command")?.to_owned())
}

fn join(scene: &Scene, machine: &str, line: &str, tier: &str) -> anyhow::Result<Process> {
    run(line, &scene.file(machine).join("site.toml"))?;
    start_agent(scene, machine, tier)
}

fn start_agent(scene: &Scene, machine: &str, tier: &str) -> anyhow::Result<Process> {
    let archive = format!("ARCHIVE__DIR={}", scene.file(machine).join("archive").display());
    let tier = format!("STANDBY__TIER={tier}");
    let settings =
        [&archive, &tier, "ARCHIVE__FREE_LOW_MB=12", "ARCHIVE__SEGMENT_S=2", "HTTP__LISTEN=127.0.0.1:0"];
    start("site-agent", &scene.file(machine).join("site.toml"), &settings.map(String::from))
}

fn await_site(scene: &Scene, what: &str, holds: impl Fn(&Value) -> bool) -> anyhow::Result<()> {
    let why = || scene.rig.hub()?.get("/sites/shop-1/why");
    let waited = wait_until(what, PATIENCE, || Ok(why().is_ok_and(|why| holds(&why["known"]))));
    waited.map(drop).with_context(|| why().unwrap_or_default().to_string())
}

fn await_footage(scene: &Scene) -> anyhow::Result<()> {
    let (hub, from) = (scene.rig.hub()?, wire::clock::wall().0);
    let has_footage = || {
        let path = format!("/sites/shop-1/cameras/till-1/coverage?from={from}&to={}", wire::clock::wall().0);
        Ok(hub.get(&path).is_ok_and(|coverage| coverage["recorded_s"].as_f64() > Some(2.0)))
    };
    wait_until("the hub has new footage", PATIENCE, has_footage).map(drop)
}
