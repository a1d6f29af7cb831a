use anyhow::{Context, ensure};
use holdfast_tests::scene::Side::{Hub, Site};
use holdfast_tests::scene::{STANDBY, Scene, play, site};
use serde_json::json;
use testbed::rig::Rig;

use super::{
    PASSWORD, api, await_streams, fails, holdfast, keep_in_file, says, small_camera, start,
    stop_and_search_for_passwords, url,
};

const OTHER_PASSWORD: &str = "other-camera-secret";

#[test]
fn cameras_are_found_and_added_from_the_hub_and_a_wrong_login_is_tried_once() {
    let (usual, other) =
        (format!("user=admin,password={PASSWORD}"), format!("user=guard,password={OTHER_PASSWORD}"));
    let cameras = vec![
        small_camera(
            "till",
            &format!("{usual},discovery=1,onvif=wsse,onvif_ahead=900,size=320x180,sub=till-small"),
        ),
        small_camera("till-small", &usual),
        small_camera("door", &format!("{usual},discovery=1,onvif=digest")),
        small_camera("safe", &format!("{other},discovery=1,onvif=digest")),
        small_camera("office", &format!("{other},discovery=1,onvif=wsse")),
        small_camera("yard", ""),
    ];
    play(&[site("shop-1", cameras)], &STANDBY, |scene| {
        keep_in_file(scene, 0)?;
        start(scene)?;
        let rig = &scene.rig;
        says(holdfast(rig, Site, "find shop-1", ""), "requires a username and a password")?;
        let some = holdfast(rig, Hub, "add shop-1 --all --user admin", PASSWORD);
        let some = some.err().context("it has succeeded without two cameras")?.to_string();
        ensure!(some.contains("1 (add door, add till) was applied"), "{some}");
        ensure!(some.matches("NOT added").count() == 2, "{some}");
        fails(
            holdfast(rig, Hub, "add shop-1 --all --user admin", PASSWORD),
            "has refused this login before",
        )?;
        let rest = holdfast(rig, Hub, "add shop-1 --all --user guard", OTHER_PASSWORD)?;
        ensure!(rest.contains("(add office, add safe)") && rest.contains("already added as till"), "{rest}");
        for (camera, expected) in [("till", 0), ("door", 0), ("safe", 1), ("office", 1)] {
            let failed = failed_logins(rig, camera)?;
            ensure!(failed == expected, "{failed} logins have failed at {camera}");
        }

        let try_path = |path| {
            api(rig, Hub)?.post("/sites/shop-1/camera-trial", &json!({ "id": "new", "url": url(rig, path) }))
        };
        let trial = try_path("yard")?;
        let picture = trial["picture"].as_str().with_context(|| format!("{trial:#}"))?;
        ensure!(trial["width"] == 64 && picture.starts_with("data:image/jpeg;base64,/9j/"), "{trial:#}");
        ensure!(try_path("nothing")?["problem"] == "no_such_stream");
        holdfast(rig, Hub, &format!("add shop-1 yard --url {}", url(rig, "yard")), "")?;

        await_streams(rig, &["till/main", "till/sub", "door/main", "safe/main", "office/main", "yard/main"])?;
        scene.await_recorded(Hub, 0, wire::clock::wall(), 2.0)?;
        let audit = api(rig, Hub)?.get("/audit")?.to_string();
        ensure!(audit.contains("addCameras") && audit.contains("(add yard)"), "{audit}");
        scene.rig.sites[0].cameras.retain(|camera| camera.id != "till-small");
        scene.await_protected(0)?;
        a_burst_of_changes_causes_no_takeover(scene)?;
        stop_and_search_for_passwords(scene)
    });
}

/// Each change makes the site reconnect, which interrupts its heartbeats.
fn a_burst_of_changes_causes_no_takeover(scene: &Scene) -> anyhow::Result<()> {
    let (client, moves) = (api(&scene.rig, Site)?, scene.authority_changes(0)?);
    let began = wire::clock::now();
    for number in (0..1000).take_while(|_| began.elapsed().as_secs() < 4) {
        client.patch("/sites/shop-1/cameras/yard", &json!({ "name": format!("Yard {number}") }))?;
    }
    scene.await_protected(0)?;
    ensure!(scene.authority_changes(0)? == moves, "the hub took the changes for a failure");
    Ok(())
}

fn failed_logins(rig: &Rig, camera: &str) -> anyhow::Result<usize> {
    let log = std::fs::read_to_string(rig.sites[0].camera_logs.join(format!("{camera}.onvif.log")))?;
    let (before, after) =
        log.split_once("GetStreamUri").context("the camera was never asked for its streams")?;
    let failed = "\"failed_login\": true";
    // When the recorder requests keyframes, it offers a token before HTTP digest, which then succeeds.
    let later = after.lines().zip(after.lines().skip(1)); // the last request may be under way
    let later = later.filter(|(line, next)| line.contains(failed) && !next.contains("\"status\": 200"));
    Ok(before.matches(failed).count() + later.count())
}
