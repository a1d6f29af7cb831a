//! `holdfast-bench record`: what recording costs a site's machine, beside ffmpeg and, where it is installed, MediaMTX.
//!
//! They record the same camera one after the other, each with as many sessions as there are to be cameras. Only the agent
//! also hashes, syncs and replicates.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use serde::Serialize;
use serde_json::json;
use testbed::rig::{CameraPlan, Process, Rig, Settings, SiteSpec, programs, wait_until};
use wire::SiteId;

use crate::cpu::{Snapshot, memory_mb};
use crate::lab::PATIENCE;
use crate::mediamtx::MediaMtx;

const CAMERA: &str = "yard";
const CPU_RATIO_MAX: f64 = 0.55;
const ENCRYPTING_RATIO_MAX: f64 = 1.1;
/// A result counts only if this share of the cameras' rate reached the disk.
const RECORDED_MIN: f64 = 0.85;
/// Until the first segments are complete and the buffers have their size.
/// Long enough for the trial decoding that follows the start of each stream, which is rare afterwards.
const WARM_UP: Duration = Duration::from_secs(40);

#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Args {
    /// Number of cameras
    #[arg(long, default_value_t = 16, value_parser = clap::value_parser!(u8).range(1..=64))]
    cameras: u8,
    /// Bit rate of each
    #[arg(long, default_value_t = 4000)]
    kbit: u32,
    /// How long to measure each recorder
    #[arg(long = "for", value_name = "SECONDS", default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..=600))]
    length_s: u32,
    /// Also measure an agent with encryption, beside one without
    #[arg(long)]
    encrypt: bool,
    /// Run the daemons in this folder instead of those beside the benchmark
    #[arg(long, value_name = "DIR")]
    programs: Option<PathBuf>,
    /// The last line of the output is one JSON object
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Clone, Copy, Serialize)]
struct Cost {
    /// For each second of each stream.
    cpu_ms: f64,
    /// The highest sample of all resident memory, code included, divided by the cameras. Shared pages count proportionally.
    mb_per_camera: f64,
    /// What reached the disk from each camera.
    kbit: f64,
}

/// Returns whether the targets are met.
pub(crate) fn run(args: &Args) -> anyhow::Result<bool> {
    let pair = args.encrypt.then(|| agents_alone(args, [false, true])).transpose()?;
    let (beside, encrypting) = pair.map(|[plain, encrypting]| (plain, encrypting)).unzip();
    let dir = tempfile::Builder::new().prefix("holdfast-record-").tempdir().context("make a folder")?;
    let rig = rig_of(dir.path(), 1, args)?;
    let ([ours], url) = (agents(&rig, args, [false])?, camera_url(&rig, 0));
    let ffmpeg = ffmpeg(&rig, &url, args)?;
    let mediamtx = programs::has_tool("mediamtx").then(|| mediamtx(&rig, &url, args)).transpose()?;

    let mut problems = Vec::new();
    for (name, cost) in [
        ("site-agent", Some(ours)),
        ("encrypting", encrypting),
        ("beside it", beside),
        ("ffmpeg", Some(ffmpeg)),
        ("MediaMTX", mediamtx),
    ] {
        let Some(Cost { cpu_ms, mb_per_camera, kbit }) = cost else { continue };
        eprintln!(
            "{name:>10}: {cpu_ms:.2} CPU-ms for each second of a stream, {mb_per_camera:.1} MB a camera, {kbit:.0} kbit/s each"
        );
        if kbit < RECORDED_MIN * f64::from(args.kbit) {
            problems.push(format!("{name} recorded less than the cameras send"));
        }
    }
    if ours.cpu_ms > CPU_RATIO_MAX * ffmpeg.cpu_ms {
        problems.push(format!("the agent took more than {CPU_RATIO_MAX} times ffmpeg's CPU time"));
    }
    if mediamtx.is_some_and(|mediamtx| ours.mb_per_camera >= mediamtx.mb_per_camera) {
        problems.push("the agent took more memory than MediaMTX".to_owned());
    }
    if pair.is_some_and(|[plain, encrypting]| encrypting.cpu_ms > ENCRYPTING_RATIO_MAX * plain.cpu_ms) {
        problems.push(format!(
            "with encryption the agent took more than {ENCRYPTING_RATIO_MAX} times its CPU time"
        ));
    }
    problems.iter().for_each(|problem| eprintln!("{problem}"));
    if args.json {
        let line = json!({
            "cameras": args.cameras, "kbit": args.kbit, "ours_cpu_ms": ours.cpu_ms, "ours_mb_per_camera": ours.mb_per_camera,
            "encrypting_cpu_ms": encrypting.map(|cost| cost.cpu_ms), "beside_encrypting_cpu_ms": beside.map(|cost| cost.cpu_ms),
            "ffmpeg_cpu_ms": ffmpeg.cpu_ms, "ffmpeg_mb_per_camera": ffmpeg.mb_per_camera,
            "mediamtx_cpu_ms": mediamtx.map(|cost| cost.cpu_ms), "mediamtx_mb_per_camera": mediamtx.map(|cost| cost.mb_per_camera),
            "ok": problems.is_empty(),
        });
        println!("{line}");
    }
    Ok(problems.is_empty())
}

