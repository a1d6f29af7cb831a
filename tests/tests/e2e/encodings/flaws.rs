//! Sound in each packing, and streams whose packets arrive without becoming what was asked for.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::scene::{PATIENCE, STANDBY, site};
use media::proof::verify_export;
use serde_json::Value;
use testbed::rig::{CameraPlan, Daemon, GatewayLine, Rig, RigPlan, eventually};
use wire::UnixMicros;
use wire::clock::wall;

use super::{encode, ffmpeg};

const TONE: &str = "-f lavfi -i sine=frequency=800:sample_rate=48000";
/// Each camera's sound.
const SOUNDS: [(&str, &str); 3] = [
    ("opus", "-c:a libopus"),
    ("latm", "-c:a aac -ar 16000 -rtpflags latm"),
    ("g726", "-c:a g726le -ar 8000 -b:a 32k"),
];
/// Camera, kind, and a part of the message.
const PROBLEMS: [[&str; 3]; 4] = [
    ["g726", "sound_not_recorded", "G.726"],
    ["mute", "sound_not_recorded", "offers none"],
    ["wrong-sets", "recording_unplayable", "ffmpeg"],
    ["no-keyframes", "not_recorded", "no keyframe"],
];

#[test]
#[ignore = "long"]
fn what_is_not_recorded_or_does_not_play_is_a_problem_at_every_node_also_from_a_standby_behind_a_gateway() {
    let dir = tempfile::Builder::new().prefix("holdfast-test-").tempdir().unwrap();
    let senders = senders(dir.path()).unwrap();
    let has_sound = |id: &str| id == "mute" || SOUNDS.iter().any(|(name, _)| *name == id);
    let cameras =
        senders.iter().map(|(id, _)| CameraPlan { audio: has_sound(id), ..CameraPlan::new(id, "") });
    let sites = vec![site("shop-1", cameras.collect()).with_gateway(GatewayLine::Wan)];
    let rig = Rig::with_plan(dir.path(), RigPlan::new(3, sites, STANDBY)).unwrap();
    if let Err(error) = story(&rig, &senders) {
        rig.print_logs();
        panic!("{error:#}");
    }
}

fn story(rig: &Rig, senders: &[(String, String)]) -> anyhow::Result<()> {
    let site = &rig.sites[0];
    let rtsp = rig.hubs[0].serve_rtsp()?;
    rig.start_hub()?;
    site.camera_server.start_mediamtx(senders, rig.dir(), PATIENCE)?;
    rig.start_agent(0)?;
    rig.start_gateway(0)?;
    let began = wall();
    [&site.agent].into_iter().chain(&rig.hubs).try_for_each(|daemon| await_problems(daemon, ""))?;
    has_sound(&site.agent, rig.dir(), began)?;

    let (hub, token) = (&rig.hubs[0], rig.hubs[0].viewer_token("wall")?);
    has_tone(&format!("-rtsp_transport tcp -i {} -t 2", rtsp.url(&token, "shop-1/opus/main")))?;
    let range = format!("from={}&to={}&token={token}", began.0, (began + Duration::from_secs(10)).0);
    has_tone(&format!("-i {}/api/v1/sites/shop-1/cameras/opus/hls.m3u8?{range}", hub.url()))?;

    let keeper = rig.keeper(0)?;
    rig.kill_agent(0)?;
    let taken_over = wall();
    await_problems(&rig.hubs[keeper], "at its standby")?;
    let status = rig.hubs[keeper].get("/status")?;
    let host = status["recording"]["shop-1"]["authority_at_standby"].as_str().context("a standby")?;
    let standby = rig.node_named(host)?;
    let dead = (0..3).find(|node| ![keeper, standby].contains(node)).context("a third node")?;
    rig.hubs[dead].kill()?;
    (0..3)
        .filter(|node| *node != dead)
        .try_for_each(|node| await_problems(&rig.hubs[node], "at its standby"))?;
    has_sound(&rig.hubs[keeper], rig.dir(), taken_over)
}

fn senders(dir: &Path) -> anyhow::Result<Vec<(String, String)>> {
    let [plain, other, wrong] = ["plain.mp4", "other.h264", "wrong.h264"].map(|name| dir.join(name));
    encode("x264", "bframes=0", "", 300, &plain)?;
    // Slices that are coded with CAVLC, after parameter sets that say CABAC.
    encode("x264", "bframes=0:cabac=1", "-frames:v 1 -bsf:v filter_units=pass_types=7|8", 1, &other)?;
    encode("x264", "bframes=0:cabac=0", "-bsf:v filter_units=remove_types=7|8", 300, &wrong)?;
    std::fs::write(&wrong, [std::fs::read(other)?, std::fs::read(&wrong)?].concat())?;

    let video = format!("-i {}", plain.display());
    let mut senders =
        Vec::from(SOUNDS.map(|(id, codec)| (id, format!("{video} -re {TONE} -c:v copy {codec}"))));
    senders.extend([
        ("mute", format!("{video} -c copy")),
        ("wrong-sets", format!("-v quiet -i {} -c copy", wrong.display())),
        // MediaMTX passes nothing on before a keyframe or a parameter set.
        (
            "no-keyframes",
            format!("{video} -c copy -bsf:v noise=amount=0:drop=key,h264_mp4toannexb,dump_extra=freq=all"),
        ),
    ]);
    Ok(senders.into_iter().map(|(id, arguments)| (id.to_owned(), arguments)).collect())
}

/// `place` is in the messages about cameras that are recorded.
fn await_problems(daemon: &Daemon, place: &str) -> anyhow::Result<()> {
    eventually(&format!("{} names each flaw", daemon.name), PATIENCE, || {
        let status = daemon.get("/status")?;
        let problems = status["problems"].as_array().context("problems")?;
        for [camera, kind, words] in PROBLEMS {
            let says = |message: &str| {
                message.contains(words) && (kind == "not_recorded" || message.contains(place))
            };
            let is_it = |one: &Value| {
                one["camera"] == camera && one["kind"] == kind && one["message"].as_str().is_some_and(says)
            };
            ensure!(problems.iter().any(is_it), "no {kind} of {camera} in {problems:#?}");
        }
        let flaws = problems
            .iter()
            .filter(|one| one["kind"] == "sound_not_recorded" || one["kind"] == "recording_unplayable");
        ensure!(flaws.count() == 3, "a false problem in {problems:#?}");
        Ok(())
    })
}

fn has_sound(daemon: &Daemon, dir: &Path, from: UnixMicros) -> anyhow::Result<()> {
    let to = wall() - Duration::from_secs(4);
    for camera in ["opus", "latm"] {
        let file = dir.join(format!("{camera}.mp4"));
        let path = format!("/sites/shop-1/cameras/{camera}/export.mp4?from={}&to={}", from.0, to.0);
        std::fs::write(&file, daemon.download(&path)?)?;
        let report = verify_export(std::fs::File::open(&file)?);
        ensure!(report.ok, "{camera}: {report:?}");
        has_tone(&format!("-i {}", file.display()))?;
    }
    Ok(())
}

fn has_tone(input: &str) -> anyhow::Result<()> {
    let filters =
        "bandpass=f=800:w=50,astats=metadata=1,ametadata=print:key=lavfi.astats.Overall.RMS_level:file=-";
    let (levels, errors) = ffmpeg(&format!("{input} -vn -af {filters} -f null -"))?;
    let level_db: f64 = levels.trim().rsplit_once('=').context("no sound")?.1.parse()?;
    ensure!(level_db > -30.0 && errors.is_empty(), "{input}: the tone has {level_db} dB; {errors}");
    Ok(())
}
