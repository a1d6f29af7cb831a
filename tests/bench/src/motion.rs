//! `holdfast-bench motion`: what the built-in module costs with its ffmpeg, beside ffmpeg only decoding the same stream.
//!
//! Both run at the same time, and get the video at a camera's pace. All of the picture moves, which costs the module most.

use std::fs::File;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, ensure};
use serde_json::{Value, json};
use testbed::rig::{programs, wait_until};

use crate::cpu::{Snapshot, memory_mb};
use crate::lab::PATIENCE;

const RATIO_MAX: f64 = 1.3;
const WARM_UP_S: u64 = 3;
/// A module that is further behind hasn't done the work.
const BEHIND_MAX_S: u64 = 3;
const LOOP_S: u32 = 10;

#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Args {
    /// Number of cameras
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u8).range(1..=32))]
    cameras: u8,
    /// Size of the pictures; the defaults are those of a sub stream
    #[arg(long, default_value = "640x360")]
    size: String,
    /// Pictures a second
    #[arg(long, default_value_t = 15, value_parser = clap::value_parser!(u8).range(1..=60))]
    fps: u8,
    /// Bit rate
    #[arg(long, default_value_t = 500)]
    kbit: u32,
    /// How long to measure
    #[arg(long = "for", value_name = "SECONDS", default_value_t = 30, value_parser = clap::value_parser!(u64).range(5..=600))]
    length_s: u64,
    /// The last line of the output is one JSON object
    #[arg(long)]
    json: bool,
}

/// Returns whether the module kept up, and took at most 1.3 times ffmpeg's CPU time.
pub(crate) fn run(args: &Args) -> anyhow::Result<bool> {
    let dir = tempfile::Builder::new().prefix("holdfast-motion-").tempdir().context("make a folder")?;
    let video = dir.path().join("video.mp4");
    encode(args, &video)?;
    let output = |camera: u8| dir.path().join(format!("{camera}.jsonl"));
    let (mut modules, mut decoders) = (Vec::new(), Vec::new());
    for camera in 0..args.cameras {
        let mut module = Command::new(programs::sibling_binary("site-agent")?);
        modules.push(Fed::start(&video, module.arg("motion-module").stdout(File::create(output(camera))?))?);
        decoders
            .push(Fed::start(&video, &mut ffmpeg("-threads 1 -probesize 32 -f mp4 -i pipe:0 -f null -"))?);
    }
    let all_seen =
        || (0..args.cameras).map(|camera| seen(&output(camera))).collect::<anyhow::Result<Vec<_>>>();
    wait_until("the modules are running", PATIENCE, || {
        Ok(all_seen()?.iter().all(|seen| *seen >= WARM_UP_S))
    })?;
    let seen_before = all_seen()?;
    let snapshots =
        |all: &[Fed]| all.iter().map(|fed| Snapshot::take(fed.program.0.id())).collect::<Vec<_>>();
    let (began, before) = (wire::clock::now(), [snapshots(&modules), snapshots(&decoders)]);
    std::thread::sleep(Duration::from_secs(args.length_s));
    let (length, after) = (began.elapsed(), [snapshots(&modules), snapshots(&decoders)]);
    let cameras = f64::from(args.cameras);
    let [ours_ms, ffmpeg_ms] = [0, 1].map(|who| {
        let used =
            after[who].iter().zip(&before[who]).map(|(after, before)| after.since(before, length).cores);
        used.sum::<f64>() * 1000.0 / cameras
    });
    let memory =
        modules.iter().map(|fed| memory_mb(fed.program.0.id(), "Pss:")).sum::<anyhow::Result<f64>>()?;
    for (after, before) in all_seen()?.into_iter().zip(seen_before) {
        let seen = after - before;
        ensure!(seen + BEHIND_MAX_S >= args.length_s, "a module has looked at only {seen} s of video");
    }
    ensure!(ffmpeg_ms > 0.0, "ffmpeg has decoded nothing");

    let (ratio, mb_per_camera) = (ours_ms / ffmpeg_ms, memory / cameras);
    eprintln!("motion: {ours_ms:.1} CPU-ms for each second of a stream, {mb_per_camera:.0} MB a camera");
    eprintln!("ffmpeg: {ffmpeg_ms:.1} CPU-ms; motion takes {ratio:.2} times that, and may take {RATIO_MAX}");
    if args.json {
        let line = json!({
            "cameras": args.cameras, "size": args.size, "fps": args.fps, "kbit": args.kbit, "ours_cpu_ms": ours_ms,
            "ffmpeg_cpu_ms": ffmpeg_ms, "ratio": ratio, "ours_mb_per_camera": mb_per_camera, "ok": ratio <= RATIO_MAX,
        });
        println!("{line}");
    }
    Ok(ratio <= RATIO_MAX)
}

fn ffmpeg(arguments: &str) -> Command {
    let mut command = Command::new("ffmpeg");
    command.args(["-v", "error", "-nostdin"]).args(arguments.split_whitespace());
    command
}

fn encode(Args { size, fps, kbit, .. }: &Args, to: &Path) -> anyhow::Result<()> {
    let arguments = format!(
        "-f lavfi -i testsrc2=size={size}:rate={fps}:duration={LOOP_S} -vf noise=alls=6:allf=t -c:v libx264 \
         -preset veryfast -profile:v main -bf 0 -g {} -b:v {kbit}k",
        2 * fps
    );
    let made = ffmpeg(&arguments).arg(to).output().context("run ffmpeg")?;
    ensure!(made.status.success(), "can't make the video: {}", String::from_utf8_lossy(&made.stderr));
    Ok(())
}

/// How many seconds a module has looked at.
fn seen(output: &Path) -> anyhow::Result<u64> {
    let lines = std::fs::read_to_string(output)?;
    let seen = |line| serde_json::from_str::<Value>(line).ok()?["seen"].as_u64();
    Ok(lines.lines().rev().find_map(seen).unwrap_or(0))
}

/// A program that is given a video over and over, a fragment each second.
struct Fed {
    program: Running,
    _feeder: Running,
}

impl Fed {
    fn start(video: &Path, program: &mut Command) -> anyhow::Result<Self> {
        let output =
            "-c copy -movflags empty_moov+default_base_moof -frag_duration 1000000 -flush_packets 1 -f mp4 -";
        let mut feeder = ffmpeg("-re -stream_loop -1 -i");
        let feeder = feeder.arg(video).args(output.split(' ')).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut feeder = Running(feeder.spawn().context("run ffmpeg")?);
        let program = program.stdin(feeder.0.stdout.take().context("the feeder has no pipe")?);
        Ok(Self { program: Running(program.spawn().context("start a decoder")?), _feeder: feeder })
    }
}

struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}
