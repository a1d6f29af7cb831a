//! `holdfast-bench rtsp`: what the viewers of one camera cost a site's machine, beside MediaMTX.
//!
//! One after the other, each records the same camera, first alone and then with the viewers, which use TCP. Only the agent
//! also hashes, syncs, replicates and checks logins.

mod viewer;

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use archive::Archive;
use parking_lot::Mutex;
use serde::Serialize;
use serde_json::json;
use testbed::oracle;
use testbed::rig::{CAMERA_PORT, CameraPlan, Rig, Settings, SiteSpec, programs, wait_until};
use wire::clock::wall;
use wire::{SiteId, StreamId, UnixMicros};

use crate::cpu::{MachineTicks, Snapshot, memory_mb};
use crate::lab::PATIENCE;
use crate::mediamtx::MediaMtx;
use crate::record::bytes_in;
use viewer::{Count, Source, Viewer};

const SITE: &str = "shop-1";
const CAMERA: &str = "yard";
const FPS: u32 = 25;
const RATIO_MAX: f64 = 1.0;
/// A result counts only if each viewer got this share of the camera's frames and bit rate.
const DELIVERED_MIN: f64 = 0.85;
/// Until newcomers have caught up.
const WARM_UP: Duration = Duration::from_secs(2);

#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Args {
    /// Number of viewers
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u16).range(1..=1000))]
    viewers: u16,
    /// Bit rate of the camera
    #[arg(long, default_value_t = 4000)]
    kbit: u32,
    /// How long to measure each server with viewers; it is measured half as long without them
    #[arg(long = "for", value_name = "SECONDS", default_value_t = 16, value_parser = clap::value_parser!(u32).range(4..=600))]
    length_s: u32,
    /// The last line of the output is one JSON object
    #[arg(long)]
    json: bool,
}

#[derive(Clone, Copy, Serialize)]
struct Cost {
    cores: f64,
    /// The highest sample of all resident memory, code included. Shared pages count proportionally.
    mb: f64,
    /// The share of the time in which the machine's cores were busy, with anything.
    machine_busy: f64,
}

#[derive(Serialize)]
struct Served {
    /// While it only records.
    alone: Cost,
    watched: Cost,
    /// Of the viewer that got the least while it was measured.
    fps_min: f64,
    kbit_min: f64,
    /// Of all viewers together, from their first frame on.
    frames: u64,
    frames_missed: u64,
    packets_missed: u64,
}

#[derive(Serialize)]
struct Recording {
    frames: u64,
    /// Missing or altered.
    frames_lost: u64,
}

/// Returns whether the agent took no more CPU time and memory than MediaMTX, and lost no frame.
pub(crate) fn run(args: &Args) -> anyhow::Result<bool> {
    programs::tool("mediamtx")?;
    let dir = tempfile::Builder::new().prefix("holdfast-rtsp-").tempdir().context("make a folder")?;
    let camera = CameraPlan::new(CAMERA, format!("codec=h264,size=960x540,fps={FPS},kbit={}", args.kbit));
    let settings = Settings { tier: "none", ..Settings::default() };
    let rig = Rig::new(dir.path(), &[SiteSpec::new(SiteId::new(SITE)?, vec![camera])], &settings)?;
    let server = rig.sites[0].serve_rtsp()?;
    rig.sites[0].change(|text| format!("{text}sessions_max = {}\n", 2 * args.viewers))?;
    let mut source = Source { address: server.plain, path: format!("{SITE}/{CAMERA}/main"), token: None };
    let (ours, recording) = agent(&rig, &mut source, args).inspect_err(|_| rig.print_logs())?;
    let source = Source { path: CAMERA.to_owned(), token: None, ..source };
    let theirs = mediamtx(&rig, &source, args).inspect_err(|_| rig.print_logs())?;

    let mut problems = Vec::new();
    for (name, served) in [("site-agent", &ours), ("MediaMTX", &theirs)] {
        let Served { alone, watched, fps_min, kbit_min, frames, frames_missed, .. } = served;
        eprintln!(
            "{name:>10}: {:.3} cores and {:.1} MB, of which {} viewers add {:.3} cores and {:.1} MB; they got {frames} frames, \
             each at least {fps_min:.1} a second and {kbit_min:.0} kbit/s, and missed {frames_missed}; the machine was {:.0} % busy",
            watched.cores,
            watched.mb,
            args.viewers,
            watched.cores - alone.cores,
            watched.mb - alone.mb,
            watched.machine_busy * 100.0,
        );
        if *fps_min < DELIVERED_MIN * f64::from(FPS) || *kbit_min < DELIVERED_MIN * f64::from(args.kbit) {
            problems.push(format!("a viewer of {name} got less than the camera should send"));
        }
    }
    let (cpu_ratio, memory_ratio) =
        (ours.watched.cores / theirs.watched.cores, ours.watched.mb / theirs.watched.mb);
    eprintln!(
        "CPU time: {cpu_ratio:.2} of MediaMTX's, memory: {memory_ratio:.2}; the target is at most {RATIO_MAX:.1}"
    );
    eprintln!("the agent's recording lost {} of {} frames", recording.frames_lost, recording.frames);
    for (is_well, problem) in [
        (cpu_ratio <= RATIO_MAX, "the agent took more CPU time than MediaMTX"),
        (memory_ratio <= RATIO_MAX, "the agent took more memory than MediaMTX"),
        (ours.frames_missed + ours.packets_missed == 0, "the agent's viewers missed frames or packets"),
        (recording.frames_lost == 0, "the agent's recording lost frames"),
    ] {
        problems.extend((!is_well).then(|| problem.to_owned()));
    }
    problems.iter().for_each(|problem| eprintln!("{problem}"));
    if args.json {
        let line = json!({
            "viewers": args.viewers, "kbit": args.kbit, "ours": ours, "mediamtx": theirs, "recording": recording,
            "cpu_ratio": cpu_ratio, "memory_ratio": memory_ratio, "ok": problems.is_empty(),
        });
        println!("{line}");
    }
    Ok(problems.is_empty())
}

