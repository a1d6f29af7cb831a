//! `holdfast-bench storm`: whether takeovers work in a large hub as in a small one, also when many things fail at once.
//!
//! The three nodes are real, and so are their standbys' probes and RTSP sessions. The sites are light: they speak the agent's protocol,
//! but have no disk, and by default cameras of a few kbit/s.

mod cameras;
mod cores;
mod double_load;
mod false_starts;
mod fleet;
mod recording;
mod site;

use std::time::Duration;

use anyhow::Context;
use serde_json::json;
use wire::clock::now;
use wire::limits::WATCHED_SITES;

use crate::cpu::{MachineTicks, Snapshot, memory_mb};
use crate::findings::Findings;
use crate::loopback::{Installation, LoopbackPlan};
use crate::series::quantile;
use fleet::{Deaths, Fleet, Said, TAKEOVER_PATIENCE, Takeover};

const NODES: usize = 3;
/// The sites of the small hub, and the recorders that die one by one in each hub.
const FEW: usize = 3;
/// The limits, as multiples of the same figure in the small hub.
const SINGLE_GAP_MAX: f64 = 1.5;
const COMMAND_MAX: f64 = 2.0;
/// As a multiple of a single recorder's gap.
const MANY_GAP_MAX: f64 = 3.0;
/// Of any recorder that an overloaded hub has called protected.
const OVERLOADED_GAP_MAX_S: f64 = 5.0;
const CALM: Duration = Duration::from_secs(5);
/// How long an overloaded hub is watched after its lines are back, before recorders die.
const WATCHED: Duration = Duration::from_secs(65);
const CALM_PATIENCE: Duration = Duration::from_secs(45);

#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Args {
    /// Sites of the large hub, or with --double-load the most that may join. Each takes nine file handles here
    #[arg(long, default_value_t = 600, value_parser = clap::value_parser!(u32).range(5..=5_000))]
    #[arg(default_value_if("double_load", "true", "1200"))]
    sites: u32,
    /// Cameras of each site; 8 with --double-load. Each takes two more file handles
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..=64))]
    #[arg(default_value_if("double_load", "true", "8"))]
    cameras: u8,
    /// Kbit/s that each camera records at its site. What a standby gets from a camera stays tiny
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u32).range(4..=16_000))]
    kbit: u32,
    /// Only measure what a node needs while nothing happens, for so many seconds
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..=600))]
    calm: Option<u64>,
    /// Once all sites are protected, pin every process to one core. The hub then needn't catch up, but must take over
    /// exactly the recorders that die
    #[arg(long, conflicts_with = "calm")]
    one_core: bool,
    /// Give the nodes one core and the sites another, and let twice as many sites join as the nodes can receive. Dead recorders
    /// must be taken over with a gap of 5 s at most, no running one may be, and a site may have two false starts
    #[arg(long, conflicts_with_all = ["calm", "one_core"])]
    double_load: bool,
    /// How many sites the nodes can receive, if an earlier run with --double-load has found that out
    #[arg(long, value_name = "SITES", requires = "double_load")]
    capacity: Option<u32>,
    /// The nodes' `standby.sites_max`. Nodes that share a core can't know that, so they are then told a third of one core's default
    #[arg(long, value_name = "SITES", value_parser = clap::value_parser!(u32).range(1..=5_000))]
    watched: Option<u32>,
    /// Recorders that die in one second; as many again die after a node has. With --double-load, 10 die once
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=2_000))]
    #[arg(default_value_if("double_load", "true", "10"))]
    deaths: u32,
    /// For how many seconds all lines are cut; 0 leaves that out
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u64).range(0..=600))]
    cut_s: u64,
    /// The last line of the output is one JSON object
    #[arg(long)]
    json: bool,
}

