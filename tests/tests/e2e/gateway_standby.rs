//! The standby records through gateways at sites behind NAT, to which the hub has no route.

use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::account::stop_and_verify_merged;
use holdfast_tests::scene::{PATIENCE, STANDBY, Scene, Side, play, site};
use testbed::rig::{CameraPlan, GatewayLine, wait_until};
use wire::clock::wall;

/// Below the timeout for silence alone, so the cameras' answers must have counted.
const GAP_MAX: Duration = Duration::from_secs(12);

pub(super) fn camera_with_login(onvif: &str) -> CameraPlan {
    let spec = format!("size=160x90,kbit=150,onvif={onvif},user=recorder,password=secret-7431");
    let credentials = Some(("recorder".to_owned(), "secret-7431".to_owned()));
    CameraPlan { credentials, ..CameraPlan::new("till-1", spec) }
}

#[test]
#[ignore = "long"]
fn three_sites_with_the_same_addresses_are_taken_over_through_their_gateways() {
    let sites = [("shop-1", "wsse"), ("shop-2", "digest"), ("shop-3", "wsse")]
        .map(|(id, onvif)| site(id, vec![camera_with_login(onvif)]).with_gateway(GatewayLine::Wan));
    play(&sites, &STANDBY, |scene| {
        scene.start()?;
        let began = wall();
        (0..3).try_for_each(|site| scene.await_protected(site))?;
        await_problems(scene, <[_]>::is_empty)?;
        let why = scene.holdfast(Side::Hub, 0, &["why", "shop-1"])?;
        let described = &why["standby_cameras"]["shop-1/till-1"]["description"];
        ensure!(described == "protected through the gateway nas-1", "{why:#}");
        scene.await_recorded(Side::Hub, 2, began, 3.0)?;

        let mut killed = Vec::new();
        for site in 0..3 {
            let requests = keyframe_requests(scene, site)?;
            killed.push(scene.rig.sites[site].kill()?);
            scene.await_recorded(Side::Hub, site, wall(), 1.0)?;
            wait_until("the standby requests a keyframe", PATIENCE, || {
                Ok(keyframe_requests(scene, site)? > requests)
            })?;
        }

        // A power cut while the recorder is dead.
        scene.rig.gateway(0)?.kill()?;
        scene.rig.gateway(0)?.start()?;
        scene.await_recorded(Side::Hub, 0, wall(), 1.0)?;

        (0..3).try_for_each(|site| scene.rig.start_agent(site))?;
        await_problems(scene, <[_]>::is_empty)?;
        let back = wall();
        for site in 0..3 {
            scene.await_acked(site, (began, back))?;
        }
        // Every frame is compared with the log of that site's own camera.
        for ((account, killed), holes) in stop_and_verify_merged(scene)?.iter().zip(killed).zip([2, 1, 1]) {
            let gaps: Vec<_> = account.holes_after(killed).iter().map(|(from, to)| to.since(*from)).collect();
            println!("gaps: {gaps:?}, {:?}", account.found);
            ensure!(gaps.len() == holes && gaps.iter().all(|gap| *gap < GAP_MAX), "{gaps:?}");
        }
        Ok(())
    });
}

