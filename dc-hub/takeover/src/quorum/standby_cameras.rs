//! The protection of cameras and their modules, as the API shows it.

use std::collections::BTreeMap;
use std::sync::Arc;

use api::status::{StandbyCamera, StandbyModule, UnprotectedCause};
use decide::control::{CommandRefusal, ControlState, HostKind, IneligibleReason, SiteRecord};
use decide::standby::admission::{needs_standby, unwatched_sites};
use decide::{CameraId, HostId, SiteId};

use super::Quorum;
use crate::standby::CameraProtection;

impl Quorum {
    /// A host that says nothing about modules runs none. Their names are then those in the site's heartbeats, which every
    /// node gets.
    pub fn describe_protection(
        &self,
        state: &ControlState,
        camera: &CameraId,
        known: &CameraProtection,
    ) -> StandbyCamera {
        let site = SiteId::new(camera.site()).ok();
        // A node that only probes the cameras would not record them.
        let has_no_place = |site: &SiteRecord| {
            site.placement.is_none()
                && site.authority.standby_host().is_none_or(|host| self.misses(state, host))
        };
        if site.as_ref().and_then(|site| state.site(site)).is_some_and(has_no_place)
            && known.report().protected != Some(false)
        {
            return without_standby(known.report());
        }
        let site = site.filter(|_| known.modules.is_none());
        let Some(site) = site else { return known.report() };
        let reason = "the standby is on another site's machine, which runs no modules for it";
        let module =
            |name| StandbyModule { name, protected: false, reason: reason.to_owned(), needs_attention: true };
        let modules = self.sites.module_names(&site, camera.local()).into_iter().map(module).collect();
        StandbyCamera { modules, ..known.report() }
    }

    /// The cameras of sites that need a standby while no host may be one, as when all nodes are being drained or can watch no more sites. Nobody probes these
    /// cameras, so no node reports on them.
    pub fn cameras_without_possible_standby(&self, state: &ControlState) -> BTreeMap<String, StandbyCamera> {
        let has_none = |(name, site): &(&SiteId, &Arc<SiteRecord>)| {
            needs_standby(site)
                && site.present_or_next_standby().is_none()
                && site.colocated_hosts.is_empty()
                && state.backup_prober(name).is_none()
        };
        let known = without_standby(StandbyCamera { needs_attention: true, ..StandbyCamera::default() });
        let cameras = state.sites().iter().filter(has_none).flat_map(|(_, site)| site.cameras.keys());
        cameras.map(|camera| (camera.to_string(), known.clone())).collect()
    }

    /// By host. Empty for a site that has a next standby, or needs none.
    pub(super) fn reasons_against_standbys(
        &self,
        state: &ControlState,
        name: &SiteId,
        site: &SiteRecord,
    ) -> BTreeMap<String, String> {
        if site.placement.is_some() || !needs_standby(site) {
            return BTreeMap::new();
        }
        let is_unwatched = unwatched_sites(state).contains(name);
        let reason = |host: &HostId| {
            let why = match state.check_eligible(name, host) {
                Err(CommandRefusal::NotEligible { why: IneligibleReason::Revoked, .. }) => return None,
                _ if self.misses(state, host) => "it is down or cut off".to_owned(),
                _ if site.holder() == host => "it records the site already".to_owned(),
                Err(CommandRefusal::NotEligible { why, .. }) => why.to_string(),
                Err(refusal) => refusal.to_string(),
                Ok(()) if is_unwatched => IneligibleReason::Unwatched.to_string(),
                Ok(()) => "it has room, but hasn't reported on the site's cameras yet".to_owned(),
            };
            Some((host.to_string(), why))
        };
        state.possible_standbys(name, site).filter_map(reason).collect()
    }

    /// Whether the host is another hub node, to which this one has no connection.
    fn misses(&self, state: &ControlState, host: &HostId) -> bool {
        let Some(HostKind::Node(node)) = state.hosts().get(host).map(|host| &host.spec.kind) else {
            return false;
        };
        *node != self.me && self.peers.as_ref().is_some_and(|peers| !peers.connected().contains(node))
    }

    pub(super) fn site_protection(&self, site: &SiteId) -> BTreeMap<CameraId, StandbyCamera> {
        let (state, all) = (self.log.state(), self.map_protection(site, CameraProtection::clone));
        all.iter()
            .map(|(camera, known)| (camera.clone(), self.describe_protection(&state, camera, known)))
            .collect()
    }

    /// By the camera's name at its site, without those that have no modules.
    pub fn module_protection(&self, site: &SiteId) -> BTreeMap<String, Vec<StandbyModule>> {
        let cameras = self.site_protection(site).into_iter().filter(|(_, known)| !known.modules.is_empty());
        cameras.map(|(camera, known)| (camera.local().to_owned(), known.modules)).collect()
    }
}

fn without_standby(camera: StandbyCamera) -> StandbyCamera {
    StandbyCamera {
        protected: Some(false),
        description: "NOT protected: the site has no standby".to_owned(),
        cause: Some(UnprotectedCause::NoStandby),
        ..camera
    }
}
