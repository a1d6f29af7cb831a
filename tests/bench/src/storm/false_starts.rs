//! Counts the head starts that the nodes have dropped.

use anyhow::{Context, ensure};
use testbed::rig::Daemon;

use super::fleet::Fleet;

const METRIC: &str = "holdfast_false_starts_total";
const LOGGED: &str = "standby has dropped the frames in its memory";

/// Those of all running nodes together.
pub(super) fn total(fleet: &Fleet<'_>) -> anyhow::Result<usize> {
    fleet.nodes().map(of_node).sum()
}

/// In the order in which the sites have joined. No metric names the site, so this reads the nodes' logs.
pub(super) fn of_each_site(fleet: &Fleet<'_>) -> anyhow::Result<Vec<usize>> {
    let counted = total(fleet)?;
    let mut lines = Vec::new();
    for node in fleet.nodes() {
        let log = std::fs::read_to_string(&node.log).context("read a node's log")?;
        lines.extend(log.lines().filter(|line| line.contains(LOGGED)).map(str::to_owned));
    }
    let of_site = |site: &str| lines.iter().filter(|line| line.contains(site)).count();
    let counts = Vec::from_iter(fleet.site_names().map(of_site));
    let logged: usize = counts.iter().sum();
    ensure!(logged >= counted, "the nodes have counted {counted} false starts, but their logs name {logged}");
    Ok(counts)
}

fn of_node(node: &Daemon) -> anyhow::Result<usize> {
    let metrics = node.metrics()?;
    let value = metrics.lines().find_map(|line| line.strip_prefix(METRIC)?.trim().parse().ok());
    value.with_context(|| format!("{} has no {METRIC}", node.name))
}
