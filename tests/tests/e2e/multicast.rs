//! Cameras that are recorded from their multicast group. A site with a gateway has a network of its own, whose router
//! forwards no multicast.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, ensure};
use holdfast_tests::account::{open, stop_and_verify, stop_and_verify_merged};
use holdfast_tests::player::Player;
use holdfast_tests::scene::{CAMERA_SPEC, PATIENCE, QUICK, STANDBY, Scene, Side, camera, play, site};
use media::VideoCodec;
use serde_json::Value;
use testbed::oracle;
use testbed::rig::{
    CAMERA_PORT, CameraPlan, GatewayLine, Lan, Pair, PairPlan, Process, SiteSpec, eventually, wait_until,
};
use wire::StreamId;
use wire::clock::wall;

use super::camera_setup::holdfast;

const GROUP: &str = "239.77.0.1";
const NOBODY: u32 = 65_534;
/// Unless it is asked over ONVIF, the camera stops sending as soon as its recorder is gone.
const ONVIF: &str = "onvif=wsse";

fn door(spec: &str) -> CameraPlan {
    CameraPlan::new("door", format!("{CAMERA_SPEC},multicast={GROUP},{spec}"))
}

fn shop(cameras: Vec<CameraPlan>) -> [SiteSpec; 1] {
    [site("shop-1", cameras).with_gateway(GatewayLine::Wan)]
}

fn lan(scene: &Scene) -> anyhow::Result<&Lan> {
    scene.rig.sites[0].lan.as_ref().context("the site has no network")
}

fn configure_multicast(scene: &Scene, camera: &str) -> anyhow::Result<()> {
    let url_end = format!(":{CAMERA_PORT}/{camera}\"");
    scene.rig.sites[0].change(|text| text.replace(&url_end, &format!("{url_end}\ntransport = \"multicast\"")))
}

/// Without the gateway.
fn start(scene: &Scene) -> anyhow::Result<()> {
    scene.rig.start_hub()?;
    scene.rig.start_cameras(0)?;
    scene.rig.start_agent(0)
}

/// Waits until site and hub both say so of a camera's multicast.
fn await_status(scene: &Scene, camera: &str, holds: impl Fn(&Value) -> bool) -> anyhow::Result<()> {
    for daemon in [&scene.rig.sites[0].agent, &scene.rig.hubs[0]] {
        eventually(&format!("{} knows how {camera} is received", daemon.name), PATIENCE, || {
            let list = daemon.get("/cameras")?;
            let mut cameras = list["cameras"].as_array().into_iter().flatten();
            let found = cameras.find(|one| one["camera"] == camera).with_context(|| format!("{list}"))?;
            let stream = &found["streams"][0];
            ensure!(stream["state"] == "recording" && holds(&stream["multicast"]), "{stream}");
            Ok(())
        })?;
    }
    Ok(())
}

fn is_received(status: &Value) -> bool {
    status["group"] == format!("{GROUP}:5000") && status["failure"].is_null()
}

fn file_path(camera: &str) -> String {
    format!("/sites/shop-1/cameras/{camera}/multicast.sdp")
}

/// ffmpeg on another machine in the site's network.
fn viewer(scene: &Scene, file: &Path) -> anyhow::Result<Player> {
    let viewer = Player::of_sdp(file, Some(&lan(scene)?.gateway.namespace))?;
    viewer.await_video(5)?;
    Ok(viewer)
}

fn save_file(scene: &Scene) -> anyhow::Result<PathBuf> {
    let text = holdfast(&scene.rig, Side::Hub, "sdp shop-1 door", "")?;
    let at_site = String::from_utf8(scene.rig.sites[0].download(&file_path("door"))?)?;
    ensure!(text.starts_with(&at_site), "the hub has\n{text}\nand the site\n{at_site}");
    scene.ensure_no_secret("the file", &text)?;
    let file = scene.file("door.sdp");
    std::fs::write(&file, at_site)?;
    Ok(file)
}

