//! `holdfast-bench pair`: the bytes on the line of a pair in calm times, beside those of a site without a partner.
//!
//! Both have the same cameras. The bytes are counted on the line, with the entries and heartbeats of both machines and with
//! packet headers.

use std::time::Duration;

use anyhow::{Context, ensure};
use serde_json::json;
use testbed::rig::{CameraPlan, Pair, PairPlan, Rig, Settings, SiteSpec, eventually};
use wire::SiteId;
use wire::clock::wall;

const RATIO_MAX: f64 = 1.05;
const PATIENCE: Duration = Duration::from_secs(90);
/// The position of the site without a partner.
const ALONE: usize = 2;

#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Args {
    /// How long to measure, in seconds
    #[arg(long, default_value_t = 120, value_parser = clap::value_parser!(u64).range(20..=86_400))]
    seconds: u64,
    /// Cameras of each site, with 2 Mbit/s each
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=16))]
    cameras: u32,
    /// The last line of the output is one JSON object
    #[arg(long)]
    json: bool,
}

/// Returns whether the pair is within the limit. Fails unless the hub has the footage of both sites, and the partner its copy.
pub(crate) fn run(args: &Args) -> anyhow::Result<bool> {
    let dir = tempfile::Builder::new().prefix("holdfast-pair-").tempdir().context("make a folder")?;
    let camera = |number| CameraPlan::new(format!("cam-{number}"), "codec=h264,size=640x360,kbit=2000");
    let cameras: Vec<_> = (1..=args.cameras).map(camera).collect();
    let [site, partner] = PairPlan::new(cameras.clone()).sites()?;
    let sites = [site, partner, SiteSpec::new(SiteId::new("alone")?, cameras)];
    let rig = Rig::new(dir.path(), &sites, &Settings { tier: "none", ..Settings::default() })?;
    let [pair_bytes, alone_bytes] = measure(&rig, args).inspect_err(|_| rig.print_logs())?;
    let ratio = pair_bytes as f64 / alone_bytes as f64;
    eprintln!(
        "in {} s: {:.1} MB for one copy, {:.1} MB for a pair: {ratio:.3}, at most {RATIO_MAX}",
        args.seconds,
        alone_bytes as f64 / 1e6,
        pair_bytes as f64 / 1e6,
    );
    let ok = ratio <= RATIO_MAX;
    if args.json {
        let figures = json!({
            "seconds": args.seconds, "cameras": args.cameras, "one_copy_bytes": alone_bytes, "pair_bytes": pair_bytes,
            "ratio": ratio, "ok": ok,
        });
        println!("{figures}");
    }
    Ok(ok)
}

fn measure(rig: &Rig, args: &Args) -> anyhow::Result<[u64; 2]> {
    rig.start_paired(Pair::FIRST)?;
    let (site, partner, alone) =
        (&rig.sites[Pair::FIRST.site], &rig.sites[Pair::FIRST.partner], &rig.sites[ALONE]);
    let await_footage = |from: wire::UnixMicros, to: wire::UnixMicros| {
        for (machine, of) in [(&rig.hubs[0], site), (&rig.hubs[0], alone), (&partner.agent, site)] {
            for camera in &of.cameras {
                let path =
                    format!("/sites/{}/cameras/{}/coverage?from={}&to={}", of.id, camera.id, from.0, to.0);
                eventually(&format!("{} has the footage of {}", machine.name, of.id), PATIENCE, || {
                    let coverage = machine.get(&path)?;
                    let spans = coverage["spans"].as_array().context("a timeline has spans")?;
                    ensure!(spans.iter().all(|span| span["state"] == "recorded"), "{coverage}");
                    Ok(())
                })?;
            }
        }
        anyhow::Ok(())
    };
    let settled = wall() + Duration::from_secs(10);
    await_footage(settled, settled + Duration::from_secs(1))?;
    let sent = || anyhow::Ok([site.cable.sent_bytes()?, alone.cable.sent_bytes()?]);
    let (began, before) = (wall(), sent()?);
    std::thread::sleep(Duration::from_secs(args.seconds));
    let (end, after) = (wall(), sent()?);
    await_footage(began, end)?;
    Ok([after[0] - before[0], after[1] - before[1]])
}
