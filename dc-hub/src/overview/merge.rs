//! Makes one view of a site from what the nodes report. Pure. Where nodes differ, the choice doesn't depend on who makes it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use api::pairs::Pair;
use api::status::{
    GatewayState, GatewayStatus, Interruption, NodeReport, NodeState, ReportedStream, SingleCopy, SiteLink,
    release_numbers, version_in,
};
use catalog::settings::PartnerSettings;
use decide::control::ControlState;
use decide::{HostId, NodeId};
use takeover::quorum::StandbysOfAllNodes;
use wire::{SiteId, UnixMicros};

use super::report::{SiteReport, SiteReports};

/// What is known of one node.
#[derive(Clone, Debug, Default)]
pub(super) struct Testimony {
    pub(super) name: String,
    pub(super) state: NodeState,
    pub(super) since: Option<UnixMicros>,
    /// Only of other nodes, while they are up.
    pub(super) report: Option<Arc<NodeReport>>,
    /// Its last reports, which are the present only while it is up.
    pub(super) sites: Arc<SiteReports>,
}

/// All nodes, as one of them knows them.
pub(super) struct Nodes {
    pub(super) me: NodeId,
    pub(super) all: BTreeMap<NodeId, Testimony>,
    /// The nodes that aren't down are a majority of the voters.
    pub(super) reach_majority: bool,
}

/// What this node itself knows of a site.
pub(super) struct SiteFacts<'a> {
    pub(super) site: &'a SiteId,
    pub(super) keeper: Option<NodeId>,
    /// From its session here, or else from its heartbeats.
    pub(super) own: Option<SiteLink>,
    /// By the control log.
    pub(super) cameras: Vec<&'a str>,
}

impl Nodes {
    pub(super) fn up(&self) -> impl Iterator<Item = (NodeId, &Testimony)> {
        self.all.iter().filter(|(_, node)| node.state == NodeState::Up).map(|(id, node)| (*id, node))
    }

    pub(super) fn last_report(&self, node: NodeId, site: &SiteId) -> Option<&SiteReport> {
        self.all.get(&node)?.sites.get(site).map(Arc::as_ref)
    }

    /// What the first node that is up and hears the site's partner has found with these settings.
    pub(super) fn heard_pair(&self, site: &SiteId, settings: &PartnerSettings) -> Option<&Pair> {
        let mut heard = self.up().filter_map(|(_, node)| node.sites.get(site)?.pair.as_ref());
        heard.find(|heard| heard.settings == *settings).map(|heard| &heard.pair)
    }

    /// Whether this node, or another that is up, runs a later version.
    pub(super) fn is_outdated(&self, version: &str) -> bool {
        let others = self.up().filter_map(|(_, node)| Some(node.report.as_ref()?.version.as_str()));
        let version = release_numbers(version);
        others.chain([wire::version::VERSION]).any(|later| release_numbers(later) > version)
    }

    /// `None` for a site that has no keeper and has tried no session.
    pub(super) fn link(&self, facts: SiteFacts<'_>) -> Option<SiteLink> {
        let link = self.best_link(facts)?;
        let version = version_in(&link.software).map(str::to_owned);
        let outdated = version.as_deref().is_some_and(|version| self.is_outdated(version));
        Some(SiteLink { version, outdated, ..link })
    }

    fn best_link(&self, facts: SiteFacts<'_>) -> Option<SiteLink> {
        let told = |node| match node == self.me {
            true => facts.own.as_ref(),
            false => self.last_report(node, facts.site)?.link.as_ref(),
        };
        let present = || self.up().filter_map(|(node, _)| Some((node, told(node)?)));
        // For a moment after a move, the site still uploads to its former keeper.
        let session = present().filter(|(_, link)| link.connected);
        let session = session.min_by_key(|(node, _)| Some(*node) != facts.keeper).map(|(_, link)| link);
        let Some((id, keeper)) = facts.keeper.and_then(|id| Some((id, self.all.get(&id)?))) else {
            let tried = || present().map(|(_, link)| link).find(|link| link.since_us.0 > 0);
            return session.or_else(tried).cloned();
        };
        let link = match session {
            Some(link) => link.clone(),
            None if keeper.state == NodeState::Up => told(id).cloned().unwrap_or_else(never_connected),
            None => self.without_keeper(keeper, told(id), &facts),
        };
        Some(SiteLink { keeper: Some(keeper.name.clone()), ..link })
    }

