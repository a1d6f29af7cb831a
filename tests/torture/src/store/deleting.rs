//! Old footage expires all the time. At each step of deleting, the keeper is frozen and a hold is placed on all that is left.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::scene::{PATIENCE, number};
use serde_json::{Value, json};
use testbed::rig::{Daemon, eventually, wait_until};
use wire::UnixMicros;
use wire::clock::wall;

use super::acked::list;
use super::run::Run;
use super::stage::{CAMERA, Layout, Stage, report_of};

const STEPS: [&str; 4] = ["expire/planned", "expire/approved", "expire/published", "expire/pack-deleted"];
/// 17 s: longer than a move takes, so that something is left to hold.
const KEEP_DAYS: f64 = 0.0002;
/// Two segments: by then the oldest footage under a hold would have been deleted without it.
const OVERDUE: Duration = Duration::from_secs(4);
/// For a node that is cut off to finish or give up. It has no way to say that it never will.
const ALONE_MAX: Duration = Duration::from_secs(8);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    /// It goes on as soon as the hold is placed, usually still as the keeper.
    Paused,
    /// It goes on after its site has moved, and reaches nothing but the store.
    CutOff,
}

pub(super) fn play(run: &mut Run) -> anyhow::Result<Value> {
    run.play(
        Layout { store: Some("cache_mb = 0\nexpire_every_s = 1"), ..Layout::THREE_NODES },
        |stage, run| {
            stage.start()?;
            stage.await_acked()?;
            let first_packs = stage.store.objects("packs/")?;
            let rules = [json!({ "site": stage.sites[0].name, "days": KEEP_DAYS })];
            stage.hubs[0]
                .post("/retention", &json!({ "rules": rules, "accept_deletion": true, "by": "tester" }))?;
            let (mut holds, mut held_segments) = (0, 0);
            for (index, step) in STEPS.into_iter().enumerate() {
                let faults = [Fault::Paused, Fault::CutOff];
                for fault in if run.is_thorough() { &faults[..] } else { &faults[index % 2..][..1] } {
                    held_segments +=
                        hold_at(stage, step, *fault).with_context(|| format!("{fault:?} at {step}"))?;
                    holds += 1;
                }
            }
            eventually("the first packs are deleted", PATIENCE, || {
                let left: Vec<_> = stage
                    .store
                    .objects("packs/")?
                    .into_iter()
                    .filter(|pack| first_packs.contains(pack))
                    .collect();
                ensure!(left.is_empty(), "{left:?} are left");
                Ok(())
            })?;
            stage.check_secrecy().map(|()| json!({ "holds": holds, "held_segments": held_segments }))
        },
    )
}

/// Returns the number of segments that the hold has kept.
fn hold_at(stage: &mut Stage, step: &str, fault: Fault) -> anyhow::Result<usize> {
    stage.pauses.arm(step)?;
    let frozen = stage.pauses.await_frozen(step, &stage.hubs, PATIENCE)?;
    eprintln!("{} is {fault:?} at {step}", stage.hubs[frozen].name);
    let (other, at) = (stage.others(frozen)[0], wall());
    if fault == Fault::CutOff {
        stage.cut_off(frozen)?;
    }
    stage.delete_at_sites()?;
    let (node, path) = (&stage.hubs[other], format!("/sites/{}/holds", stage.sites[0].name));
    let until = at + Duration::from_secs(3600);
    let hold = json!({ "from_us": stage.acked.began(), "to_us": at, "until_us": until, "reason": "a theft", "by": "tester" });
    let placed = eventually("a hold is placed", PATIENCE, || node.post(&path, &hold))?;
    if fault == Fault::CutOff {
        stage.await_received_elsewhere(0, frozen, at)?;
        await_confirmed(node, &path)?;
    }
    let thawed = wall();
    stage.hubs[frozen].thaw()?;
    if fault == Fault::CutOff {
        let has_ended = || Ok(has_tried_since(&stage.hubs[frozen], thawed));
        let _ = wait_until("it has finished or given up", ALONE_MAX, has_ended);
        stage.heal()?;
    }
    let holds = await_confirmed(node, &path)?;
    await_expiry(node, wall() + OVERDUE)?;
    stage.await_well()?;
    stage.await_acked()?;
    stage.delete_at_sites()?;

    let late = &placed["certain_from_us"];
    let certain_from = late[CAMERA].as_i64().or(late["*"].as_i64()).unwrap_or(0);
    let certain = UnixMicros(certain_from + 1)..at;
    let kept =
        stage.check_period(other, certain.clone()).with_context(|| format!("the hub answered {placed}"))?;
    stage.check_period(frozen, certain).with_context(|| format!("the hub answered {placed}"))?;
    // More than one if an answer was lost.
    for hold in holds {
        stage.hubs[other].post(&format!("{path}/{hold}/release"), &json!({ "by": "tester" }))?;
    }
    Ok(kept)
}

/// Returns the numbers of the site's holds.
fn await_confirmed(node: &Daemon, path: &str) -> anyhow::Result<Vec<u64>> {
    eventually("the hold is confirmed", PATIENCE, || {
        let answer = node.get(path)?;
        let holds = list(&answer["holds"]);
        ensure!(!holds.is_empty() && holds.iter().all(|hold| hold["state"] == "confirmed"), "{answer}");
        holds.iter().map(|hold| number(&hold["hold"])).collect()
    })
}

fn has_tried_since(node: &Daemon, time: UnixMicros) -> bool {
    let status = node.store_status().unwrap_or_default();
    let expiry = &report_of(&status, node)["expiry"];
    expiry["done_us"].as_i64().max(expiry["failure"]["since_us"].as_i64()) > Some(time.0)
}

/// Waits until every node has looked for footage to delete after `time`.
fn await_expiry(node: &Daemon, time: UnixMicros) -> anyhow::Result<()> {
    eventually("deleting has gone on", PATIENCE, || {
        let status = node.store_status()?;
        let is_done = |node: &Value| node["report"]["expiry"]["done_us"].as_i64() > Some(time.0);
        ensure!(list(&status["nodes"]).iter().all(is_done), "{status}");
        Ok(())
    })
}
