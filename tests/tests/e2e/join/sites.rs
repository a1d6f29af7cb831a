use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::scene::{PATIENCE, STANDBY, Scene, Side, camera, play, site};
use ops::client::Client;
use testbed::rig::{Process, wait_until};

use super::{await_log, fails_with, invite, run, start};

#[test]
fn a_token_works_once_only_for_its_site_and_until_it_expires() {
    play(&[], &STANDBY, |scene| {
        scene.rig.hubs[0].change(|text| text.replace("#site_keep_days_min = 7", "site_keep_days_min = 3"))?;
        scene.rig.start_hub()?;
        let [own, other] = ["own", "other"].map(|name| scene.file(name).join("site.toml"));
        let late = invite(scene, "add shop-3 --for 1s")?;
        let line = invite(scene, "add shop-1")?;
        let (head, _) = line.rsplit_once('.').context("a fingerprint")?;
        fails_with(run(&format!("{head}.{}", "A".repeat(43)), &own), "the token wasn't sent")?;
        fails_with(run(&line.replace("site-agent", "dc-hub"), &other), "use it with `site-agent join`")?;
        run(&line, &own)?;
        ensure!(std::fs::read_to_string(&own)?.contains("\nkeep_days_min = 3\n"), "it lacks the hub's floor");
        fails_with(run(&line, &other), "already used")?;

        let key = std::fs::read(own.with_file_name("site-key.pem"))?;
        let second = invite(scene, "add shop-2")?;
        fails_with(run(&second, &own), "is for shop-2, but this machine is shop-1")?;
        ensure!(key == std::fs::read(own.with_file_name("site-key.pem"))?, "a refusal changed the key");
        scene.holdfast(Side::Hub, 0, &["site", "cancel", "shop-2"])?;
        fails_with(run(&second, &other), "was cancelled")?;

        let hub = scene.rig.hub()?;
        wait_until("a token expires", PATIENCE, || {
            Ok(hub.get("/join-tokens")?["tokens"][0]["state"] == "expired")
        })?;
        fails_with(run(&late, &other), "has expired")?;
        ensure!(!other.exists(), "a refused machine has a configuration");

        let audit = hub.get("/audit")?.to_string();
        for reason in ["already used", "but this machine is shop-1", "was cancelled", "has expired"] {
            ensure!(audit.contains(reason), "the audit log lacks `{reason}`: {audit}");
            await_log(&scene.rig.hub_log(), reason)?;
        }
        let secret = head.rsplit(' ').next().context("a secret")?;
        let kept =
            [audit, hub.get("/control/export")?.to_string(), std::fs::read_to_string(scene.rig.hub_log())?];
        ensure!(!kept.concat().contains(secret), "the hub has kept the secret");

        // Earlier refusals don't lock an address out, and only one of several machines wins.
        let line = &invite(scene, "add shop-2")?;
        let machines = ["a", "b", "c", "d"].map(|name| scene.file(name).join("site.toml"));
        std::thread::scope(|scope| {
            for config in &machines {
                scope.spawn(move || run(line, config));
            }
        });
        ensure!(machines.iter().filter(|config| config.exists()).count() == 1, "not exactly one has joined");
        scene.rig.stop()
    });
}

#[test]
fn a_joined_site_is_protected_and_its_replacement_gets_the_footage() {
    play(&[site("cameras-only", vec![camera("till-1")])], &STANDBY, |scene| {
        scene.rig.start_hub()?;
        scene.rig.start_cameras(0)?;
        let (hub, began) = (scene.rig.hub()?, wire::clock::wall());
        let network = format!("{}/32", scene.rig.sites[0].cable.site_address);
        let old = join(scene, "old", &format!("add shop-1 --cameras {network}"))?;
        await_protection(&hub, true)?;
        scene.holdfast(Side::Hub, 0, &["site", "allow", "shop-1", "--none"])?;
        await_protection(&hub, false)?;
        scene.holdfast(Side::Hub, 0, &["site", "allow", "shop-1", &network])?;
        await_protection(&hub, true)?;
        let recorded_s = || {
            let path = format!(
                "/sites/shop-1/cameras/till-1/coverage?from={}&to={}",
                began.0,
                wire::clock::wall().0
            );
            anyhow::Ok(hub.get(&path)?["recorded_s"].as_f64().unwrap_or_default())
        };
        wait_until("the hub has footage", PATIENCE, || Ok(recorded_s()? > 6.0))?;
        let recorded = segment_files(scene, "old")?;

        fails_with(invite(scene, "add shop-1"), "holdfast site replace shop-1")?;
        let new = join(scene, "new", "replace shop-1 --with-footage")?;
        await_log(&scene.file("old/site.log"), "another machine has joined in its place")?;
        old.kill()?;
        wait_until("the new machine has footage of the old one", PATIENCE + Duration::from_secs(30), || {
            Ok(segment_files(scene, "new")?.iter().any(|file| recorded.contains(file)))
        })?;
        await_protection(&hub, true)?;
        new.kill()?;
        scene.rig.stop()
    });
}

/// Joins a new machine, gives it the rig's camera and starts it.
fn join(scene: &Scene, machine: &str, invitation: &str) -> anyhow::Result<Process> {
    let config = scene.file(machine).join("site.toml");
    run(&invite(scene, invitation)?, &config)?;
    let url = format!("rtsp://{}:8554/till-1", scene.rig.sites[0].cable.site_address);
    let camera =
        format!("[[camera]]\nid = \"till-1\"\n[[camera.stream]]\nname = \"main\"\nurl = \"{url}\"\n");
    std::fs::write(&config, std::fs::read_to_string(&config)? + &camera)?;
    let archive = format!("ARCHIVE__DIR={}", config.with_file_name("archive").display());
    let settings = [&archive, "ARCHIVE__FREE_LOW_MB=12", "ARCHIVE__SEGMENT_S=2", "HTTP__LISTEN=127.0.0.1:0"];
    start("site-agent", &config, &settings.map(String::from))
}

/// The contents of the video files in a machine's archive.
fn segment_files(scene: &Scene, machine: &str) -> anyhow::Result<Vec<Vec<u8>>> {
    let mut find = std::process::Command::new("find");
    let found = find.arg(scene.file(machine)).args(["-name", "*.mp4", "-size", "+10k"]).output()?;
    Ok(String::from_utf8(found.stdout)?.lines().flat_map(std::fs::read).collect())
}

pub(super) fn await_protection(hub: &Client, expected: bool) -> anyhow::Result<()> {
    let matches = || {
        let why = hub.get("/sites/shop-1/why").unwrap_or_default();
        let protection = &why["protection"]["shop-1/till-1"];
        Ok(!protection.is_null() && (protection == "Protected") == expected)
    };
    wait_until(&format!("the camera is protected: {expected}"), PATIENCE, matches).map(drop)
}
