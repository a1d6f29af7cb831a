//! Capacity planning: whether every site has a standby, also if hub nodes were lost.

use std::collections::{BTreeMap, BTreeSet};

use decide::control::{ControlState, RecordingLoad};
use decide::standby::admission::{
    combinations, hub_standby_hosts, placement_after_host_loss, reserved_by_host,
};
use decide::{CameraId, HostId, SiteId};
use serde::Serialize;
use utoipa::ToSchema;

use super::StandbyProtection;

/// With more lost hosts there would be too many combinations.
pub(super) const LOSE_MAX: usize = 3;

/// Covers the sites that you may see.
#[derive(Serialize, ToSchema)]
pub(super) struct CapacityPlan {
    /// Every site has a standby in every case.
    ok: bool,
    lose: usize,
    #[schema(value_type = BTreeMap<String, HostCapacity>)]
    hosts: BTreeMap<HostId, HostCapacity>,
    cases: Vec<LossCase>,
    /// Cameras that their standby couldn't record now, and why.
    #[schema(value_type = BTreeMap<String, String>)]
    not_protected: BTreeMap<CameraId, String>,
}

#[derive(Serialize, ToSchema)]
pub(super) struct HostCapacity {
    capacity: StandbyLoad,
    reserved: StandbyLoad,
    at_work: StandbyLoad,
    /// The failure domain.
    domain: String,
    draining: bool,
}

#[derive(Serialize, ToSchema)]
pub(super) struct StandbyLoad {
    streams: u32,
    rate_bps: u64,
}

#[derive(Serialize, ToSchema)]
pub(super) struct LossCase {
    #[schema(value_type = Vec<String>)]
    lost: BTreeSet<HostId>,
    /// The standby host of each site.
    #[schema(value_type = BTreeMap<String, String>)]
    placed: BTreeMap<SiteId, HostId>,
    /// Sites without one, with the reason for each host.
    #[schema(value_type = BTreeMap<String, BTreeMap<String, String>>)]
    unplaced: BTreeMap<SiteId, BTreeMap<HostId, String>>,
}

/// Plans the standbys of all sites for every combination of `lose` lost hub nodes.
pub(super) fn plan(
    state: &ControlState,
    lose: usize,
    protections: &StandbyProtection,
    is_visible: &dyn Fn(&SiteId) -> bool,
) -> CapacityPlan {
    let hosts = hub_standby_hosts(state);
    let reserved = reserved_by_host(state, |site| site.candidate());
    let at_work = reserved_by_host(state, |site| site.authority.delegated_to());
    let shown = hosts
        .iter()
        .filter_map(|id| {
            let spec = &state.hosts().get(id)?.spec;
            let of =
                |loads: &BTreeMap<&HostId, RecordingLoad>| load(loads.get(id).copied().unwrap_or_default());
            let (reserved, at_work) = (of(&reserved), of(&at_work));
            let (capacity, domain, draining) = (load(spec.capacity), spec.domain.clone(), spec.draining);
            Some((id.clone(), HostCapacity { capacity, reserved, at_work, domain, draining }))
        })
        .collect();
    let cases: Vec<_> =
        combinations(&hosts, lose).iter().map(|lost| loss_case(state, lost, is_visible)).collect();
    let ok = !cases.is_empty() && cases.iter().all(|case| case.unplaced.is_empty());
    let not_protected = protections
        .iter()
        .filter(|(_, known)| known.needs_attention())
        .filter(|(camera, _)| SiteId::new(camera.site()).is_ok_and(|site| is_visible(&site)))
        .map(|(camera, known)| (camera.clone(), known.description().to_owned()))
        .collect();
    CapacityPlan { ok, lose, hosts: shown, cases, not_protected }
}

fn loss_case(
    state: &ControlState,
    lost: &BTreeSet<HostId>,
    is_visible: &dyn Fn(&SiteId) -> bool,
) -> LossCase {
    let mut placement = placement_after_host_loss(state, lost);
    placement.placed.retain(|site, _| is_visible(site));
    placement.unplaced.retain(|site, _| is_visible(site));
    let unplaced: BTreeMap<_, _> = placement
        .unplaced
        .iter()
        .map(|(site, why)| {
            let reasons: BTreeMap<_, _> = why
                .reasons
                .iter()
                .filter(|(host, _)| !is_a_sites(state, host))
                .map(|(host, why)| (host.clone(), why.to_string()))
                .collect();
            (site.clone(), reasons)
        })
        .collect();
    LossCase { lost: lost.clone(), placed: placement.placed, unplaced }
}

/// Machines of other sites are left out: there may be hundreds.
fn is_a_sites(state: &ControlState, host: &HostId) -> bool {
    state.hosts().get(host).is_some_and(|host| matches!(host.spec.kind, decide::control::HostKind::Site(_)))
}

fn load(load: RecordingLoad) -> StandbyLoad {
    StandbyLoad { streams: load.streams, rate_bps: load.rate.0 }
}