/// The agent's CPU time for each second of each stream.
pub(crate) fn agent_cpu_ms(args: &Args) -> anyhow::Result<f64> {
    agents_alone(args, [false]).map(|[cost]| cost.cpu_ms)
}

fn agents_alone<const N: usize>(args: &Args, encrypts: [bool; N]) -> anyhow::Result<[Cost; N]> {
    let dir = tempfile::Builder::new().prefix("holdfast-record-").tempdir().context("make a folder")?;
    let costs = agents(&rig_of(dir.path(), N, args)?, args, encrypts)?;
    ensure!(
        costs.iter().all(|cost| cost.kbit >= RECORDED_MIN * f64::from(args.kbit)),
        "the agent recorded less than the cameras send"
    );
    Ok(costs)
}

fn rig_of(dir: &Path, sites: usize, args: &Args) -> anyhow::Result<Rig> {
    let camera = CameraPlan::new(CAMERA, format!("codec=h264,size=960x540,kbit={}", args.kbit));
    let site = |number| Ok(SiteSpec::new(SiteId::new(format!("shop-{number}"))?, vec![camera.clone()]));
    let rig =
        Rig::new(dir, &(1..=sites).map(site).collect::<anyhow::Result<Vec<_>>>()?, &Settings::default())?;
    rig.daemons().for_each(|daemon| daemon.install(args.programs.as_deref()));
    Ok(rig)
}

fn camera_url(rig: &Rig, site: usize) -> String {
    format!("rtsp://{}:8554/{CAMERA}", rig.sites[site].cable.site_address)
}

