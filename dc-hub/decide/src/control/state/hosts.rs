//! Which hosts may record for a site, and which ones probe its cameras.

use super::{ControlState, SiteRecord};
use crate::control::format::LogFormat;
use crate::control::hosts::HostRecord;
use crate::control::spec::HostKind;
use crate::ids::{HostId, SiteId};

/// Why footage of an alleged standby is rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StandbyFootageRejection {
    /// There is no such site.
    #[error("site {0} is unknown")]
    UnknownSite(SiteId),
    /// There is no such machine.
    #[error("host `{0}` is unknown, or another machine has this name")]
    UnknownHost(HostId),
    /// The host is revoked.
    #[error("host {0} is revoked")]
    Revoked(HostId),
    /// The host never was a standby of this site.
    #[error("host {host} has never been the standby of site {site}")]
    NeverStandby { host: HostId, site: SiteId },
    #[error("site {site} has ended its pair with {host}, or no longer names it in standby.hosts")]
    NoLongerNamed { host: HostId, site: SiteId },
}

impl ControlState {
    /// Checks whether `host` may deliver footage that it recorded as a standby of `site`. A hub node that was one
    /// may too, but another site's machine only while the site wants it. `is` checks the kind of the host against its certificate.
    pub fn check_was_standby(
        &self,
        site: &SiteId,
        host: &HostId,
        is: impl Fn(&HostKind) -> bool,
    ) -> Result<(), StandbyFootageRejection> {
        let known = self.site(site).ok_or_else(|| StandbyFootageRejection::UnknownSite(site.clone()))?;
        let machine = self.hosts.get(host).filter(|machine| is(&machine.spec.kind));
        match machine {
            None => Err(StandbyFootageRejection::UnknownHost(host.clone())),
            Some(machine) if machine.revoked => Err(StandbyFootageRejection::Revoked(host.clone())),
            // Logs of earlier versions don't have these among the past ones.
            Some(_) if known.is_current_or_next_standby(host) => Ok(()),
            Some(_) if self.hosts_beside(site, known).contains(host) => Ok(()),
            Some(_) if !known.past_standbys.contains(host) => {
                Err(StandbyFootageRejection::NeverStandby { host: host.clone(), site: site.clone() })
            }
            Some(machine) if matches!(&machine.spec.kind, HostKind::Site(owner) if owner != site) => {
                Err(StandbyFootageRejection::NoLongerNamed { host: host.clone(), site: site.clone() })
            }
            Some(_) => Ok(()),
        }
    }

    /// The hosts that may be a site's standby at all: the hub's nodes, its neighbours and its own further machines. Unlike
    /// [`Self::hosts`], they don't grow with the number of sites.
    pub fn possible_standbys<'a>(
        &'a self,
        name: &'a SiteId,
        site: &'a SiteRecord,
    ) -> impl Iterator<Item = &'a HostId> {
        self.hosts.nodes().map(|(id, _)| id).chain(&site.colocated_hosts).chain(self.hosts.spares_of(name))
    }

    /// The revoked hub nodes.
    pub fn revoked_nodes(&self) -> impl Iterator<Item = &HostId> {
        self.hosts.nodes().filter(|(_, host)| host.revoked).map(|(id, _)| id)
    }

    /// How many sites the hub can watch, if a node has said that this matters. Every node watches all of them.
    pub fn watched_sites_max(&self) -> Option<usize> {
        let is_member = |host: &HostRecord| match host.spec.kind {
            HostKind::Node(node) => !host.revoked && self.nodes.get(&node).is_some_and(|node| !node.removed),
            HostKind::Site(_) => false,
        };
        let limits = self.hosts.nodes().filter_map(|(_, host)| host.sites_max.filter(|_| is_member(host)));
        limits.min().map(|sites| sites as usize)
    }

    /// Whether the hub has more sites than it can watch, and this one has no standby. Nobody probes its cameras then.
    pub fn is_unwatched(&self, site: &SiteRecord) -> bool {
        site.present_or_next_standby().is_none()
            && self.watched_sites_max().is_some_and(|max| self.sites.len() > max)
    }

    /// A second node that probes a site's cameras, in case the standby's host fails together with the site's
    /// recorder. It is in another failure domain if possible. No capacity is reserved there. In a hub with more sites
    /// than it can watch, those without a standby have none.
    pub fn backup_prober(&self, site: &SiteId) -> Option<&HostId> {
        self.backup_prober_of(site, self.site(site)?)
    }

    /// Whether this host has to probe a site's cameras.
    pub fn probes_cameras_of(&self, site: &SiteId, host: &HostId) -> bool {
        self.site(site)
            .is_some_and(|known| has_place(known, host) || self.backup_prober_of(site, known) == Some(host))
    }

    fn backup_prober_of(&self, name: &SiteId, site: &SiteRecord) -> Option<&HostId> {
        if site.revoked || self.is_unwatched(site) {
            return None;
        }
        let home = self.hosts.get(&site.spec.home).map(|host| &host.spec.domain);
        let first = site.placement.as_ref().or(site.authority.standby_host());
        let first = first.filter(|_| self.format >= LogFormat::DOMAINS).and_then(|host| self.hosts.get(host));
        let others = self.hosts.nodes().filter(|(id, host)| {
            !site.is_current_or_next_standby(id) && self.ineligibility((name, site), (id, host)).is_none()
        });
        let rank = |(id, host): &(&HostId, &HostRecord)| {
            let preferred = site.spec.prefer.iter().position(|preferred| preferred == *id);
            let is_beside_first = first.is_some_and(|first| first.spec.domain == host.spec.domain);
            (is_beside_first, home == Some(&host.spec.domain), preferred.unwrap_or(usize::MAX), lot(name, id))
        };
        others.min_by_key(rank).map(|(id, _)| id)
    }
}

/// Spreads sites evenly over hosts that are equally good. It is the same at every node, and a host that comes or goes changes
/// nothing for the sites of the others.
fn lot(site: &SiteId, host: &HostId) -> u64 {
    const MIX: u64 = 0x9e37_79b9_7f4a_7c15;
    let bytes = site.as_str().bytes().chain([0]).chain(host.as_str().bytes()).chain([0]);
    bytes.fold(0, |lot: u64, byte| (lot ^ u64::from(byte)).wrapping_mul(MIX).rotate_left(29))
}

fn has_place(site: &SiteRecord, host: &HostId) -> bool {
    !site.revoked && site.is_current_or_next_standby(host)
}
