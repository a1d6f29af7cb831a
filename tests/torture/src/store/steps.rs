//! A node is killed at each step of uploading, following and evicting. It starts again, or is lost with its disks.

use anyhow::Context;
use holdfast_tests::scene::PATIENCE;
use serde_json::{Value, json};
use wire::UnixMicros;

use super::lost_node;
use super::run::Run;
use super::stage::{Layout, NO_CACHE, Stage};

/// After a pack's upload, after the index object's, and before the acknowledgement.
const UPLOAD_STEPS: [&str; 3] = ["store/packed", "store/indexed", "store/applied"];
const OTHER_STEPS: [&str; 2] = ["store/followed", "store/evicted"];

pub(super) fn play(run: &mut Run) -> anyhow::Result<Value> {
    run.play(Layout { store: Some(NO_CACHE), ..Layout::THREE_NODES }, |stage, run| {
        stage.start()?;
        stage.await_acked()?;
        let mut kills = 0;
        for step in UPLOAD_STEPS.into_iter().chain(OTHER_STEPS) {
            restart_at(stage, step).with_context(|| format!("killed at {step}"))?;
            kills += 1;
        }
        for step in UPLOAD_STEPS.into_iter().filter(|_| run.is_thorough()) {
            let node = freeze_at(stage, step)?;
            lost_node::lose(stage, node).with_context(|| format!("killed and wiped at {step}"))?;
            kills += 1;
        }
        stage.finish().map(|()| json!({ "kills": kills }))
    })
}

fn freeze_at(stage: &Stage, step: &str) -> anyhow::Result<usize> {
    stage.pauses.arm(step)?;
    let node = stage.pauses.await_frozen(step, &stage.hubs, PATIENCE)?;
    eprintln!("{} is killed at {step}", stage.hubs[node].name);
    Ok(node)
}

fn restart_at(stage: &mut Stage, step: &str) -> anyhow::Result<()> {
    let node = freeze_at(stage, step)?;
    stage.hubs[node].kill()?;
    stage.delete_at_sites()?;
    stage.start_node(node)?;
    stage.await_well()?;
    stage.await_acked()?;
    stage.delete_at_sites()?;
    stage.check_plays(node, UnixMicros(0))
}
