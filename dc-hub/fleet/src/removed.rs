//! Hides removed sites in the hub's status and metrics. Their footage is still listed and served.

use std::collections::BTreeMap;

use cluster::sites::{SiteRegistry, SiteState};
use decide::control::ControlState;
use wire::SiteId;

/// The states of all sites that are in service.
pub fn in_service(sites: &SiteRegistry, state: &ControlState) -> BTreeMap<SiteId, SiteState> {
    let mut sites = sites.snapshot();
    sites.retain(|site, _| state.site(site).is_none_or(|site| site.removed.is_none()));
    sites
}

pub fn is_removed(state: &ControlState, site: &str) -> bool {
    SiteId::new(site).is_ok_and(|site| state.site(&site).is_some_and(|site| site.removed.is_some()))
}
