//! Reserved capacity on hosts.
//!
//! A site states its own bit rates, so a growing reservation must never displace another site: it can only
//! use capacity that is free.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::event::ControlEvent;
use super::spec::RecordingLoad;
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

    fn places(&self) -> BTreeSet<&HostId> {
        self.placement.iter().chain(self.authority.standby_host()).collect()
    }
}

impl ControlState {
    /// The load that is reserved on a host for all sites except `without`.
    pub fn reserved_for_others(&self, host: &HostId, without: &SiteId) -> RecordingLoad {
        let others = self.sites.iter().filter(|(name, _)| *name != without);
        others.fold(RecordingLoad::default(), |sum, (_, site)| sum + site.reserved_on(host))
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
            let fits = || {
                let room = self.hosts.get(host).map(|host| host.spec.usable_capacity()).unwrap_or_default();
                (self.reserved_for_others(host, name) + wanted).fits(room)
            };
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