/// Returns whether the targets were met. Fails if a site stays unprotected, isn't taken over or doesn't catch up.
pub(crate) fn run(args: &Args) -> anyhow::Result<bool> {
    let (deaths, mut found) = (args.deaths as usize, Findings::default());
    if let Some(seconds) = args.calm {
        with_fleet(args, args.sites, FEW, |fleet| {
            // A machine that is too small for the fleet is measured all the same, and the run fails.
            let protected = fleet.await_protection_for(CALM_PATIENCE).inspect_err(|why| eprintln!("{why:#}"));
            found.at_most("some_unprotected", f64::from(u8::from(protected.is_err())), 0.0);
            calm(fleet, Duration::from_secs(seconds), &mut found)
        })?;
        return Ok(found.conclude(args.json));
    }
    anyhow::ensure!(
        FEW + 2 * deaths <= args.sites as usize,
        "--sites must be at least {FEW} more than twice --deaths"
    );
    if args.double_load {
        with_nodes(args, args.sites, FEW + 2 * deaths, |fleet| double_load::run(fleet, args, &mut found))?;
        return Ok(found.conclude(args.json));
    }
    if args.one_core {
        with_fleet(args, args.sites, FEW + 2 * deaths, |fleet| overload(fleet, args, &mut found))?;
        return Ok(found.conclude(args.json));
    }
    let small = with_fleet(args, FEW as u32, FEW, |fleet| {
        fleet.await_protection()?;
        let command_ms = found.note("small_command_ms", fleet.time_command()?.p50_ms);
        Ok((command_ms, one_by_one(fleet, "small", &mut found)?))
    })?;
    with_fleet(args, args.sites, FEW + 2 * deaths, |fleet| storm(fleet, args, small, &mut found))?;
    Ok(found.conclude(args.json))
}

fn with_fleet<T>(
    args: &Args,
    sites: u32,
    at_once: usize,
    work: impl FnOnce(&mut Fleet<'_>) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    with_nodes(args, sites, at_once, |fleet| {
        if let Err(error) = fleet.nodes().try_for_each(|node| cores::give_way(node.process_id()?)) {
            eprintln!("the simulated sites have no priority over the nodes: {error:#}");
        }
        fleet.join_until(sites as usize)?;
        work(fleet)
    })
}

