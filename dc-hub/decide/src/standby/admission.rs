//! Capacity planning: which sites need a standby, which hosts have room, and whether every site would still
//! have a standby if some hosts were lost.

use std::collections::{BTreeMap, BTreeSet};

use super::{HostCapacity, Placement, PlacementRequest, place};
use crate::control::{
    ControlState, HostKind, HostRecord, IneligibleReason, RecordingLoad, SiteRecord, StandbyTier,
};
use crate::ids::{HostId, SiteId};

/// Whether the site needs a standby. A site whose cameras aren't known yet gets none: the load is unknown,
/// and the host might not have the capacity.
pub fn needs_standby(site: &SiteRecord) -> bool {
    !site.revoked && site.spec.tier != StandbyTier::None && site.revision > 0
}

/// Sums up the reservations of all sites by host; `of` selects the host to count a site's reservation for.
pub fn reserved_by_host<'a>(
    state: &'a ControlState,
    of: impl Fn(&'a SiteRecord) -> Option<&'a HostId>,
) -> BTreeMap<&'a HostId, RecordingLoad> {
    let mut loads: BTreeMap<&HostId, RecordingLoad> = BTreeMap::new();
    for site in state.sites().values() {
        if let Some(host) = of(site) {
            *loads.entry(host).or_default() += site.reserved_on(host);
        }
    }
    loads
}

/// The capacity of each host that active standbys leave free. Hosts for which `without` is true are left out.
pub fn free_capacity(
    state: &ControlState,
    without: impl Fn(&HostId) -> bool,
) -> BTreeMap<HostId, HostCapacity> {
    let at_work = reserved_by_host(state, |site| site.authority.delegated_to());
    let usable = |(name, host): &(&HostId, &HostRecord)| !host.revoked && !without(name);
    let room = |(name, host): (&HostId, &HostRecord)| {
        let taken = at_work.get(name).copied().unwrap_or_default();
        let room = HostCapacity {
            free: host.spec.usable_capacity().saturating_sub(taken),
            domain: host.spec.domain.clone(),
        };
        (name.clone(), room)
    };
    state.hosts().iter().filter(usable).map(room).collect()
}

/// What a standby for this site needs, if `holder` is the host of the recorder that it would replace.
pub fn placement_request(
    state: &ControlState,
    (name, site): (&SiteId, &SiteRecord),
    holder: &HostId,
    hosts: &BTreeMap<HostId, HostCapacity>,
) -> PlacementRequest {
    let never = hosts.keys().filter_map(|host| {
        let is_holder = (holder == host).then_some(IneligibleReason::HasAuthority);
        Some((host.clone(), is_holder.or_else(|| state.ineligible(name, host))?))
    });
    PlacementRequest {
        site: name.clone(),
        priority: site.spec.priority,
        load: site.load(),
        prefer: site.spec.prefer.clone(),
        current: site.placement.clone(),
        avoid_domain: state.hosts().get(holder).map(|host| host.spec.domain.clone()),
        ineligible: never.collect(),
        colocated: site.colocated_hosts.clone(),
    }
}

/// The hosts that can run standbys for any site: hub nodes except witnesses.
pub fn hub_standby_hosts(state: &ControlState) -> BTreeSet<HostId> {
    let node = |host: &HostRecord| match host.spec.kind {
        HostKind::Node(node) => state.nodes().get(&node).is_some_and(|node| node.can_store_footage()),
        HostKind::Site(_) => false,
    };
    state.hosts().iter().filter(|(_, host)| !host.revoked && node(host)).map(|(id, _)| id.clone()).collect()
}

/// Where every site's standby would run if all sites' own recorders failed at once and the hosts in `lost`
/// were gone.
pub fn placement_after_host_loss(state: &ControlState, lost: &BTreeSet<HostId>) -> Placement {
    let hosts = free_capacity(state, |host| lost.contains(host));
    let wanting = state.sites().iter().filter(|(_, site)| needs_standby(site));
    // An active standby on a remaining host already has its capacity.
    let open =
        wanting.filter(|(_, site)| site.authority.delegated_to().is_none_or(|host| lost.contains(host)));
    let needs: Vec<PlacementRequest> =
        open.map(|(name, site)| placement_request(state, (name, site), &site.spec.home, &hosts)).collect();
    place(&needs, &hosts)
}

/// All subsets of `hosts` with `count` members.
pub fn combinations(hosts: &BTreeSet<HostId>, count: usize) -> Vec<BTreeSet<HostId>> {
    if count == 0 {
        return vec![BTreeSet::new()];
    }
    let mut all = Vec::new();
    for (at, host) in hosts.iter().enumerate() {
        let later: BTreeSet<HostId> = hosts.iter().skip(at + 1).cloned().collect();
        all.extend(combinations(&later, count - 1).into_iter().map(|mut rest| {
            rest.insert(host.clone());
            rest
        }));
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::ControlCommand;
    use crate::fixtures::{Log, host_spec, hub, site};
    use crate::ids::NodeId;

    fn set(hosts: &[u64]) -> BTreeSet<HostId> {
        hosts.iter().map(|n| hub(*n)).collect()
    }

    #[test]
    fn with_room_to_spare_any_node_may_be_lost() {
        // Nine sites of two cameras; three nodes with room for twenty each.
        let log = Log::fleet(9);
        assert_eq!(hub_standby_hosts(&log.state), set(&[1, 2, 3]));
        for lost in combinations(&hub_standby_hosts(&log.state), 1) {
            let plan = placement_after_host_loss(&log.state, &lost);
            assert!(plan.unplaced.is_empty(), "{lost:?}: {plan:?}");
            assert!(plan.placed.values().all(|host| !lost.contains(host)));
        }
    }

    #[test]
    fn sites_without_capacity_are_reported_with_a_reason() {
        let mut log = Log::fleet(3);
        for n in 1..=3 {
            let spec = host_spec(HostKind::Node(NodeId(n)), &format!("dc-{n}"), 2);
            log.must(ControlCommand::SetHost { host: hub(n), spec });
        }
        assert!(placement_after_host_loss(&log.state, &set(&[])).unplaced.is_empty(), "one each");
        let plan = placement_after_host_loss(&log.state, &set(&[2]));
        assert_eq!(plan.unplaced.keys().collect::<Vec<_>>(), [&site(3)]);
        let reasons = &plan.unplaced[&site(3)].reasons;
        assert_eq!((reasons[&hub(1)], reasons.get(&hub(2))), (IneligibleReason::NoCapacity, None));
    }

    #[test]
    fn combinations_lists_every_pair_once() {
        assert_eq!(combinations(&set(&[1, 2, 3]), 2), [set(&[1, 2]), set(&[1, 3]), set(&[2, 3])]);
        assert_eq!(combinations(&set(&[1]), 2), []);
    }
}
