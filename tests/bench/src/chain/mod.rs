//! A small chain of reference shops, installed from the packages as the guide says, on machines with Debian 12 and 13.
//!
//! Disks fill, lines change and break, recorders and a node lose their power, and people watch and export. All that can grow is
//! sampled, every frame is accounted for, and every alert needs a true cause. `docs/design/testing.md` has the rules.
//!
//! | module | job |
//! |---|---|
//! | `host`, `layout` | the machines, and the networks between them |
//! | `install` | the guide's steps |
//! | `script`, `faults`, `people` | what happens when, and making it happen |
//! | `gauges`, `growth` | sampling what can grow, and judging that |
//! | `audit`, `tally` | exporting all frames, and judging those |
//! | `alerts` | judging the alerts |

mod alerts;
mod audit;
mod faults;
mod gauges;
mod growth;
mod host;
mod install;
mod layout;
mod people;
mod script;
mod tally;

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use clap::value_parser;
use parking_lot::{Condvar, Mutex};
use serde_json::json;
use testbed::rig::eventually;
use wire::clock::wall;
use wire::{TimeRange, UnixMicros};

use crate::cpu::MachineTicks;
use crate::findings::{Aim, Findings};
use layout::Chain;
use script::{Fault, Trouble};

/// How long a step of the installation may take, or a daemon to become well.
const PATIENCE: Duration = Duration::from_secs(120);

#[derive(clap::Args)]
pub(crate) struct Args {
    /// How long it runs. All faults happen within the first 45 minutes, and growth is judged from two hours on
    #[arg(long, default_value_t = 120, value_parser = value_parser!(u64).range(2..=525_600))]
    minutes: u64,
    /// How many shops. In turn, they have a gateway, encrypt, and have their cameras behind an NVR
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u8).range(3..=100))]
    shops: u8,
    /// The folder with the three packages, as `ops/package.sh` builds them
    #[arg(long, value_name = "DIR", default_value = "target")]
    packages: PathBuf,
    /// Keep the samples, the alerts and the machines' logs in this folder
    #[arg(long, value_name = "DIR")]
    logs: Option<PathBuf>,
    /// The last line of the output is one JSON object
    #[arg(long)]
    json: bool,
}

/// What the threads of a run share.
struct Run<'a> {
    chain: &'a Chain,
    /// The time whose frames are accounted for.
    period: TimeRange,
    /// The faults so far. One that still lasts has no end yet.
    troubles: Mutex<Vec<Trouble>>,
    has_failed: Mutex<bool>,
    /// Wakes all that wait for a time when a thread fails.
    failure: Condvar,
}

impl Run<'_> {
    /// Waits for a time, and fails as soon as another thread has.
    fn wait_for(&self, time: UnixMicros) -> anyhow::Result<()> {
        let mut has_failed = self.has_failed.lock();
        while wall() < time {
            ensure!(!*has_failed, "the run was given up");
            self.failure.wait_for(&mut has_failed, time.since(wall()));
        }
        Ok(())
    }

    /// Prints a line with the time of the run.
    fn say(&self, what: &str) {
        let seconds = wall().since(self.period.start).as_secs();
        eprintln!("{:3}:{:02}  {what}", seconds / 60, seconds % 60);
    }

    /// Notes a fault that lasts as long as `work`.
    fn suffer(&self, fault: Fault, work: impl FnOnce() -> anyhow::Result<()>) -> anyhow::Result<()> {
        self.say(&format!("begins: {fault}"));
        let start = wall();
        self.troubles.lock().push(Trouble { fault, period: TimeRange::new(start, UnixMicros::MAX) });
        work().with_context(|| fault.to_string())?;
        let mut troubles = self.troubles.lock();
        let own = troubles.iter_mut().rfind(|trouble| trouble.fault == fault);
        own.context("the fault was noted")?.period.end = wall();
        self.say(&format!("ends: {fault}"));
        Ok(())
    }

    /// Runs the work of one thread. If it fails, the others give up.
    fn guard<T>(&self, work: impl FnOnce() -> anyhow::Result<T>) -> anyhow::Result<T> {
        work().inspect_err(|error| {
            if !std::mem::replace(&mut *self.has_failed.lock(), true) {
                self.say(&format!("FAILED: {error:#}"));
                self.failure.notify_all();
            }
        })
    }
}

