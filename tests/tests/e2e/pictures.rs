//! The API for web pages: stills, coverage bars, the change stream, and background exports.

use std::io::{BufRead, BufReader};
use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, Side, camera, play, site};
use serde_json::json;
use testbed::rig::wait_until;
use wire::UnixMicros;

#[test]
fn the_api_serves_stills_coverage_bars_change_events_and_exports() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        scene.start()?;
        let began = wire::clock::wall();
        scene.await_recorded(Side::Hub, 0, began, 4.0)?;
        let now = wire::clock::wall();
        pictures(scene, began)?;

        let path = format!("/coverage?cameras=shop-1/till-1&from={}&to={}", began.0, now.0);
        let bars = scene.rig.hub()?.get(&path)?;
        let spans = bars["cameras"][0]["spans"].as_array().context("no spans")?;
        ensure!(spans.iter().all(|span| span["state"] != "missing"), "{bars:#}");

        exports(scene, (began, now))?;
        // Subscribe before anything changes.
        let (_, events) = scene.rig.hub()?.download("/changes")?;
        let mut lines = BufReader::new(events).lines();
        lines.find(|line| line.as_ref().is_ok_and(|line| line == "event: ready")).context("no `ready`")??;
        scene.rig.kill_agent(0)?;
        // To the hub, this is a stream that comes late.
        let late = wire::clock::wall() + Duration::from_secs(2);
        wait_until("the latest footage is two seconds old", PATIENCE, || Ok(wire::clock::wall() > late))?;
        scene.rig.hub()?.download(&format!("{}/still", scene.camera_path(0, "till-1")))?;
        let change = lines.find(|line| line.as_ref().is_ok_and(|line| line == "event: site"));
        change.context("nobody is told that the site has changed")??;
        let data = lines.next().context("no data")??;
        let id = lines.next().context("no id")??;
        ensure!(data.contains("shop-1") || id.contains("shop-1"), "{data} {id}");
        scene.rig.start_agent(0)?;
        scene.await_recording(0)?;
        scene.rig.stop()
    });
}

fn pictures(scene: &Scene, at: UnixMicros) -> anyhow::Result<()> {
    for (side, query) in [(Side::Hub, format!("?at={}&width=160", at.0)), (Side::Site, String::new())] {
        let path = format!("{}/still{query}", scene.camera_path(0, "till-1"));
        let (headers, mut body) = scene.client(side, 0)?.download(&path)?;
        let mut picture = Vec::new();
        body.read_to_end(&mut picture)?;
        ensure!(headers["content-type"] == "image/jpeg" && picture.starts_with(&[0xff, 0xd8]), "no picture");
    }
    Ok(())
}

fn exports(scene: &mut Scene, (from, to): (UnixMicros, UnixMicros)) -> anyhow::Result<()> {
    let hub = scene.rig.hub()?;
    let order =
        |dry_run| json!({ "cameras": ["till-1"], "from_us": from.0, "to_us": to.0, "dry_run": dry_run });
    let dry = hub.post("/sites/shop-1/exports", &order(true))?;
    ensure!(
        dry["export"].is_null()
            && dry["message"].as_str().is_some_and(|says| says.starts_with("would: export"))
    );
    let id = hub.post("/sites/shop-1/exports", &order(false))?["export"]["id"].clone();
    let path = format!("/exports/{}", id.as_str().context("no id")?);
    // Whether it is waiting, running or done by now, it has to survive this.
    scene.rig.kill_hub()?;
    scene.rig.start_hub()?;
    scene.await_recording(0)?;
    let hub = scene.rig.hub()?;
    wait_until("the export is done", PATIENCE, || Ok(hub.get(&path)?["state"] == "done"))?;
    let export = hub.get(&path)?;
    let name = export["files"][0]["name"].as_str().context("no file")?;
    let file = scene.file("export.mp4");
    std::io::copy(&mut hub.download(&format!("{path}/files/{name}"))?.1, &mut std::fs::File::create(&file)?)?;
    let verified = std::process::Command::new(testbed::rig::programs::sibling_binary("holdfast")?)
        .args(["verify", "--ca"])
        .arg(scene.rig.authority())
        .arg(&file)
        .output()?;
    ensure!(verified.status.success(), "{}", String::from_utf8_lossy(&verified.stdout));
    let audited = hub.get("/audit?action=downloadExport&site=shop-1")?;
    ensure!(audited["records"][0]["camera"] == "till-1", "{audited:#}");
    Ok(())
}
