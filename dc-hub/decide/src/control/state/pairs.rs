//! Which site's machine records another site's cameras as well. The fleet's settings say so.

use std::borrow::Cow;
use std::collections::BTreeSet;

use catalog::settings::PartnerSettings;

use super::{ControlState, SiteRecord};
use crate::ids::{HostId, SiteId};

impl ControlState {
    /// What the fleet says about the site's partner, whether or not the pair is in force.
    pub fn planned_partner(&self, site: &SiteId) -> Option<&PartnerSettings> {
        self.fleet.site(site)?.plan.resolved.partner.as_ref()
    }

    /// `None` while either site hasn't joined or is removed, or the partner is revoked. A revoked site keeps its partner,
    /// which has the only copy of what a stolen recorder hadn't sent.
    pub fn partner_of(&self, site: &SiteId) -> Option<&PartnerSettings> {
        let partner = self.planned_partner(site)?;
        let is_in_force = self.site(site)?.removed.is_none() && !self.site(&partner.site)?.revoked;
        is_in_force.then_some(partner)
    }

    pub fn is_partner_of(&self, site: &SiteId, partner: &SiteId) -> bool {
        self.partner_of(site).is_some_and(|settings| settings.site == *partner)
    }

    /// The machine of the site's partner.
    pub fn partner_host(&self, site: &SiteId) -> Option<&HostId> {
        Some(&self.site(&self.partner_of(site)?.site)?.spec.home)
    }

    /// The machines of other sites that may record for it: those that it has named, and its partner's.
    pub fn hosts_beside<'a>(&self, name: &SiteId, site: &'a SiteRecord) -> Cow<'a, BTreeSet<HostId>> {
        let mut hosts = Cow::Borrowed(&site.colocated_hosts);
        if let Some(partner) = self.partner_host(name).filter(|host| !hosts.contains(*host)) {
            hosts.to_mut().insert(partner.clone());
        }
        hosts
    }

    /// The pairs in force, by site. It looks at every site of the fleet.
    pub fn pairs(&self) -> impl Iterator<Item = (&SiteId, &PartnerSettings)> {
        let planned =
            self.fleet.sites().iter().filter(|(_, planned)| planned.plan.resolved.partner.is_some());
        planned.filter_map(|(site, _)| Some((site, self.partner_of(site)?)))
    }

    /// Whether the site's own recorder can't be expected to deliver: it is revoked, silent or being switched off.
    pub fn is_recorder_lost(&self, site: &SiteId) -> bool {
        self.site(site).is_some_and(|known| known.revoked || known.wants_colocated_recording())
    }
}
