//! Cameras that speak TLS, only UDP, or MJPEG: at the site, and for the standby.

use anyhow::{Context, ensure};
use holdfast_tests::account::stop_and_verify_merged;
use holdfast_tests::play::decoded_frames;
use holdfast_tests::scene::{PATIENCE, STANDBY, Scene, Side, play, site};
use media::proof::verify_export;
use serde_json::Value;
use testbed::rig::{CameraPlan, GatewayLine, wait_until};
use wire::clock::wall;

use super::super::gateway_standby::await_problems;
use super::{PASSWORD, await_streams, fails, holdfast, keep_in_file, says, small_camera, start, url};

fn with_tls() -> CameraPlan {
    let credentials = Some(("viewer".to_owned(), PASSWORD.to_owned()));
    CameraPlan {
        credentials,
        ..small_camera("safe", &format!("transport=tls,user=viewer,password={PASSWORD}"))
    }
}

#[test]
fn they_are_tested_recorded_and_taken_over() {
    let cameras = vec![with_tls(), small_camera("old", "codec=mjpeg"), small_camera("yard", "transport=udp")];
    play(&[site("shop-1", cameras)], &STANDBY, |scene| {
        keep_in_file(scene, 0)?;
        start(scene)?;
        let add =
            |arguments: String| holdfast(&scene.rig, Side::Hub, &format!("add shop-1 {arguments}"), PASSWORD);
        let (plain, tls) = (url(&scene.rig, "safe"), url(&scene.rig, "safe").replace("rtsp:", "rtsps:"));
        let secure = format!("safe --user viewer --url {}", tls.replace("8554", "8556"));
        fails(add(format!("{secure} --transport udp")), "unencrypted")?;
        fails(add(format!("safe --url {}", plain.replace("8554", "8556"))), "doesn't work")?;
        says(add(secure), "TLS\n             certificate ")?;
        says(add(format!("old --transport udp --url {}", url(&scene.rig, "old"))), "MJPEG, 64x48, ")?;
        says(add(format!("yard --url {}", url(&scene.rig, "yard"))), "kbit/s, UDP")?;
        await_streams(&scene.rig, &["old/main", "safe/main", "yard/main"])?;
        let began = wall();
        scene.await_protected(0)?;
        // The guess would be 12 Mbit/s.
        wait_until("the plan uses the measured rates", PATIENCE, || {
            let plan = scene.rig.hub()?.get("/plan")?;
            Ok(plan["hosts"]["hub-1"]["reserved"]["rate_bps"]
                .as_u64()
                .is_some_and(|bps| (1..1_000_000).contains(&bps)))
        })?;
        let dialogue = holdfast(&scene.rig, Side::Hub, "diagnose shop-1 safe", "")?;
        ensure!(
            ["* TLSv1", "> PLAY ", "H.264, 64x48"].iter().all(|part| dialogue.contains(part)),
            "{dialogue}"
        );
        scene.ensure_no_secret("the diagnosis", &dialogue)?;

        scene.rig.kill_agent(0)?;
        await_standby(scene, 3)?;
        let file = scene.file("old.mp4");
        let path =
            format!("{}/export.mp4?from={}&to={}", scene.camera_path(0, "old"), began.0, began.0 + 3_000_000);
        std::io::copy(&mut scene.rig.hub()?.download(&path)?.1, &mut std::fs::File::create(&file)?)?;
        let report = verify_export(std::fs::File::open(&file)?);
        let decoded = decoded_frames(&file.to_string_lossy())?;
        ensure!(
            report.ok && report.frames > 10 && decoded == report.frames as u64,
            "{decoded} of {report:?}"
        );
        ensure!(report.fragments < report.frames / 2, "a fragment for each frame: {report:?}");
        scene.rig.start_agent(0)?;
        await_problems(scene, <[_]>::is_empty)?;
        scene.await_acked(0, (began, wall()))?;
        stop_and_verify_merged(scene).map(drop)
    });
}

#[test]
fn a_gateway_follows_the_pin_that_a_person_confirms_and_carries_no_udp() {
    let cameras = vec![with_tls(), small_camera("yard", "transport=udp")];
    play(&[site("shop-1", cameras).with_gateway(GatewayLine::Wan)], &STANDBY, |scene| {
        scene.start()?;
        let described = |scene: &Scene, camera: &str| {
            anyhow::Ok(scene.why(0)?["standby_cameras"][format!("shop-1/{camera}")].take())
        };
        let await_protected = |scene: &Scene| {
            wait_until("the camera is protected", PATIENCE, || {
                Ok(described(scene, "safe")?["protected"] == true)
            })
        };
        await_protected(scene)?;
        wait_until("`why` names UDP", PATIENCE, || {
            let yard = described(scene, "yard")?;
            Ok(yard["protected"] == false
                && yard["detail"].as_str().is_some_and(|why| why.contains("only over UDP")))
        })?;

        scene.rig.kill_cameras(0)?;
        std::fs::remove_file(scene.rig.sites[0].camera_logs.join("camera.pem"))?;
        scene.rig.start_cameras(0)?;
        await_problems(scene, |kinds| {
            ["camera_certificate_changed", "gateway_refused"]
                .iter()
                .all(|kind| kinds.contains(&(*kind).into()))
        })?;
        let problems = scene.rig.hub()?.get("/status")?["problems"].take();
        let mut messages =
            problems.as_array().into_iter().flatten().filter_map(|problem| problem["message"].as_str());
        let advised =
            messages.find_map(|message| message.split_once("run `holdfast camera ")).context("no advice")?.1;
        fails(
            holdfast(&scene.rig, Side::Hub, &format!("trust shop-1 safe {}", "0".repeat(64)), ""),
            "another certificate",
        )?;
        says(holdfast(&scene.rig, Side::Hub, advised.trim_end_matches('`'), ""), "is pinned")?;
        await_streams(&scene.rig, &["safe/main", "yard/main"])?;
        await_protected(scene)?;

        scene.rig.kill_agent(0)?;
        await_standby(scene, 1)
    });
}

fn await_standby(scene: &Scene, cameras: usize) -> anyhow::Result<()> {
    await_problems(scene, |kinds: &[Value]| {
        kinds.iter().filter(|kind| *kind == "standby_records").count() == cameras
    })
}