/// Ends with only the camera running.
fn agent(rig: &Rig, source: &mut Source, args: &Args) -> anyhow::Result<(Served, Recording)> {
    rig.start()?;
    source.token = Some(rig.sites[0].viewer_token("wall")?);
    let coverage = format!("/sites/{SITE}/cameras/{CAMERA}/coverage");
    wait_until("footage reaches the hub", PATIENCE, || {
        Ok(rig.hubs[0].get(&coverage).is_ok_and(|coverage| coverage["recorded_s"].as_f64() > Some(0.0)))
    })?;
    let began = wall();
    let served = serve(rig.agent_process_id(0)?, source, args)?;
    let ended = wall();
    // Until the frames that were under way have arrived.
    wait_until("the recording goes on", PATIENCE, || {
        Ok(rig.sites[0].get(&format!("{coverage}?from={}", ended.0))?["recorded_s"].as_f64() > Some(0.5))
    })?;
    rig.stop_daemons()?;
    Ok((served, recording(rig, began..ended)?))
}

/// Looks for each frame that the camera sent in that time.
fn recording(rig: &Rig, time: std::ops::Range<UnixMicros>) -> anyhow::Result<Recording> {
    let site = &rig.sites[0];
    let archive = Archive::open(&site.archive)?;
    let recorded = oracle::read_open_archive(&archive, &site.id, &StreamId::new(CAMERA, "main")?)?;
    let mut log = oracle::read_log(&site.camera_logs.join(format!("{CAMERA}.log")))?;
    log.retain(|sent| time.contains(&UnixMicros(sent.wall_us)));
    let sent = oracle::video_hashes(&log)?;
    ensure!(!sent.is_empty(), "the camera has logged no frame");
    let lost = sent.iter().filter(|hash| !recorded.video.contains_key(*hash));
    Ok(Recording { frames: sent.len() as u64, frames_lost: lost.count() as u64 })
}

fn mediamtx(rig: &Rig, source: &Source, args: &Args) -> anyhow::Result<Served> {
    let camera = format!("rtsp://{}:{CAMERA_PORT}/{CAMERA}", rig.sites[0].cable.site_address);
    let server = MediaMtx::start(rig, &camera, std::slice::from_ref(&source.path), Some(source.address))?;
    wait_until("MediaMTX records", PATIENCE, || Ok(bytes_in(&server.recordings)? > 0))?;
    let (before, began) = (bytes_in(&server.recordings)?, wire::clock::now());
    let served = serve(server.process.id(), source, args)?;
    let kbit = (bytes_in(&server.recordings)? - before) as f64 * 8e-3 / began.elapsed().as_secs_f64();
    ensure!(kbit >= DELIVERED_MIN * served.kbit_min, "MediaMTX recorded only {kbit:.0} kbit/s");
    Ok(served)
}

fn serve(process: u32, source: &Source, args: &Args) -> anyhow::Result<Served> {
    let alone = measure(process, args.length_s / 2)?;
    let counts: Vec<Mutex<Count>> = (0..args.viewers).map(|_| Mutex::default()).collect();
    let sample = || counts.iter().map(|count| *count.lock()).collect::<Vec<_>>();
    let is_over = &AtomicBool::new(false);
    std::thread::scope(|scope| {
        let mut threads = Vec::new();
        let mut watch = || {
            for count in &counts {
                let mut viewer = Viewer::play(source, FPS)?;
                threads.push(scope.spawn(move || {
                    while !is_over.load(Ordering::Relaxed) {
                        let latest = viewer.next_frame()?;
                        *count.lock() = latest;
                    }
                    anyhow::Ok(())
                }));
            }
            std::thread::sleep(WARM_UP);
            let (before, began) = (sample(), wire::clock::now());
            let watched = measure(process, args.length_s)?;
            let (after, seconds) = (sample(), began.elapsed().as_secs_f64());
            let least = |of: fn(&Count) -> u64| {
                let got = after.iter().zip(&before).map(|(after, before)| of(after) - of(before));
                got.min().unwrap_or(0) as f64 / seconds
            };
            let total = |of: fn(&Count) -> u64| after.iter().map(of).sum::<u64>();
            anyhow::Ok(Served {
                alone,
                watched,
                fps_min: least(|count| count.frames),
                kbit_min: least(|count| count.bytes) * 8e-3,
                frames: total(|count| count.frames),
                frames_missed: total(|count| count.frames_missed),
                packets_missed: total(|count| count.packets_missed),
            })
        };
        let served = watch();
        is_over.store(true, Ordering::Relaxed);
        for thread in threads {
            thread.join().map_err(|_| anyhow!("a viewer has panicked"))?.context("a viewer has failed")?;
        }
        served
    })
}

fn measure(process: u32, seconds: u32) -> anyhow::Result<Cost> {
    let (began, before, machine) = (wire::clock::now(), Snapshot::take(process), MachineTicks::take());
    let mut mb: f64 = 0.0;
    for _ in 0..seconds {
        std::thread::sleep(Duration::from_secs(1));
        mb = mb.max(memory_mb(process, "Pss:")?);
    }
    let cores = Snapshot::take(process).since(&before, began.elapsed()).cores;
    Ok(Cost { cores, mb, machine_busy: MachineTicks::take().busy_since(&machine) })
}
