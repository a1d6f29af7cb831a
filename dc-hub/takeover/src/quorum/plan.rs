//! Capacity planning: whether every site has a standby, also if hub nodes or a whole failure domain were lost.

use std::collections::{BTreeMap, BTreeSet};

use api::control::{CapacityPlan, DomainLoss, HostCapacity, LossCase, StandbyLoad};
use decide::control::cases::CaseRecord;
use decide::control::{ControlState, HostKind, RecordingLoad, RoomUse};
use decide::standby::admission::{
    combinations, committed_rooms, hub_standby_hosts, placement_after_host_loss, reserved_by_host,
};
use decide::{HostId, NodeId, SiteId};

use super::StandbyProtection;

/// With more lost hosts there would be too many combinations.
pub(super) const LOSE_MAX: usize = 3;
const NO_MAJORITY: &str = "no majority is left to start a standby there";

/// What a plan needs to know of a member of the hub, beside the control log.
pub(super) struct PlannedNode {
    pub(super) name: String,
    pub(super) is_down: bool,
    pub(super) has_issuer: bool,
    /// The sites of which the hub may have acknowledged footage only there.
    pub(super) only_footage_of: BTreeSet<SiteId>,
}

struct Planner<'a> {
    state: &'a ControlState,
    nodes: &'a BTreeMap<NodeId, PlannedNode>,
    is_visible: &'a dyn Fn(&SiteId) -> bool,
}

/// Plans the standbys of all sites for every combination of `lose` lost hub nodes, and for the loss of each failure domain.
pub(super) fn plan(
    state: &ControlState,
    nodes: &BTreeMap<NodeId, PlannedNode>,
    lose: usize,
    protections: &StandbyProtection,
    is_visible: &dyn Fn(&SiteId) -> bool,
) -> CapacityPlan {
    let planner = Planner { state, nodes, is_visible };
    let hosts = hub_standby_hosts(state);
    let shown = capacities(state, &hosts);
    let names = |hosts: &BTreeSet<HostId>| hosts.iter().map(HostId::to_string).collect();
    let cases: Vec<_> =
        combinations(&hosts, lose).iter().map(|lost| planner.loss_case(names(lost))).collect();
    let ok = !cases.is_empty() && cases.iter().all(|case| case.unplaced.is_empty());
    let down = nodes.values().filter(|node| node.is_down).map(|node| node.name.clone()).collect();
    let not_protected = protections
        .iter()
        .filter(|(_, known)| known.needs_attention())
        .filter(|(camera, _)| SiteId::new(camera.site()).is_ok_and(|site| is_visible(&site)))
        .map(|(camera, known)| (camera.to_string(), known.description().to_owned()))
        .collect();
    CapacityPlan { ok, lose, hosts: shown, cases, down, domains: planner.domains(), not_protected }
}

/// The room for standbys on these hosts, by name.
pub fn capacities(state: &ControlState, hosts: &BTreeSet<HostId>) -> BTreeMap<String, HostCapacity> {
    let (rooms, placed) = (committed_rooms(state), reserved_by_host(state, |site| site.candidate()));
    let at_work = reserved_by_host(state, |site| site.authority.delegated_to());
    let alongside = reserved_by_host(state, |site| {
        site.candidate().filter(|_| site.use_of_next_standby() == RoomUse::Alongside)
    });
    hosts
        .iter()
        .filter_map(|id| {
            let spec = &state.hosts().get(id)?.spec;
            let of =
                |loads: &BTreeMap<&HostId, RecordingLoad>| load(loads.get(id).copied().unwrap_or_default());
            // Standbys that record beside their site share their room with nobody.
            let shared = rooms.get(id).filter(|_| spec.sites_at_once.is_some());
            let shared =
                shared.map(|room| load(room.reserved() + alongside.get(id).copied().unwrap_or_default()));
            let (reserved, at_work) = (shared.unwrap_or_else(|| of(&placed)), of(&at_work));
            let (capacity, domain, draining) = (load(spec.capacity), spec.domain.clone(), spec.draining);
            Some((
                id.to_string(),
                HostCapacity {
                    capacity,
                    reserved,
                    at_work,
                    domain,
                    draining,
                    sites_at_once: spec.sites_at_once,
                },
            ))
        })
        .collect()
}