/// They run at the same time, since a machine's speed varies more from minute to minute than encryption costs.
fn agents<const N: usize>(rig: &Rig, args: &Args, encrypts: [bool; N]) -> anyhow::Result<[Cost; N]> {
    let key = encrypts.contains(&true).then(|| rig.name_recovery_key()).transpose()?;
    for (index, site) in rig.sites.iter().enumerate() {
        let (mut config, url) = (std::fs::read_to_string(&site.config)?, camera_url(rig, index));
        for copy in 1..args.cameras {
            write!(
                config,
                "\n[[camera]]\nid = \"copy-{copy}\"\n[[camera.stream]]\nname = \"main\"\nurl = \"{url}\"\n"
            )?;
        }
        std::fs::write(&site.config, config)?;
        if let Some(key) = key.as_ref().filter(|_| encrypts[index]) {
            site.encrypt(key)?;
        }
    }
    rig.start()?;
    if key.is_some() {
        rig.hubs[0].init_encryption(rig.dir())?;
        rig.hubs[0].confirm_addresses(encrypts.iter().filter(|encrypts| **encrypts).count())?;
    }
    let costs = std::thread::scope(|scope| {
        let threads: [_; N] = std::array::from_fn(|site| scope.spawn(move || agent(rig, site, args)));
        threads.map(|thread| thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    });
    // First, so that it doesn't take the cameras over.
    rig.stop_hub()?;
    for site in 0..N {
        rig.kill_agent(site)?;
    }
    Ok(costs.into_iter().collect::<anyhow::Result<Vec<_>>>()?.as_slice().try_into()?)
}

fn agent(rig: &Rig, site: usize, args: &Args) -> anyhow::Result<Cost> {
    let name = rig.sites[site].id.as_str();
    let received =
        || rig.hub()?.get("/status")?["sites"][name]["bytes_in"].as_u64().context("the site isn't connected");
    wait_until("footage reaches the hub", PATIENCE, || Ok(received().is_ok_and(|bytes| bytes > 0)))?;
    measure(&[rig.agent_process_id(site)?], received, args)
}

fn ffmpeg(rig: &Rig, url: &str, args: &Args) -> anyhow::Result<Cost> {
    let dir = folder(rig, "ffmpeg")?;
    let record = |number| {
        let line = format!(
            "ffmpeg -nostats -v warning -rtsp_transport tcp -i {url} -c copy -f segment -segment_time 10"
        );
        let mut command: Vec<_> = line.split(' ').map(String::from).collect();
        command.push(format!("{}/{number}-%d.mp4", dir.display()));
        start(rig, "ffmpeg", &command)
    };
    let recorders = (0..args.cameras).map(record).collect::<anyhow::Result<Vec<_>>>()?;
    measure(&recorders.iter().map(Process::id).collect::<Vec<_>>(), || bytes_in(&dir), args)
}

fn mediamtx(rig: &Rig, url: &str, args: &Args) -> anyhow::Result<Cost> {
    let paths: Vec<_> = (0..args.cameras).map(|number| format!("c{number}")).collect();
    let recorder = MediaMtx::start(rig, url, &paths, None)?;
    measure(&[recorder.process.id()], || bytes_in(&recorder.recordings), args)
}

fn folder(rig: &Rig, name: &str) -> anyhow::Result<PathBuf> {
    let dir = rig.dir().join(name);
    Ok(std::fs::create_dir(&dir).map(|()| dir)?)
}

fn start(rig: &Rig, name: &'static str, command: &[String]) -> anyhow::Result<Process> {
    Process::start(
        name,
        command,
        Some(&rig.sites[0].cable.namespace),
        &rig.dir().join(format!("logs/{name}.log")),
    )
}

pub(crate) fn bytes_in(dir: &Path) -> anyhow::Result<u64> {
    std::fs::read_dir(dir)?.map(|file| Ok(file?.metadata()?.len())).sum()
}

fn measure(
    processes: &[u32],
    recorded_bytes: impl Fn() -> anyhow::Result<u64>,
    args: &Args,
) -> anyhow::Result<Cost> {
    std::thread::sleep(WARM_UP);
    let bytes = recorded_bytes()?;
    ensure!(bytes > 0, "a recorder has recorded nothing");
    let (began, before) =
        (wire::clock::now(), processes.iter().map(|id| Snapshot::take(*id)).collect::<Vec<_>>());
    let mut memory: f64 = 0.0;
    for _ in 0..args.length_s {
        std::thread::sleep(Duration::from_secs(1));
        memory = memory.max(processes.iter().map(|id| memory_mb(*id, "Pss:")).sum::<anyhow::Result<_>>()?);
    }
    let used = processes
        .iter()
        .zip(&before)
        .map(|(id, before)| Snapshot::take(*id).since(before, began.elapsed()).cores);
    let (cores, cameras) = (used.sum::<f64>(), f64::from(args.cameras));
    let kbit = (recorded_bytes()? - bytes) as f64 * 8e-3 / began.elapsed().as_secs_f64() / cameras;
    Ok(Cost { cpu_ms: cores * 1000.0 / cameras, mb_per_camera: memory / cameras, kbit })
}
