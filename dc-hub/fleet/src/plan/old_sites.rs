//! Refuses what is asked of a site that is too old to get it. Pure.

use std::collections::BTreeSet;

use api::status::TOO_OLD;
use decide::SiteId;
use decide::control::ControlState;
use decide::control::fleet::SiteChange;

use super::draft::Planned;
use super::findings::Errors;
use super::partners::new_pairs;

/// Refuses a plan that changes such a site's own settings or its cameras, or makes it one of a pair.
///
/// A change of a profile passes, or one old site would hold up all others. The site then waits for it.
pub(super) fn check(
    state: &ControlState,
    planned: &Planned,
    is_too_old: impl Fn(&SiteId) -> bool,
) -> Result<(), String> {
    let changed = planned.sites().filter(|change| is_asked_of_site(state, change)).map(|change| &change.site);
    let paired = new_pairs(state, planned).flat_map(|(site, partner)| [site, partner]);
    let mut errors = Errors::default();
    for site in changed.chain(paired).filter(|site| is_too_old(site)).collect::<BTreeSet<_>>() {
        errors.add(&format!("site {site}"), TOO_OLD.to_owned());
    }
    errors.check()
}

fn is_asked_of_site(state: &ControlState, change: &SiteChange) -> bool {
    let before = state.fleet().site(&change.site).map(|site| site.plan.own.site.clone()).unwrap_or_default();
    change.plan.as_ref().is_some_and(|plan| plan.own.site != before)
        || change.cameras.edits().next().is_some()
}