/// Returns whether all rules held.
pub(crate) fn run(args: &Args) -> anyhow::Result<bool> {
    wan::netns::sweep()?;
    let dir = tempfile::Builder::new().prefix("holdfast-chain-").tempdir().context("make a folder")?;
    let logs = args.logs.as_deref().unwrap_or(dir.path());
    std::fs::create_dir_all(logs).with_context(|| format!("make {}", logs.display()))?;
    host::ROLES.iter().try_for_each(|role| role.package_in(&args.packages).map(drop))?;
    let chain = Chain::build(dir.path(), args.shops)?;
    let findings = install::follow_guide(&chain, &args.packages).and_then(|()| play(&chain, args, logs));
    for host in chain.hosts() {
        let journal = host.machine.run("journalctl --output short-iso-precise");
        std::fs::write(logs.join(format!("{}.journal", host.name)), journal.unwrap_or_default())?;
    }
    Ok(findings?.conclude(args.json))
}

fn play(chain: &Chain, args: &Args, logs: &Path) -> anyhow::Result<Findings> {
    let start = wall();
    let period = TimeRange::new(start, start + Duration::from_secs(60 * args.minutes));
    let run = &Run {
        chain,
        period,
        troubles: Mutex::default(),
        has_failed: Mutex::new(false),
        failure: Condvar::new(),
    };
    let machine = MachineTicks::take();
    let mut findings = Findings::default();
    std::thread::scope(|scope| {
        let shops = || 0..chain.shops.len();
        let faults = scope.spawn(|| run.guard(|| faults::play(run)));
        let samples = scope.spawn(|| run.guard(|| gauges::sample(run, &logs.join("samples.jsonl"))));
        let visits =
            Vec::from_iter(shops().map(|shop| scope.spawn(move || run.guard(|| people::visit(run, shop)))));
        let audits =
            Vec::from_iter(shops().map(|shop| scope.spawn(move || run.guard(|| audit::follow(run, shop)))));
        join(faults)?;
        let samples = join(samples)?;
        findings.state("machine_busy_share", MachineTicks::take().busy_since(&machine), None);
        growth::judge(&samples, chain.shops.len(), &mut findings);
        people::judge(&visits.into_iter().map(join).collect::<anyhow::Result<Vec<_>>>()?, &mut findings);
        let tallies = audits.into_iter().map(join).collect::<anyhow::Result<Vec<_>>>()?;
        tally::judge(&tallies, &mut findings);
        anyhow::Ok(())
    })?;
    judge_the_end(run, &mut findings);
    let messages = chain.alerts()?;
    std::fs::write(logs.join("alerts.json"), json!(messages).to_string())?;
    alerts::judge(&alerts::begun(&messages)?, &run.troubles.lock(), &mut findings);
    Ok(findings)
}

fn join<T>(thread: std::thread::ScopedJoinHandle<'_, anyhow::Result<T>>) -> anyhow::Result<T> {
    thread.join().map_err(|_| anyhow!("a thread has panicked"))?
}

/// Every machine has to be well again, and systemd must never have had to restart a daemon.
fn judge_the_end(run: &Run<'_>, findings: &mut Findings) {
    let mut crashes = 0;
    for host in run.chain.hosts() {
        if host.role != host::Role::Gateway
            && let Err(error) = eventually("it is well", PATIENCE, || host.machine.run("holdfast status"))
        {
            findings.miss(format!("{} isn't well at the end: {error:#}", host.name));
        }
        let journal = host.machine.run(&format!("journalctl --output cat --unit {}", host.role.unit()));
        let is_crash = |line: &&str| line.contains("Failed with result") || line.contains("panicked");
        crashes += journal.map_or(1, |journal| journal.lines().filter(is_crash).count());
    }
    findings.state("crashes", crashes as f64, Some(Aim::AtMost(0.0)));
}
