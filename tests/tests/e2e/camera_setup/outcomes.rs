//! Whatever gets in the way of a change, the result is what the API said it would be.

use anyhow::{anyhow, ensure};
use holdfast_tests::cluster::{self, CAMERA};
use holdfast_tests::scene::Side::{Hub, Site};
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, play, site};
use serde_json::json;
use testbed::rig::{Rig, wait_until};

use super::{
    PASSWORD, WRONG_PASSWORD, api, await_agreement, await_streams, fails, holdfast, keep_in_file, listed,
    says, small_camera, start, stop_and_search_for_passwords, url,
};
use crate::e2e::disk_full::Disk;

#[test]
fn camera_change_outcomes_match_the_api_response() {
    let cameras =
        vec![small_camera("yard", ""), small_camera("till", &format!("user=admin,password={PASSWORD}"))];
    play(&[site("shop-1", cameras)], &QUICK, |scene| {
        let with_cameras = keep_in_file(scene, 0)?;
        start(scene)?;
        let add = format!("add shop-1 till --user admin --url {}", url(&scene.rig, "till"));
        says(
            holdfast(&scene.rig, Hub, &format!("{add} --dry-run"), PASSWORD),
            "1 (add till) would be applied",
        )?;
        says(holdfast(&scene.rig, Hub, &add, PASSWORD), "1 (add till) was applied")?;
        await_streams(&scene.rig, &["till/main"])?;
        a_wrong_password_changes_nothing(&scene.rig)?;
        one_of_two_simultaneous_changes_wins(&scene.rig)?;
        changes_wait_for_an_offline_site(scene)?;
        a_lost_catalog_comes_back_from_the_hub(scene)?;
        the_file_wins(scene, &with_cameras)?;
        a_site_with_a_new_key_asks_for_the_passwords(scene)?;
        stop_and_search_for_passwords(scene)
    });
}

fn a_wrong_password_changes_nothing(rig: &Rig) -> anyhow::Result<()> {
    let logins =
        || anyhow::Ok(std::fs::read_to_string(rig.sites[0].camera_logs.join("logins"))?.lines().count());
    let before = logins()?;
    for (side, option) in [(Hub, " --dry-run"), (Hub, ""), (Site, "")] {
        let outcome = holdfast(rig, side, &format!("set shop-1 till --user admin{option}"), WRONG_PASSWORD);
        fails(outcome, "refused the password")?;
    }
    ensure!(logins()? == before + 1, "the camera saw {} logins", logins()? - before);
    await_streams(rig, &["till/main"])
}

fn one_of_two_simultaneous_changes_wins(rig: &Rig) -> anyhow::Result<()> {
    for sides in [[Hub, Hub], [Hub, Site], [Site, Site]] {
        let base = api(rig, Hub)?.get("/sites/shop-1/camera-settings")?["revision"].take();
        let rename = |person: usize| {
            let (client, name) = (api(rig, sides[person]), format!("Till {base}.{person}"));
            let patch = json!({ "name": name, "base_revision": base });
            std::thread::spawn(move || client?.patch("/sites/shop-1/cameras/till", &patch).map(|_| name))
        };
        let [first, second] =
            [0, 1].map(rename).map(|person| person.join().map_err(|_| anyhow!("panicked"))?);
        let (winner, loser) = if first.is_ok() { (first?, second) } else { (second?, first) };
        fails(loser, "somebody else has changed")?;
        await_agreement(rig)?;
        ensure!(listed(rig, Site, "till")?["name"] == winner);
    }
    Ok(())
}

