//! Kills daemons under load, at random times and at every failpoint.

use std::time::Duration;

use holdfast_tests::account::stop_and_verify;
use holdfast_tests::scene::{QUICK, Scene, Side, try_play};
use serde_json::{Value, json};
use service::failpoint::{HUB_STEPS, SITE_STEPS, VARIABLE};

use crate::acks::{AckVerification, Acked};
use crate::wear::{self, WearOutcome};
use crate::{Victim, chance, moment, p99_ms, sites};

/// How long to wait for a failpoint before killing the daemon anyway.
const STEP: Duration = Duration::from_secs(8);

/// How a daemon dies.
#[derive(Clone, Copy, Debug)]
enum Death {
    /// At a random time.
    AnyMoment,
    /// On the n-th hit of this failpoint.
    At(&'static str, u32),
}

#[derive(Debug)]
pub struct Outcome {
    kills: u32,
    /// Kills that happened at the intended failpoint.
    at_steps: u32,
    fate: AckVerification,
    starts: Vec<Duration>,
    /// Results of the kills during deletion, repair and salvage.
    worn: WearOutcome,
}

/// Kills each daemon `times` times, half of them at failpoints. Then runs `times` more kills during deletion, repair
/// and salvage.
pub fn run(times: u32, seed: u64) -> anyhow::Result<Outcome> {
    let outcome = under_load(times, seed)?;
    Ok(Outcome { worn: wear::run(times, seed)?, ..outcome })
}

fn under_load(times: u32, seed: u64) -> anyhow::Result<Outcome> {
    let mut chance = chance(seed);
    try_play(&sites(), &QUICK, |scene| {
        scene.start()?;
        let (mut acked, mut starts, mut at_steps) = (Acked::default(), Vec::new(), 0);
        for turn in 0..2 * times {
            let victim = Victim::of(turn);
            let death = Death::of(victim, turn / 2);
            at_steps += u32::from(die(scene, victim, death, moment(&mut chance, 2.5), &mut acked)?);
            starts.push(victim.start(scene)?);
            scene.await_recording(0)?;
            eprintln!("{}/{}: {victim:?} {death:?}", turn + 1, 2 * times);
        }
        let last = wire::clock::wall();
        scene.await_recorded(Side::Hub, 0, last, 3.0)?;
        acked.note(scene)?;
        let accounts = stop_and_verify(scene)?;
        anyhow::ensure!(accounts.iter().all(|account| account.site.sent > 0), "nothing was recorded");
        Ok(Outcome {
            kills: 2 * times,
            at_steps,
            fate: acked.verify(scene)?,
            starts,
            worn: WearOutcome::default(),
        })
    })
}

impl Death {
    fn of(victim: Victim, turn: u32) -> Self {
        let steps: &[&'static str] = match victim {
            Victim::Agent => &SITE_STEPS,
            Victim::Hub => &HUB_STEPS,
        };
        let round = turn / 2;
        if turn.is_multiple_of(2) {
            return Self::AnyMoment;
        }
        Self::At(steps[round as usize % steps.len()], 1 + round / steps.len() as u32 % 3)
    }
}

/// Kills the victim. Returns whether it died at the intended failpoint.
fn die(
    scene: &mut Scene,
    victim: Victim,
    death: Death,
    seconds: f64,
    acked: &mut Acked,
) -> anyhow::Result<bool> {
    let from = wire::clock::wall();
    scene.await_recorded(Side::Site, 0, from, seconds)?;
    acked.note(scene)?;
    let Death::At(step, times) = death else {
        victim.kill(scene)?;
        return Ok(false);
    };
    // Failpoints are set at startup, and some are only reached then.
    victim.kill(scene)?;
    scene.rig.environment = vec![format!("{VARIABLE}={step}:{times}")];
    let started = victim.start(scene);
    scene.rig.environment.clear();
    let died = started.is_err() || victim.await_end(scene, STEP);
    if !died {
        victim.kill(scene)?;
    }
    Ok(died)
}

impl Outcome {
    /// Whether the test passed.
    pub fn passed(&self) -> bool {
        [self.fate, self.worn.fate].iter().all(|fate| fate.acked > 0 && fate.lost == 0 && fate.altered == 0)
    }

    pub fn json(&self) -> Value {
        json!({
            "kills": self.kills, "at_steps": self.at_steps,
            "acked": self.fate.acked, "lost": self.fate.lost, "altered": self.fate.altered,
            "worn": {
                "kills": self.worn.kills, "at_steps": self.worn.at_steps,
                "acked": self.worn.fate.acked, "lost": self.worn.fate.lost, "altered": self.worn.fate.altered,
                "expired": self.worn.expired, "salvaged": self.worn.salvaged, "rotted": self.worn.rotted,
            },
            "recover_ms_p99": p99_ms(self.starts.clone()), "ok": self.passed(),
        })
    }
}
