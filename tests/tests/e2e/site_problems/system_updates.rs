//! An update of the system takes away something that a valid configuration needs. The site goes on recording.

use std::fs;
use std::process::Command;

use anyhow::ensure;
use holdfast_tests::scene::{PATIENCE, QUICK, STANDBY, Scene, Side, camera, play, site};
use jiff::Timestamp;
use testbed::rig::{Daemon, Process, eventually, programs};
use wire::clock::wall;

use crate::e2e::camera_setup::url;

/// Returns the environment of a machine that knows only one time zone.
fn with_few_zones(scene: &Scene) -> anyhow::Result<[String; 1]> {
    let folder = scene.file("zoneinfo");
    fs::create_dir_all(folder.join("Europe"))?;
    fs::copy("/usr/share/zoneinfo/Europe/Berlin", folder.join("Europe/Berlin"))?;
    Ok([format!("TZDIR={}", folder.display())])
}

#[test]
fn recorder_and_standby_keep_the_hours_in_a_zone_that_the_system_has_lost() {
    play(&[site("shop-1", vec![camera("till-1")])], &STANDBY, |scene| {
        let hub = &scene.rig.hubs[0];
        let shop = &scene.rig.sites[0];
        let in_three_days = Timestamp::from_second(wall().0 / 1_000_000 + 3 * 86_400)?;
        let with_hours = format!("\nid = \"till-1\"\nhours = \"{}\"\n", in_three_days.strftime("%a"));
        shop.change(|text| {
            text.replace("#time_zone =", "time_zone = \"US/Eastern\" #")
                .replace("\nid = \"till-1\"\n", &with_hours)
        })?;
        let environment = with_few_zones(scene)?;
        hub.start_with(&environment)?;
        scene.rig.start_cameras(0)?;
        shop.start_with(&environment)?;
        scene.await_states(0, |states| states == ["not_scheduled"])?;

        scene.await_protected(0)?;
        scene.rig.kill_agent(0)?;
        let killed = wall();
        scene
            .await_authority(0, "the standby has the site", |life| life["Standby"]["mode"] == "Recording")?;
        eventually("the standby pauses", PATIENCE, || {
            let camera = hub.get("/status")?["recording"]["shop-1"]["cameras"][0].take();
            ensure!(camera["cause"] == "not_scheduled", "{camera:#}");
            Ok(())
        })?;
        // The site itself may have recorded for a moment, until the hub had confirmed its clock.
        let coverage = scene.coverage(Side::Hub, 0, "till-1", (killed, wall()))?;
        ensure!(coverage["recorded_s"] == 0.0, "the standby has recorded outside the hours: {coverage:#}");
        scene.rig.stop()
    });
}

fn await_problems(daemon: &Daemon, is_right: impl Fn(&str) -> bool) -> anyhow::Result<()> {
    eventually(&format!("the problems of {} are right", daemon.name), 2 * PATIENCE, || {
        let problems = daemon.get("/problems")?.to_string();
        ensure!(is_right(&problems), "{problems}");
        Ok(())
    })
}

fn passes_check(agent: &Daemon) -> anyhow::Result<bool> {
    let mut check = Command::new(programs::sibling_binary("site-agent")?);
    Ok(check.args(["check", "--config"]).arg(&agent.config).output()?.status.success())
}

#[test]
#[ignore = "long: a failing job is a problem after 25 s"]
fn a_site_records_without_its_secrets_and_restarts_when_they_are_back() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        let shop = &scene.rig.sites[0];
        scene.start()?;
        let files =
            ["site-key.pem", "till.token", "office.password"].map(|name| shop.config.with_file_name(name));
        files[1..].iter().try_for_each(|file| fs::write(file, "7e".repeat(32)))?;
        let token = "[[event_token]]\nname = \"till\"\ntoken_file = \"till.token\"";
        let office = "[[camera]]\nid = \"office\"\n[[camera.stream]]\nname = \"main\"";
        let login = "username = \"anna\"\npassword_file = \"office.password\"";
        let url = url(&scene.rig, "till-1");
        shop.change(|text| format!("{text}\n{token}\n{office}\nurl = \"{url}?again\"\n{login}\n"))?;
        ensure!(passes_check(shop)?, "the configuration is invalid from the start");
        shop.stop()?;

        files.iter().try_for_each(|file| fs::rename(file, file.with_extension("away")))?;
        shop.start()?;
        let began = wall();
        scene.await_recorded(Side::Site, 0, began, 3.0)?;
        ensure!(!passes_check(shop)?, "`check` accepts the missing files");
        await_problems(shop, |all| {
            ["identity.key", "token_file", "password_file"].iter().all(|key| all.contains(key))
        })?;

        files.iter().try_for_each(|file| fs::rename(file.with_extension("away"), file))?;
        ensure!(shop.await_end(PATIENCE), "the agent doesn't end in order to be restarted");
        shop.start()?;
        scene.await_acked(0, (began, began + std::time::Duration::from_secs(3)))?;
        scene.rig.stop()
    });
}

#[test]
#[ignore = "long: a failing job is a problem after 25 s"]
fn a_site_records_without_its_key_for_https_and_tells_the_hub() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        let hub = &scene.rig.hubs[0];
        let shop = &scene.rig.sites[0];
        scene.start()?;
        shop.stop()?;

        let key = shop.config.with_file_name("https-key.pem");
        fs::rename(&key, key.with_extension("away"))?;
        // The rig would wait for the HTTP server.
        let command = programs::daemon("site-agent", &shop.config)?;
        let agent = Process::start("site-agent", &command, shop.namespace.as_deref(), &shop.log)?;
        scene.await_recorded(Side::Hub, 0, wall(), 3.0)?;
        await_problems(hub, |all| all.contains("https-key.pem"))?;

        fs::rename(key.with_extension("away"), &key)?;
        await_problems(hub, |all| !all.contains("https-key.pem"))?;
        agent.stop()?;
        scene.rig.stop()
    });
}
