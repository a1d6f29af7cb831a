//! The keeper of a site is killed and its disks are wiped, again and again.

use std::time::Duration;

use anyhow::Context;
use serde_json::{Value, json};
use wire::clock::wall;

use super::run::Run;
use super::stage::{Layout, Stage};

const SITES: usize = 3;
/// A segment, and an interval of the uploads.
const CYCLE_S: f64 = 3.0;

pub(super) fn play(run: &mut Run) -> anyhow::Result<Value> {
    run.play(Layout { sites: SITES, ..Layout::THREE_NODES }, |stage, run| {
        stage.start()?;
        stage.await_acked()?;
        for turn in 0..run.times {
            // The load runs on, so that the kill hits another moment of the cycle each time.
            std::thread::sleep(Duration::from_secs_f64(crate::moment(&mut run.chance, CYCLE_S)));
            let keeper = stage.keeper(turn as usize % SITES)?;
            let took = lose(stage, keeper).with_context(|| format!("loss {} of {}", turn + 1, run.times))?;
            eprintln!(
                "{} is lost; its sites are received elsewhere after {took:.1?}",
                stage.hubs[keeper].name
            );
            run.tally.takeovers.push(took);
        }
        stage.finish().map(|()| json!({}))
    })
}

/// Kills, wipes and replaces a node. Returns how long it took until other nodes received all its sites.
pub(super) fn lose(stage: &mut Stage, node: usize) -> anyhow::Result<Duration> {
    let others = stage.others(node);
    let keepers = (0..stage.sites.len()).map(|site| stage.keeper_at(others[0], site));
    let keepers = keepers.collect::<anyhow::Result<Vec<_>>>()?;
    let killed = stage.hubs[node].kill()?;
    stage.delete_at_sites()?;
    stage.hubs[node].wipe()?;
    for site in (0..keepers.len()).filter(|site| keepers[*site] == node) {
        stage.await_received_elsewhere(site, node, killed)?;
    }
    let took = wall().since(killed);
    // The end of the scenario plays the older footage.
    others.into_iter().try_for_each(|other| stage.check_plays(other, killed - Duration::from_secs(60)))?;
    stage.replace_node(node)?;
    stage.await_well()?;
    stage.await_acked()?;
    Ok(took)
}
