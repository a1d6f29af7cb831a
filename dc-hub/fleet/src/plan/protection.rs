//! Finds the sites that no standby could record after a plan, as far as their settings tell. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use api::fleet::UnprotectedSites;
use catalog::CameraSettings;
use catalog::settings::SiteTier;
use cluster::config::CameraAddressPolicy;
use cluster::config::address_map::own_address_advice;
use decide::control::fleet::SiteChange;
use decide::control::{ControlState, StandbyTier};
use provision::settings::camera_host;
use recorder::recording::camera::{AddressError, AddressRange, AllowedAddresses};

use super::draft::Planned;
use super::present::{self, Present};

const NO_STANDBY: &str = "tier is \"none\", so there is no standby";
const NO_NETWORK: &str = "no network is allowed for the cameras: set camera_networks, or run `holdfast site allow`. \
                          If the hub has no route to them, add a gateway with `holdfast gateway add`";

/// What the planning node knows of itself. The other nodes should be configured alike.
#[derive(Default)]
pub(super) struct NodeAddresses {
    /// Of its configuration alone.
    pub(super) policy: CameraAddressPolicy,
    pub(super) own: Vec<IpAddr>,
}

/// Also those that the plan doesn't change.
pub(super) fn unprotected(
    state: &ControlState,
    planned: &Planned,
    node: &NodeAddresses,
) -> Vec<UnprotectedSites> {
    let changes: BTreeMap<_, _> = planned.sites().map(|change| (&change.site, change)).collect();
    let ids: BTreeSet<_> =
        present::sites(state).map(|site| site.id).chain(changes.keys().copied().cloned()).collect();
    let mut groups = BTreeMap::<String, Vec<String>>::new();
    for id in ids {
        let (site, change) = (Present::of(state, &id), changes.get(&id).copied());
        let is_forgotten = !site.has_joined() && change.is_some_and(|change| change.plan.is_none());
        if !is_forgotten && let Some(why) = obstacle(state, &site, change, node) {
            groups.entry(why).or_default().push(id.to_string());
        }
    }
    groups.into_iter().map(|(why, sites)| UnprotectedSites { why, sites }).collect()
}

fn obstacle(
    state: &ControlState,
    site: &Present,
    change: Option<&SiteChange>,
    node: &NodeAddresses,
) -> Option<String> {
    let plan = change.map_or(site.planned.map(|planned| &planned.plan), |change| change.plan.as_ref());
    // Only the site can loosen its `none`.
    if plan.is_some_and(|plan| plan.resolved.site.tier == Some(SiteTier::None))
        || state.site(&site.id).is_some_and(|known| known.spec.tier == StandbyTier::None)
    {
        return Some(NO_STANDBY.to_owned());
    }
    if state.joins().gateways_of(&site.id).next().is_some() {
        return None;
    }
    let networks =
        change.and_then(|change| change.camera_networks.as_deref()).unwrap_or(site.camera_networks());
    let mut ranges = node.policy.allowed(&site.id);
    ranges.extend(networks.iter().filter_map(|range| range.parse::<AddressRange>().ok()));
    if ranges.is_empty() {
        return Some(NO_NETWORK.to_owned());
    }
    let allowed = AllowedAddresses::Within(ranges.into());
    cameras(site, change).iter().find_map(|(id, camera)| {
        let address = camera_host(camera).trim_matches(['[', ']']).parse().ok()?;
        let address = node.policy.mapped(&site.id, address).unwrap_or(address);
        Some(match allowed.refusal(address, &node.own)? {
            AddressError::Own(own) => format!("camera {id}: {}", own_address_advice(own)),
            _ => format!(
                "camera {id}: {address} is outside the allowed networks: add its network to camera_networks or \
                 `holdfast site allow`"
            ),
        })
    })
}

/// After the change. The hub's log doesn't have the addresses of those in `site.toml`.
fn cameras(site: &Present, change: Option<&SiteChange>) -> BTreeMap<String, CameraSettings> {
    let mut cameras = site.cameras();
    for edit in change.into_iter().flat_map(|change| change.cameras.edits()) {
        match &edit.after {
            Some(after) => cameras.insert(edit.camera.clone(), after.clone()),
            None => cameras.remove(&edit.camera),
        };
    }
    cameras.retain(|id, _| !site.has_in_file(id));
    cameras
}
