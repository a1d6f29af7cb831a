//! Assigns a standby host to each site.
//!
//! Capacity is reserved before anything fails. A site keeps its standby host whatever other sites request;
//! free capacity goes to the sites with the highest priority first. Among the hosts with enough capacity a
//! site gets one outside its own failure domain if possible, then the one that it prefers most. It counts on
//! the shared room of a failed site of lower priority only if no host has free room. For a site without a host
//! the result has a reason for every candidate.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use crate::control::{IneligibleReason, RecordingLoad, RoomUse, StandbyRoom};
use crate::ids::{HostId, SiteId};

/// A site that needs a standby host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlacementRequest {
    pub site: SiteId,
    /// Higher values go first.
    pub priority: u8,
    pub load: RecordingLoad,
    pub how: RoomUse,
    /// Preferred hosts, best first.
    pub prefer: Vec<HostId>,
    /// Its present standby host. It may get a better one, but never loses it without a replacement.
    pub current: Option<HostId>,
    /// If its present host is lost: the second host that probes its cameras, which is ready soonest.
    pub backup_prober: Option<HostId>,
    /// The failure domain of the recorder to be replaced, to be avoided if possible.
    pub avoid_domain: Option<String>,
    /// The hosts to look at, each with the reason why it can't run this standby, if there is one.
    pub candidates: BTreeMap<HostId, Option<IneligibleReason>>,
    /// Hosts at the same location: they are likely to be lost together with the site, so they come last
    /// unless preferred.
    pub colocated: BTreeSet<HostId>,
}

/// A host with room.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostCapacity {
    /// With the standbys that have authority, and no others.
    pub room: StandbyRoom,
    pub domain: String,
}

/// The result of [`place`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Placement {
    pub placed: BTreeMap<SiteId, HostId>,
    pub unplaced: BTreeMap<SiteId, PlacementFailure>,
}

/// Why a site got no host.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PlacementFailure {
    /// One reason for each candidate.
    pub reasons: BTreeMap<HostId, IneligibleReason>,
}

type Rooms<'a> = BTreeMap<&'a HostId, StandbyRoom>;

pub fn place(needs: &[PlacementRequest], hosts: &BTreeMap<HostId, HostCapacity>) -> Placement {
    let mut room: Rooms<'_> = hosts.iter().map(|(host, spec)| (host, spec.room.clone())).collect();
    let mut order: Vec<&PlacementRequest> = needs.iter().collect();
    order.sort_by_key(|need| (Reverse(need.priority), &need.site));
    // A host can keep all its sites, unless its capacity was reduced.
    let mut order: Vec<_> = order.into_iter().map(|need| (reserve_current(need, &mut room), need)).collect();
    order.sort_by_key(|(kept, _)| kept.is_none());
    let mut placement = Placement::default();
    for (kept, need) in order {
        if let Some(left) = kept.and_then(|host| room.get_mut(host)) {
            left.remove(need.load, need.how);
        }
        match best_host(need, hosts, &room) {
            Ok(host) => {
                if let Some(left) = room.get_mut(host) {
                    left.add(need.load, need.how);
                }
                placement.placed.insert(need.site.clone(), host.clone());
            }
            Err(unplaced) => {
                placement.unplaced.insert(need.site.clone(), unplaced);
            }
        }
    }
    placement
}

/// Reserves a site's load on its present host, if it may stay there.
fn reserve_current<'a>(need: &'a PlacementRequest, room: &mut Rooms<'_>) -> Option<&'a HostId> {
    let host = need.current.as_ref().filter(|host| need.candidates.get(*host) == Some(&None))?;
    let left = room.get_mut(host).filter(|left| left.admits_at(need.priority, need.load, need.how))?;
    left.add(need.load, need.how);
    Some(host)
}

/// The best host for one site, or the reason against each host.
fn best_host<'a>(
    need: &PlacementRequest,
    hosts: &'a BTreeMap<HostId, HostCapacity>,
    room: &Rooms<'_>,
) -> Result<&'a HostId, PlacementFailure> {
    let mut reasons = BTreeMap::new();
    let mut best = None;
    for (host, against) in &need.candidates {
        let Some(((host, spec), left)) = hosts.get_key_value(host).zip(room.get(host)) else { continue };
        let is_admitted = left.admits_at(need.priority, need.load, need.how);
        let against = against.or((!is_admitted).then_some(IneligibleReason::NoCapacity));
        if let Some(why) = against {
            reasons.insert(host.clone(), why);
            continue;
        }
        let rank = (
            left.priority_in_the_way(need.load),
            need.avoid_domain.as_ref() == Some(&spec.domain),
            need.prefer.iter().position(|preferred| preferred == host).unwrap_or(need.prefer.len()),
            need.colocated.contains(host),
            need.current.as_ref() != Some(host),
            need.backup_prober.as_ref() != Some(host),
            Reverse(left.spare_rate()),
            host,
        );
        if best.as_ref().is_none_or(|(other, _)| rank < *other) {
            best = Some((rank, host));
        }
    }
    best.map(|(_, host)| host).ok_or(PlacementFailure { reasons })
}
