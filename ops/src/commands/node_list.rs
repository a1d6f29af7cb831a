//! `holdfast node list`, and the nodes in `holdfast status`.

use api::status::{HubNode, HubNodeRole, NodeList, NodeReport, NodeRetention, NodeState};
use serde_json::json;

use super::common::CommonArgs;
use super::table::{Cell, Table, Tone, cell, number};
use super::time::Clock;
use super::{human, versions};

const NOT_KNOWN: &str = "?";

#[derive(clap::Args, Clone, Debug)]
#[command(after_help = "The exit status is 0 only if all nodes are up.")]
pub struct Args {
    #[command(flatten)]
    common: CommonArgs,
}

pub(super) fn run(args: &Args) -> anyhow::Result<bool> {
    let client = args.common.open()?;
    let response = client.get_typed::<NodeList>("list of nodes", "/nodes")?;
    let (nodes, clock) = (response.value.nodes, Clock::system().at(response.now));
    let ok = nodes.iter().all(|node| node.state == NodeState::Up);
    let tables = [states(&nodes, &clock), settings(&nodes)].map(|table| table.render(super::colours()));
    args.common.show(ok, &json!({ "nodes": nodes }), &tables.join("\n"))
}

pub(super) fn states(nodes: &[HubNode], clock: &Clock) -> Table {
    let mut table = Table::with_heading(&[
        "NODE", "STATE", ">FOR", "VERSION", "ROLE", ">SITES", ">STORED", ">FREE", ">FULL IN",
    ]);
    for node in nodes {
        let state = match node.state {
            NodeState::Up => "up",
            NodeState::Down => "DOWN",
            NodeState::Unknown => "NO REPORT",
        };
        table.row([
            cell(&node.name),
            cell(state).tone(Tone::of(node.state == NodeState::Up)),
            number(
                node.since_us.map_or(NOT_KNOWN.to_owned(), |since| human::duration(clock.now.since(since))),
            ),
            versions::marked(node.version(), node.outdated),
            cell(role(node)),
            number(node.sites_kept),
            number(of_vault(node, |report| human::bytes(report.vault.archive.bytes))),
            number(of_vault(node, |report| {
                human::bytes(report.vault.archive.disks.iter().filter_map(|disk| disk.free_bytes).sum())
            })),
            number(of_vault(node, |report| {
                let days = report.vault.archive.storage.and_then(|storage| storage.days_left);
                days.map_or("–".to_owned(), |days| format!("{days:.1} days"))
            })),
        ]);
    }
    table
}

fn settings(nodes: &[HubNode]) -> Table {
    let headings = ["NODE", ">ID", "ADDRESS", ">DISKS", "KEEPS", "ISSUER", "STANDBY ROOM TAKEN"];
    let mut table = Table::with_heading(&headings);
    for node in nodes {
        let report = node.report.as_ref();
        let issuer = report.and_then(|report| report.has_issuer);
        table.row([
            cell(&node.name),
            number(node.id),
            cell(&node.address),
            number(of_vault(node, |report| {
                let disks = &report.vault.archive.disks;
                format!("{} of {}", disks.iter().filter(|disk| disk.in_use).count(), disks.len())
            })),
            cell(of_vault(node, |report| retention(&report.retention))),
            cell(issuer.map_or(NOT_KNOWN, |has| if has { "yes" } else { "no" })),
            standby(node),
        ]);
    }
    table
}

fn of_vault(node: &HubNode, describe: impl Fn(&NodeReport) -> String) -> String {
    match node.role {
        HubNodeRole::Witness => "–".to_owned(),
        HubNodeRole::Full => node.report.as_ref().map_or(NOT_KNOWN.to_owned(), describe),
    }
}

fn role(node: &HubNode) -> String {
    let kind = if node.role == HubNodeRole::Witness { "witness" } else { "full" };
    let draining = match node.report.as_ref().and_then(|report| report.drain.as_ref()) {
        Some(drain) if drain.done => "drained".to_owned(),
        Some(drain) => format!("draining: {} left", human::bytes(drain.bytes_left)),
        None => "draining".to_owned(),
    };
    let marks = [(true, kind), (node.leader, "leader"), (!node.voter, "no vote"), (node.draining, &draining)];
    marks.iter().filter(|(is, _)| *is).map(|(_, word)| *word).collect::<Vec<_>>().join(", ")
}

fn retention(retention: &NodeRetention) -> String {
    let age = retention.keep_days_max.map(|days| format!("{days} days"));
    let size = retention.keep_bytes_max.map(|bytes| format!("{} a camera", human::bytes(bytes)));
    let limits: Vec<_> = age.into_iter().chain(size).collect();
    if limits.is_empty() { "everything".to_owned() } else { limits.join(", ") }
}

fn standby(node: &HubNode) -> Cell {
    let Some(room) = &node.standby else { return cell("–") };
    let streams = room.reserved.streams.saturating_add(room.at_work.streams);
    let rates = [room.reserved.rate_bps.saturating_add(room.at_work.rate_bps), room.capacity.rate_bps];
    let [taken, capacity] = rates.map(|bps| bps as f64 / 1e6);
    let recording = match room.at_work.streams {
        0 => String::new(),
        streams => format!("; {streams} recording now"),
    };
    cell(format!(
        "{streams} of {} streams, {taken:.0} of {capacity:.0} Mbit/s{recording}",
        room.capacity.streams
    ))
}

#[cfg(test)]
mod tests {
    use api::status::{Disk, HostCapacity, StandbyLoad, Storage};
    use wire::UnixMicros;

    use super::*;

    #[test]
    fn streams_that_are_being_recorded_take_room() {
        let load = |streams: u32| StandbyLoad { streams, rate_bps: u64::from(streams) * 4_000_000 };
        let (capacity, reserved, at_work) = (load(128), load(2), load(3));
        let room = HostCapacity {
            capacity,
            reserved,
            at_work,
            domain: String::new(),
            draining: false,
            sites_at_once: None,
        };
        let table = settings(&[HubNode { standby: Some(room), ..HubNode::default() }]).render(false);
        assert!(table.ends_with("5 of 128 streams, 20 of 512 Mbit/s; 3 recording now\n"), "{table}");
    }

    #[test]
    fn the_guide_shows_the_table_with_nothing_known_of_a_node_that_is_down() {
        let now = UnixMicros(1_700_000_000_000_000);
        let node = |name: &str, state, seconds| {
            let since_us = Some(now - std::time::Duration::from_secs(seconds));
            HubNode { name: name.to_owned(), state, since_us, voter: true, ..HubNode::default() }
        };
        let mut report = NodeReport { version: "0.6.0".to_owned(), ..NodeReport::default() };
        let witness = Some(report.clone());
        let vault = &mut report.vault.archive;
        vault.bytes = 4_100_000_000_000;
        vault.disks = vec![Disk { free_bytes: Some(1_300_000_000_000), ..Disk::default() }; 2];
        vault.storage = Some(Storage { days_left: Some(31.5), ..Storage::default() });
        let nodes = [
            HubNode { sites_kept: 8, ..node("hub-1", NodeState::Down, 42) },
            HubNode {
                sites_kept: 7,
                leader: true,
                report: Some(report),
                ..node("hub-2", NodeState::Up, 273_600)
            },
            HubNode { role: HubNodeRole::Witness, report: witness, ..node("hub-3", NodeState::Up, 273_600) },
        ];
        let table = states(&nodes, &Clock::utc(now)).render(false);
        assert!(include_str!("../../../docs/guide/status.md").contains(&table), "\n{table}");
    }
}
