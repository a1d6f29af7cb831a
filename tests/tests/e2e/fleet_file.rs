//! From a spreadsheet to a protected site, with the commands of `docs/guide/fleet.md`.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, ensure};
use holdfast_tests::scene::{PATIENCE, STANDBY, Scene, Side, play, site};
use serde_json::{Value, json};
use testbed::rig::{eventually, programs};

use super::camera_setup::{PASSWORD, await_streams, small_camera, stop_and_search_for_passwords, url};

#[test]
fn a_spreadsheet_becomes_a_fleet_whose_site_joins_later_and_is_protected() {
    let camera = small_camera("till-1", &format!("user=admin,password={PASSWORD}"));
    play(&[site("shop-1", vec![camera])], &STANDBY, |scene| {
        scene.secrets.push(PASSWORD.to_owned());
        // Apart from the installation, which is searched for passwords.
        let desk = tempfile::tempdir()?;
        let file = |name: &str| desk.path().join(name).display().to_string();
        let (fleet, export) = (file("fleet.toml"), file("export.toml"));
        let sheet = format!(
            "\u{feff}Our cameras;;\r\n\r\nSHOP;Name;Camera;RTSP URL;Wave;Motion sensitivity\r\n\
             Shop 1;Köln Süd;Till 1;{};first;high\r\nShop 2;Bonn;Door;rtsp://door.invalid/1;second\r\n\
             Total;;2\r\n",
            url(&scene.rig, "till-1").replace("://", &format!("://admin:{PASSWORD}@"))
        );
        std::fs::write(file("cameras.csv"), &sheet)?;
        run_in(
            desk.path(),
            "holdfast fleet import cameras.csv --label wave --passwords secret -o fleet.toml",
        )?;
        let text = std::fs::read_to_string(&fleet)?;
        scene.ensure_no_secret("fleet.toml", &text)?;
        ensure_private(&file("secret/shop-1.password"))?;

        scene.rig.hubs[0].change(without_allowed_networks)?;
        scene.rig.start_hub()?;
        let planned =
            eventually("the hub plans", PATIENCE, || changes(scene, &["apply", &fleet, "--dry-run"]))?;
        let uploaded = upload(scene, sheet.as_bytes())?;
        let request = json!({ "fleet": uploaded["fleet"], "dry_run": true });
        let plan = scene.rig.hubs[0].post("/fleet", &request)?;
        ensure!(plan["changes"] == json!(planned), "the uploaded sheet gives {plan}, the file {planned:?}");
        ensure!(
            plan["names"]["shop-1"] == "Köln Süd" && plan["names"]["shop-1/till-1"] == "Till 1",
            "{plan}"
        );
        let unprotected = plan["unprotected"].as_array().into_iter().flatten().map(|group| &group["sites"]);
        ensure!(unprotected.eq([&json!(["shop-2"])]), "only a host name gives no network: {plan}");
        let too_large = upload(scene, &vec![b' '; api::fleet::FILE_BYTES_MAX + 1])?;
        ensure!(too_large["status"] == 413, "{too_large}");
        let applied = changes(scene, &["apply", &fleet])?;
        ensure!(planned.len() >= 4 && planned == applied, "planned {planned:?}, applied {applied:?}");
        ensure_no_change(scene, &fleet)?;

        holdfast(scene, &["fleet", "invite", "--only", "wave=first", "-o", &file("join.csv")])?;
        let rest = holdfast(scene, &["fleet", "invite", "-o", &file("rest.csv")])?;
        ensure!(rest["invited"][0] == "shop-2" && rest["skipped"][0] == "shop-1", "{rest}");
        ensure_private(&file("join.csv"))?;
        let lines = std::fs::read_to_string(file("join.csv"))?;
        join(
            scene,
            lines.lines().nth(1).and_then(|line| line.rsplit('"').nth(1)).context("a join command")?,
        )?;
        scene.await_recording(0)?;
        eventually("shop-1 has applied its part", PATIENCE, || {
            holdfast(scene, &["fleet", "status", "--only", "wave=first"])
        })?;
        scene.await_protected(0)?;

        ensure_no_change(scene, &fleet)?;
        holdfast(scene, &["fleet", "export", "-o", &export])?;
        let exported = std::fs::read_to_string(&export)?;
        let kept = ["\"Till 1\"", "door.invalid", "name = \"Köln Süd\"", "camera_networks = ", "\"high\""];
        ensure!(kept.iter().all(|text| exported.contains(text)), "{exported}");
        let for_earlier_commands = scene.rig.hubs[0].get("/fleet")?.to_string();
        ensure!(!for_earlier_commands.contains("camera_networks"), "{for_earlier_commands}");
        scene.ensure_no_secret("the export", &exported)?;
        ensure_no_change(scene, &export)?;

        let priority = |site: &str| {
            anyhow::Ok(
                scene.rig.hub()?.get(&format!("/sites/{site}/settings"))?["combined"]["priority"].as_u64(),
            )
        };
        std::fs::write(&fleet, text.replace("[[site]]\n", "[[site]]\npriority = 7\n"))?;
        changes(scene, &["apply", &fleet, "--only", "wave=first"])?;
        let staged = [priority("shop-1")?, priority("shop-2")?];
        ensure!(staged == [Some(7), None], "after --only the priorities are {staged:?}");
        let unconfirmed = changes(scene, &["fleet", "rollback"]).map_err(|error| format!("{error:#}"));
        ensure!(unconfirmed.as_ref().is_err_and(|error| error.contains("--yes")), "{unconfirmed:?}");
        changes(scene, &["fleet", "rollback", "--yes"])?;
        ensure!(priority("shop-1")?.is_none(), "the priority wasn't rolled back");
        ensure_no_change(scene, &export)?;

        let main = url(&scene.rig, "till-1");
        let with_streams = |third: &str| {
            let keys = format!("sub_url = {main:?}\nstream = [{{ name = \"third\", url = {third:?} }}]");
            std::fs::write(&fleet, text.replace("id = \"till-1\"\n", &format!("id = \"till-1\"\n{keys}\n")))?;
            changes(scene, &["apply", &fleet])
        };
        let elsewhere = with_streams(&main.replace(":8554", ":8555")).map_err(|error| format!("{error:#}"));
        ensure!(elsewhere.as_ref().is_err_and(|error| error.contains("sent elsewhere")), "{elsewhere:?}");
        with_streams(&main)?;
        await_streams(&scene.rig, &["till-1/main", "till-1/sub", "till-1/third"])?;
        stop_and_search_for_passwords(scene)
    });
}

