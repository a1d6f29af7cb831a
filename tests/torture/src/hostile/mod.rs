//! Attacks on a real hub with a stolen site certificate.
//!
//! The hub serves two sites. The honest one records throughout. The other has footage under a hold, and a [`Thief`] has
//! its certificate. After each of the [`attacks`], a [`Witness`] checks that the hub is healthy, its memory is bounded,
//! the honest site still replicates promptly, and acked footage is unchanged on disk and in timelines. Attacks may add
//! their own checks.
//!
//! After a successful attack, the remaining ones run on a fresh installation.

mod attacks;
mod forgery;
mod thief;
mod witness;

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::scene::{QUICK, Scene, Side, camera, site, try_play};
use serde_json::{Value, json};
use wire::UnixMicros;
use wire::session::site::LedgerSummary;

use thief::Thief;
use witness::Witness;

/// Index of the uncompromised site.
const HONEST: usize = 0;
/// The site whose machine was stolen.
const STOLEN: usize = 1;
const STOLEN_CAMERA: &str = "till-2";
/// Seconds of footage that each site replicates before the first attack.
const FOOTAGE_S: f64 = 6.0;

struct Attack {
    name: &'static str,
    /// Returns an error describing any harm done.
    run: fn(&mut Stage<'_>) -> anyhow::Result<()>,
}

/// The context passed to each attack.
struct Stage<'a> {
    scene: &'a mut Scene,
    thief: Thief,
    /// Ledgers on the stolen machine's disk.
    ledgers: Vec<LedgerSummary>,
    /// Time range of the stolen site's footage that is under a hold.
    held: (UnixMicros, UnixMicros),
}

#[derive(Debug, Default)]
pub struct Outcome {
    attacks: usize,
    failed: Vec<(&'static str, String)>,
}

/// Runs every attack, or the one that is named.
pub fn run(only: Option<&str>) -> anyhow::Result<Outcome> {
    let mut waiting: Vec<_> =
        attacks::ALL.iter().filter(|attack| only.is_none_or(|name| name == attack.name)).collect();
    let names = || attacks::ALL.iter().map(|attack| attack.name).collect::<Vec<_>>().join(", ");
    ensure!(!waiting.is_empty(), "unknown attack: expected one of {}", names());
    waiting.reverse();
    let mut outcome = Outcome { attacks: waiting.len(), failed: Vec::new() };
    while !waiting.is_empty() {
        let harm = with_new_installation(&mut waiting)?;
        outcome.failed.extend(harm);
    }
    Ok(outcome)
}

/// Runs attacks from the end of `waiting` until one succeeds. Returns its name and the harm done.
fn with_new_installation(waiting: &mut Vec<&Attack>) -> anyhow::Result<Option<(&'static str, String)>> {
    let sites = [site("shop-1", vec![camera("till-1")]), site("shop-2", vec![camera(STOLEN_CAMERA)])];
    try_play(&sites, &QUICK, |scene| {
        let mut stage = Stage::prepare(scene).context("prepare the installation")?;
        let witness = Witness::new(stage.scene, stage.held)?;
        while let Some(attack) = waiting.pop() {
            let before = witness.before(stage.scene)?;
            let done = (attack.run)(&mut stage).and_then(|()| witness.after(stage.scene, &before));
            match done {
                Ok(summary) => eprintln!("{}: harmless; {summary}", attack.name),
                Err(harm) => {
                    eprintln!("{}: {harm:#}", attack.name);
                    return Ok(Some((attack.name, format!("{harm:#}"))));
                }
            }
        }
        Ok(None)
    })
}

impl<'a> Stage<'a> {
    /// Both sites record; then the second one's machine is stolen.
    fn prepare(scene: &'a mut Scene) -> anyhow::Result<Self> {
        scene.start()?;
        let from = wire::clock::wall();
        for site in [HONEST, STOLEN] {
            scene.await_recorded(Side::Hub, site, from, FOOTAGE_S)?;
        }
        let until = UnixMicros(wire::clock::wall().0 + Duration::from_secs(3600).as_micros() as i64);
        scene.rig.stop_agent(STOLEN)?;
        let to = wire::clock::wall();
        let hold = json!({
            "from_us": from, "to_us": to, "until_us": until, "reason": "theft", "by": "tester",
        });
        scene.rig.hub()?.post("/sites/shop-2/holds", &hold).context("place a hold")?;
        let stolen = &scene.rig.sites[STOLEN];
        let archive = archive::Archive::open(&stolen.archive)?;
        let ledgers = archive.ledgers().into_iter().map(|(ledger, record)| record.summary(ledger)).collect();
        drop(archive);
        let thief = Thief::with_machine_of(stolen)?;
        Ok(Self { scene, thief, ledgers, held: (from, to) })
    }
}

impl Outcome {
    /// Whether every attack was harmless.
    pub fn passed(&self) -> bool {
        self.attacks > 0 && self.failed.is_empty()
    }

    pub fn json(&self) -> Value {
        let failed: Vec<_> =
            self.failed.iter().map(|(name, harm)| json!({ "attack": name, "harm": harm })).collect();
        json!({
            "attacks": self.attacks, "harmless": self.attacks - failed.len(), "failed": failed, "ok": self.passed(),
        })
    }
}
