//! How close the hub and this node are to the limits in [`wire::limits`].

use std::collections::BTreeSet;

use api::status::{HubNode, LimitUse, NodeState};
use decide::control::ControlState;
use decide::standby::admission::{needs_standby, sites_without_room, unwatched_sites};
use decide::{HostId, SiteId};
use wire::limits::{self, Limit};

/// Open files count as reached a little early, since failing to open one may cost footage.
const OPEN_FILES_PERCENT: usize = 90;

/// What only this node knows. `connected` sites upload to it.
pub(crate) fn of_node(connected: usize, sites_max: usize) -> Vec<LimitUse> {
    let mut all = vec![LimitUse::counted(&limits::SITES_OF_NODE, connected, sites_max)];
    if let Some((open, max)) = open_files() {
        let is_reached = open >= max / 100 * OPEN_FILES_PERCENT;
        all.push(LimitUse { is_reached, ..LimitUse::counted(&limits::OPEN_FILES, open, max) });
    }
    for limit in limits::ALL.into_iter().filter(|limit| limit.was_reached()) {
        match all.iter_mut().find(|known| known.name == limit.name) {
            Some(counted) => counted.is_reached = true,
            None => all.push(LimitUse::reached(limit, None)),
        }
    }
    for limit in limits::ALL {
        all.extend(limit.reached_by().iter().map(|site| LimitUse::reached(limit, Some(site))));
    }
    all
}

/// How many sites need a standby, beside the number that this node can watch.
pub(crate) fn of_watching(state: &ControlState, sites_max: u32) -> LimitUse {
    let sites = state.sites().values().filter(|site| needs_standby(site)).count();
    LimitUse::counted(&limits::WATCHED_SITES, sites, sites_max as usize)
}

/// What follows from the control log. `oversized` sites have sent more cameras than this node takes.
pub(crate) fn of_hub(
    state: &ControlState,
    all_nodes: &[HubNode],
    oversized: &BTreeSet<SiteId>,
) -> Vec<LimitUse> {
    let counted = |limit: &Limit, used| LimitUse::counted(limit, used, limit.max);
    let sites = || state.sites().iter().filter(|(_, site)| !site.revoked);
    let has_gateways = sites().any(|(name, _)| state.joins().gateways_of(name).next().is_some());
    let nodes = if has_gateways { &limits::NODES_OF_GATEWAY } else { &limits::NODES };
    let mut all = vec![
        counted(&limits::SITES_OF_FLEET, sites().count()),
        counted(&limits::CAMERAS_OF_FLEET, sites().map(|(_, site)| site.cameras.len()).sum()),
        counted(nodes, state.membership().voters().len()),
    ];
    let down = all_nodes.iter().filter(|node| node.state == NodeState::Down);
    let without_room =
        sites_without_room(state, &down.filter_map(|node| HostId::new(&node.name).ok()).collect());
    let unwatched = unwatched_sites(state);
    for (name, site) in sites() {
        if unwatched.contains(name) && site.placement.is_none() {
            all.push(LimitUse::reached(&limits::WATCHED_SITES, Some(name)));
        } else if without_room.contains(name) {
            all.push(LimitUse::reached(&limits::STANDBY_STREAMS, Some(name)));
        }
        if oversized.contains(name) {
            all.push(LimitUse::reached(&limits::CAMERAS_OF_SITE, Some(name)));
        }
        let (cameras, max) = (site.cameras.len(), site.spec.streams_max as usize);
        if needs_standby(site) && cameras > max {
            all.push(LimitUse {
                site: Some(name.to_string()),
                ..LimitUse::counted(&limits::STANDBY_CAMERAS, cameras, max)
            });
        }
    }
    all
}

/// How many this process has, and may have.
fn open_files() -> Option<(usize, usize)> {
    let limits = std::fs::read_to_string("/proc/self/limits").ok()?;
    let max =
        limits.lines().find_map(|line| line.strip_prefix("Max open files"))?.split_whitespace().next()?;
    // From Linux 6.2 on, the folder's size is the number of its entries.
    let open = match std::fs::metadata("/proc/self/fd").ok()?.len() {
        0 => std::fs::read_dir("/proc/self/fd").ok()?.count(),
        count => usize::try_from(count).ok()?,
    };
    Some((open, max.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_node_is_no_problem_until_it_has_turned_something_away() {
        let reached = || -> Vec<_> {
            of_node(200, 200).into_iter().filter(|one| one.is_reached).map(|one| one.name).collect()
        };
        assert!(reached().is_empty());
        [limits::SITES_OF_NODE, limits::TUNNELS].iter().for_each(Limit::note_reached);
        assert_eq!(reached(), ["sites_of_node", "tunnels"]);
    }

    #[test]
    fn open_files_are_counted() {
        let before = open_files().unwrap().0;
        let _files: Vec<_> = (0..100).map(|_| std::fs::File::open("/dev/null").unwrap()).collect();
        let (open, max) = open_files().unwrap();
        assert!(open >= before + 100 && max > open, "{before}, {open} of {max}");
    }
}
