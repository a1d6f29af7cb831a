//! Hides removed sites in the hub's status and metrics. Their footage is still listed and served.

use std::collections::BTreeMap;

use decide::control::State;
use wire::SiteId;

use crate::sites::{SiteState, Sites};

/// The states of all sites that are in service.
pub(crate) fn in_service(sites: &Sites, state: &State) -> BTreeMap<SiteId, SiteState> {
    let mut sites = sites.snapshot();
    sites.retain(|site, _| state.site(site).is_none_or(|site| site.removed.is_none()));
    sites
}

pub(crate) fn is_removed(state: &State, site: &str) -> bool {
    SiteId::new(site).is_ok_and(|site| state.site(&site).is_some_and(|site| site.removed.is_some()))
}
