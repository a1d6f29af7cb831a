//! The failure domains of the hub's nodes: rooms or datacenters that may be lost as a whole.

use std::collections::BTreeSet;

use super::ControlState;
use crate::control::format::LogFormat;
use crate::ids::NodeId;

impl ControlState {
    /// The domain that a node's configuration names. A node without one is a domain of its own.
    pub fn domain_of(&self, node: NodeId) -> Option<&str> {
        let (name, host) = self.host_of_node(node)?;
        Some(host.spec.domain.as_str()).filter(|domain| *domain != name.as_str())
    }

    /// Whether domains could matter for the choice of the second prober, and don't count yet.
    pub fn should_probe_across_domains(&self) -> bool {
        let domains = || self.full_voters().filter_map(|node| Some(&self.host_of_node(node)?.1.spec.domain));
        self.format < LogFormat::DOMAINS
            && (2..domains().count()).contains(&BTreeSet::from_iter(domains()).len())
    }
}
