//! A hub with an object store loses nothing that it has acknowledged, whatever happens to its nodes and to the store.
//!
//! | module | holds |
//! |---|---|
//! | `run` | the options, and the sums over all scenarios |
//! | `stage` | an installation with a store, and waits that say what they last saw |
//! | `acked` | what sites know as acknowledged. They delete it at once, and the hub has to play it frame for frame |
//! | `secrecy` | searches all objects for pictures, passwords and names; the end of every scenario |
//! | the others | the [`Scenario`]s, each on an installation of its own |

pub(crate) mod acked;
mod bad_days;
mod break_in;
mod damage;
mod deleting;
mod first_upload;
mod lost_node;
mod rebuild;
mod refusals;
mod run;
mod secrecy;
mod small_disk;
mod stage;
mod steps;
mod two_keepers;

use std::time::Duration;

use clap::ValueEnum;
use serde_json::{Map, Value, json};
use testbed::rig::StoreKind;

use run::{Run, Tally};

/// From a keeper's death until another node receives its sites.
const TAKEOVER_MAX: Duration = Duration::from_secs(15);

#[derive(clap::Args, Clone, Debug)]
pub struct Args {
    /// Kill and wipe a keeper so often, and leave out the other scenarios [default: 20 times, and all scenarios]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    times: Option<u32>,
    /// Run all scenarios despite --times. Below 10 times, they leave out their slowest cases
    #[arg(long, conflicts_with = "only")]
    all: bool,
    /// Run only these scenarios
    #[arg(long, value_delimiter = ',', value_name = "SCENARIO")]
    only: Vec<Scenario>,
    /// The kind of store [default: minio or garage, whichever is installed, else dir]
    #[arg(long)]
    store: Option<StoreKind>,
    /// How long the store is dead [default: 6 s for each of --times]
    #[arg(long, value_name = "TIME", value_parser = ops::duration::seconds)]
    outage: Option<Duration>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Scenario {
    /// A keeper is killed, wiped and replaced
    LostNode,
    /// A node is killed at each step of uploading, following and evicting
    Steps,
    /// The store is dead, and the keeper is killed meanwhile
    Outage,
    /// Holds are placed while the keeper is paused or cut off at each step of deleting
    Deleting,
    /// Two nodes upload the same footage
    TwoKeepers,
    /// All nodes are lost, and a hub is made from the store and the recovery key
    Rebuild,
    /// A thief destroys all that he can in a locked bucket, and the hub is rebuilt as it was before; always with MinIO
    BreakIn,
    /// The archive grows to five times the node's disk
    SmallDisk,
    /// Objects are altered and deleted behind the hub's back
    Damage,
    /// Only the search for pictures, passwords and names with which every scenario ends
    Secrecy,
    /// The store is slow, throttles, is full or read-only, and lists in pages; always with an S3 server
    BadDays,
    /// Wrong credentials, another installation's bucket, an unmounted directory
    Refusals,
    /// A hub that has footage gets a store
    FirstUpload,
}

#[derive(Debug)]
pub struct Outcome {
    tally: Tally,
    /// By name: `ok`, `seconds`, and what it found or its `error`.
    scenarios: Map<String, Value>,
}

/// A scenario that fails keeps its files, and doesn't stop the others.
pub fn run(args: &Args, seed: u64) -> Outcome {
    let times = args.times.unwrap_or(20);
    let is_chosen = |scenario: &&Scenario| match args.only.is_empty() {
        true => args.all || args.times.is_none() || **scenario == Scenario::LostNode,
        false => args.only.contains(scenario),
    };
    let mut run = Run {
        kind: args.store.unwrap_or_else(StoreKind::available),
        times,
        outage: args.outage.unwrap_or(Duration::from_secs(6) * times),
        chance: crate::chance(seed),
        tally: Tally::default(),
    };
    let mut scenarios = Map::new();
    for scenario in Scenario::value_variants().iter().filter(is_chosen) {
        let name = scenario.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default();
        eprintln!("== {name}");
        let began = wire::clock::now();
        let played = scenario.play(&mut run).inspect_err(|error| eprintln!("FAILED: {name}: {error:#}"));
        let is_ok = played.is_ok();
        let mut report = played.unwrap_or_else(|error| json!({ "error": format!("{error:#}") }));
        (report["ok"], report["seconds"]) = (is_ok.into(), began.elapsed().as_secs().into());
        scenarios.insert(name, report);
    }
    Outcome { tally: run.tally, scenarios }
}

impl Scenario {
    /// Returns a JSON object with what it found.
    fn play(self, run: &mut Run) -> anyhow::Result<Value> {
        match self {
            Self::LostNode => lost_node::play(run),
            Self::Steps => steps::play(run),
            Self::Outage => bad_days::play_outage(run),
            Self::Deleting => deleting::play(run),
            Self::TwoKeepers => two_keepers::play(run),
            Self::Rebuild => rebuild::play(run),
            Self::BreakIn => break_in::play(run),
            Self::SmallDisk => small_disk::play(run),
            Self::Damage => damage::play(run),
            Self::Secrecy => run.play(stage::Layout::ONE_NODE, |stage, _| {
                stage.start()?;
                stage.finish().map(|()| json!({}))
            }),
            Self::BadDays => bad_days::play(run),
            Self::Refusals => refusals::play(run),
            Self::FirstUpload => first_upload::play(run),
        }
    }
}

impl Outcome {
    fn failed(&self) -> Vec<&String> {
        self.scenarios.iter().filter(|(_, report)| report["ok"] != true).map(|(name, _)| name).collect()
    }

    fn takeover_max(&self) -> Option<Duration> {
        self.tally.takeovers.iter().copied().max()
    }

    pub fn passed(&self) -> bool {
        let Tally { acked, lost, altered, .. } = self.tally;
        self.failed().is_empty()
            && acked > 0
            && lost + altered == 0
            && self.takeover_max() <= Some(TAKEOVER_MAX)
    }

    pub fn json(&self) -> Value {
        let Tally { acked, lost, altered, objects_searched, takeovers } = &self.tally;
        let seconds = |time: &Duration| (time.as_secs_f64() * 10.0).round() / 10.0;
        json!({
            "times": takeovers.len(), "acked": acked, "lost": lost, "altered": altered,
            "takeover_s_max": self.takeover_max().as_ref().map(seconds),
            "takeovers_s": takeovers.iter().map(seconds).collect::<Vec<_>>(),
            "objects_searched": objects_searched, "scenarios": self.scenarios, "failed": self.failed(), "ok": self.passed(),
        })
    }
}
