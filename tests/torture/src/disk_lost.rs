//! Permanent disk loss. Site and hub each have two disks; the second is removed and an operator writes it off.
//!
//! Its contents must be restored from the other side or reported as lost with the disk. No acked footage may be lost,
//! and the disk must be rejected if it reappears.

use std::path::Path;

use anyhow::{Context, ensure};
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, Side, camera, number, site, try_play};
use serde_json::{Value, json};
use testbed::rig::wait_until;

use crate::Victim;
use crate::acks::{AckVerification, Acked};
use crate::disk::Disk;
use crate::disks::{BYTES, add_disk, ensure_gaps_explained, second_disk_status};

#[derive(Debug, Default)]
pub struct Outcome {
    /// Segments that were on the disks.
    lost_with: u64,
    /// Segments from the hub's disk that were not received again.
    wanted_at_hub: u64,
    refused: u32,
    fate: AckVerification,
}

/// Loses each side's second disk.
pub fn run() -> anyhow::Result<Outcome> {
    let cameras = (1..=2).map(|n| camera(&format!("till-{n}"))).collect();
    try_play(&[site("shop-1", cameras)], &QUICK, |scene| {
        let place = |name| scene.rig.dir().join("disks").join(name);
        let (at_site, at_hub) = (Disk::mount(&place("site"), BYTES)?, Disk::mount(&place("hub"), BYTES)?);
        add_disk(&scene.rig.sites[0].config, "archive", at_site.at())?;
        add_disk(scene.rig.hub_config(), "vault", at_hub.at())?;
        scene.start()?;
        let began = wire::clock::wall();
        let (mut acked, mut outcome) = (Acked::default(), Outcome::default());
        for (victim, disk) in [(Victim::Hub, &at_hub), (Victim::Agent, &at_site)] {
            scene.await_recorded(Side::Hub, 0, wire::clock::wall(), 8.0)?;
            scene.await_acked(0, (began, wire::clock::wall()))?;
            acked.note(scene)?;
            lose(scene, victim, disk, &mut outcome).with_context(|| format!("{victim:?}"))?;
        }
        let until = wire::clock::wall();
        scene.await_acked(0, (began, until))?;
        for victim in [Victim::Hub, Victim::Agent] {
            ensure_gaps_explained(scene, victim, (began, until))?;
        }
        outcome.wanted_at_hub = number(&second_disk_status(scene, Victim::Hub)?["away"])?;
        scene.rig.stop()?;
        outcome.fate = acked.verify(scene)?;
        Ok(outcome)
    })
}

fn lose(scene: &Scene, victim: Victim, disk: &Disk, outcome: &mut Outcome) -> anyhow::Result<()> {
    disk.fail_all_requests();
    let away = || Ok(second_disk_status(scene, victim)?["away"].as_u64().is_some_and(|away| away > 0));
    wait_until("the disk's segments are reported unavailable", PATIENCE, away)?;
    let response = write_off(scene, victim, disk.at())?;
    ensure!(response["ok"] == true, "{response:#}");
    outcome.lost_with += number(&response["segments"])?;
    if victim == Victim::Hub {
        let again = || Ok(second_disk_status(scene, victim)?["away"] == 0);
        wait_until("the site has sent all of it again", PATIENCE, again)?;
    }
    disk.clear_fault();
    let mut detail = Value::Null;
    let refused = || {
        let second = second_disk_status(scene, victim)?;
        detail = second["detail"].clone();
        let named = detail.as_str().is_some_and(|why| why.contains("written off"));
        Ok(named && second["given_up"] == true && second["in_use"] == false)
    };
    wait_until("the disk is rejected as written off", PATIENCE, refused)
        .with_context(|| detail.to_string())?;
    outcome.refused += 1;
    Ok(())
}

fn write_off(scene: &Scene, victim: Victim, dir: &Path) -> anyhow::Result<Value> {
    let dir = dir.to_str().context("the path is not UTF-8")?;
    scene.holdfast(victim.side(), 0, &["disk", "lost", dir, "--yes"])
}

impl Outcome {
    /// Whether the test passed.
    pub fn passed(&self) -> bool {
        let AckVerification { acked, lost, altered } = self.fate;
        let kept = acked > 0 && lost == 0 && altered == 0;
        kept && self.lost_with > 0 && self.wanted_at_hub == 0 && self.refused == 2
    }

    pub fn json(&self) -> Value {
        json!({
            "lost_with": self.lost_with, "wanted_at_hub": self.wanted_at_hub, "refused": self.refused,
            "acked": self.fate.acked, "lost": self.fate.lost, "altered": self.fate.altered, "ok": self.passed(),
        })
    }
}
