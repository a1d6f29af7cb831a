//! Runs one seed, or many in parallel.

use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use crate::fault::plan;
use crate::invariants::takeover;
use crate::mutant::Mutant;
use crate::object_store;
use crate::params::Params;
use crate::reach::{State, StateCoverage};
use crate::state::watched::StatusCounts;
use crate::violation::Violation;
use crate::world::World;

/// The result of one seed.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    pub seed: u64,
    pub violations: Vec<Violation>,
    /// Rare states it reached.
    pub reach: StateCoverage,
    /// Virtual time elapsed.
    pub simulated: Duration,
    /// Number of events scheduled.
    pub events: u64,
    /// Latencies of the takeovers that no other fault interfered with.
    pub takeovers: Vec<Duration>,
    /// How often authority moved from a site to a standby.
    pub activations: u64,
    /// Activations while the site's recorder was running.
    pub needless: u64,
    /// Counts of reported camera statuses.
    pub answers: StatusCounts,
    /// The timeline, if tracing was enabled.
    pub trace: Vec<String>,
}

/// Selects how parameters and faults are generated from a seed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Suite {
    /// A random mix of faults.
    #[default]
    Everything,
    /// Flapping links and dying recorders.
    Flapping,
    /// Operational faults, with camera status checks.
    Status,
    /// Gateways that lie, die and come back.
    Gateways,
    /// Overloaded nodes, and all sites reconnecting at once.
    Crowds,
    /// Recorders that die behind thin lines with varying rates, while nodes are late.
    Strain,
    /// A hub with an object store.
    Store,
}

impl Suite {
    /// Whether so many seeds of this suite must reach the state.
    pub fn must_reach(self, state: State, seeds: u64) -> bool {
        match self {
            Self::Everything => seeds >= 1000 && state < State::ConnectedBeforeUpload,
            Self::Store => seeds >= 100 && state >= State::ConnectedBeforeUpload,
            Self::Flapping | Self::Status | Self::Gateways | Self::Crowds | Self::Strain => false,
        }
    }

    /// The command-line flag that selects this suite, with a leading space.
    pub fn option(self) -> &'static str {
        match self {
            Self::Everything => "",
            Self::Flapping => " --flapping",
            Self::Status => " --status",
            Self::Gateways => " --gateways",
            Self::Crowds => " --crowds",
            Self::Strain => " --strain",
            Self::Store => " --store",
        }
    }
}

impl Mutant {
    /// The suite that must detect this mutant.
    pub fn suite(self) -> Suite {
        match self {
            Self::StaleStatus => Suite::Status,
            Self::BusyAccuses => Suite::Crowds,
            Self::AnyNonce | Self::NoWitness => Suite::Gateways,
            Self::AckOnReceipt
            | Self::IndexBeforePack
            | Self::UncommittedHold
            | Self::ShortNames
            | Self::ClockCountsTwice
            | Self::HiddenExpiry => Suite::Store,
            _ => Suite::Everything,
        }
    }
}

/// Runs one seed.
pub fn one(suite: Suite, seed: u64, mutant: Option<Mutant>, trace: bool) -> Outcome {
    let mut outcome =
        in_main_world(suite, seed, mutant, trace).unwrap_or_else(|| Outcome { seed, ..Outcome::default() });
    if suite == Suite::Store {
        let finished = object_store::run(seed, mutant, trace);
        outcome.violations.extend(finished.violations);
        outcome.reach.add(&finished.reach);
        outcome.simulated += finished.simulated;
        outcome.events += finished.events;
        outcome.trace.extend(finished.trace);
    }
    outcome
}