fn log_file(scene: &Scene) -> PathBuf {
    scene.rig.sites[0].camera_logs.join("door.log")
}

fn ensure_nothing_lost(scene: &Scene, viewer: &Player) -> anyhow::Result<()> {
    let seen = viewer.await_video_after(wall(), 10)?;
    let matched = seen.compare(&oracle::read_log(&log_file(scene))?)?;
    let is_one_run = matched.video.iter().all(|frame| frame.run == matched.video[0].run);
    ensure!(matched.video_skipped == 0 && is_one_run, "the viewer has lost frames: {:?}", matched.video);
    Ok(())
}

/// Runs a command in a namespace. `command` is split at spaces.
fn run(namespace: &str, command: &str) -> anyhow::Result<Vec<u8>> {
    let output = Command::new("ip").args(["netns", "exec", namespace]).args(command.split(' ')).output()?;
    ensure!(output.status.success(), "{command}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(output.stdout)
}

#[test]
fn a_viewer_of_the_file_loses_no_frame_while_the_recorder_is_killed_and_restarted() {
    let (user, password) = ("viewer", "door-camera-secret");
    let door = CameraPlan {
        audio: true,
        credentials: Some((user.to_owned(), password.to_owned())),
        ..door(&format!("{ONVIF},audio=aac,user={user},password={password}"))
    };
    play(&shop(vec![door]), &QUICK, |scene| {
        configure_multicast(scene, "door")?;
        start(scene)?;
        await_status(scene, "door", |status| is_received(status) && status["outlasts_recorder"] == true)?;
        let viewer = viewer(scene, &save_file(scene)?)?;

        let killed = scene.rig.sites[0].kill()?;
        viewer.await_video_after(killed, 20)?;
        scene.rig.start_agent(0)?;
        let restarted = wall();
        scene.await_recorded(Side::Site, 0, restarted, 2.0)?;
        await_status(scene, "door", is_received)?;
        ensure_nothing_lost(scene, &viewer)?;

        scene.await_acked(0, (restarted, wall()))?;
        let accounts = stop_and_verify(scene)?;
        ensure!(!accounts[0].at_site.audio.is_empty(), "no sound was recorded");
        Ok(())
    });
}

#[test]
#[ignore = "long: a recorder is stopped and started; ops/test.sh --long"]
fn a_restart_ends_no_session_at_a_camera_without_onvif() {
    play(&shop(vec![door("codec=h265,linger=1")]), &QUICK, |scene| {
        configure_multicast(scene, "door")?;
        start(scene)?;
        await_status(scene, "door", |status| is_received(status) && status["outlasts_recorder"] == false)?;
        let viewer = viewer(scene, &save_file(scene)?)?;
        scene.rig.stop_agent(0)?;
        viewer.await_video_after(wall(), 20)?;
        scene.rig.start_agent(0)?;
        scene.await_recorded(Side::Site, 0, wall(), 2.0)?;
        ensure_nothing_lost(scene, &viewer)
    });
}

/// The hashes of the whole pictures in a file of H.264 with one slice a picture.
fn pictures_in(file: &Path) -> Vec<oracle::Hash> {
    let bytes = std::fs::read(file).unwrap_or_default();
    let starts: Vec<_> = (3..bytes.len()).filter(|at| bytes[at - 3..*at] == [0, 0, 1]).collect();
    let slices = starts.windows(2).filter(|pair| matches!(bytes[pair[0]] & 0x1f, 1 | 5));
    let hash = |pair: &[usize]| {
        let unit = &bytes[pair[0]..pair[1] - 3];
        let length = unit.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
        oracle::frame_hash(VideoCodec::H264, &[&(length as u32).to_be_bytes(), &unit[..length]].concat())
    };
    slices.map(hash).collect()
}

#[test]
#[ignore = "long: VLC watches through a killed recorder; ops/test.sh --long"]
fn vlc_loses_no_frame_either() {
    play(&shop(vec![door(ONVIF)]), &QUICK, |scene| {
        configure_multicast(scene, "door")?;
        start(scene)?;
        await_status(scene, "door", |status| status["outlasts_recorder"] == true)?;
        // VLC refuses to run as root.
        let home = tempfile::tempdir()?;
        let (file, saved) = (home.path().join("door.sdp"), home.path().join("saved.h264"));
        std::fs::copy(save_file(scene)?, &file)?;
        for path in [home.path(), &file] {
            std::os::unix::fs::chown(path, Some(NOBODY), Some(NOBODY))?;
        }
        let command = format!(
            "setpriv --reuid {NOBODY} --regid {NOBODY} --clear-groups --pdeathsig KILL env HOME={} \
             vlc -I dummy --demux=avformat --sout #std{{access=file,mux=raw,dst={}}} {}",
            home.path().display(),
            saved.display(),
            file.display()
        );
        let command: Vec<_> = command.split(' ').map(String::from).collect();
        let log = scene.rig.dir().join("logs/vlc.log");
        let _vlc = Process::start("VLC", &command, Some(&lan(scene)?.gateway.namespace), &log)?;
        let await_more = || {
            let enough = pictures_in(&saved).len() + 30;
            wait_until("VLC has 30 more pictures", PATIENCE, || Ok(pictures_in(&saved).len() >= enough))
        };
        await_more()?;
        scene.rig.kill_agent(0)?;
        await_more()?;
        scene.rig.start_agent(0)?;
        scene.await_recorded(Side::Site, 0, wall(), 2.0)?;
        await_more()?;
        let (seen, sent) = (pictures_in(&saved), oracle::video_hashes(&oracle::read_log(&log_file(scene))?)?);
        ensure!(sent.windows(seen.len()).any(|run| run == seen), "VLC's {} pictures have a gap", seen.len());
        Ok(())
    });
}

/// What the camera's network card sends, as a multiple of its next frames.
fn streams_sent(scene: &Scene) -> anyhow::Result<f64> {
    let frame_sizes = || {
        let log = std::fs::read_to_string(log_file(scene))?;
        let lines = log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        anyhow::Ok(lines.filter_map(|frame| frame["bytes"].as_f64()).collect::<Vec<_>>())
    };
    let sent_bytes = || {
        let links: Value =
            serde_json::from_slice(&run(&lan(scene)?.cameras.namespace, "ip -j -s link show lan")?)?;
        links[0]["stats64"]["tx"]["bytes"].as_f64().with_context(|| format!("{links}"))
    };
    let (first, before) = (frame_sizes()?.len(), sent_bytes()?);
    wait_until("the camera has sent 80 frames", PATIENCE, || Ok(frame_sizes()?.len() >= first + 80))?;
    Ok((sent_bytes()? - before) / frame_sizes()?[first..].iter().sum::<f64>())
}

#[test]
#[ignore = "long: a pair, and a takeover; ops/test.sh --long"]
fn a_pair_costs_the_camera_one_stream_and_the_standby_uses_tcp() {
    let [site, partner] = PairPlan::new(vec![door("")]).sites().unwrap();
    play(&[site.with_gateway(GatewayLine::Wan), partner], &STANDBY, |scene| {
        configure_multicast(scene, "door")?;
        scene.rig.start_paired(Pair::FIRST)?;
        scene.await_protected(0)?;
        let streams = streams_sent(scene)?;
        println!("with two recorders, the camera sends {streams:.2} times the size of its frames");
        ensure!((0.5..1.5).contains(&streams), "the camera sends {streams:.2} streams");

        scene.rig.stop_agent(1)?;
        let (site, stream) = (&scene.rig.sites[0].id, StreamId::new("door", "main")?);
        let at_partner = oracle::read_open_archive(&open(&scene.rig.sites[1].archive)?, site, &stream)?;
        let found = oracle::compare(&oracle::read_log(&log_file(scene))?, &at_partner, &at_partner)?;
        ensure!(found.recorded >= 80 && found.lost + found.foreign == 0, "at the partner: {found:?}");

        scene.rig.kill_agent(0)?;
        scene.await_recorded(Side::Hub, 0, wall(), 3.0)?;
        Ok(())
    });
}

#[test]
#[ignore = "long: multicast has to time out; ops/test.sh --long"]
fn a_camera_whose_multicast_fails_is_recorded_by_unicast_and_says_why() {
    play(&shop(vec![door(""), camera("yard")]), &QUICK, |scene| {
        for rule in [
            "add table ip firewall",
            "add chain ip firewall in { type filter hook input priority 0 ; }",
            &format!("add rule ip firewall in ip daddr {GROUP} drop"),
        ] {
            run(&lan(scene)?.recorder.namespace, &format!("nft {rule}"))?;
        }
        configure_multicast(scene, "door")?;
        configure_multicast(scene, "yard")?;
        start(scene)?;
        for (camera, cause) in [("yard", "refuses multicast"), ("door", "no frame has arrived")] {
            await_status(scene, camera, |status| {
                status["failure"].as_str().is_some_and(|why| why.contains(cause))
            })?;
            let refusal = scene.rig.hubs[0].download(&file_path(camera)).err().context("there is a file")?;
            ensure!(format!("{refusal:#}").contains(cause), "{refusal:#}");
        }
        for side in [Side::Site, Side::Hub] {
            eventually("it is a problem", PATIENCE, || {
                let status = scene.holdfast(side, 0, &["status"])?;
                ensure!(status.to_string().contains("multicast_fails"), "{status}");
                Ok(())
            })?;
        }
        let from = wall();
        scene.await_recorded(Side::Site, 0, from, 2.0)?;
        scene.await_acked(0, (from, wall()))?;
        stop_and_verify_merged(scene).map(drop)
    });
}

#[test]
#[ignore = "long: cameras are tried and changed; ops/test.sh --long"]
fn multicast_is_switched_on_and_off_at_the_hub() {
    play(&shop(vec![door(ONVIF), camera("yard")]), &QUICK, |scene| {
        scene.rig.sites[0].change(|text| text.split("\n[[camera]]\n").take(1).collect())?;
        start(scene)?;
        scene.await_link(0, true)?;
        let at_hub = |arguments: &str| holdfast(&scene.rig, Side::Hub, arguments, "");
        let fails = |arguments: &str, cause: &str| {
            let error = at_hub(arguments).err().with_context(|| format!("`{arguments}` works"))?;
            ensure!(error.to_string().contains(cause), "{arguments}: {error}");
            Ok(())
        };
        let requests = |name: &str| {
            let log = std::fs::read_to_string(scene.rig.sites[0].camera_logs.join("door.onvif.log"));
            log.unwrap_or_default().matches(&format!("\"{name}MulticastStreaming\", \"status\": 200")).count()
        };
        let host = lan(scene)?.cameras.address;
        let add = |camera| {
            format!("add shop-1 {camera} --transport multicast --url rtsp://{host}:{CAMERA_PORT}/{camera}")
        };
        fails(&add("yard"), "refuses multicast")?;

        let add_door =
            format!("{} --onvif http://{host}:{}/door/onvif/device_service", add("door"), CAMERA_PORT + 1);
        at_hub(&format!("{add_door} --dry-run"))?;
        ensure!(requests("Start") == 0, "a trial has changed the camera");
        at_hub(&add_door)?;
        await_status(scene, "door", |status| is_received(status) && status["outlasts_recorder"] == true)?;
        let other_stream = format!("{}?stream=third", file_path("door"));
        for (path, cause) in [(other_stream, "no stream `third`"), (file_path("yard"), "no camera `yard`")] {
            let refusal = scene.rig.hubs[0].download(&path).err().context("there is a file")?;
            ensure!(format!("{refusal:#}").contains(cause), "{refusal:#}");
        }

        at_hub("set shop-1 door --transport tcp")?;
        await_status(scene, "door", Value::is_null)?;
        fails("sdp shop-1 door", "isn't recorded by multicast")?;
        wait_until("the camera is told to stop", PATIENCE, || Ok(requests("Stop") == 1)).map(drop)
    });
}
