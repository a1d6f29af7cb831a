//! When a site may install an update: only while something else can record its cameras during the restart.

use super::room::RoomUse;
use super::spec::{HostKind, StandbyTier};
use super::state::{ControlState, SiteRecord};
use super::updates::UpdateRecord;
use crate::authority::AuthorityState;
use crate::ids::{HostId, SiteId};

/// Why a site that has the package doesn't install it yet.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UpdateHindrance {
    #[error("it is out of service")]
    OutOfService,
    #[error("it is in a drill")]
    Drill,
    #[error("it is in maintenance")]
    Maintenance,
    #[error("its standby has some or all of its cameras")]
    AtStandby,
    #[error("takeovers are frozen for it")]
    Frozen,
    #[error("it has no standby or partner that could record meanwhile; see `holdfast plan`")]
    NoStandby,
    #[error("the first site installs alone")]
    FirstSite,
    #[error("other sites are installing")]
    OtherSites,
    #[error("site {0}, which shares its cameras, is installing")]
    NeighbourInstalls(SiteId),
    #[error("site {0} needs it to record")]
    NeighbourNeedsIt(SiteId),
    #[error("its standby {0} has no room for another site now")]
    NoRoom(HostId),
}

impl ControlState {
    /// Whether the site has the turn already makes no difference.
    pub fn update_hindrance(&self, update: &UpdateRecord, name: &SiteId) -> Option<UpdateHindrance> {
        let Some(site) = self.site(name).filter(|site| site.is_in_service()) else {
            return Some(UpdateHindrance::OutOfService);
        };
        let others = update.installing.keys().filter(|other| *other != name).count();
        Some(match () {
            () if site.drill.is_some() => UpdateHindrance::Drill,
            () if site.planned_outage.is_some() => UpdateHindrance::Maintenance,
            () if site.authority != AuthorityState::Home || !site.assisted.is_empty() => {
                UpdateHindrance::AtStandby
            }
            () if self.frozen.contains(name) => UpdateHindrance::Frozen,
            () if self.lacks_cover(name, site) => UpdateHindrance::NoStandby,
            () if others > 0 && !update.is_proven => UpdateHindrance::FirstSite,
            () if others >= update.spec.at_once as usize => UpdateHindrance::OtherSites,
            // Last, because these look at every site.
            () => return self.neighbours_hindrance(name, site).or_else(|| self.room_hindrance(name, site)),
        })
    }

    /// Whether a standby or a machine beside it is meant to record for it, and none could now.
    fn lacks_cover(&self, name: &SiteId, site: &SiteRecord) -> bool {
        let beside = self.hosts_beside(name, site);
        let works = |host: &HostId| match self.hosts.get(host).map(|host| &host.spec.kind) {
            Some(HostKind::Site(owner)) => !self.is_recorder_lost(owner),
            _ => false,
        };
        let is_meant =
            !site.cameras.is_empty() && (site.spec.tier != StandbyTier::None || !beside.is_empty());
        is_meant && site.placement.is_none() && !beside.iter().any(works)
    }

    /// In any update, except `name`.
    fn others_installing<'a>(
        &'a self,
        name: &'a SiteId,
    ) -> impl Iterator<Item = (&'a SiteId, &'a SiteRecord)> {
        let all = self.updates.all().flat_map(|(_, update)| update.installing.keys());
        all.filter(move |other| *other != name).filter_map(|other| Some((other, self.site(other)?)))
    }

    fn neighbours_hindrance(&self, name: &SiteId, site: &SiteRecord) -> Option<UpdateHindrance> {
        let (beside, home) = (self.hosts_beside(name, site), &site.spec.home);
        let records_for =
            |other: &SiteId, record: &SiteRecord| self.hosts_beside(other, record).contains(home);
        let is_neighbour = |(other, record): &(&SiteId, &SiteRecord)| {
            beside.contains(&record.spec.home) || records_for(other, record)
        };
        if let Some((other, _)) = self.others_installing(name).find(is_neighbour) {
            return Some(UpdateHindrance::NeighbourInstalls(other.clone()));
        }
        let in_need = |record: &SiteRecord| record.wants_colocated_recording() || record.drill.is_some();
        let mut others = self.sites.iter().filter(|(other, record)| *other != name && in_need(record));
        let (other, _) = others.find(|(other, record)| records_for(other, record))?;
        Some(UpdateHindrance::NeighbourNeedsIt(other.clone()))
    }

    /// Sites that install together must also leave room for one that really fails. One alone needn't, or a host that has room for
    /// a single site would never let any install.
    fn room_hindrance(&self, name: &SiteId, site: &SiteRecord) -> Option<UpdateHindrance> {
        let host = site.placement.as_ref().filter(|host| site.use_of(host) == RoomUse::Waiting)?;
        let (mut room, mut is_alone) = (self.room_without(host, Some(name)), true);
        for (_, other) in self.others_installing(name) {
            if other.is_current_or_next_standby(host) {
                is_alone = false;
                room.remove(other.reserved_on(host), other.use_of(host));
                room.add(other.reserved_on(host), RoomUse::TakenOver);
            }
        }
        let fits = room.can_record(site.reserved_on(host));
        room.add(site.reserved_on(host), RoomUse::TakenOver);
        (!fits || (!is_alone && room.is_overcommitted())).then(|| UpdateHindrance::NoRoom(host.clone()))
    }
}

impl SiteRecord {
    pub fn is_in_service(&self) -> bool {
        self.removed.is_none() && !self.revoked
    }
}
