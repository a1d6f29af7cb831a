//! Counts the head starts that the nodes have dropped.

use anyhow::{Context, ensure};
use testbed::rig::{Daemon, eventually};

use super::fleet::{Fleet, PATIENCE};

const METRIC: &str = "holdfast_false_starts_total";
const LOGGED: &str = "standby has dropped the frames in its memory";

/// Those of all running nodes together.
pub(super) fn total(fleet: &Fleet<'_>) -> anyhow::Result<usize> {
    Ok(fleet.logged(LOGGED)?.into_iter().sum())
}

/// In the order of the fleet's sites. No metric names the site, so this reads the nodes' logs, and checks them against the metric.
pub(super) fn of_each_site(fleet: &Fleet<'_>) -> anyhow::Result<Vec<usize>> {
    let counted = fleet.nodes().map(of_node).sum::<anyhow::Result<usize>>()?;
    let counts = fleet.logged(LOGGED)?;
    let logged: usize = counts.iter().sum();
    ensure!(logged >= counted, "the nodes have counted {counted} false starts, but their logs name {logged}");
    Ok(counts)
}

fn of_node(node: &Daemon) -> anyhow::Result<usize> {
    let metrics = eventually("a busy node answers", PATIENCE, || node.metrics())?;
    let value = metrics.lines().find_map(|line| line.strip_prefix(METRIC)?.trim().parse().ok());
    value.with_context(|| format!("{} has no {METRIC}", node.name))
}