#[test]
fn a_thin_uplink_carries_the_sub_stream_and_a_switched_off_gateway_is_reported() {
    let private = CameraPlan {
        replicate: wire::ReplicationMode::Never,
        ..CameraPlan::new("office", "size=160x90,kbit=60")
    };
    let cameras = vec![
        CameraPlan::new("door-1", "size=160x90,kbit=60"),
        private,
        CameraPlan::new("till-1", "size=640x360,kbit=3000"),
    ];
    play(&[site("shop-1", cameras).with_gateway(GatewayLine::Wan)], &STANDBY, |scene| {
        // The first camera's picture serves as the sub stream of the other two.
        let config = &scene.rig.sites[0].config;
        let sub = "\n[[camera.stream]]\nname = \"sub\"\nurl = \"rtsp://192.168.1.20:8554/door-1\"\nreplicate = \"live\"\n";
        let mut text = std::fs::read_to_string(config)?;
        text.insert_str(text.rfind("\n[[camera]]").context("the last camera")?, sub);
        std::fs::write(config, text + sub)?;
        scene.rig.start()?;
        scene.await_states(0, |states| states == ["recording"; 5])?;
        let expected = serde_json::json!({ "shop-1/door-1": "Protected", "shop-1/office": "SubStreamOnly", "shop-1/till-1": "Protected" });
        wait_until("the listed streams are protected", PATIENCE, || {
            Ok(scene.why(0)?["protection"] == expected)
        })?;
        scene.await_recorded(Side::Hub, 0, wall(), 2.0)?;

        scene.rig.kill_agent(0)?;
        let limit = "qdisc add dev wan root tbf rate 500kbit burst 16kb latency 100ms".split(' ');
        ensure!(
            Command::new("tc")
                .args(["-n", &scene.rig.sites[0].cable.namespace])
                .args(limit)
                .status()?
                .success()
        );
        let took = wait_until("the sub stream is recorded, and fits", PATIENCE, || {
            let why = scene.why(0)?;
            Ok(why["protection"]["shop-1/till-1"] == "SubStreamOnly"
                && why["gateways"][0]["uplink_full"] == false)
        })?;
        println!("changed to the sub stream {took:?} after the recorder's death");
        await_problems(scene, |kinds| kinds.iter().filter(|kind| *kind == "standby_records").count() == 3)?;
        let watched = std::fs::read_to_string(scene.rig.gateway(0)?.state_dir.join("access.log"))?;
        ensure!(watched.contains("till-1/sub") && !watched.contains("office/main"), "{watched}");

        scene.rig.gateway(0)?.run(&["off"])?;
        await_problems(scene, |kinds| kinds.iter().any(|kind| kind == "gateway_unavailable"))?;
        scene.rig.gateway(0)?.run(&["on"])?;
        scene.await_recorded(Side::Hub, 0, wall(), 1.0)
    });
}

#[test]
#[ignore = "about a minute"]
fn a_gateway_with_replay_lets_the_standby_fill_the_takeover_from_the_card() {
    let camera = camera_with_login("wsse,card=on,onvif_ahead=420");
    play(&[site("shop-1", vec![camera]).with_gateway(GatewayLine::Wan)], &STANDBY, |scene| {
        let gateway = scene.rig.gateway(0)?;
        let state_dir = gateway.state_dir.clone();
        std::fs::write(&gateway.config, std::fs::read_to_string(&gateway.config)? + "replay = true\n")?;
        scene.start()?;
        scene.await_protected(0)?;
        wait_until("the recorder lists the card", PATIENCE, || {
            Ok(std::fs::read_to_string(state_dir.join("state.json"))?.contains("/onvif/search"))
        })?;
        scene.await_recorded(Side::Hub, 0, wall(), 3.0)?;
        let before = wall() - Duration::from_secs(3);
        scene.rig.kill_agent(0)?;
        scene.await_recorded(Side::Hub, 0, wall(), 1.0)?;
        let route = format!("/sites/shop-1/cameras/till-1/coverage?from={before}&to={}", wall());
        wait_until("the hub has footage from the card", 2 * PATIENCE, || {
            let coverage = scene.rig.hub()?.get(&route)?;
            Ok(coverage["spans"].as_array().into_iter().flatten().any(|span| span["source"] == "card"))
        })?;
        let watched = std::fs::read_to_string(state_dir.join("access.log"))?;
        ensure!(watched.contains("till-1/main:card"), "{watched}");
        let refusals = &scene.why(0)?["gateways"][0]["refusals"];
        ensure!(refusals.as_array().is_none_or(Vec::is_empty), "{refusals:#}");
        Ok(())
    });
}

/// Waits until the kinds of the hub's problems are as expected.
pub(super) fn await_problems(
    scene: &Scene,
    is_expected: impl Fn(&[serde_json::Value]) -> bool,
) -> anyhow::Result<()> {
    let problems = || anyhow::Ok(scene.rig.hub()?.get("/status")?["problems"].take());
    let waited = wait_until("the hub reports the expected problems", PATIENCE, || {
        let kinds: Vec<_> =
            problems()?.as_array().into_iter().flatten().map(|problem| problem["kind"].clone()).collect();
        Ok(is_expected(&kinds))
    });
    ensure!(waited.is_ok(), "{waited:?}: {:#}", problems()?);
    Ok(())
}

fn keyframe_requests(scene: &Scene, site: usize) -> anyhow::Result<usize> {
    let log = std::fs::read_to_string(scene.rig.sites[site].camera_logs.join("till-1.onvif.log"))?;
    Ok(log
        .lines()
        .filter(|line| line.contains("SetSynchronizationPoint") && line.contains("\"status\": 200"))
        .count())
}