fn changes_wait_for_an_offline_site(scene: &mut Scene) -> anyhow::Result<()> {
    scene.rig.sites[0].cable.cut()?;
    // A restarted hub knows at once that the site isn't connected.
    scene.rig.kill_hub()?;
    scene.rig.start_hub()?;
    let rig = &scene.rig;
    wait_until("the hub has a leader", PATIENCE, || {
        let leads = api(rig, Hub)?.get("/control")?["log"]["leadership"]["own_term"].is_number();
        Ok(leads && listed(rig, Hub, "till").is_ok())
    })?;
    await_agreement(rig)?;
    fails(holdfast(rig, Hub, "find shop-1", ""), "is not connected")?;
    let add = format!("add shop-1 yard --url {}", url(rig, "yard"));
    says(holdfast(rig, Hub, &format!("{add} --dry-run"), ""), "would wait at the hub")?;
    says(holdfast(rig, Hub, &add, ""), "waits at the hub: the site is not connected")?;
    says(
        holdfast(rig, Hub, "set shop-1 till --name Remote", ""),
        "unless an affected camera was changed there",
    )?;
    let mistyped = format!("add shop-1 safe --user admin --url {}", url(rig, "till"));
    says(holdfast(rig, Hub, &mistyped, WRONG_PASSWORD), "or doesn't work with the new settings")?;
    says(holdfast(rig, Site, "set shop-1 till --name Local", ""), "was applied")?;
    ensure!(listed(rig, Hub, "yard")?["waiting"] == true && listed(rig, Site, "yard")?.is_null());

    rig.sites[0].cable.heal()?;
    await_agreement(rig)?;
    await_streams(rig, &["till/main", "yard/main"])?;
    ensure!(listed(rig, Hub, "till")?["name"] == "Local");
    let history = holdfast(rig, Hub, "history shop-1", "")?;
    for line in ["(add yard) was applied", "of till) was rejected: somebody else", "(add safe) was rejected"]
    {
        ensure!(history.lines().take(4).any(|shown| shown.contains(line)), "{history}");
    }
    Ok(())
}

fn a_lost_catalog_comes_back_from_the_hub(scene: &mut Scene) -> anyhow::Result<()> {
    scene.rig.stop_agent(0)?;
    std::fs::write(scene.rig.sites[0].archive.join("camera-catalog"), "damaged")?;
    scene.rig.start_agent(0)?;
    await_streams(&scene.rig, &["till/main", "yard/main"])
}

fn the_file_wins(scene: &mut Scene, with_cameras: &str) -> anyhow::Result<()> {
    std::fs::write(&scene.rig.sites[0].config, with_cameras.replace("name = \"main\"", "name = \"own\""))?;
    keep_in_file(scene, 1)?;
    let rig = &scene.rig;
    rig.reload_agent(0)?;
    await_streams(rig, &["till/main", "yard/own"])?;
    wait_until("the hub shows the file's camera", PATIENCE, || {
        Ok(listed(rig, Hub, "yard")?["source"] == "file")
    })?;
    says(holdfast(rig, Hub, "list shop-1", ""), "site.toml overrides the settings")?;
    fails(holdfast(rig, Hub, "set shop-1 yard --name Yard", ""), "site.toml, which takes precedence")?;
    says(holdfast(rig, Hub, "rollback shop-1 1", ""), "(change name of till, remove yard) was applied")?;

    // Without the hub, the site starts with what it has stored.
    scene.rig.stop_hub()?;
    scene.rig.kill_agent(0)?;
    scene.rig.start_agent(0)?;
    ensure!(listed(&scene.rig, Site, "till")?["name"] == "till");
    await_streams(&scene.rig, &["till/main", "yard/own"])
}

/// An empty catalog with another key is what a replacement machine starts with.
fn a_site_with_a_new_key_asks_for_the_passwords(scene: &mut Scene) -> anyhow::Result<()> {
    scene.rig.kill_agent(0)?;
    let empty = json!({ "sealing_key": "", "cameras": {}, "in_file": {}, "history": [] });
    let stored = json!({ "format": 1, "secret": vec![7; 32], "catalog": empty });
    std::fs::write(scene.rig.sites[0].archive.join("camera-catalog"), stored.to_string())?;
    scene.rig.start_hub()?;
    scene.rig.start_agent(0)?;
    let rig = &scene.rig;
    wait_until("the hub asks for the password", PATIENCE, || {
        Ok(listed(rig, Hub, "till").is_ok_and(|camera| camera["needs_password"] == true))
    })?;
    says(holdfast(rig, Hub, "set shop-1 till --user admin", PASSWORD), "was applied")?;
    await_streams(rig, &["till/main", "yard/own"])
}

