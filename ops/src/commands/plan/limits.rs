//! The part of `holdfast plan` about the hub's other limits.

use api::status::{HubStatus, LimitUse};
use serde::Serialize;
use wire::limits::SITES_OF_NODE;

use crate::client::clean;
use crate::commands::table::{Table, Tone, cell, number};

#[derive(Serialize)]
pub(super) struct PlannedLimit {
    /// Null for a limit of the whole hub.
    node: Option<String>,
    #[serde(flatten)]
    limit: LimitUse,
}

/// The limits that are counted. With an object store, the sites of `lose` lost nodes have to find room at the others.
pub(super) fn of_hub(hub: &HubStatus, lose: usize) -> Vec<PlannedLimit> {
    let mut all: Vec<_> =
        hub.limits.iter().map(|limit| PlannedLimit { node: None, limit: limit.clone() }).collect();
    let mut places = Vec::new();
    for (node, report) in hub.nodes.iter().filter_map(|node| Some((node, node.report.as_ref()?))) {
        for limit in &report.limits {
            places.extend(limit.max.filter(|_| limit.name == SITES_OF_NODE.name && node.standby.is_some()));
            all.push(PlannedLimit { node: Some(node.name.clone()), limit: limit.clone() });
        }
    }
    if hub.store.as_ref().is_some_and(|store| store.state.is_in_use()) && (1..places.len()).contains(&lose) {
        places.sort_unstable();
        let left = places[..places.len() - lose].iter().sum();
        let what = format!("sites that the other nodes can keep if {lose} fail");
        let limit = LimitUse { what, ..LimitUse::counted(&SITES_OF_NODE, hub.recording.len(), left) };
        all.push(PlannedLimit { node: None, limit });
    }
    all.retain(|one| one.limit.site.is_none() && one.limit.max.is_some());
    all
}

pub(super) fn describe(limits: &[PlannedLimit], colours: bool) -> String {
    let mut table = Table::with_heading(&["LIMIT ON", "NODE", ">USED", ">AT MOST", ""]);
    for PlannedLimit { node, limit } in limits {
        let figures = [limit.used, limit.max].map(|figure| number(figure.unwrap_or_default()));
        let names = [clean(&limit.what), clean(node.as_deref().unwrap_or_default())].map(|name| cell(&name));
        let verdict = match limit.is_reached {
            true => "reached",
            false if limit.is_nearly_reached() => "nearly reached",
            false => "",
        };
        let verdict = cell(verdict).tone(Tone::Bad);
        table.row(names.into_iter().chain(figures).chain([verdict]));
    }
    table.render(colours)
}
