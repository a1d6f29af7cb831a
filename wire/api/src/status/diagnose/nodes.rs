//! Problems of a hub's nodes. They follow from `HubStatus::nodes`, which is the same at every node.

use std::collections::BTreeMap;

use wire::UnixMicros;
use wire::time::ClockOffset;

use super::daemon;
use crate::status::hub::HubStatus;
use crate::status::human;
use crate::status::limits::LimitUse;
use crate::status::nodes::{HubNode, NodeReport, NodeState, failures_tolerated};
use crate::status::problem::{Problem, ProblemKind as Kind};

pub(super) fn all(hub: &HubStatus, now: UnixMicros) -> Vec<Problem> {
    let mut problems = Vec::from_iter(hub.nodes.iter().filter_map(|node| silence(node, &hub.nodes)));
    problems.extend(majority(hub));
    problems.extend(hub.nodes.iter().filter_map(overload));
    if hub.nodes.len() < 2 {
        problems.extend(hub.control_log.trouble.as_ref().map(|why| outside(&hub.name, "", why)));
        problems.extend(hub.vault.iter().flat_map(|vault| daemon::vault(vault, now)));
        problems.extend(hub.unprotected.keys().map(|site| unprotected(site)));
        problems.extend(hub.certificates.iter().filter_map(daemon::certificate));
        problems.extend(hub.workers.iter().filter_map(daemon::worker));
        let limits = hub.nodes.iter().flat_map(|node| &node.report).flat_map(|report| &report.limits);
        problems.extend(limits.filter_map(LimitUse::problem));
        return problems;
    }
    problems.extend(wrong_clocks(&hub.nodes));
    for (node, report) in hub.nodes.iter().filter_map(|node| Some((&node.name, node.report.as_ref()?))) {
        problems.extend(report.trouble.as_ref().map(|why| outside(node, node, why).of_node(node)));
        problems.extend(reported(report, now).into_iter().map(|problem| problem.at_node(node)));
        for ending in report.ending_certificates.iter().filter_map(daemon::certificate) {
            // Every node reports the authority's.
            if !problems.iter().any(|known| known.id == ending.id) {
                problems.push(ending);
            }
        }
    }
    problems
}

/// Two nodes without a third can each name the other.
fn wrong_clocks(nodes: &[HubNode]) -> Vec<Problem> {
    let mut wrong = BTreeMap::<&str, (f64, Vec<&str>)>::new();
    for (node, report) in nodes.iter().filter_map(|node| Some((&node.name, node.report.as_ref()?))) {
        for (name, seconds) in &report.wrong_clocks_s {
            wrong.entry(name).or_insert((*seconds, Vec::new())).1.push(node);
        }
    }
    let problem = |(name, (seconds, by)): (&str, (f64, Vec<&str>))| {
        let what = format!("the clock of node {name} is {}", ClockOffset((seconds * 1e6) as i64));
        let why = match by.contains(&name) {
            true => "it goes by the other nodes' time instead".to_owned(),
            false => format!("compared to {}", by.join(", ")),
        };
        Problem::new(Kind::NodeClockOff, name, what, &why).of_node(name)
    };
    wrong.into_iter().map(problem).collect()
}

fn reported(report: &NodeReport, now: UnixMicros) -> Vec<Problem> {
    let mut problems = daemon::vault(&report.vault, now);
    problems.extend(report.unprotected.iter().map(|site| unprotected(site)));
    problems.extend(report.limits.iter().filter_map(LimitUse::problem));
    problems.extend(report.failed_workers.iter().filter_map(daemon::worker));
    problems.extend(report.unconfined_ffmpeg.as_deref().map(daemon::unconfined_ffmpeg));
    problems
}

fn silence(node: &HubNode, all: &[HubNode]) -> Option<Problem> {
    let name = &node.name;
    let misses = |other: &&HubNode| other.report.as_ref().is_some_and(|its| its.unreachable.contains(name));
    let missed_by = all.iter().filter(misses).map(|other| other.name.as_str()).collect::<Vec<_>>().join(", ");
    let kept = format!("it keeps {}", human::count(node.sites_kept, "site"));
    // A minority can't tell whether it is the one that is cut off.
    let is_lost_to_hub = failures_tolerated(all) >= Some(0)
        && all.iter().filter(|other| other.report.is_some()).all(|other| misses(&other));
    let problem = match node.state {
        NodeState::Down if is_lost_to_hub => {
            let (what, why) =
                (format!("node {name} is down"), format!("it doesn't answer {missed_by}; {kept}"));
            Problem::new(Kind::NodeDown, name, what, &why).since(node.since_us.unwrap_or_default())
        }
        NodeState::Unknown => {
            let what = format!("node {name} {}, so what it keeps isn't known here", node.state.description());
            Problem::new(Kind::NodeNotKnown, name, what, &kept)
        }
        NodeState::Up if missed_by.is_empty() => return None,
        NodeState::Up | NodeState::Down => {
            Problem::new(Kind::NodeDown, name, format!("node {name} doesn't answer {missed_by}"), "")
        }
    };
    Some(problem.of_node(name))
}

fn overload(node: &HubNode) -> Option<Problem> {
    let (name, since) = (&node.name, node.report.as_ref()?.overloaded_since_us?);
    let (what, why) = (
        format!("node {name} is overloaded"),
        "it is behind with its work, and puts heartbeats and questions to cameras before footage",
    );
    Some(Problem::new(Kind::NodeOverloaded, name, what, why).since(since).of_node(name))
}

fn majority(hub: &HubStatus) -> Vec<Problem> {
    let mut problems = Vec::new();
    if hub.control_log.trouble.is_some() {
        return problems;
    }
    if hub.control_log.no_majority {
        let what = format!("node {} is not in contact with a majority of the hub's nodes", hub.name);
        return vec![Problem::new(Kind::NoMajority, "", what, &hub.quorum)];
    }
    if failures_tolerated(&hub.nodes) == Some(0) {
        let what = "the hub decides nothing if one more node fails";
        problems.push(Problem::new(Kind::MajorityAtRisk, "", what, &hub.quorum));
    }
    // Whether a node that is down reads the log is only known to those that have heard it.
    let is_down =
        |name: &str| hub.nodes.iter().any(|node| node.name == name && node.state == NodeState::Down);
    let outdated = hub.control_log.outdated_nodes.iter().map(String::as_str);
    let outdated: Vec<_> = outdated.filter(|name| !is_down(name)).collect();
    if !outdated.is_empty() {
        let why =
            "it is down, or runs an earlier version that can't read the control log: update and start it";
        problems.push(outside(&outdated.join(", "), "", why));
    }
    problems
}

fn outside(node: &str, subject: &str, why: &str) -> Problem {
    Problem::new(Kind::NodeOutside, subject, format!("node {node} is not part of the hub"), why)
}

fn unprotected(site: &str) -> Problem {
    let why = format!(
        "no network is allowed for its cameras: run `holdfast site allow {site} RANGE`, or set camera_networks in \
         the fleet file"
    );
    Problem::about(Kind::NotProtected, site, format!("site {site} is not protected by this node"), &why)
}
