//! The reference shop: eight cameras of 4 + 0.4 Mbit/s on a line that a till shares, and a hub of three nodes, all with the default
//! settings. After a calm time somebody fetches footage, and then the recorder dies. `docs/performance.md` defines the figures.

mod calm;
mod fetch;
mod hub;
mod line;
mod takeover;
mod till;
mod watch;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use clap::value_parser;
use serde_json::json;
use testbed::rig::{
    EmulatedWan, GatewayLine, LanHost, Network, Rig, RigPlan, Settings, SiteSpec, Timeouts, WiredWan,
    eventually, ip,
};
use wire::SiteId;
use wire::clock::wall;

use crate::cpu::{MachineTicks, Snapshot};
use crate::findings::{Aim, Findings};
use crate::shop_cameras::{CAMERAS, Cameras, MAIN, Model, SUB, Stream, address_of};
use calm::Calm;
use fetch::Fetch;
use hub::{Keeper, SITE};
use line::Line;
use takeover::Takeover;
use till::Till;
use watch::Shop;

const NODES: usize = 3;
const PATIENCE: Duration = Duration::from_secs(60);
const RAIN_AFTER: Duration = Duration::from_secs(15);
const TILL_MS: Aim = Aim::AtMost(50.0);

#[derive(clap::Args)]
pub(crate) struct Args {
    /// The uplink's rate in Mbit/s, from 0.1 to 100. Several rates, such as 20,3, take turns
    #[arg(long, default_value = "10", value_delimiter = ',', value_parser = rate)]
    mbit: Vec<f64>,
    /// For how many seconds each of several rates lasts
    #[arg(long, default_value_t = 30, value_parser = value_parser!(u64).range(1..=3600))]
    turn_s: u64,
    /// The line's round trip. Any but 0 is emulated outside the kernel, which takes more CPU time
    #[arg(long, default_value_t = 0, value_parser = value_parser!(u64).range(..=1500))]
    rtt_ms: u64,
    /// The cameras have no sub streams
    #[arg(long)]
    no_sub: bool,
    /// The seconds between a camera's keyframes
    #[arg(long, default_value_t = 1, value_parser = value_parser!(u32).range(1..=10))]
    keyframe_s: u32,
    /// The seconds of a shower, in which all streams have ten times their rates. It begins 15 s after the start, so add it to --warm-s
    #[arg(long, default_value_t = 0, value_parser = value_parser!(u64).range(..=600))]
    rain_s: u64,
    /// How the standby reaches the cameras once the recorder is killed
    #[arg(long, value_enum, default_value = "route")]
    takeover: TakeoverBy,
    /// Kill a node other than the keeper at the start
    #[arg(long)]
    dead_node: bool,
    /// The seconds before anything is measured
    #[arg(long, default_value_t = 30, value_parser = value_parser!(u64).range(10..=3600))]
    warm_s: u64,
    /// The seconds of the calm time. An hour shows whether journal and memory stay flat, and needs 21 GB of disk
    #[arg(long, default_value_t = 60, value_parser = value_parser!(u64).range(20..=86_400))]
    calm_s: u64,
    /// Run the daemons in this folder instead of those beside the benchmark
    #[arg(long, value_name = "DIR")]
    programs: Option<PathBuf>,
    /// Write the daemons' logs into this folder, and keep them
    #[arg(long, value_name = "DIR")]
    logs: Option<PathBuf>,
    /// The last line of the output is one JSON object
    #[arg(long)]
    json: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum TakeoverBy {
    Route,
    Gateway,
    /// The hub has a route, but the recorder isn't killed
    None,
}

fn rate(text: &str) -> Result<f64, &'static str> {
    text.parse().ok().filter(|mbit| (0.1..=100.0).contains(mbit)).ok_or("expected a number from 0.1 to 100")
}

/// Returns whether all aims were met.
pub(crate) fn run(args: &Args) -> anyhow::Result<bool> {
    let dir = tempfile::Builder::new().prefix("holdfast-shop-").tempdir().context("make a folder")?;
    if let Some(logs) = &args.logs {
        std::fs::create_dir_all(logs).with_context(|| format!("make {}", logs.display()))?;
        std::os::unix::fs::symlink(logs.canonicalize()?, dir.path().join("logs"))?;
    }
    let findings = match args.rtt_ms {
        0 => run_on(WiredWan::new()?, dir.path(), args),
        rtt_ms => run_on(EmulatedWan::new(Duration::from_millis(rtt_ms))?, dir.path(), args),
    };
    Ok(findings?.conclude(args.json))
}

fn install<N: Network>(network: N, dir: &Path, args: &Args) -> anyhow::Result<Rig<N>> {
    let gateway = (args.takeover == TakeoverBy::Gateway).then_some(GatewayLine::Wan);
    let site = SiteSpec { gateway, ..SiteSpec::new(SiteId::new(SITE)?, Vec::new()) };
    let timeouts = Timeouts { start: PATIENCE, silence: PATIENCE };
    let rig =
        Rig::on(network, dir, RigPlan { timeouts, ..RigPlan::new(NODES, vec![site], Settings::default()) })?;
    rig.daemons().for_each(|daemon| daemon.install(args.programs.as_deref()));
    rig.sites[0].gateway.iter().for_each(|gateway| gateway.install(args.programs.as_deref()));
    Ok(rig)
}

