//! `holdfast-sim`: runs seeds and reports invariant violations.

use std::process::ExitCode;

use clap::Parser;
use sim::mutant::Mutant;
use sim::run;

/// Runs the real cores in virtual time under random faults.
#[derive(Debug, Parser)]
#[command(name = "holdfast-sim")]
struct Arguments {
    /// How many seeds to run.
    #[arg(long, default_value_t = 100, conflicts_with = "seed")]
    seeds: u64,
    /// The first seed.
    #[arg(long, default_value_t = 0, conflicts_with = "seed")]
    from: u64,
    /// Run this seed only.
    #[arg(long)]
    seed: Option<u64>,
    /// Print the timeline (requires --seed).
    #[arg(long, requires = "seed")]
    trace: bool,
    /// Simulate an hour of flapping links per seed, with recorders dying in calm periods.
    #[arg(long)]
    flapping: bool,
    /// Simulate ten minutes of operational faults per seed, and check the reported camera status.
    #[arg(long, conflicts_with = "flapping")]
    status: bool,
    /// Simulate ten minutes per seed of sites behind gateways that lie, die and come back.
    #[arg(long, conflicts_with_all = ["flapping", "status"])]
    gateways: bool,
    /// Run the real jobs of a hub with an object store, on nodes that are wiped, paused and cut off while they upload and delete.
    #[arg(long, conflicts_with_all = ["flapping", "status", "gateways"])]
    store: bool,
    /// Simulate ten minutes per seed of overloaded hub nodes, to which all sites reconnect at once.
    #[arg(long, conflicts_with_all = ["flapping", "status", "gateways", "store"])]
    crowds: bool,
    /// Simulate ten minutes per seed of recorders that die behind thin lines with varying rates, while nodes are late.
    #[arg(long, conflicts_with_all = ["flapping", "status", "gateways", "store", "crowds"])]
    strain: bool,
    /// Disable one rule. The run is then expected to fail.
    #[arg(long)]
    mutant: Option<Mutant>,
    /// Number of threads [default: one per core].
    #[arg(long)]
    threads: Option<usize>,
    /// Also print how often each rare state was reached.
    #[arg(long)]
    reach: bool,
    /// Print a JSON summary as the last line of standard output.
    #[arg(long)]
    json: bool,
}

impl Arguments {
    fn suite(&self) -> run::Suite {
        match (self.flapping, self.status) {
            (true, _) => run::Suite::Flapping,
            (_, true) => run::Suite::Status,
            _ if self.gateways => run::Suite::Gateways,
            _ if self.crowds => run::Suite::Crowds,
            _ if self.strain => run::Suite::Strain,
            _ if self.store => run::Suite::Store,
            _ => self.mutant.map_or(run::Suite::Everything, Mutant::suite),
        }
    }
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let began = wire::clock::now();
    let summary = match arguments.seed {
        Some(seed) => one(seed, &arguments),
        None => many(&arguments),
    };
    let took = wire::clock::now().duration_since(began).as_secs_f64();
    let hours = summary.simulated.as_secs_f64() / 3600.0;
    let hours_per_minute = hours / (took / 60.0).max(1e-9);
    // Unreached states are untested, but only a large run can be expected to reach them all.
    let is_due =
        |state: &_| arguments.mutant.is_none() && arguments.suite().must_reach(*state, summary.seeds);
    let missing: Vec<_> = summary.reach.missing().filter(is_due).map(|state| state.to_string()).collect();
    if arguments.reach {
        for state in sim::reach::State::ALL {
            eprintln!("{:>9}  {state}", summary.reach.count(*state));
        }
    }
    missing.iter().for_each(|state| eprintln!("never reached: {state}"));
    let events = summary.events as f64 / 1e6;
    eprintln!(
        "{} seeds, {} failures, {hours:.1} simulated hours, {events:.1} million events, in {took:.1} s: {hours_per_minute:.0} hours a minute",
        summary.seeds,
        summary.failures.len()
    );
    if arguments.json {
        let line = serde_json::json!({
            "seeds": summary.seeds,
            "failures": summary.failures.len(),
            "first_failing_seed": summary.failures.first().map(|(seed, _)| seed),
            "simulated_hours": hours,
            "hours_per_minute": hours_per_minute,
            "never_reached": missing,
            "activations": summary.activations,
            "needless_activations": summary.needless,
            "status_answers": {
                "by_site": summary.answers.by_site,
                "by_standby": summary.answers.by_standby,
                "no": summary.answers.no,
                "unknown": summary.answers.unknown,
            },
            "takeovers": summary.takeovers.len(),
            "takeover_ms": {
                "p50": summary.takeover_permille(500).as_millis(),
                "p99": summary.takeover_permille(990).as_millis(),
                "max": summary.takeover_permille(1000).as_millis(),
            },
        });
        println!("{line}");
    }
    let slow = summary.slow_takeovers();
    if let Some(slow) = slow {
        eprintln!("{slow} of {} takeovers exceeded the 99th-percentile limit", summary.takeovers.len());
    }
    let good = summary.failures.is_empty() && slow.is_none() && missing.is_empty();
    if good { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn one(seed: u64, arguments: &Arguments) -> run::Summary {
    let outcome = run::one(arguments.suite(), seed, arguments.mutant, arguments.trace);
    outcome.trace.iter().for_each(|line| println!("{line}"));
    for violation in &outcome.violations {
        eprintln!("seed {seed}: {violation}");
    }
    run::Summary::of(&outcome)
}

fn many(arguments: &Arguments) -> run::Summary {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let threads = arguments.threads.unwrap_or(cores);
    let mutant = arguments.mutant;
    run::many(arguments.suite(), arguments.from, arguments.seeds, mutant, threads, &|outcome| {
        for violation in outcome.violations.iter().take(1) {
            let suite = arguments.suite().option();
            let mutant = mutant.map(|mutant| format!(" --mutant {mutant}")).unwrap_or_default();
            let with = format!("{suite}{mutant}");
            eprintln!(
                "seed {}: {violation}\n  replay: holdfast-sim --seed {} --trace{with}",
                outcome.seed, outcome.seed
            );
        }
    })
}
