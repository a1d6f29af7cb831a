//! Which nodes keep sites, or could.

use super::{ControlState, NodeRecord, SiteRecord};
use crate::control::hosts::HostRecord;
use crate::control::spec::HostKind;
use crate::ids::{HostId, NodeId};

impl SiteRecord {
    /// A site that hasn't reported its cameras yet has at least one.
    pub fn streams(&self) -> u64 {
        self.cameras.values().map(|camera| 1 + u64::from(camera.sub_rate.is_some())).sum::<u64>().max(1)
    }
}

impl ControlState {
    /// Of the sites in service that upload to this node.
    pub fn streams_kept_by(&self, node: NodeId) -> u64 {
        let kept = self.sites.values().filter(|site| site.vault == Some(node) && !site.revoked);
        kept.map(|site| site.streams()).sum()
    }

    /// The node that the site uploads to, unless that was removed.
    pub fn keeper_of(&self, site: &SiteRecord) -> Option<NodeId> {
        site.vault.filter(|node| self.nodes.get(node).is_some_and(|node| !node.removed))
    }

    /// The voters that store footage.
    pub fn full_voters(&self) -> impl Iterator<Item = NodeId> {
        let stores = |node: &NodeId| self.nodes.get(node).is_some_and(NodeRecord::can_store_footage);
        self.membership.voters().into_iter().filter(stores)
    }

    /// A node has none until it has registered itself, which a witness does only to name its failure domain.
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
