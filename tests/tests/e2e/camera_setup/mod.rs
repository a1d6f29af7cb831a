//! Cameras are found, added, changed and removed through the API, at the hub and at the site.

mod churn;
mod devices;
mod discovery;
mod outcomes;
mod transports;

use std::io::Write;
use std::process::{Command, Stdio};

use anyhow::{Context, ensure};
use holdfast_tests::scene::{PATIENCE, Scene, Side};
use ops::client::Client;
use serde_json::Value;
use testbed::rig::{CameraPlan, Rig, programs, wait_until};

pub(super) const PASSWORD: &str = "first-camera-secret";
const WRONG_PASSWORD: &str = "mistyped-camera-secret";

/// A camera that costs next to nothing.
pub(super) fn small_camera(id: &str, spec: &str) -> CameraPlan {
    CameraPlan::new(id, format!("size=64x48,fps=5,gop=5,kbit=32,{spec}"))
}

/// Leaves only the first `count` cameras in the site's file. Returns the file as it was.
fn keep_in_file(scene: &Scene, count: usize) -> anyhow::Result<String> {
    const SECTION: &str = "\n[[camera]]\n";
    let file = &scene.rig.sites[0].config;
    let text = std::fs::read_to_string(file)?;
    std::fs::write(file, text.split(SECTION).take(1 + count).collect::<Vec<_>>().join(SECTION))?;
    Ok(text)
}

fn start(scene: &mut Scene) -> anyhow::Result<()> {
    scene.rig.start()?;
    scene.await_link(0, true)?;
    api(&scene.rig, Side::Hub)?.get("/sites/shop-1/camera-settings").map(drop)
}

pub(super) fn url(rig: &Rig, camera: &str) -> String {
    format!("rtsp://{}:8554/{camera}", rig.sites[0].cable.site_address)
}

fn endpoint(rig: &Rig, side: Side) -> (String, std::path::PathBuf) {
    match side {
        Side::Site => (rig.site_http(0), rig.sites[0].archive.join("http-token")),
        Side::Hub => (format!("http://{}", rig.hub_http), rig.vault.join("http-token")),
    }
}

/// More patient than the rig's client, since these operations wait for cameras.
fn api(rig: &Rig, side: Side) -> anyhow::Result<Client> {
    let (at, token) = endpoint(rig, side);
    Client::open_with_ca(&at, &token, PATIENCE, &rig.authority())
}

/// Runs `holdfast camera`. Returns its output, or its error message as the error.
pub(super) fn holdfast(rig: &Rig, side: Side, arguments: &str, password: &str) -> anyhow::Result<String> {
    let (at, token) = endpoint(rig, side);
    let mut command = Command::new(programs::sibling_binary("holdfast")?);
    command.arg("camera").args(arguments.split(' ')).args(["--at", &at]).arg("--token-file").arg(token);
    command
        .env("HOLDFAST_CA", rig.authority())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = command.spawn()?;
    child.stdin.take().context("no standard input")?.write_all(password.as_bytes())?;
    let output = child.wait_with_output()?;
    let text = String::from_utf8([output.stdout, output.stderr].concat())?;
    println!("$ holdfast camera {arguments}\n{text}");
    ensure!(output.status.success(), "{text}");
    Ok(text)
}

fn says(outcome: anyhow::Result<String>, expected: &str) -> anyhow::Result<()> {
    ensure!(outcome.as_ref().is_ok_and(|text| text.contains(expected)), "expected `{expected}`: {outcome:?}");
    Ok(())
}

fn fails(outcome: anyhow::Result<String>, expected: &str) -> anyhow::Result<()> {
    let is_expected = outcome.as_ref().is_err_and(|error| error.to_string().contains(expected));
    ensure!(is_expected, "expected the error `{expected}`: {outcome:?}");
    Ok(())
}

/// Null if the camera isn't listed.
pub(super) fn listed(rig: &Rig, side: Side, id: &str) -> anyhow::Result<Value> {
    let list = api(rig, side)?.get("/sites/shop-1/camera-settings")?;
    let cameras = list["cameras"].as_array().context("no cameras")?;
    Ok(cameras.iter().find(|camera| camera["id"] == id).cloned().unwrap_or_default())
}

/// Waits until the site records exactly these streams.
pub(super) fn await_streams(rig: &Rig, expected: &[impl AsRef<str>]) -> anyhow::Result<()> {
    let mut streams = Value::Null;
    let recorded = wait_until("the site records the expected streams", PATIENCE, || {
        streams = api(rig, Side::Site)?.get("/status")?["streams"].take();
        let count = streams.as_object().context("no streams")?.len();
        Ok(count == expected.len() && expected.iter().all(|id| streams[id.as_ref()]["state"] == "recording"))
    });
    recorded.map(drop).with_context(|| format!("{streams:#}"))
}

/// Waits until the hub shows the same history as the site, so nothing is waiting.
fn await_agreement(rig: &Rig) -> anyhow::Result<()> {
    let history = |side| api(rig, side)?.get("/sites/shop-1/camera-revisions");
    wait_until("hub and site agree", PATIENCE, || Ok(history(Side::Hub)? == history(Side::Site)?)).map(drop)
}

/// Stops everything and searches the control log, both archives, the audit logs and the daemons' logs.
pub(super) fn stop_and_search_for_passwords(scene: &mut Scene) -> anyhow::Result<()> {
    scene.rig.stop()?;
    let found = Command::new("grep").args(["-rl", "camera-secret"]).arg(scene.rig.dir()).output()?;
    ensure!(found.status.code() == Some(1), "a password is in {}", String::from_utf8_lossy(&found.stdout));
    Ok(())
}
