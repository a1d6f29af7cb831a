//! A hub in three datacenters outlives each of them, in both layouts of `docs/guide/datacenters.md`.
//!
//! | module | holds |
//! |---|---|
//! | `stage` | an installation in one of the layouts, and the operator's steps |
//! | `disaster` | what happens to a datacenter, and what must hold afterwards |

mod disaster;
mod stage;

use clap::ValueEnum;
use serde_json::{Map, Value, json};

use stage::{DATACENTERS, Stage};

#[derive(clap::Args, Clone, Debug)]
pub struct Args {
    /// Run only this layout
    #[arg(long)]
    layout: Option<Layout>,
    /// Let only this happen to a datacenter
    #[arg(long)]
    fate: Option<Fate>,
    /// Hit only this datacenter [default: each is destroyed in turn, and the first is also cut off]
    #[arg(long, value_parser = DATACENTERS)]
    datacenter: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Layout {
    /// Three full nodes, and one Garage in three zones
    Zones,
    /// Two full nodes and a witness, and a bucket that MinIO replicates
    Replicated,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Fate {
    /// Its node and its part of the store are gone for good
    Destroyed,
    /// It runs on alone, and returns once the hub has gone on without it
    CutOff,
}

/// By the name of each scene: `ok`, `seconds`, and what it found or its `error`.
#[derive(Debug)]
pub struct Outcome(Map<String, Value>);

/// Each scene has an installation of its own. One that fails keeps its files, and doesn't stop the others.
pub fn run(args: &Args, seed: u64) -> Outcome {
    let mut chance = crate::chance(seed);
    let mut scenes = Map::new();
    for (layout, fate, victim) in args.scenes() {
        let name = format!("{}/{}/{}", name_of(&layout), name_of(&fate), DATACENTERS[victim]);
        eprintln!("== {name}");
        let began = wire::clock::now();
        let played = Stage::new(layout).and_then(|mut stage| {
            disaster::play(&mut stage, (fate, victim), &mut chance)
                .map_err(|error| stage.with_evidence(error))
        });
        let is_ok = played.as_ref().inspect_err(|error| eprintln!("FAILED: {name}: {error:#}")).is_ok();
        let mut report = played.unwrap_or_else(|error| json!({ "error": format!("{error:#}") }));
        (report["ok"], report["seconds"]) = (is_ok.into(), began.elapsed().as_secs().into());
        scenes.insert(name, report);
    }
    Outcome(scenes)
}

impl Args {
    fn scenes(&self) -> Vec<(Layout, Fate, usize)> {
        let is_hit = |fate: Fate, victim: usize| match &self.datacenter {
            Some(name) => name == DATACENTERS[victim],
            None => fate == Fate::Destroyed || victim == 0,
        };
        let mut scenes = Vec::new();
        for layout in chosen(self.layout) {
            for fate in chosen(self.fate) {
                let victims = (0..DATACENTERS.len()).filter(|victim| is_hit(fate, *victim));
                scenes.extend(victims.map(|victim| (layout, fate, victim)));
            }
        }
        scenes
    }
}

impl Outcome {
    pub fn passed(&self) -> bool {
        self.0.values().all(|scene| scene["ok"] == true)
    }

    pub fn json(&self) -> Value {
        json!({ "ok": self.passed(), "scenes": self.0 })
    }
}

fn chosen<T: ValueEnum>(only: Option<T>) -> Vec<T> {
    only.map_or_else(|| T::value_variants().to_vec(), |only| vec![only])
}

fn name_of(value: &impl ValueEnum) -> String {
    value.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
}
