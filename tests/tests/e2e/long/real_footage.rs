//! Motion and the example module on a public clip of people walking. `ops/scripts/test-analytics.sh` fetches what they need.

use std::fs::File;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::scene::{QUICK, Scene, Side, play, site};
use serde_json::Value;
use testbed::rig::{CameraPlan, eventually, programs};

use crate::e2e::motion::events;

/// The clip is cut into stretches of three seconds. After each, its last picture stays for seven.
const STRETCHES: u64 = 26;
const MOVING_S: u64 = 3;
const PERIOD_S: u64 = 10;
/// Loading PyTorch takes long on a busy machine.
const MODEL_PATIENCE: Duration = Duration::from_secs(240);

fn fetched(name: &str) -> anyhow::Result<PathBuf> {
    let tools = std::env::var_os("HOLDFAST_TOOLS").context("source ops/env.sh first")?;
    let path = Path::new(&tools).join("analytics").join(name);
    ensure!(path.exists(), "{} is missing: run ops/scripts/test-analytics.sh", path.display());
    Ok(path)
}

fn convert_clip(filters: &str, output: &str, to: &Path) -> anyhow::Result<()> {
    let mut ffmpeg = Command::new("ffmpeg");
    ffmpeg.args(["-v", "error", "-nostdin", "-i"]).arg(fetched("vtest.avi")?).args(["-vf", filters]);
    let done = ffmpeg.args(output.split_whitespace()).arg(to).output()?;
    ensure!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
    Ok(())
}

/// There is always noise. In the six still stretches of each minute: nothing else happens; the noise becomes heavy; the
/// light drops to less than half; it slowly comes back; a lamp lights a part; the lamp goes out, and the greys change as
/// with infrared. Movement goes on in whatever a still stretch has left.
fn cut_together(to: &Path) -> anyhow::Result<()> {
    let gain = "1-0.55*gte(mod(t,60),25)*clip((39-mod(t,60))/4.5,0,1)";
    let filters = [
        "scale=512:384,setpts='(floor(N/30)*10+mod(N,30)/10)/TB',fps=10",
        "drawbox=x=130:y=90:w=230:h=170:color=white@0.3:t=fill:enable='between(mod(t,60),45,55)'",
        "eq=gamma=1.8:saturation=0:enable='between(mod(t,60),55,58)'",
        &format!("eq=eval=frame:contrast='{gain}':brightness='({gain}-1)/2'"),
        "noise=alls=6:allf=t,noise=alls=25:allf=t:enable='between(mod(t,60),15,25)'",
    ];
    let output = format!(
        "-t {} -c:v libx264 -preset veryfast -bf 0 -g 20 -sc_threshold 0 -b:v 400k -threads 1 \
         -movflags frag_keyframe+empty_moov+default_base_moof -f mp4",
        STRETCHES * PERIOD_S
    );
    convert_clip(&filters.join(","), &output, to)
}

#[test]
#[ignore = "long"]
fn motion_finds_people_walking_and_not_noise_or_light() -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    let video = dir.path().join("video.mp4");
    cut_together(&video)?;
    let mut module = Command::new(programs::sibling_binary("site-agent")?);
    let done = module.arg("motion-module").stdin(File::open(video)?).output()?;
    ensure!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
    let lines = String::from_utf8(done.stdout)?;
    let lines = lines.lines().map(serde_json::from_str).collect::<Result<Vec<Value>, _>>()?;
    ensure!(lines.iter().any(|line| line["seen"] == STRETCHES * PERIOD_S), "it has not seen the end");
    ensure!(lines.iter().all(|line| line["kind"] != "tamper"), "nobody has tampered with this camera");

    let moved: Vec<_> = lines.iter().filter_map(|line| line["at"].as_u64()).collect();
    let with_motion = |seconds: Range<u64>| {
        let has = |stretch: &u64| {
            moved.iter().any(|at| at / PERIOD_S == *stretch && seconds.contains(&(at % PERIOD_S)))
        };
        (0..STRETCHES).filter(has).count() as u64
    };
    // A movement may be reported in the second after it has stopped.
    let (found, false_alarms) = (with_motion(0..MOVING_S), with_motion(MOVING_S + 1..PERIOD_S));
    println!(
        "motion in {found} of {STRETCHES} moving stretches, and in {false_alarms} of {STRETCHES} still ones"
    );
    ensure!(
        100 * found >= 95 * STRETCHES && 100 * false_alarms <= 5 * STRETCHES,
        "seconds with motion: {moved:?}"
    );
    Ok(())
}

#[test]
#[ignore = "long"]
fn the_example_module_finds_people_and_counts_on_after_a_restart() -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    let film = dir.path().join("film");
    // Half as fast, and twice, so that it outlasts the loading of the model.
    convert_clip("scale=512:384,loop=1:800", "-pix_fmt yuv420p -f rawvideo", &film)?;
    let (python, model) = (fetched("python")?, fetched("model")?);
    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../ops/examples").canonicalize()?;
    let command = [python.join("bin/python"), examples.join("people.py"), model.clone()];
    let section = format!(
        "\n[[module]]\nname = \"people\"\ncommand = {command:?}\nread = {:?}\nmemory_mb = 2048\ntimeout_s = 120\n",
        [python, examples, model]
    );
    let spec = format!("size=512x384,fps=5,gop=10,kbit=600,film={}", film.display());
    play(&[site("shop-1", vec![CameraPlan::new("yard", spec)])], &QUICK, |scene| {
        scene.rig.sites[0].change(|text| format!("{text}{section}"))?;
        scene.start()?;
        await_sightings(scene, 10)?;
        scene.rig.stop_agent(0)?;
        scene.rig.start_agent(0)?;
        let before = await_sightings(scene, 10)?.len();
        let after = await_sightings(scene, before + 10)?;
        ensure!(after.iter().filter(|number| **number == 1).count() == 1, "it counts anew: {after:?}");
        scene.rig.stop()
    });
    Ok(())
}

/// The number of each.
fn await_sightings(scene: &Scene, least: usize) -> anyhow::Result<Vec<u64>> {
    let events = eventually("the module has found people", MODEL_PATIENCE, || {
        let events = events(scene, Side::Site, "kind=person&limit=500")?;
        ensure!(events.len() >= least, "there are {} of {least}", events.len());
        Ok(events)
    })?;
    let number = |event: &Value| {
        let is_upright = event["area"]["height"].as_f64() > event["area"]["width"].as_f64();
        ensure!(
            event["source"] == "module:people" && event["score"].as_f64() >= Some(0.9) && is_upright,
            "{event:#}"
        );
        Ok(event["text"]
            .as_str()
            .and_then(|text| text.strip_prefix("sighting "))
            .context("no count")?
            .parse()?)
    };
    events.iter().map(number).collect()
}
