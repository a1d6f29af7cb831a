//! Which node speaks for the hub.

use api::status::{HubNode, NodeState};

/// The leader, or if that has no alert settings, the lowest node that has. Without a majority there is no leader, and it is the
/// lowest of the nodes that reach each other. `nodes` are sorted by id.
pub fn speaker(nodes: &[HubNode]) -> Option<&HubNode> {
    let is_able = |node: &&HubNode| node.report.as_ref().is_some_and(|report| report.alerts.is_some());
    // A leader that hasn't reported yet may be speaking.
    let may_speak = |node: &&HubNode| is_able(node) || node.state == NodeState::Unknown;
    let is_sound = |node: &&HubNode| node.report.as_ref().is_some_and(|report| report.trouble.is_none());
    let able = || nodes.iter().filter(is_able);
    let leader = nodes.iter().find(|node| node.leader).filter(may_speak);
    leader.or_else(|| able().find(is_sound)).or_else(|| able().next())
}
