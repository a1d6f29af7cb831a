//! Which nodes have a site's footage and its live pictures, by the control log. Pure.

use std::collections::BTreeSet;

use decide::NodeId;
use decide::control::{ControlState, HostKind, SiteRecord};
use wire::{SiteId, TimeRange, UnixMicros};

/// A node that may have footage of a site.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Place {
    pub(super) node: NodeId,
    /// Contains all of that footage that no other node has.
    pub(super) period: TimeRange,
    pub(super) is_keeper: bool,
}

/// The keeper, or while that is down or broken the node of the site's standby: they have the latest seconds.
pub(super) fn server(
    state: &ControlState,
    site: &SiteId,
    is_sound: &dyn Fn(NodeId) -> bool,
) -> Option<NodeId> {
    let site = state.site(site)?;
    site.vault.into_iter().chain(active_standby(state, site)).find(|node| is_sound(*node))
}

/// The keeper is last, so that an earlier time is attributed to the node that kept the site then. What it has of the time
/// before `unstored_since` can be read from the object store.
pub(super) fn places(
    state: &ControlState,
    site: &SiteId,
    is_sound: &dyn Fn(NodeId) -> bool,
    unstored_since: Option<UnixMicros>,
) -> Vec<Place> {
    let Some(site) = state.site(site) else { return Vec::new() };
    let of_keeper = TimeRange::new(unstored_since.unwrap_or(UnixMicros::MIN), UnixMicros::MAX);
    let earlier = site.elsewhere.iter().filter(|(node, _)| site.vault != Some(**node));
    let earlier = earlier.map(|(node, period)| Place {
        node: *node,
        period: TimeRange::new(period.from, period.until.unwrap_or(UnixMicros::MAX)),
        is_keeper: false,
    });
    // They may have a copy of what they have forwarded, or a standby's footage of which the log doesn't know yet.
    let is_spare = |node: &NodeId| {
        !site.vault.is_some_and(is_sound) && is_sound(*node) && !site.elsewhere.contains_key(node)
    };
    let never = TimeRange::new(UnixMicros::MIN, UnixMicros::MIN);
    let spare =
        state.full_voters().filter(is_spare).map(|node| Place { node, period: never, is_keeper: false });
    earlier
        .chain(spare)
        .chain(site.vault.map(|node| Place { node, period: of_keeper, is_keeper: true }))
        .collect()
}

/// Widens `places` at a site's keeper, in a hub without an object store. A node accepts a site's footage until it learns that
/// another one is the keeper, and without a majority it can't tell the log what it has.
///
/// `received_until` is the time of the keeper's latest entry of the site. A former keeper may have footage of any time after that,
/// and while the keeper has no entry at all, so may every node.
pub(super) fn add_unreported(
    places: &mut Vec<Place>,
    state: &ControlState,
    received_until: Option<UnixMicros>,
) {
    let Some(received_until) = received_until else {
        let period = TimeRange::ALL;
        places.retain(|place| place.is_keeper);
        let others = state.full_voters().filter(|node| places.iter().all(|keeper| keeper.node != *node));
        let others = Vec::from_iter(others.map(|node| Place { node, period, is_keeper: false }));
        places.splice(..0, others);
        return;
    };
    for place in places.iter_mut().filter(|place| place.period.end > received_until) {
        place.period.end = UnixMicros::MAX;
    }
}

/// A node that can't reach the keeper takes a posted event itself, of any time, and also without a majority. So the log can't tell
/// which nodes have events, and all are asked. The keeper is first, since only the first that is down is named.
pub(super) fn event_places(state: &ControlState, site: &SiteId) -> Vec<Place> {
    let Some(site) = state.site(site) else { return Vec::new() };
    let others: BTreeSet<_> = site
        .elsewhere
        .keys()
        .copied()
        .chain(state.full_voters())
        .filter(|node| site.vault != Some(*node))
        .collect();
    let period = TimeRange::ALL;
    let place = |node| Place { node, period, is_keeper: site.vault == Some(node) };
    site.vault.into_iter().chain(others).map(place).collect()
}

/// The node whose standby records for the site, or tries to.
fn active_standby(state: &ControlState, site: &SiteRecord) -> Option<NodeId> {
    let beside_site = site.placement.as_ref().filter(|host| site.wants_recording_by(host));
    match state.hosts().get(site.authority.standby_host().or(beside_site)?)?.spec.kind {
        HostKind::Node(node) => Some(node),
        HostKind::Site(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_former_keepers_period_ends_only_once_the_keeper_has_something_later() {
        let end_after = |received_until| {
            let period = TimeRange::from_micros(0, 100);
            let mut places = vec![Place { node: NodeId(1), period, is_keeper: false }];
            add_unreported(&mut places, &ControlState::default(), Some(UnixMicros(received_until)));
            places[0].period.end
        };
        assert_eq!([end_after(99), end_after(100)], [UnixMicros::MAX, UnixMicros(100)]);
    }
}