impl Planner<'_> {
    /// `lost` are names of nodes. Those that are down now are lost too.
    fn loss_case(&self, lost: Vec<String>) -> LossCase {
        let is_gone = |node: &PlannedNode| node.is_down || lost.contains(&node.name);
        let left =
            BTreeSet::from_iter(self.nodes.iter().filter(|(_, node)| !is_gone(node)).map(|(id, _)| *id));
        let gone = self.nodes.values().filter(|node| node.is_down).map(|node| &node.name).chain(&lost);
        let placement =
            placement_after_host_loss(self.state, &gone.filter_map(|name| HostId::new(name).ok()).collect());
        let has_majority = self.state.membership().is_majority(&left);
        let mut case = LossCase { lost, has_majority, placed: BTreeMap::new(), unplaced: BTreeMap::new() };
        for (site, why) in placement.unplaced.iter().filter(|(site, _)| (self.is_visible)(site)) {
            let reasons = why.reasons.iter().filter(|(host, _)| self.is_full_node(host));
            case.unplaced.insert(
                site.to_string(),
                reasons.map(|(host, why)| (host.to_string(), why.to_string())).collect(),
            );
        }
        for (site, host) in placement.placed.iter().filter(|(site, _)| (self.is_visible)(site)) {
            if has_majority {
                case.placed.insert(site.to_string(), host.to_string());
            } else {
                case.unplaced.insert(site.to_string(), [(host.to_string(), NO_MAJORITY.to_owned())].into());
            }
        }
        case
    }

    fn is_full_node(&self, host: &HostId) -> bool {
        let kind = self.state.hosts().get(host).map(|host| &host.spec.kind);
        matches!(kind, Some(HostKind::Node(node)) if self.state.nodes().get(node).is_some_and(|node| node.can_store_footage()))
    }

    fn domains(&self) -> Vec<DomainLoss> {
        if self.nodes.keys().all(|id| self.state.domain_of(*id).is_none()) {
            return Vec::new();
        }
        let mut domains = BTreeMap::<&str, BTreeSet<NodeId>>::new();
        for (id, node) in self.nodes {
            domains.entry(self.state.domain_of(*id).unwrap_or(&node.name)).or_default().insert(*id);
        }
        domains.iter().map(|(domain, lost)| self.domain_loss(domain, lost)).collect()
    }

    fn domain_loss(&self, domain: &str, lost: &BTreeSet<NodeId>) -> DomainLoss {
        let nodes = |are_lost| {
            self.nodes.iter().filter(move |(id, _)| lost.contains(id) == are_lost).map(|(_, node)| node)
        };
        let name = |node: &PlannedNode| node.name.clone();
        let sites = BTreeSet::from_iter(nodes(true).flat_map(|node| &node.only_footage_of));
        let is_lost = |case: &CaseRecord| {
            let mut holders = case.holders.iter().filter(|id| self.nodes.contains_key(id)).peekable();
            let is_only_there = holders.peek().is_some() && holders.all(|id| lost.contains(id));
            is_only_there && !case.is_stored && !case.is_deleted && (self.is_visible)(&case.site)
        };
        let cases = self.state.cases().all().iter().filter(|(_, case)| is_lost(case));
        let loss = DomainLoss {
            domain: domain.to_owned(),
            ok: false,
            case: self.loss_case(nodes(true).map(name).collect()),
            issuers_lost: nodes(true).filter(|node| node.has_issuer).map(name).collect(),
            issuers_left: nodes(false).filter(|node| node.has_issuer && !node.is_down).map(name).collect(),
            has_store: self.state.store().is_some(),
            sites_losing_footage: sites
                .into_iter()
                .filter(|site| (self.is_visible)(site))
                .map(SiteId::to_string)
                .collect(),
            cases_lost: cases.map(|(id, _)| id.clone()).collect(),
        };
        let goes_on = loss.case.has_majority && loss.case.unplaced.is_empty() && !loss.loses_last_issuer();
        DomainLoss {
            ok: goes_on && loss.sites_losing_footage.is_empty() && loss.cases_lost.is_empty(),
            ..loss
        }
    }
}

fn load(load: RecordingLoad) -> StandbyLoad {
    StandbyLoad { streams: load.streams, rate_bps: load.rate.0 }
}