    /// Only what heartbeats tell is the present. Of the keeper's `last` word, just the version and the names of cameras are used.
    fn without_keeper(&self, keeper: &Testimony, last: Option<&SiteLink>, facts: &SiteFacts<'_>) -> SiteLink {
        let unknown =
            |stream: String| ReportedStream { stream, state: "unknown".into(), ..Default::default() };
        let has_cameras = |link: &&SiteLink| !link.cameras.is_empty();
        let heard = match (facts.own.as_ref().filter(has_cameras), last.filter(has_cameras)) {
            (Some(heard), _) => heard.clone(),
            (None, Some(last)) => SiteLink {
                cameras: last.cameras.iter().map(|stream| unknown(stream.stream.clone())).collect(),
                names: last.names.clone(),
                software: last.software.clone(),
                ..SiteLink::default()
            },
            (None, None) => SiteLink {
                cameras: facts.cameras.iter().map(|camera| unknown(format!("{camera}/main"))).collect(),
                names: facts.cameras.iter().map(|camera| (camera.to_string(), camera.to_string())).collect(),
                ..SiteLink::default()
            },
        };
        let mut reports = self.up().filter_map(|(_, node)| node.report.as_ref());
        let is_lost_to_hub = self.reach_majority && reports.all(|its| its.unreachable.contains(&keeper.name));
        let (interruption, why) = match keeper.state {
            NodeState::Down if is_lost_to_hub => (Interruption::Stranded, "is down"),
            NodeState::Down => (Interruption::NotKnown, "doesn't answer this node"),
            other => (Interruption::NotKnown, other.description()),
        };
        SiteLink {
            interruption: Some(interruption),
            detail: format!("{}, which stores its footage, {why}", keeper.name),
            since_us: keeper.since.unwrap_or_default(),
            software: heard.software,
            last_beat_us: heard.last_beat_us,
            cameras: heard.cameras,
            names: heard.names,
            unacked: heard.unacked,
            clock_offset_us: heard.clock_offset_us,
            outlook: heard.outlook,
            ..SiteLink::default()
        }
    }

    /// The names of the nodes that have footage of a site and don't report. `named` are those that the control log knows of.
    pub(super) fn silent_holders(&self, site: &SiteId, named: &BTreeSet<NodeId>) -> Vec<String> {
        let holds = |id| {
            named.contains(&id) || self.last_report(id, site).is_some_and(|last| !last.footage.is_empty())
        };
        let silent = self.all.iter().filter(|(id, node)| node.state != NodeState::Up && holds(**id));
        silent.map(|(_, node)| node.name.clone()).collect()
    }

    /// Needs this node's reports among the others.
    pub(super) fn single_copy(&self, site: &SiteId, link: &SiteLink) -> Option<SingleCopy> {
        let reports = || self.up().filter_map(|(_, node)| node.sites.get(site));
        let at_nodes: u64 =
            reports().flat_map(|report| report.footage.values()).map(|footage| footage.bytes).sum();
        // For a moment after a move, two nodes report it.
        let in_store: Option<u64> = reports().map(|report| report.stored_bytes.values().sum()).max();
        let stored = at_nodes + in_store.unwrap_or(0);
        let forwarded: u64 = reports().map(|report| report.forwarded_bytes).sum();
        let at_hub_bytes =
            stored.saturating_sub(2 * forwarded).saturating_sub(link.outlook.also_at_hub_bytes?);
        Some(SingleCopy { at_site_bytes: link.outlook.only_at_site_bytes?, at_hub_bytes })
    }

    /// Needs this node's reports among the others.
    pub(super) fn standbys(&self, state: &ControlState) -> StandbysOfAllNodes {
        let (mut protection, mut gateways) = (BTreeMap::new(), BTreeMap::new());
        let mut lines = BTreeMap::new();
        for (site, record) in state.sites() {
            let hosts = [record.authority.standby_host(), record.placement.as_ref()]
                .map(|host| host.map(HostId::as_str));
            let mut reports =
                Vec::from_iter(self.up().filter_map(|(_, node)| Some((&node.name, node.sites.get(site)?))));
            let links = reports.iter().filter_map(|(_, report)| report.link.as_ref());
            if let Some(line) = links.filter(|link| link.connected).find_map(|link| link.line) {
                lines.insert(site.clone(), line);
            }
            // The present standby knows best, then the next one.
            reports.sort_by_key(|(name, _)| {
                hosts.iter().position(|host| *host == Some(name.as_str())).unwrap_or(hosts.len())
            });
            for (camera, known) in reports.iter().flat_map(|(_, report)| &report.protection) {
                protection.entry(camera.clone()).or_insert_with(|| known.clone());
            }
            let worst = |gateway| {
                let views = reports
                    .iter()
                    .flat_map(|(node, report)| report.gateways.iter().map(move |view| (*node, view)));
                worst_view(views.filter(|(_, view)| view.name == gateway).collect())
            };
            let of_site: Vec<_> = state.joins().gateways_of(site).filter_map(worst).collect();
            if !of_site.is_empty() {
                gateways.insert(site.clone(), of_site);
            }
        }
        StandbysOfAllNodes { protection: Arc::new(protection), gateways, lines }
    }
}

pub(super) fn never_connected() -> SiteLink {
    SiteLink { detail: "not connected since the hub started".to_owned(), ..SiteLink::default() }
}

/// Any node may become the standby, so a gateway has to work with each.
fn worst_view(by_node: Vec<(&String, &GatewayStatus)>) -> Option<GatewayStatus> {
    let (node, worst) =
        by_node.iter().min_by_key(|(_, view)| (view.state == GatewayState::Connected, !view.lacks_proofs))?;
    let mut worst = (*worst).clone();
    worst.outdated = by_node.iter().any(|(_, view)| view.outdated && view.version == worst.version);
    if worst.state == GatewayState::Away && by_node.iter().any(|(_, view)| view.state != GatewayState::Away) {
        worst.detail = format!("at {node}: {}", worst.detail);
    }
    Some(worst)
}
