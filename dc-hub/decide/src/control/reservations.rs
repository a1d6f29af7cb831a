//! Reserved capacity on hosts.
//!
//! A site states its own bit rates, so a growing reservation must never displace another site: it can only
//! use capacity that is free.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::event::ControlEvent;
use super::room::{RoomUse, StandbyRoom};
use super::spec::{RecordingLoad, StandbyTier};
use super::state::{ControlState, SiteRecord};
use crate::ids::{HostId, SiteId};

impl SiteRecord {
    /// The load that its standby adds to a host: the main streams of all cameras, within the site's budget.
    pub fn load(&self) -> RecordingLoad {
        let zero = RecordingLoad::default();
        let all = self
            .cameras
            .values()
            .fold(zero, |sum, camera| sum + RecordingLoad { streams: 1, rate: camera.main_rate });
        let most = self.spec.standby_budget();
        RecordingLoad { streams: all.streams.min(most.streams), rate: all.rate.min(most.rate) }
    }

    /// The load that is reserved for the site on this host.
    pub fn reserved_on(&self, host: &HostId) -> RecordingLoad {
        match self.is_current_or_next_standby(host) {
            // A log of an earlier version noted nothing.
            true => self.reserved.get(host).copied().unwrap_or_else(|| self.load()),
            false => RecordingLoad::default(),
        }
    }

    /// How it uses a host on which it has a place, or would.
    pub fn use_of(&self, host: &HostId) -> RoomUse {
        match self.authority.delegated_to() == Some(host) {
            true => RoomUse::TakenOver,
            false => self.use_of_next_standby(),
        }
    }

    pub fn use_of_next_standby(&self) -> RoomUse {
        let records =
            !self.is_taken_over() && (self.spec.tier == StandbyTier::Hot || !self.assisted.is_empty());
        if records { RoomUse::Alongside } else { RoomUse::Waiting }
    }

    fn places(&self) -> BTreeSet<&HostId> {
        self.placement.iter().chain(self.authority.standby_host()).collect()
    }
}

impl ControlState {
    /// A host's room with all sites that have a place there, except `without`.
    pub fn room_without(&self, host: &HostId, without: Option<&SiteId>) -> StandbyRoom {
        let unknown = || StandbyRoom::new(RecordingLoad::default(), None);
        let mut room = self.hosts.get(host).map_or_else(unknown, |host| StandbyRoom::of(&host.spec));
        for (_, site) in self
            .sites
            .iter()
            .filter(|(name, site)| site.is_current_or_next_standby(host) && Some(*name) != without)
        {
            room.add(site.reserved_on(host), site.use_of(host));
        }
        room
    }

    /// Updates the reservations of the changed sites. A site that has outgrown the capacity of its standby
    /// host loses it; a standby with authority stays, within its old reservation.
    pub(super) fn update_reservations(&mut self, changed: BTreeSet<SiteId>) -> Vec<ControlEvent> {
        let mut events = Vec::new();
        for name in changed {
            let Some(site) = self.sites.get(&name) else { continue };
            let (reserved, outgrown) = self.reservations(&name, site);
            if reserved == site.reserved && !outgrown {
                continue;
            }
            let Some(site) = self.sites.get_mut(&name).map(Arc::make_mut) else { continue };
            site.reserved = reserved;
            if outgrown {
                site.placement = None;
                events.push(ControlEvent::StandbyAssigned { site: name, host: None });
            }
        }
        events
    }

    /// The reservations of a site, and whether it has outgrown its standby host.
    fn reservations(&self, name: &SiteId, site: &SiteRecord) -> (BTreeMap<HostId, RecordingLoad>, bool) {
        let (wanted, mut outgrown) = (site.load(), false);
        let mut reserved = BTreeMap::new();
        for host in site.places() {
            // A new reservation was admitted with the site's present load.
            let had = site.reserved.get(host).copied().unwrap_or(wanted);
            let fits = || self.room_without(host, Some(name)).admits(wanted, site.use_of(host));
            if wanted.fits(had) || fits() {
                reserved.insert(host.clone(), wanted);
            } else if site.authority.standby_host() == Some(host) {
                reserved.insert(host.clone(), had);
            } else {
                outgrown = true;
            }
        }
        (reserved, outgrown)
    }
}
