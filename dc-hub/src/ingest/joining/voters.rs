//! Adds nodes that have joined to the voters of the control log.

use std::collections::BTreeMap;
use std::time::Duration;

use control_log::{ControlLog, Member, TwoVoterPolicy};
use decide::NodeId;
use decide::control::ControlState;
use service::workers::Worker;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// An attempt blocks other changes of the nodes, so operators need time in between.
const RETRY_INTERVAL: Duration = Duration::from_secs(30);

/// Nodes that have joined, and have neither become voters nor been removed.
pub(super) fn pending_voters(
    state: &ControlState,
    members: &BTreeMap<NodeId, Member>,
) -> Vec<(NodeId, Member)> {
    let (voters, highest) = (state.membership().voters(), state.nodes().keys().next_back());
    let waits = |id: &NodeId, name: &str| match members.get(id) {
        // An operator has given its id to another node.
        Some(member) if member.name != name => false,
        Some(_) => !voters.contains(id) && state.nodes().get(id).is_some_and(|node| !node.removed),
        None => Some(id) > highest,
    };
    let nodes = state.joins().nodes.iter().filter(|(id, node)| waits(id, node.name.as_str()));
    nodes
        .map(|(id, node)| {
            (*id, Member { role: node.role, name: node.name.to_string(), address: node.address.clone() })
        })
        .collect()
}

/// Acts while this node leads. A second node waits for a third, so that the hub doesn't stay at two voters.
pub(super) async fn promote(log: &ControlLog, worker: &Worker) {
    loop {
        worker.rest(CHECK_INTERVAL).await;
        let state = log.state();
        let waiting = pending_voters(&state, &log.members().borrow());
        let leads = log.leadership().borrow().own_term.is_some();
        if !leads || state.membership().voters().len() + waiting.len() == 2 {
            continue;
        }
        let Some((id, member)) = waiting.into_iter().next() else { continue };
        let node = member.name.clone();
        match log.add_node(id, member, TwoVoterPolicy::Accept).await {
            Ok(()) => tracing::info!(node, "promoted a new hub node to voting member"),
            Err(error) => {
                tracing::warn!(node, %error, "can't add a new hub node: start it, or remove it with `holdfast node remove`");
                worker.record_error(error);
                worker.rest(RETRY_INTERVAL).await;
            }
        }
    }
}
