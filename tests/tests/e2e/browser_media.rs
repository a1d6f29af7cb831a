//! Live and Timeline in a browser, and the playlist of the same failover in other players.

use std::io::Write;

use anyhow::{Context, ensure};
use holdfast_tests::browser;
use holdfast_tests::play::{Browser, decoded_frames, vlc_plays_address};
use holdfast_tests::scene::{STANDBY, Side, play, site};
use testbed::rig::{CameraPlan, Settings};

fn camera(id: &str, spec: &str) -> CameraPlan {
    let size = browser::camera_size(320, 180);
    let plan = CameraPlan::new(id, format!("{size},fps=10,gop=10,kbit=200,{spec}"));
    CameraPlan { audio: spec.contains("audio="), ..plan }
}

#[test]
fn a_failover_is_watched_live_and_played_back() {
    watch_and_play_back(Browser::Chromium);
}

#[test]
#[ignore = "long: a second browser; ops/test.sh --long"]
fn a_failover_is_watched_live_and_played_back_in_firefox() {
    watch_and_play_back(Browser::Firefox);
}

fn watch_and_play_back(browser: Browser) {
    browser::isolate_network();
    let cameras = vec![
        camera("clock", "scene=forecourt,clock=1,audio=alaw"),
        camera("door", "scene=entrance,bframes=2,audio=aac"),
        camera("yard", "scene=yard,codec=h265,fps=4,gop=4,kbit=60"),
        camera(
            "till",
            &format!("scene=till,codec=h265,fps=2,gop=2,kbit=60,{}", browser::camera_size(356, 200)),
        ),
    ];
    // Both record until the test asks for the failback. Without a head start the gap is long enough to be pointed at.
    let settings = Settings { failback_s: 600, tier: "cold", ..STANDBY };
    play(&[site("shop-1", cameras)], &settings, |scene| {
        // The last camera gets the pictures of another one as its H.264 sub stream.
        let site = &scene.rig.sites[0];
        let mut config = std::fs::OpenOptions::new().append(true).open(&site.config)?;
        writeln!(
            config,
            "[[camera.stream]]\nname = \"sub\"\nurl = \"rtsp://{}:8554/door\"",
            site.cable.site_address
        )?;
        scene.rig.start()?;
        scene.await_states(0, |states| states == ["recording"; 5])?;
        let began = wire::clock::wall();
        scene.await_recorded(Side::Hub, 0, began, 3.0)?;
        browser::run_in(browser, scene, "media")?;

        let gaps = scene.rig.hub()?.get(&format!("/gaps?camera=door&from={}", began.0))?;
        let outage = gaps["gaps"].as_array().into_iter().flatten().find(|gap| gap["cause"] == "host_down");
        let range = outage.and_then(|gap| gap["from_us"].as_i64().zip(gap["to_us"].as_i64()));
        let (from, to) = range.context("the failover has left no gap")?;
        let path = format!(
            "{}/hls.m3u8?from={}&to={}",
            scene.camera_path(0, "door"),
            from - 3_000_000,
            to + 3_000_000
        );
        ensure!(decoded_frames(&scene.hub_url(&path)?)? > 0, "ffprobe has decoded nothing");
        vlc_plays_address(&scene.hub_url(&path)?, 8.0)
    });
}
