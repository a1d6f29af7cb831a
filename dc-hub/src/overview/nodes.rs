//! The hub's nodes, as the API lists them.

use api::status::{HubNode, HubNodeRole, NodeReport, NodeState, SiteLink};
use decide::control::NodeRole;
use decide::{HostId, NodeId};
use people::alerts::HubFacts;
use takeover::quorum::plan;
use wire::SiteId;

use super::merge::Testimony;
use super::report::SiteReports;
use super::{HubView, Moment};

impl HubView {
    /// By id. `own` is this node's report; it is listed even before it is a member.
    pub(crate) fn nodes(&self, own: Option<NodeReport>) -> Vec<HubNode> {
        let Moment { nodes, state, .. } = self.moment(SiteReports::new());
        let (members, leader) = (self.relay.members(), self.quorum.log().leadership().borrow().leader);
        let hosts = nodes.all.values().filter_map(|node| HostId::new(&node.name).ok());
        let capacities = plan::capacities(&state, &hosts.collect());
        let describe = |(id, node): (&NodeId, &Testimony)| {
            let is_witness = members.get(id).is_some_and(|member| member.role == NodeRole::Witness);
            let standby = capacities.get(&node.name).filter(|_| !is_witness).cloned();
            let kept =
                state.sites().values().filter(|site| site.vault == Some(*id) && site.removed.is_none());
            let report = if *id == nodes.me { own.clone() } else { node.report.as_deref().cloned() };
            HubNode {
                name: node.name.clone(),
                id: id.0,
                address: members.get(id).map(|member| member.address.clone()).unwrap_or_default(),
                role: if is_witness { HubNodeRole::Witness } else { HubNodeRole::Full },
                domain: state.domain_of(*id).map(str::to_owned),
                voter: state.membership().contains(*id),
                // A follower remembers a dead leader until another one is elected.
                leader: leader == Some(*id) && node.state != NodeState::Down && nodes.reach_majority,
                state: node.state,
                since_us: node.since,
                sites_kept: kept.count(),
                draining: standby.as_ref().is_some_and(|standby| standby.draining),
                standby,
                outdated: report.as_ref().is_some_and(|report| nodes.is_outdated(&report.version)),
                report,
            }
        };
        nodes.all.iter().map(describe).collect()
    }

    /// The names of the nodes that don't answer this one.
    pub(crate) fn unreachable(&self) -> Vec<String> {
        let nodes = self.moment(SiteReports::new()).nodes.all.into_values();
        nodes.filter(|node| node.state == NodeState::Down).map(|node| node.name).collect()
    }

    /// A leader that was cut off believes for a while that it leads, so its connections are counted too.
    pub(crate) fn has_majority(&self) -> bool {
        let reached = self.peers.connected().into_iter().chain([self.relay.me()]).collect();
        self.quorum.has_majority() && self.quorum.log().state().membership().is_majority(&reached)
    }

    pub(crate) fn nodes_over_tcp(&self) -> Vec<String> {
        self.peers.callers_over_tcp()
    }
}

impl HubFacts for HubView {
    fn has_majority(&self) -> bool {
        HubView::has_majority(self)
    }

    fn is_sound(&self, node: NodeId) -> bool {
        HubView::is_sound(self, node)
    }

    fn link(&self, site: &SiteId) -> Option<SiteLink> {
        HubView::link(self, site)
    }

    fn alert_urls(&self) -> Vec<String> {
        self.nodes(None).into_iter().filter_map(|node| node.report?.alerts?.url).collect()
    }
}
