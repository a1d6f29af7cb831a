//! Capacity planning: whether every site has a standby, also if hub nodes were lost.

use std::collections::{BTreeMap, BTreeSet};

use api::control::{CapacityPlan, HostCapacity, LossCase, StandbyLoad};
use decide::control::{ControlState, RecordingLoad, RoomUse};
use decide::standby::admission::{
    combinations, committed_rooms, hub_standby_hosts, placement_after_host_loss, reserved_by_host,
};
use decide::{HostId, SiteId};

use super::StandbyProtection;

/// With more lost hosts there would be too many combinations.
pub(super) const LOSE_MAX: usize = 3;

/// Plans the standbys of all sites for every combination of `lose` lost hub nodes.
pub(super) fn plan(
    state: &ControlState,
    lose: usize,
    protections: &StandbyProtection,
    is_visible: &dyn Fn(&SiteId) -> bool,
) -> CapacityPlan {
    let hosts = hub_standby_hosts(state);
    let shown = capacities(state, &hosts);
    let cases: Vec<_> =
        combinations(&hosts, lose).iter().map(|lost| loss_case(state, lost, is_visible)).collect();
    let ok = !cases.is_empty() && cases.iter().all(|case| case.unplaced.is_empty());
    let not_protected = protections
        .iter()
        .filter(|(_, known)| known.needs_attention())
        .filter(|(camera, _)| SiteId::new(camera.site()).is_ok_and(|site| is_visible(&site)))
        .map(|(camera, known)| (camera.to_string(), known.description().to_owned()))
        .collect();
    CapacityPlan { ok, lose, hosts: shown, cases, not_protected }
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

fn loss_case(
    state: &ControlState,
    lost: &BTreeSet<HostId>,
    is_visible: &dyn Fn(&SiteId) -> bool,
) -> LossCase {
    let placement = placement_after_host_loss(state, lost);
    let placed = placement.placed.iter().filter(|(site, _)| is_visible(site));
    let unplaced = placement.unplaced.iter().filter(|(site, _)| is_visible(site)).map(|(site, why)| {
        let reasons = why.reasons.iter().filter(|(host, _)| !is_a_sites(state, host));
        (site.to_string(), reasons.map(|(host, why)| (host.to_string(), why.to_string())).collect())
    });
    LossCase {
        lost: lost.iter().map(HostId::to_string).collect(),
        placed: placed.map(|(site, host)| (site.to_string(), host.to_string())).collect(),
        unplaced: unplaced.collect(),
    }
}

/// The plan is about the hub's nodes.
fn is_a_sites(state: &ControlState, host: &HostId) -> bool {
    state.hosts().get(host).is_some_and(|host| matches!(host.spec.kind, decide::control::HostKind::Site(_)))
}

fn load(load: RecordingLoad) -> StandbyLoad {
    StandbyLoad { streams: load.streams, rate_bps: load.rate.0 }
}