/// Gives each camera an address of its own on `host`, and returns their sections for the site's configuration.
fn place_cameras(host: &LanHost, streams: &[Stream]) -> anyhow::Result<String> {
    let mut sections = String::new();
    for (index, camera) in CAMERAS.into_iter().enumerate() {
        let address = address_of(index, host.address);
        ip(&host.namespace, &format!("address add {address}/24 dev lan"))?;
        sections += &format!("\n[[camera]]\nid = \"{camera}\"\n");
        for stream in streams {
            let url = stream.url(address, camera);
            sections += &format!("[[camera.stream]]\nname = \"{}\"\nurl = \"{url}\"\n", stream.name);
        }
    }
    Ok(sections)
}

fn run_on<N: Network>(network: N, dir: &Path, args: &Args) -> anyhow::Result<Findings> {
    let rig = install(network, dir, args)?;
    let site = &rig.sites[0];
    let lan = site.lan.as_ref().context("a shop has a LAN")?;
    let streams: &[Stream] = if args.no_sub { &[MAIN] } else { &[MAIN, SUB] };
    let rain_begins = wall() + RAIN_AFTER;
    let rain = rain_begins..rain_begins + Duration::from_secs(args.rain_s);
    let model = Model { streams, keyframe_s: args.keyframe_s, login: None, rain };
    let _cameras = Cameras::start(&lan.cameras.namespace, &model)?;
    let sections = place_cameras(&lan.cameras, streams)?;
    site.change(|text| format!("{text}{sections}"))?;
    rig.start_hub()?;
    eventually("a node leads", PATIENCE, || rig.leader())?;
    let line = Line::install(&lan.router, args.mbit.clone(), Duration::from_secs(args.turn_s))?;
    let till = Till::open(&lan.cameras, &rig.hubs[0])?;
    let began = wall();
    rig.start_agent(0)?;
    rig.start_gateway(0)?;
    let keeper = eventually("the shop has a keeper", PATIENCE, || rig.keeper(0))?;
    eprintln!("{} keeps the shop; the installation is in {}", rig.hubs[keeper].name, dir.display());
    if args.dead_node {
        // The first node is the only one that the site is configured with.
        rig.hubs[if keeper == 1 { 2 } else { 1 }].kill()?;
    }
    let mut shop = Shop {
        nodes: &rig.hubs,
        keeper: Keeper(&rig.hubs[keeper]),
        recorder: &site.agent,
        streams,
        line,
        till,
        began,
        looks: BTreeMap::new(),
        looks_closely: false,
        samples: Vec::new(),
    };
    let findings = measure(&mut shop, args)?;
    ensure!(rig.keeper(0)? == keeper, "the shop has moved to another node, so the figures are void");
    Ok(findings)
}

fn measure(shop: &mut Shop<'_>, args: &Args) -> anyhow::Result<Findings> {
    let mut findings = Findings::default();
    let machine = MachineTicks::take();
    shop.watch(Duration::from_secs(args.warm_s))?;
    eprintln!("the calm time begins");
    shop.looks_closely = true;
    let cpu_before = Snapshot::take(std::process::id());
    let calm = Calm::play(shop, Duration::from_secs(args.calm_s))?;
    let cpu = Snapshot::take(std::process::id()).since(&cpu_before, wall().since(calm.period.start));
    findings.summarize("status_calm", shop.keeper.status()?);
    eprintln!("fetching ten seconds");
    let fetch = Fetch::play(shop)?;
    shop.looks_closely = false;
    let mut takeover = None;
    if args.takeover != TakeoverBy::None {
        eprintln!("killing the recorder");
        takeover = Some(Takeover::play(shop)?);
        findings.summarize("status_takeover", shop.keeper.status()?);
    }
    let busy = MachineTicks::take().busy_since(&machine);

    // Large exports come last, since they would disturb what is measured.
    eprintln!("exporting and counting");
    calm.judge(shop, &mut findings)?;
    fetch.judge(shop, &mut findings);
    let mut periods = vec![("till_calm_ms_p95", &calm.period), ("till_fetch_ms_p95", &fetch.period)];
    if let Some(takeover) = &takeover {
        takeover.judge(shop, &mut findings)?;
        periods.push(("till_takeover_ms_p95", &takeover.period));
    } else {
        findings.state("takeover_first_share", None, None);
        findings.state("takeover_later_share", None, None);
    }
    let mut worst_ms = 0.0;
    for (key, period) in periods {
        let added_ms = shop.till.added_ms_p95(period);
        findings.state(key, added_ms, None);
        worst_ms = added_ms.max(worst_ms);
    }
    findings.state("till_ms_p95", worst_ms, Some(TILL_MS));
    findings.state("calm_cores", cpu.cores, None);
    findings.state("machine_busy_share", busy, None);
    findings.summarize("samples", json!(shop.samples));
    Ok(findings)
}