/// The `sites` have their certificates, but haven't joined yet.
fn with_nodes<T>(
    args: &Args,
    sites: u32,
    at_once: usize,
    work: impl FnOnce(&mut Fleet<'_>) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let dir = tempfile::Builder::new().prefix("holdfast-storm-").tempdir().context("make a folder")?;
    let installation = Installation::make(&LoopbackPlan {
        nodes: NODES as _,
        has_cameras: true,
        ..LoopbackPlan::new(dir.path(), sites)
    })?;
    let of_shared_core = (args.one_core || args.double_load).then_some(WATCHED_SITES.max / NODES);
    let watched = args.watched.map(|sites| sites as usize).or(of_shared_core);
    let done = Fleet::start(&installation, (at_once, watched), args.cameras.into(), args.kbit)
        .and_then(|mut fleet| work(&mut fleet));
    done.map_err(|error| installation.with_logs(error))
}

fn storm(
    fleet: &mut Fleet<'_>,
    args: &Args,
    (command_ms, gap_s): (f64, f64),
    found: &mut Findings,
) -> anyhow::Result<()> {
    found.note("protected_after_the_last_join_s", fleet.await_protection()?.as_secs_f64());
    calm(fleet, CALM, found)?;
    found.at_most("command_ms", fleet.time_command()?.p50_ms, COMMAND_MAX * command_ms);
    if args.cut_s > 0 {
        eprintln!("all lines are cut for {} s", args.cut_s);
        let mut back = fleet.await_backlogs(fleet.cut_lines(Duration::from_secs(args.cut_s))?)?;
        let backlog_s = found.note("backlog_acknowledged_p99_s", quantile(&mut back.backlog_s, 0.99));
        found.at_most("live_acknowledged_p99_s", quantile(&mut back.live_s, 0.99), backlog_s);
        judge_return(fleet, &back.said, found)?;
        fleet.await_protection()?;
        // The hub takes over quickly only from a recorder that it has heard since its line returned.
        std::thread::sleep(CALM);
    }
    let single_s = one_by_one(fleet, "single", found)?;
    found.at_most("single_gap_ratio", single_s / gap_s, SINGLE_GAP_MAX);
    let mut takeovers = many(fleet, "many", (args.deaths as usize, single_s), found)?;
    eprintln!("a node dies");
    fleet.installation.others.last().context("there are three nodes")?.kill()?;
    found.note("protected_after_a_nodes_death_s", fleet.await_standbys_elsewhere()?.as_secs_f64());
    takeovers.extend(many(fleet, "without_a_node", (args.deaths as usize, single_s), found)?);
    let false_takeovers = fleet.false_takeovers()?;
    found.at_most("false_takeovers_in_all", false_takeovers as f64, 0.0);
    // The run has failed before if a site was left without protection.
    let [p50, p99] = [0.5, 0.99].map(|part| 1000.0 * share(&takeovers, |one| one.gap_s, part));
    found.summarize("sites", json!(args.sites));
    found.summarize("protected", json!(args.sites));
    found.summarize("killed", json!(2 * args.deaths));
    found.summarize("taken_over", json!(takeovers.len()));
    found.summarize("gap_ms", json!({ "p50": p50, "p99": p99 }));
    found.summarize("false_takeovers", json!(false_takeovers));
    Ok(())
}

fn judge_return(fleet: &Fleet<'_>, said: &Said, found: &mut Findings) -> anyhow::Result<()> {
    found.note("overload_named", f64::from(u8::from(said.is_overload_named)));
    found.note("false_starts_after_the_cut", false_starts::total(fleet)? as f64);
    found.at_most("cameras_blamed", said.cameras_blamed as f64, 0.0);
    Ok(())
}

fn overload(fleet: &mut Fleet<'_>, args: &Args, found: &mut Findings) -> anyhow::Result<()> {
    fleet.await_protection()?;
    fleet.put_protected_first()?;
    cores::pin(std::process::id(), "0")?;
    fleet.pin_nodes("0")?;
    eprintln!("all is on one core, and all lines are cut for {} s", args.cut_s);
    let (back, mut said) = (fleet.cut_lines(Duration::from_secs(args.cut_s))?, Said::default());
    while back.elapsed() < WATCHED {
        fleet.listen(&mut said, back)?;
    }
    judge_return(fleet, &said, found)?;
    eprintln!("{} recorders die in one second", args.deaths);
    // On one core, the questions about each takeover would take ten seconds each.
    let unpin = |fleet: &Fleet<'_>| fleet.pin_nodes(cores::BOTH);
    let takeovers = fleet.end_recorders((args.deaths as usize, Deaths::Killed), TAKEOVER_PATIENCE, unpin)?;
    found.at_most("gap_max_s", share(&takeovers, |one| one.gap_s, 1.0), OVERLOADED_GAP_MAX_S);
    found.note("many_decided_p99_s", share(&takeovers, |one| one.decided_s, 0.99));
    found.at_most("false_takeovers_in_all", fleet.false_takeovers()? as f64, 0.0);
    Ok(())
}

/// What the busiest node needs while nothing happens.
fn calm(fleet: &Fleet<'_>, length: Duration, found: &mut Findings) -> anyhow::Result<()> {
    let nodes =
        fleet.installation.nodes().map(|node| node.process_id()).collect::<anyhow::Result<Vec<_>>>()?;
    let (began, machine, before) =
        (now(), MachineTicks::take(), Vec::from_iter(nodes.iter().map(|id| Snapshot::take(*id))));
    std::thread::sleep(length);
    let used = nodes
        .iter()
        .zip(&before)
        .map(|(id, before)| (*id, Snapshot::take(*id).since(before, began.elapsed())));
    let (id, usage) =
        used.max_by(|one, other| one.1.cores.total_cmp(&other.1.cores)).context("there are nodes")?;
    found.note("machine_busy", MachineTicks::take().busy_since(&machine));
    found.note("node_cores", usage.cores);
    found.note("node_mb", memory_mb(id, "Rss:")?);
    eprintln!("  cores by thread: {:.2?}", usage.threads);
    Ok(())
}

/// Returns the median gap.
fn one_by_one(fleet: &mut Fleet<'_>, name: &str, found: &mut Findings) -> anyhow::Result<f64> {
    eprintln!("{FEW} recorders die, one after the other");
    let takeovers = (0..FEW).map(|_| fleet.kill(1)).collect::<anyhow::Result<Vec<_>>>()?.concat();
    found.note(&format!("{name}_decided_s"), share(&takeovers, |one| one.decided_s, 0.5));
    Ok(found.note(&format!("{name}_gap_s"), share(&takeovers, |one| one.gap_s, 0.5)))
}

fn many(
    fleet: &mut Fleet<'_>,
    name: &str,
    (deaths, single_s): (usize, f64),
    found: &mut Findings,
) -> anyhow::Result<Vec<Takeover>> {
    eprintln!("{deaths} recorders die in one second");
    fleet.favour_every_second(deaths)?;
    let takeovers = fleet.kill(deaths)?;
    found.at_most(
        &format!("{name}_gap_p99_s"),
        share(&takeovers, |one| one.gap_s, 0.99),
        MANY_GAP_MAX * single_s,
    );
    for (skip, priority) in [(0, "high"), (1, "usual")] {
        let takeovers: Vec<_> = takeovers.iter().skip(skip).step_by(2).copied().collect();
        found.note(
            &format!("{name}_decided_p99_s_of_{priority}_priority"),
            share(&takeovers, |one| one.decided_s, 0.99),
        );
    }
    fleet.await_protection().map(|_| takeovers)
}

fn share(takeovers: &[Takeover], figure: fn(&Takeover) -> f64, share: f64) -> f64 {
    quantile(&mut takeovers.iter().map(figure).collect::<Vec<_>>(), share)
}
