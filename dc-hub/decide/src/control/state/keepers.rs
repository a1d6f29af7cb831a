//! Which nodes keep sites, or could.

use super::{ControlState, NodeRecord, SiteRecord};
use crate::control::hosts::HostRecord;
use crate::control::spec::HostKind;
use crate::ids::{HostId, NodeId};

impl ControlState {
    /// The node that the site uploads to, unless that was removed.
    pub fn keeper_of(&self, site: &SiteRecord) -> Option<NodeId> {
        site.vault.filter(|node| self.nodes.get(node).is_some_and(|node| !node.removed))
    }

    /// The voters that store footage.
    pub fn full_voters(&self) -> impl Iterator<Item = NodeId> {
        let stores = |node: &NodeId| self.nodes.get(node).is_some_and(NodeRecord::can_store_footage);
        self.membership.voters().into_iter().filter(stores)
    }

    /// A witness has none, and a full node none until it has registered itself.
    pub fn host_of_node(&self, node: NodeId) -> Option<(&HostId, &HostRecord)> {
        self.hosts.nodes().find(|(_, host)| host.spec.kind == HostKind::Node(node))
    }

    pub fn is_draining(&self, node: NodeId) -> bool {
        self.host_of_node(node).is_some_and(|(_, host)| host.spec.draining)
    }

    /// Whether footage may have been lost with a node.
    pub fn has_removed_nodes(&self) -> bool {
        self.nodes.values().any(|node| node.removed && node.role == crate::control::NodeRole::Full)
    }
}
