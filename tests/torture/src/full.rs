//! Fills and removes the disks of site and hub during recording, then restores them.
//!
//! Recording must continue or report why it can't, no acked footage may be lost, and recovery must need no operator. A
//! daemon exits when its failed disk works again; this test restarts it, as a supervisor would.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::account::open;
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, Side, try_play};
use ops::client::Client;
use serde_json::{Value, json};
use testbed::rig::wait_until;
use wire::UnixMicros;

use crate::acks::{AckVerification, Acked};
use crate::disk::Disk;
use crate::{Victim, sites};

const BYTES: u64 = 4 << 30;
/// Ample free space for a daemon.
const FREE: u64 = 2 << 30;
/// Timeout for a daemon to notice that its disk has recovered, and exit.
const EXIT_TIMEOUT: Duration = Duration::from_secs(60);

/// A disk fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    /// The disk is temporarily full.
    Filled,
    /// Every request fails temporarily.
    Pulled,
}

#[derive(Debug)]
pub struct Outcome {
    steps: u32,
    fate: AckVerification,
    recorded_s: f64,
    unexplained_s: f64,
}

/// Does each step to each side, `rounds` times.
pub fn run(rounds: u32) -> anyhow::Result<Outcome> {
    try_play(&sites(), &QUICK, |scene| {
        let site = Disk::mount(&scene.rig.sites[0].archive, BYTES)?;
        let hub = Disk::mount(&scene.rig.vault, BYTES)?;
        scene.start()?;
        let (began, mut acked, mut steps) = (wire::clock::wall(), Acked::default(), 0);
        for _ in 0..rounds {
            for (victim, disk) in [(Victim::Agent, &site), (Victim::Hub, &hub)] {
                for step in [Step::Filled, Step::Pulled] {
                    eprintln!("{victim:?}: {step:?}");
                    inject(scene, victim, disk, step, &mut acked)
                        .with_context(|| format!("{victim:?}, {step:?}"))?;
                    steps += 1;
                }
            }
        }
        conclude(scene, began, &mut acked, steps)
    })
}

fn inject(
    scene: &mut Scene,
    victim: Victim,
    disk: &Disk,
    step: Step,
    acked: &mut Acked,
) -> anyhow::Result<()> {
    let from = wire::clock::wall();
    scene.await_recorded(Side::Hub, 0, from, 4.0)?;
    acked.note(scene)?;
    // Create the client first, because its token is stored on the disk.
    let client = scene.client(victim.side(), 0)?;
    match step {
        Step::Filled => disk.set_free(0),
        Step::Pulled => disk.fail_all_requests(),
    }
    let injected_at = wire::clock::wall();
    // Also consume any space that the daemon frees.
    let keep_full = || {
        if step == Step::Filled {
            disk.set_free(0)
        }
    };
    await_disk_alarm(&client, victim, keep_full)?;
    // A full disk is not a failed disk: no restart is needed, and sites stay connected to a full hub.
    if step == Step::Filled {
        ensure!(!stopped(victim, &client.get("/status")?), "{victim:?} stopped for a full disk");
    }
    // A site must keep recording without its hub.
    if victim == Victim::Hub {
        scene.await_recorded(Side::Site, 0, injected_at, 3.0)?;
    }
    if step == Step::Filled {
        ensure!(scene.uplink(0)?["connected"] == true, "the site lost its hub");
    }
    match step {
        Step::Filled => disk.set_free(FREE),
        Step::Pulled => disk.clear_fault(),
    }
    if victim.await_end(scene, exit_timeout(&client, victim)) {
        victim.start(scene)?;
    }
    let well = wire::clock::wall();
    scene.await_recording(0)?;
    scene.await_recorded(Side::Hub, 0, well, 3.0)
}

/// How long to wait for the daemon to exit. Only one whose archive has stopped will do so.
fn exit_timeout(client: &Client, victim: Victim) -> Duration {
    let stopped = match client.get("/status") {
        Ok(status) => stopped(victim, &status),
        Err(_) => true, // already exiting
    };
    if stopped { EXIT_TIMEOUT } else { Duration::ZERO }
}

/// Waits until the victim reports a full or failed disk.
fn await_disk_alarm(client: &Client, victim: Victim, keep_full: impl Fn()) -> anyhow::Result<()> {
    let reported = || {
        keep_full();
        let status = client.get("/status")?;
        let stuck =
            status["archive"]["retention"]["stuck"] == true || status["vault"]["retention"]["stuck"] == true;
        let streams = status["streams"].as_object().cloned().unwrap_or_default();
        let full = streams
            .values()
            .any(|stream| stream["detail"].as_str().is_some_and(|text| text.contains("full")));
        Ok(stopped(victim, &status) || stuck || full)
    };
    wait_until("the daemon reports a full or failed disk", PATIENCE, reported).map(drop)
}

fn stopped(victim: Victim, status: &Value) -> bool {
    let part = match victim {
        Victim::Agent => "archive",
        Victim::Hub => "vault",
    };
    !status[part]["stopped"].is_null()
}

fn conclude(scene: &mut Scene, began: UnixMicros, acked: &mut Acked, steps: u32) -> anyhow::Result<Outcome> {
    let until = wire::clock::wall();
    scene.await_acked(0, (began, until))?;
    acked.note(scene)?;
    let (mut recorded_s, mut unexplained_s) = (0.0, 0.0);
    for camera in scene.rig.sites[0].cameras.clone() {
        let coverage = scene.coverage(Side::Hub, 0, &camera.id, (began, until))?;
        recorded_s += coverage["recorded_s"].as_f64().context("recorded_s is missing")?;
        unexplained_s += coverage["unexplained_s"].as_f64().context("unexplained_s is missing")?;
    }
    scene.rig.stop()?;
    let vault = open(&scene.rig.vault)?;
    ensure!(!vault.ledgers().is_empty(), "the vault is empty");
    drop(vault);
    Ok(Outcome { steps, fate: acked.verify(scene)?, recorded_s, unexplained_s })
}

impl Outcome {
    /// Whether the test passed.
    pub fn passed(&self) -> bool {
        let AckVerification { acked, lost, altered } = self.fate;
        acked > 0 && lost == 0 && altered == 0 && self.recorded_s > 0.0 && self.unexplained_s < 0.001
    }

    pub fn json(&self) -> Value {
        json!({
            "steps": self.steps, "acked": self.fate.acked, "lost": self.fate.lost, "altered": self.fate.altered,
            "recorded_s": self.recorded_s, "unexplained_s": self.unexplained_s, "ok": self.passed(),
        })
    }
}