/// The rig allows its sites' cameras in the hub's configuration, which the guide doesn't do.
fn without_allowed_networks(config: &str) -> String {
    let (before, section) = config.split_once("\n[[standby.allow]]\n").unwrap_or((config, ""));
    format!("{before}\n{}", section.splitn(3, '\n').nth(2).unwrap_or_default())
}

/// As the browser does. Also returns a refusal.
fn upload(scene: &Scene, file: &[u8]) -> anyhow::Result<Value> {
    let hub = &scene.rig.hubs[0];
    let url = format!("{}/api/v1/fleet/import?label=wave", hub.url());
    let token = std::fs::read_to_string(hub.token_file())?;
    hub.beside_api(|| {
        let config = ureq::Agent::config_builder().http_status_as_error(false).proxy(None).build();
        let request = ureq::Agent::new_with_config(config).post(url);
        let mut answer = request.header("Authorization", format!("Bearer {}", token.trim())).send(file)?;
        Ok(serde_json::from_str(&answer.body_mut().read_to_string()?)?)
    })
}

fn holdfast(scene: &Scene, arguments: &[&str]) -> anyhow::Result<Value> {
    let result = scene.holdfast(Side::Hub, 0, arguments)?;
    ensure!(result["ok"] == true, "holdfast {arguments:?}: {result}");
    Ok(result)
}

fn changes(scene: &Scene, arguments: &[&str]) -> anyhow::Result<Vec<Value>> {
    let result = holdfast(scene, arguments)?;
    result["changes"].as_array().cloned().with_context(|| result.to_string())
}

fn ensure_no_change(scene: &Scene, file: &str) -> anyhow::Result<()> {
    let changes = changes(scene, &["apply", file])?;
    ensure!(changes.is_empty(), "{file} has changed {changes:?}");
    Ok(())
}

fn ensure_private(file: &str) -> anyhow::Result<()> {
    let mode = std::fs::metadata(file).with_context(|| file.to_owned())?.permissions().mode() & 0o777;
    ensure!(mode == 0o600, "{file} has the mode {mode:o}");
    Ok(())
}

fn run_in(folder: &Path, line: &str) -> anyhow::Result<()> {
    let mut words = line.split(' ');
    let program = programs::sibling_binary(words.next().unwrap_or_default())?;
    let output = Command::new(program).args(words).current_dir(folder).output()?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}

/// Starts the rig's site with the certificate of this command, and without a camera in its own file.
fn join(scene: &Scene, command: &str) -> anyhow::Result<()> {
    let config = &scene.rig.sites[0].config;
    let text = std::fs::read_to_string(config)?;
    let text = text.split("\n[[camera]]\n").next().unwrap_or_default();
    std::fs::write(
        config,
        text.replace("#certificate = \"site.pem", "certificate = \"certificates/site.pem"),
    )?;
    run_in(scene.rig.dir(), &format!("{command} --config {}", config.display()))?;
    scene.rig.start_cameras(0)?;
    scene.rig.start_agent(0)
}
