//! Versions of nodes, sites and gateways in tables.

use api::status::VersionCount;

use super::human;
use super::table::{Cell, Tone, cell};

const OUTDATED: &str = " (OUTDATED)";

pub(super) fn marked(version: Option<&str>, outdated: bool) -> Cell {
    let version = version.unwrap_or("?");
    if outdated { cell(format!("{version}{OUTDATED}")).tone(Tone::Bad) } else { cell(version) }
}

/// Such as `0.6.1: 3 nodes, 190 sites; 0.6.0 (OUTDATED): 10 sites`.
pub(super) fn summary(counts: &[VersionCount]) -> String {
    let describe = |count: &VersionCount| {
        let machines = [(count.nodes, "node"), (count.sites, "site"), (count.gateways, "gateway")];
        let machines = machines.iter().filter(|(number, _)| *number > 0);
        let machines = Vec::from_iter(machines.map(|(number, noun)| human::count(*number, noun))).join(", ");
        let mark = if count.outdated { OUTDATED } else { "" };
        format!("{}{mark}: {machines}", count.version.as_deref().unwrap_or("not known"))
    };
    Vec::from_iter(counts.iter().map(describe)).join("; ")
}
