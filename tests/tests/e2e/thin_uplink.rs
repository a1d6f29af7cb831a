//! A site whose cameras make more than its line carries.

use std::process::Command;
use std::time::Duration;

use anyhow::ensure;
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, Side, play, site, spans};
use testbed::rig::{CameraPlan, wait_until};
use wire::UnixMicros;
use wire::clock::wall;

use super::events_uplink::{configure, post};

/// The cameras that have a main stream and a sub stream, with their priorities.
const CAMERAS: [(&str, u8); 4] = [("door", 10), ("safe", 10), ("till", 200), ("yard", 100)];
const SECOND: Duration = Duration::from_secs(1);

#[test]
fn sub_streams_fetches_alarms_and_the_first_camera_arrive_and_the_rest_when_there_is_room() {
    let large = CameraPlan {
        replicate: wire::ReplicationMode::Never,
        ..CameraPlan::new("large", "size=320x180,fps=10,gop=10,kbit=600")
    };
    let sources = vec![CameraPlan::new("small", "size=128x72,fps=10,gop=10,kbit=40"), large];
    play(&[site("shop-1", sources)], &QUICK, |scene| {
        let shop = &scene.rig.sites[0];
        let stream = |name, source| {
            format!(
                "[[camera.stream]]\nname = \"{name}\"\nurl = \"rtsp://{}:8554/{source}\"\n",
                shop.camera_server.address()
            )
        };
        let streams = stream("main", "large") + &stream("sub", "small");
        let cameras = CAMERAS
            .map(|(id, priority)| format!("\n[[camera]]\nid = \"{id}\"\npriority = {priority}\n{streams}"));
        shop.change(|text| configure(&format!("{text}{}", cameras.concat())))?;
        set_line(scene, "1300kbit")?;
        scene.rig.start()?;
        wait_until("the site finds its line too thin", PATIENCE, || {
            Ok(std::fs::read_to_string(&shop.log)?.contains("can't carry all streams"))
        })?;

        let from = wall() + 4 * SECOND;
        let period = (from, from + 10 * SECOND);
        scene.await_recorded(Side::Site, 0, from, 10.0)?;
        CAMERAS.iter().try_for_each(|(camera, _)| await_at_hub(scene, camera, "sub", period))?;
        await_at_hub(scene, "till", "main", period)?;

        let moment = (from + 8 * SECOND, from + 9 * SECOND);
        let text = |at: UnixMicros| jiff::Timestamp::from_microsecond(at.0).map(|at| at.to_string());
        post(shop, "alarm", moment.0)?;
        let fetch =
            ["fetch", "shop-1/safe", "--timeout", "60", "--from", &text(moment.0)?, "--to", &text(moment.1)?];
        scene.holdfast(Side::Hub, 0, &fetch)?;
        for camera in ["safe", "door"] {
            await_at_hub(scene, camera, "main", moment)?;
            let earlier = recorded_at_hub(scene, camera, "main", (from, from + 3 * SECOND))?;
            ensure!(!earlier.contains(&true), "the line was spent on pieces of {camera}");
        }

        set_line(scene, "100mbit")?;
        CAMERAS.iter().try_for_each(|(camera, _)| await_at_hub(scene, camera, "main", (from, wall())))?;
        wait_until("all streams are live", PATIENCE, || {
            Ok(std::fs::read_to_string(&shop.log)?.contains("carries all live streams again"))
        })?;
        ensure!(scene.uplink(0)?["connects"] == 1, "the choice of streams needs no new connection");
        Ok(())
    });
}

fn set_line(scene: &Scene, rate: &str) -> anyhow::Result<()> {
    let namespace = &scene.rig.sites[0].cable.namespace;
    let words = format!("-n {namespace} qdisc replace dev wan root tbf rate {rate} burst 16kb latency 300ms");
    ensure!(Command::new("tc").args(words.split(' ')).status()?.success());
    Ok(())
}

/// For each span of the hub's timeline, whether the hub has its footage.
fn recorded_at_hub(
    scene: &Scene,
    camera: &str,
    stream: &str,
    (from, to): (UnixMicros, UnixMicros),
) -> anyhow::Result<Vec<bool>> {
    let coverage = scene.rig.hubs[0]
        .get(&format!("/sites/shop-1/cameras/{camera}/coverage?stream={stream}&from={from}&to={to}"))?;
    Ok(spans(&coverage)?.iter().map(|span| span["state"] == "recorded").collect())
}

fn await_at_hub(
    scene: &Scene,
    camera: &str,
    stream: &str,
    period: (UnixMicros, UnixMicros),
) -> anyhow::Result<()> {
    let has_all = || {
        recorded_at_hub(scene, camera, stream, period)
            .map(|spans| spans.contains(&true) && !spans.contains(&false))
    };
    wait_until(&format!("{camera}/{stream} is at the hub"), PATIENCE, has_all).map(drop)
}
