//! Capacity planning: which sites need a standby, which hosts have room, and whether every site would still
//! have a standby if some hosts were lost.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::{HostCapacity, Placement, PlacementRequest, place};
use crate::authority::AuthorityState;
use crate::control::{
    ControlState, HostKind, HostRecord, IneligibleReason, RecordingLoad, SiteRecord, StandbyRoom, StandbyTier,
};
use crate::ids::{HostId, SiteId};

/// Whether the site needs a standby. A site whose cameras aren't known yet gets none: the load is unknown,
/// and the host might not have the capacity.
pub fn needs_standby(site: &SiteRecord) -> bool {
    !site.revoked && site.spec.tier != StandbyTier::None && site.revision > 0
}

/// The sites that get no standby at a node because the nodes can't watch them all. Probes and votes can't wait as footage can, so
/// more sites would delay every takeover. As with room, a site keeps the place that it has, and free places go by priority.
pub fn unwatched_sites(state: &ControlState) -> BTreeSet<&SiteId> {
    let Some(max) = state.watched_sites_max().filter(|max| state.sites().len() > *max) else {
        return BTreeSet::new();
    };
    let mut sites = Vec::from_iter(state.sites().iter().filter(|(_, site)| needs_standby(site)));
    sites.sort_by_key(|(_, site)| {
        let has_place = site.placement.is_some();
        let is_in_doubt = site.authority != AuthorityState::Home;
        let stands_in = site.is_taken_over() || (has_place && is_in_doubt);
        // A site whose node has just been lost gets its place back, and most urgently if its recorder is silent.
        let had_place = !site.past_standbys.is_empty();
        Reverse((stands_in, has_place, had_place && is_in_doubt, had_place, site.spec.priority))
    });
    sites.into_iter().skip(max).map(|(name, _)| name).collect()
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

/// The room of each host that may be a standby, with the standbys that have authority. Hosts for which `without` is true are left out.
pub fn free_capacity(
    state: &ControlState,
    without: impl Fn(&HostId) -> bool,
) -> BTreeMap<HostId, HostCapacity> {
    let mut hosts = BTreeMap::new();
    for id in state.sites().iter().flat_map(|(name, site)| state.possible_standbys(name, site)) {
        if !hosts.contains_key(id)
            && let Some(host) = state.hosts().get(id).filter(|host| !host.revoked && !without(id))
        {
            let (room, domain) = (StandbyRoom::of(&host.spec), host.spec.domain.clone());
            hosts.insert(id.clone(), HostCapacity { room, domain });
        }
    }
    for site in state.sites().values() {
        if let Some((id, host)) = site.authority.delegated_to().and_then(|id| Some((id, hosts.get_mut(id)?)))
        {
            state.add_to_room(&mut host.room, id, site);
        }
    }
    hosts
}

/// The room of each host that is the next standby of a site, with all these sites.
pub fn committed_rooms(state: &ControlState) -> BTreeMap<HostId, StandbyRoom> {
    let (mut free, mut rooms) = (free_capacity(state, |_| false), BTreeMap::new());
    for (site, host) in state.sites().values().filter_map(|site| Some((site, site.candidate()?))) {
        let none = || StandbyRoom::new(RecordingLoad::default(), None);
        let room = rooms
            .entry(host.clone())
            .or_insert_with(|| free.remove(host).map_or_else(none, |host| host.room));
        room.add(site.reserved_on(host), site.use_of_next_standby());
    }
    rooms
}

/// The sites that have no standby only because no host has room for them. A site that was taken over has one until its host is `down`.
pub fn sites_without_room<'a>(state: &'a ControlState, down: &BTreeSet<HostId>) -> BTreeSet<&'a SiteId> {
    let is_open = |site: &SiteRecord| {
        let is_served = site.authority.delegated_to().is_some_and(|host| !down.contains(host));
        needs_standby(site) && site.placement.is_none() && !is_served
    };
    let open: Vec<_> = state.sites().iter().filter(|(_, site)| is_open(site)).collect();
    if open.is_empty() {
        return BTreeSet::new();
    }
    let mut rooms: BTreeMap<_, _> =
        free_capacity(state, |_| false).into_iter().map(|(id, host)| (id, host.room)).collect();
    rooms.extend(committed_rooms(state));
    let lacks_room = |(name, site): &(&SiteId, &std::sync::Arc<SiteRecord>)| {
        let others =
            state.possible_standbys(name, site).filter(|host| site.authority.delegated_to() != Some(host));
        let eligible = others.filter(|host| state.ineligible(name, host).is_none());
        let mut rooms = eligible.filter_map(|host| rooms.get(host)).peekable();
        rooms.peek().is_some()
            && rooms.all(|room| !room.admits_at(site.spec.priority, site.load(), site.use_of_next_standby()))
    };
    open.into_iter().filter(lacks_room).map(|(name, _)| name).collect()
}

