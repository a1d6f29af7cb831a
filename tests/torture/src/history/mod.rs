//! Plays random histories of what operators do and what breaks, on real daemons, and checks the hub's answers against a model.

mod access;
mod answers;
mod closed_periods;
mod disks;
mod domains;
mod ending;
mod frames;
mod head_office;
mod holds;
mod honest;
mod levels;
mod misdated;
mod model;
mod operator;
mod past;
mod people;
mod plan;
mod play;
mod random;
mod recovery;
mod retention;
mod roll_outs;
mod settings;
mod shrink;
mod stage;
mod store_loss;
mod vendor;

use std::path::PathBuf;

use anyhow::Context;
use serde_json::{Value, json};

use model::Violation;
use plan::{History, Plant};

#[derive(clap::Args)]
pub struct Args {
    /// For how many seconds things happen. Settling and the last checks take about a minute more
    #[arg(long = "for", default_value_t = 180, value_name = "SECONDS")]
    seconds: u32,
    /// Play the history in this file instead, as a failure prints it
    #[arg(long, value_name = "FILE")]
    replay: Option<PathBuf>,
    /// After a violation, play up to this many shorter histories to find the steps that matter
    #[arg(long, default_value_t = 8, value_name = "RUNS")]
    shrink: usize,
    /// A folder with the programs of the last release, from which all machines are then updated
    #[arg(long, value_name = "DIR")]
    release: Option<PathBuf>,
    /// If the history has a store, it is a locked bucket of MinIO, which a thief destroys before each rebuild
    #[arg(long)]
    locked: bool,
    /// The hub has a store, which burns or fails over to a replica that lags
    #[arg(long, conflicts_with_all = ["replay", "release", "plant", "settings", "locked"])]
    store_loss: bool,
    /// Change settings at every level, among joins, removals, new recorders and cancellations, with no fault but one dead node
    #[arg(long, conflicts_with_all = ["replay", "release", "plant"])]
    settings: bool,
    /// The hub has three failure domains. One is lost together with a recorder, and later one is switched off for a while
    #[arg(long, conflicts_with_all = ["replay", "release", "plant", "settings"])]
    domains: bool,
    /// Play a history in which this goes wrong behind the model's back; the test is then expected to fail
    #[arg(long, conflicts_with = "replay")]
    plant: Option<Plant>,
}

pub struct Outcome {
    history: History,
    played: play::Played,
}

impl Outcome {
    pub fn passed(&self) -> bool {
        self.played.violations.is_empty()
    }

    pub fn json(&self) -> Value {
        let play::Played { violations, counts } = &self.played;
        json!({ "ok": self.passed(), "violations": violations, "counts": counts, "history": self.history })
    }
}

pub fn run(args: &Args, seed: u64, encrypt: bool) -> anyhow::Result<Outcome> {
    let mut history = match (&args.replay, args.plant) {
        (Some(file), _) => {
            let text = std::fs::read_to_string(file).with_context(|| format!("read {}", file.display()))?;
            History::parse(&text).with_context(|| format!("{} is no history", file.display()))?
        }
        (None, Some(plant)) => History::planted(plant),
        (None, None) if args.settings => History::of_settings(seed, args.seconds),
        (None, None) if args.domains => History::random(seed, args.seconds).with_domains(seed, args.seconds),
        (None, None) if args.release.is_some() => {
            History::random(seed, args.seconds).with_updates(seed, args.seconds)
        }
        (None, None) if args.store_loss => {
            History::random(seed, args.seconds).with_store_losses(seed, args.seconds)
        }
        (None, None) => History::random(seed, args.seconds),
    };
    history.layout.locked |= args.locked;
    history.layout.encrypt |= encrypt;
    eprintln!("{history}");
    let play = |history: &History| play::play(history, seed, args.release.as_deref());
    let played = play(&history)?;
    let Some(first) = played.violations.first().filter(|_| args.shrink > 0) else {
        return Ok(Outcome { history, played });
    };
    let fails = |history: &History| {
        let is_same = |found: &Violation| found.rule == first.rule;
        play(history).is_ok_and(|played| played.violations.iter().any(is_same))
    };
    let history = shrink::shrink(history.until(first.at_s), args.shrink, fails);
    eprintln!("the shortest history found that breaks {:?}:\n{history}", first.rule);
    Ok(Outcome { history, played })
}
