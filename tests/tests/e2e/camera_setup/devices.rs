//! Another device takes over a camera's address.

use anyhow::ensure;
use holdfast_tests::scene::{PATIENCE, STANDBY, Scene, Side, play, site};
use media::proof::verify_export;
use serde_json::Value;
use testbed::rig::{CAMERA_PORT, wait_until};
use wire::UnixMicros;
use wire::clock::wall;

use super::super::gateway_standby::await_problems;
use super::{api, await_streams, fails, holdfast, keep_in_file, says, small_camera, start};

fn has_changed(kinds: &[Value]) -> bool {
    kinds.iter().any(|kind| kind == "camera_device_changed")
}

/// Once the site knows the camera `till`, the cameras restart with these serial numbers.
fn exchange_devices(scene: &mut Scene, serials: &[(&str, &str)]) -> anyhow::Result<()> {
    let memory = scene.rig.sites[0].archive.join("camera-memory");
    wait_until("the site knows the serial number", PATIENCE, || {
        Ok(std::fs::read(&memory).is_ok_and(|bytes| String::from_utf8_lossy(&bytes).contains("till-0451")))
    })?;
    scene.rig.kill_cameras(0)?;
    for (camera, serial) in serials {
        std::fs::write(scene.rig.sites[0].camera_logs.join(format!("{camera}.serial")), serial)?;
    }
    scene.rig.start_cameras(0)?;
    await_problems(scene, has_changed)
}

fn await_marked(scene: &Scene, since: UnixMicros) -> anyhow::Result<()> {
    let is_marked = || {
        let coverage = scene.coverage(Side::Hub, 0, "till", (since, wall()))?;
        Ok(coverage["other_devices"][0]["found"] == "Holdfast B2")
    };
    wait_until("the hub's timeline names the other device", PATIENCE, is_marked).map(drop)
}

#[test]
fn it_is_a_problem_until_it_is_accepted_and_its_footage_stays_marked() {
    play(&[site("shop-1", vec![small_camera("till", "onvif=wsse")])], &STANDBY, |scene| {
        let began = wall();
        scene.start()?;
        exchange_devices(scene, &[("till", "B2")])?;
        await_marked(scene, began)?;
        fails(holdfast(&scene.rig, Side::Hub, "accept shop-1 till C3", ""), "another serial number")?;
        says(holdfast(&scene.rig, Side::Hub, "accept shop-1 till B2", ""), "stays marked")?;
        await_problems(scene, |kinds| !has_changed(kinds))?;
        let audit = api(&scene.rig, Side::Hub)?.get("/audit")?.to_string();
        ensure!(audit.contains("accepted the device B2"), "{audit}");
        scene.await_acked(0, (began, wall()))?;
        let path = format!("{}/export.mp4?from={}&to={}", scene.camera_path(0, "till"), began.0, wall().0);
        let report = verify_export(scene.rig.hub()?.download(&path)?.1);
        ensure!(
            report.ok && report.other_devices.iter().any(|part| part.found == "Holdfast B2"),
            "{report:?}"
        );
        Ok(())
    });
}

#[test]
#[ignore = "long: a takeover and a failback; ops/test.sh --long"]
fn a_standby_notices_it_too_and_a_restart_of_the_site_forgets_nothing() {
    play(&[site("shop-1", vec![small_camera("till", "onvif=wsse")])], &STANDBY, |scene| {
        scene.start()?;
        exchange_devices(scene, &[("till", "B2")])?;
        await_marked(scene, wall())?;
        scene.await_protected(0)?;
        scene.rig.kill_agent(0)?;
        await_problems(scene, |kinds| kinds.iter().any(|kind| kind == "standby_records"))?;
        await_marked(scene, wall())?;
        wait_until("the standby reports it", PATIENCE, || {
            Ok(scene.rig.hub()?.get("/status")?["problems"]
                .to_string()
                .contains("at its standby come from another device"))
        })?;
        scene.rig.start_agent(0)?;
        await_streams(&scene.rig, &["till/main"])?;
        let status = api(&scene.rig, Side::Site)?.get("/status")?;
        ensure!(status["problems"].to_string().contains("camera_device_changed"), "{status:#}");
        Ok(())
    });
}

#[test]
#[ignore = "long: two searches for cameras; ops/test.sh --long"]
fn a_camera_that_has_moved_is_found_by_its_serial_number_and_followed() {
    let cameras = vec![small_camera("till", "onvif=wsse"), small_camera("door", "onvif=wsse")];
    play(&[site("shop-1", cameras)], &STANDBY, |scene| {
        keep_in_file(scene, 0)?;
        start(scene)?;
        // The test bed's cameras have one address, which this is another name for.
        let (new, onvif_port) = (scene.rig.sites[0].address().to_string(), CAMERA_PORT + 1);
        let old = format!("[::ffff:{new}]");
        let service =
            |host: &str, camera: &str| format!("http://{host}:{onvif_port}/{camera}/onvif/device_service");
        let add = format!(
            "add shop-1 till --url rtsp://{old}:{CAMERA_PORT}/till --onvif {}",
            service(&old, "till")
        );
        holdfast(&scene.rig, Side::Hub, &add, "")?;
        exchange_devices(scene, &[("till", "B2"), ("door", "till-0451")])?;
        let find = |camera| {
            holdfast(&scene.rig, Side::Hub, &format!("find shop-1 --address {}", service(&new, camera)), "")
        };
        ensure!(!find("till")?.contains("has moved"));
        says(find("door"), &format!("till --host {new} "))?;
        holdfast(&scene.rig, Side::Hub, &format!("set shop-1 till --host {new}"), "")?;
        await_problems(scene, |kinds| !has_changed(kinds))?;
        await_streams(&scene.rig, &["till/main"])
    });
}
