//! `holdfast-bench gateway`: what carrying a site's cameras to a standby costs the machine at the site, with a camera
//! gateway and with `ssh -L`.

use std::time::Duration;

use anyhow::Context;
use serde::Serialize;
use serde_json::json;
use testbed::rig::{CAMERA_PORT, CameraPlan, Process};

use crate::cpu::{Snapshot, memory_mb};
use crate::lab::{CameraAccess, Lab, LabOptions, PATIENCE, SiteOptions};
use crate::wan_bench::peers::Ssh;

const CAMERA: &str = "yard";
const VOTERS: usize = 3;
const MEMORY_MAX_MB: f64 = 10.0;
/// A result counts only if this share of the cameras' rate crossed the line.
const CARRIED_MIN: f64 = 0.9;
/// For queues from the start to drain.
const WARM_UP: Duration = Duration::from_secs(5);

/// Arguments of `holdfast-bench gateway`.
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Args {
    /// Number of cameras
    #[arg(long, default_value_t = 12, value_parser = clap::value_parser!(u8).range(1..=32))]
    cameras: u8,
    /// Bit rate of each; the line has 100 Mbit/s
    #[arg(long, default_value_t = 4000)]
    kbit: u32,
    /// Round trip between site and hub
    #[arg(long, default_value_t = 50)]
    rtt_ms: u64,
    /// How long to measure each
    #[arg(long = "for", value_name = "SECONDS", default_value_t = 20)]
    length_s: u32,
    /// The last line of the output is one JSON object
    #[arg(long)]
    json: bool,
}

/// Of a process and its children. Memory is the highest sample.
#[derive(Default, Serialize)]
struct Cost {
    /// On the uplink, including packet headers.
    mbit: f64,
    cores: f64,
    /// Resident memory including code; shared pages count proportionally.
    memory_mb: f64,
    /// Heap and stacks.
    anonymous_mb: f64,
}

/// Returns whether both carried the cameras, and the gateway kept within its memory.
pub(crate) fn run(args: &Args) -> anyhow::Result<bool> {
    let camera = CameraPlan::new(CAMERA, format!("codec=h264,size=960x540,kbit={}", args.kbit));
    let site = SiteOptions { tier: "warm", cameras: vec![camera], copies: usize::from(args.cameras) - 1 };
    let rtt = Duration::from_millis(args.rtt_ms);
    let mut lab =
        Lab::new(&LabOptions { voters: VOTERS, sites: 1, rtt, through: CameraAccess::Gateway, site })?;
    let costs = through_gateway(&lab, args).and_then(|gateway| Ok((gateway, through_ssh(&lab, args)?)));
    let (gateway, ssh) = costs.inspect_err(|_| eprintln!("logs are kept in {}", lab.keep().display()))?;
    let offered_mbit = f64::from(args.cameras) * f64::from(args.kbit) / 1000.0;
    let mut problems = Vec::new();
    for (name, Cost { mbit, cores, memory_mb, anonymous_mb }) in [("gateway", &gateway), ("ssh -L", &ssh)] {
        eprintln!(
            "{name:>8}: {mbit:.1} Mbit/s, {cores:.3} cores, {memory_mb:.1} MB, {anonymous_mb:.1} MB without code"
        );
        if *mbit < CARRIED_MIN * offered_mbit {
            problems.push(format!("{name} carried less than the cameras' {offered_mbit} Mbit/s"));
        }
    }
    if gateway.memory_mb > MEMORY_MAX_MB {
        problems.push(format!("the gateway needed more than {MEMORY_MAX_MB} MB"));
    }
    problems.iter().for_each(|problem| eprintln!("{problem}"));
    if args.json {
        let line = json!({
            "cameras": args.cameras, "kbit": args.kbit, "voters": VOTERS, "rtt_ms": args.rtt_ms,
            "gateway": gateway, "ssh": ssh, "ok": problems.is_empty(),
        });
        println!("{line}");
    }
    Ok(problems.is_empty())
}

/// Kills the recorder, so that the uplink carries only what the standby records.
fn through_gateway(lab: &Lab, args: &Args) -> anyhow::Result<Cost> {
    lab.start()?;
    let killed = lab.sites[0].kill()?;
    lab.await_standby(0, killed, 1.0)?;
    let gateway = lab.gateway(0)?;
    let cost = measure(lab, gateway.process_id()?, args)?;
    lab.stop_daemons()?;
    gateway.stop()?;
    Ok(cost)
}

/// The gateway's machine runs sshd, and ffmpeg reads the cameras at the hub.
fn through_ssh(lab: &Lab, args: &Args) -> anyhow::Result<Cost> {
    let (site, hub, port) = (&lab.sites[0], Some(lab.network.hub_namespace.as_str()), CAMERA_PORT);
    let (lan, log) = (site.lan.as_ref().context("the site has a LAN")?, lab.dir().join("ssh.log"));
    lab.network.add_route(lan, &site.cable)?;
    let ssh = Ssh::make(lab.dir(), lan.gateway.address)?;
    let sshd = ssh.start(Some(&lan.gateway.namespace))?;
    let forward = ssh.forward(&format!("{port}:{}:{port}", lan.cameras.address));
    let mut client = Process::start("ssh", &forward, hub, &log)?;
    client.await_line("Entering interactive session", PATIENCE)?;
    let read =
        format!("ffmpeg -nostats -rtsp_transport tcp -i rtsp://127.0.0.1:{port}/{CAMERA} -c copy -f null -");
    let read: Vec<_> = read.split(' ').map(String::from).collect();
    let readers = (0..args.cameras).map(|_| Process::start("ffmpeg", &read, hub, &log));
    let mut readers = readers.collect::<anyhow::Result<Vec<_>>>()?;
    for reader in &mut readers {
        reader.await_line("Output #0", PATIENCE)?;
    }
    let cost = measure(lab, sshd.id(), args);
    Ssh::end(client, sshd);
    cost
}

fn measure(lab: &Lab, process: u32, args: &Args) -> anyhow::Result<Cost> {
    std::thread::sleep(WARM_UP);
    let sent = || lab.sites[0].cable.wan.report().map(|report| report.a_to_b.bytes_out);
    let (began, cpu, bytes) = (wire::clock::now(), Snapshot::take(process), sent()?);
    let mut cost = Cost::default();
    for _ in 0..args.length_s {
        std::thread::sleep(Duration::from_secs(1));
        cost.memory_mb = cost.memory_mb.max(memory_mb(process, "Pss:")?);
        cost.anonymous_mb = cost.anonymous_mb.max(memory_mb(process, "Pss_Anon:")?);
    }
    cost.cores = Snapshot::take(process).since(&cpu, began.elapsed()).cores;
    cost.mbit = (sent()? - bytes) as f64 * 8e-6 / began.elapsed().as_secs_f64();
    Ok(cost)
}