/// What the next standby of this site needs.
fn placement_request(
    state: &ControlState,
    (name, site): (&SiteId, &SiteRecord),
    is_lost: impl Fn(&HostId) -> bool,
    is_watched: bool,
) -> PlacementRequest {
    let holder = site.holder();
    let candidates = state.possible_standbys(name, site).map(|host| {
        let is_holder = (holder == host).then_some(IneligibleReason::HasAuthority);
        let is_node =
            || state.hosts().get(host).is_some_and(|host| matches!(host.spec.kind, HostKind::Node(_)));
        let unwatched = || (!is_watched && is_node()).then_some(IneligibleReason::Unwatched);
        (host.clone(), is_holder.or_else(|| state.ineligible(name, host)).or_else(unwatched))
    });
    PlacementRequest {
        site: name.clone(),
        priority: site.spec.priority,
        load: site.load(),
        how: site.use_of_next_standby(),
        prefer: site.spec.prefer.clone(),
        current: site.placement.clone(),
        backup_prober: site
            .candidate()
            .filter(|host| is_lost(host))
            .and_then(|_| state.backup_prober(name))
            .cloned(),
        avoid_domain: state.hosts().get(holder).map(|host| host.spec.domain.clone()),
        candidates: candidates.collect(),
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

/// The next standby of every site that needs one, without the lost hosts. The leader assigns these, and a plan predicts them.
pub fn place_standbys(state: &ControlState, is_lost: impl Fn(&HostId) -> bool) -> Placement {
    let wanting = state.sites().iter().filter(|(_, site)| needs_standby(site));
    let unwatched = unwatched_sites(state);
    let needs = wanting
        .map(|(name, site)| placement_request(state, (name, site), &is_lost, !unwatched.contains(name)));
    place(&Vec::from_iter(needs), &free_capacity(state, &is_lost))
}

/// What [`place_standbys`] gives the sites that no standby on a remaining host has taken over.
pub fn placement_after_host_loss(state: &ControlState, lost: &BTreeSet<HostId>) -> Placement {
    let is_open = |name: &SiteId| {
        state.site(name).and_then(|site| site.authority.delegated_to()).is_none_or(|host| lost.contains(host))
    };
    let mut placement = place_standbys(state, |host| lost.contains(host));
    placement.placed.retain(|name, _| is_open(name));
    placement.unplaced.retain(|name, _| is_open(name));
    placement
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
    use crate::control::{ControlCommand, HostSpec, LogFormat, SiteSpec, TakeoverReason};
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

    /// Sites of two cameras that have no standby yet, and nodes with room for so many cameras.
    fn unplaced(sites: u64, rooms: [u32; 3], sites_at_once: Option<u32>) -> Log {
        let mut log = Log::fleet(0);
        for (n, cameras) in (1..).zip(rooms) {
            let spec = HostSpec { sites_at_once, ..host_spec(HostKind::Node(NodeId(n)), "dc", cameras) };
            log.must(ControlCommand::SetHost { host: hub(n), spec });
        }
        (1..=sites).for_each(|n| log.add_site(n));
        log
    }

    fn place_all(log: &mut Log) {
        let placed = placement_after_host_loss(&log.state, &set(&[])).placed;
        let waiting = log.state.sites().iter().filter(|(_, site)| !site.is_taken_over());
        let moved = waiting.filter(|(name, site)| site.placement.as_ref() != placed.get(*name));
        for site in moved.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
            log.must(ControlCommand::AssignStandby { host: placed.get(&site).cloned(), site });
        }
    }

    fn take_over(log: &mut Log, n: u64) -> bool {
        let known = &log.state.sites()[&site(n)];
        let (expected, host) = (known.epoch, known.placement.clone().unwrap());
        let reason = TakeoverReason::Person { by: "ada".into(), reason: String::new() };
        log.apply(ControlCommand::TakeOver { site: site(n), expected, host, reason }).is_ok()
    }

    #[test]
    fn sites_share_room_until_as_many_have_failed_as_it_holds() {
        let mut log = unplaced(30, [4, 0, 0], None);
        assert!(sites_without_room(&log.state, &set(&[])).is_empty(), "they only wait for the leader");
        place_all(&mut log);
        assert_eq!(sites_without_room(&log.state, &set(&[])).len(), 28);

        let mut log = unplaced(30, [4, 0, 0], Some(2));
        place_all(&mut log);
        assert!(log.state.sites().values().all(|site| site.placement == Some(hub(1))));
        assert_eq!([7, 30, 1].map(|n| take_over(&mut log, n)), [true, true, false]);
        assert!(committed_rooms(&log.state)[&hub(1)].is_overcommitted());
        place_all(&mut log);
        assert_eq!(sites_without_room(&log.state, &set(&[])).len(), 28);
    }

    #[test]
    fn the_sites_of_a_node_whose_shared_room_is_taken_move_to_the_others() {
        let mut log = unplaced(30, [2, 2, 2], Some(1));
        for n in 1..=3 {
            place_all(&mut log);
            assert!(sites_without_room(&log.state, &set(&[])).is_empty() && take_over(&mut log, n));
        }
    }

    #[test]
    fn a_site_whose_standby_has_died_lacks_room_if_the_other_nodes_are_full() {
        let mut log = unplaced(2, [2, 2, 0], None);
        place_all(&mut log);
        let host = log.state.sites()[&site(1)].placement.clone().unwrap();
        assert!(take_over(&mut log, 1) && take_over(&mut log, 2));
        assert!(sites_without_room(&log.state, &set(&[])).is_empty());
        assert_eq!(sites_without_room(&log.state, &[host].into()), [&site(1)].into());
    }

    #[test]
    fn standbys_and_backup_probers_are_spread_over_the_nodes() {
        let mut log = unplaced(300, [20; 3], Some(10));
        place_all(&mut log);
        for n in 1..=3 {
            let sites = log.state.sites();
            assert_eq!(sites.values().filter(|site| site.placement == Some(hub(n))).count(), 100);
            let watched = sites.keys().filter(|site| log.state.backup_prober(site) == Some(&hub(n))).count();
            assert!((75..=125).contains(&watched), "node {n} watches {watched}");
        }
    }

    #[test]
    fn combinations_lists_every_pair_once() {
        assert_eq!(combinations(&set(&[1, 2, 3]), 2), [set(&[1, 2]), set(&[1, 3]), set(&[2, 3])]);
        assert_eq!(combinations(&set(&[1]), 2), []);
    }

    fn limit(log: &mut Log, node: u64, sites_max: u32) {
        let _ = log.apply(ControlCommand::RaiseFormat { format: LogFormat::WATCHED_SITES });
        log.must(ControlCommand::LimitWatchedSites { host: hub(node), sites_max });
    }

    fn prefer(log: &mut Log, n: u64) {
        let spec = SiteSpec { priority: u8::MAX, ..log.state.sites()[&site(n)].spec.clone() };
        log.must(ControlCommand::SetSite { site: site(n), spec });
    }

    #[test]
    fn a_site_beyond_the_lowest_limit_gets_neither_a_standby_nor_a_prober() {
        let mut log = Log::fleet(3);
        (4..=6).for_each(|n| log.add_site(n));
        prefer(&mut log, 6);
        limit(&mut log, 1, 6);
        assert!(unwatched_sites(&log.state).is_empty() && log.state.backup_prober(&site(5)).is_some());

        limit(&mut log, 2, 4);
        assert_eq!(unwatched_sites(&log.state), [&site(4), &site(5)].into());
        let placement = place_standbys(&log.state, |_| false);
        assert_eq!(Vec::from_iter(placement.placed.into_keys()), [1, 2, 3, 6].map(site));
        assert_eq!(placement.unplaced[&site(4)].reasons[&hub(3)], IneligibleReason::Unwatched);
        assert!(log.state.backup_prober(&site(5)).is_none() && log.state.backup_prober(&site(1)).is_some());

        log.must(ControlCommand::RevokeHost { host: hub(2) });
        assert!(unwatched_sites(&log.state).is_empty());
    }

    #[test]
    fn a_lower_limit_costs_the_lowest_priorities_their_places() {
        let mut log = Log::fleet(3);
        prefer(&mut log, 3);
        limit(&mut log, 1, 1);
        assert_eq!(unwatched_sites(&log.state), [&site(1), &site(2)].into());
    }
}