#[test]
fn a_camera_that_must_stay_at_the_site_cannot_be_added_under_another_id() {
    let mut private = small_camera("office", "");
    private.replicate = wire::ReplicationMode::Never;
    play(&[site("shop-1", vec![private])], &QUICK, |scene| {
        start(scene)?;
        let (rig, url) = (&scene.rig, url(&scene.rig, "office"));
        fails(holdfast(rig, Hub, &format!("add shop-1 spy --force --url {url}"), ""), "must never leave")?;
        let trial = api(rig, Hub)?.post("/sites/shop-1/camera-trial", &json!({ "id": "spy", "url": url }));
        fails(trial.map(|trial| trial.to_string()), "must never leave")?;
        keep_in_file(scene, 0)?;
        rig.reload_agent(0)?;
        wait_until("the camera has left the file", PATIENCE, || Ok(listed(rig, Hub, "office")?.is_null()))?;
        fails(holdfast(rig, Hub, &format!("add shop-1 office --url {url}"), ""), "choose another id")?;
        scene.rig.stop()
    });
}

#[test]
fn a_change_stays_pending_at_the_hub_while_the_site_disk_is_full() {
    play(&[site("shop-1", vec![small_camera("yard", "")])], &QUICK, |scene| {
        let disk = Disk::mount(&scene.rig.sites[0].archive)?;
        keep_in_file(scene, 0)?;
        start(scene)?;
        let rig = &scene.rig;
        // Including the reserve, which the archive could give up at any moment.
        let reserve = rig.sites[0].archive.join("ballast");
        wait_until("the site has made its reserve", PATIENCE, || Ok(reserve.exists()))?;
        std::fs::hard_link(&reserve, reserve.with_extension("kept"))?;
        disk.fill(0)?;
        let add = |id| format!("add shop-1 {id} --url {}", url(rig, "yard"));
        fails(holdfast(rig, Site, &add("local"), ""), "No space left on device")?;
        says(holdfast(rig, Hub, &add("yard"), ""), "1 (add yard) waits at the hub: the site can't save")?;
        ensure!(listed(rig, Site, "yard")?.is_null());
        disk.empty()?;
        await_streams(rig, &["yard/main"])?;
        await_agreement(rig)?;
        says(holdfast(rig, Hub, "history shop-1", ""), "1 (add yard) was applied")?;
        scene.rig.stop()
    });
}

#[test]
fn any_node_accepts_a_change_and_a_pending_change_survives_its_loss() {
    cluster::play(3, 1, |cluster| {
        let keeper = cluster.vault_node(0)?;
        let (taker, third) = ((keeper + 1) % 3, (keeper + 2) % 3);
        let camera =
            json!({ "id": "new", "url": format!("rtsp://{}:8554/{CAMERA}", cluster.sites[0].address()) });
        let await_connected = |cluster: &cluster::Cluster, connected: bool| {
            let settings = || cluster.hubs[taker].get("/sites/shop-1/camera-settings");
            wait_until("the node knows whether the site is connected", PATIENCE, || {
                Ok(settings().is_ok_and(|list| list["connected"] == connected))
            })
        };
        await_connected(cluster, true)?;
        let missing = json!({ "id": "new", "url": "rtsp://127.0.0.1:1/" });
        let trial = cluster.hubs[taker].post("/sites/shop-1/camera-trial", &missing)?;
        ensure!(trial["problem"] == "unreachable", "{trial:#}");

        cluster.sites[0].kill()?;
        await_connected(cluster, false)?;
        let answer = cluster.hubs[taker].post("/sites/shop-1/cameras", &json!({ "cameras": [camera] }))?;
        ensure!(answer["state"] == "waiting" && answer["revision"] == 1, "{answer:#}");
        cluster.hubs[taker].kill()?;
        cluster.start_agent(0)?;
        wait_until("the site records the new camera", PATIENCE, || {
            let history = cluster.hubs[third].get("/sites/shop-1/camera-revisions")?;
            let stream = cluster.sites[0].get("/status")?["streams"]["new/main"].take();
            Ok(history["revisions"][0]["state"] == "applied" && stream["state"] == "recording")
        })
        .map(drop)
    });
}