fn in_main_world(suite: Suite, seed: u64, mutant: Option<Mutant>, trace: bool) -> Option<Outcome> {
    let (mut params, plan) = match suite {
        Suite::Store => return None,
        Suite::Everything => {
            let params = Params::of(seed);
            let plan = plan::of(&params);
            (params, plan)
        }
        Suite::Flapping => {
            let params = Params::flapping(seed);
            let plan = plan::flapping(&params);
            (params, plan)
        }
        Suite::Gateways => {
            let params = Params::gateways(seed);
            let plan = plan::gateways(&params);
            (params, plan)
        }
        Suite::Crowds => {
            let params = Params::crowds(seed);
            let plan = plan::crowds(&params);
            (params, plan)
        }
        Suite::Strain => {
            let params = Params::strain(seed);
            let plan = plan::strain(&params);
            (params, plan)
        }
        Suite::Status => {
            let params = Params::status(seed);
            let plan = plan::status(&params);
            (params, plan)
        }
    };
    if mutant == Some(Mutant::BusyAccuses) {
        params.settings.timers.busy_wait_max = Duration::ZERO;
    }
    params.clean_beats = plan::has_clean_beats(&plan);
    let mut world = World::new(params, plan, mutant, trace);
    world.run();
    Some(Outcome {
        seed,
        violations: world.stage.violations.clone(),
        reach: world.stage.reach.clone(),
        simulated: world.stage.now.since(crate::time::Time::ZERO),
        events: world.stage.queue.scheduled(),
        takeovers: world.watched.takeovers.clone(),
        activations: world.watched.activations,
        needless: world.watched.needless,
        answers: world.watched.answers,
        trace: world.stage.trace.lines().to_vec(),
    })
}

/// The combined results of many seeds.
#[derive(Clone, Debug, Default)]
pub struct Summary {
    /// Number of seeds run.
    pub seeds: u64,
    /// Failing seeds in ascending order, each with its first violation.
    pub failures: Vec<(u64, String)>,
    /// Rare states reached by any seed.
    pub reach: StateCoverage,
    /// Total virtual time.
    pub simulated: Duration,
    /// Total number of events scheduled.
    pub events: u64,
    /// Latencies of the takeovers that no other fault interfered with.
    pub takeovers: Vec<Duration>,
    /// How often authority moved from a site to a standby.
    pub activations: u64,
    /// Activations while the site's recorder was running.
    pub needless: u64,
    /// Counts of reported camera statuses.
    pub answers: StatusCounts,
}

impl Summary {
    pub fn of(outcome: &Outcome) -> Self {
        let mut summary = Self::default();
        summary.add(outcome);
        summary
    }

    /// The number of takeovers slower than [`takeover::MOST_WITHIN`], if there are several and they exceed 1 %.
    pub fn slow_takeovers(&self) -> Option<usize> {
        let slow = self.takeovers.iter().filter(|took| **took > takeover::MOST_WITHIN).count();
        (slow > (self.takeovers.len() / 100).max(1)).then_some(slow)
    }

    /// The takeover latency at the given quantile.
    pub fn takeover_permille(&self, permille: usize) -> Duration {
        let mut sorted = self.takeovers.clone();
        sorted.sort_unstable();
        let index = (sorted.len() * permille / 1000).min(sorted.len().saturating_sub(1));
        sorted.get(index).copied().unwrap_or_default()
    }

    fn add(&mut self, outcome: &Outcome) {
        self.seeds += 1;
        if let Some(first) = outcome.violations.first() {
            self.failures.push((outcome.seed, first.to_string()));
        }
        self.reach.add(&outcome.reach);
        self.simulated += outcome.simulated;
        self.events += outcome.events;
        self.takeovers.extend(&outcome.takeovers);
        self.activations += outcome.activations;
        self.needless += outcome.needless;
        self.answers.add(&outcome.answers);
    }
}

/// Runs `count` seeds starting at `from` on `threads` threads. Calls `each` for every failing seed.
pub fn many(
    suite: Suite,
    from: u64,
    count: u64,
    mutant: Option<Mutant>,
    threads: usize,
    each: &(dyn Fn(&Outcome) + Sync),
) -> Summary {
    let next = AtomicU64::new(0);
    let summary = Mutex::new(Summary::default());
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                loop {
                    let offset = next.fetch_add(1, Ordering::Relaxed);
                    if offset >= count {
                        return;
                    }
                    let outcome = one(suite, from + offset, mutant, false);
                    if !outcome.violations.is_empty() {
                        each(&outcome);
                    }
                    if let Ok(mut summary) = summary.lock() {
                        summary.add(&outcome);
                    }
                }
            });
        }
    });
    let mut summary = summary.into_inner().unwrap_or_default();
    summary.failures.sort_unstable();
    summary
}
