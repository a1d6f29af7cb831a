//! The failure domains of the hub's nodes: rooms or datacenters that may be lost as a whole.

use super::ControlState;
use crate::ids::NodeId;

impl ControlState {
    /// The domain that a node's configuration names. A node without one is a domain of its own.
    pub fn domain_of(&self, node: NodeId) -> Option<&str> {
        let (name, host) = self.host_of_node(node)?;
        Some(host.spec.domain.as_str()).filter(|domain| *domain != name.as_str())
    }
}
