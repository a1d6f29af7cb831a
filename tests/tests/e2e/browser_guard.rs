//! A guard's way from a refund to a link for the police, and the players in Chromium and WebKit. The steps are in
//! `ops/web/browser`.

use anyhow::bail;
use holdfast_tests::browser;
use holdfast_tests::cluster::{CAMERA, Cluster, play_in};
use holdfast_tests::scene::{PATIENCE, STANDBY, play, site};
use serde_json::json;
use testbed::rig::{CameraPlan, Settings, eventually, programs};
use wire::clock::wall;

use super::case_copies::{maker_first, three_nodes};

/// Each picture shows the time of its capture.
fn camera(id: &str, scene: &str, more: &str) -> CameraPlan {
    let spec = format!("clock=1,size=320x176,fps=10,gop=10,kbit=200,{more}{}", browser::camera_scene(scene));
    CameraPlan { audio: more.contains("audio="), ..CameraPlan::new(id, spec) }
}

#[test]
#[ignore = "long: three nodes and a browser; ops/test.sh --long"]
fn a_guard_hands_a_theft_over_while_one_of_three_nodes_is_dead() -> anyhow::Result<()> {
    let cameras = [
        camera(CAMERA, "till", "audio=alaw,"),
        camera("aisle", "aisle", ""),
        camera("entrance", "entrance", ""),
    ];
    play_in(Cluster::with_cameras(three_nodes(), &cameras)?, |cluster| {
        let ([keeper, visited, dead], began) = (maker_first(cluster)?, wall());
        dead.kill()?;
        eventually("two nodes decide", PATIENCE, || {
            visited.ask(|client| client.put("/sites/shop-1/labels", &json!({ "name": "Köln Süd" })))
        })?;
        cluster.await_recorded(keeper, 0, began, 30.0)?;
        let dir = &cluster.dir().join("browser");
        std::fs::create_dir(dir)?;
        let rig = json!({
            "hub": visited.url(), "tokenFile": visited.token_file(), "programs": programs::sibling_binary("holdfast")?.parent(),
        });
        browser::run_described("guard", dir, rig, visited.namespace.as_deref(), |action| {
            bail!("no action {action}")
        })
    });
    Ok(())
}

#[test]
fn the_players_step_through_b_frames_and_a_takeover() {
    try_players("players");
}

#[test]
#[ignore = "long: a second browser; ops/test.sh --long"]
fn the_players_work_in_webkit() {
    try_players("players-webkit");
}

fn try_players(spec: &str) {
    browser::isolate_network();
    let cameras = vec![camera("door", "entrance", "bframes=2,"), camera("till", "till", "audio=alaw,")];
    play(&[site("shop-1", cameras)], &Settings { tier: "cold", ..STANDBY }, |scene| {
        scene.start()?;
        scene.await_protected(0)?;
        browser::run(scene, spec)
    });
}
