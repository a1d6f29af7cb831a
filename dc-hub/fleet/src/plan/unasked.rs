//! Keeps a change of one site's own settings from shortening a retention that it doesn't mention. Pure.
//!
//! The site's profiles can ask for less than applies, after a cancelled deletion or a change of its labels.

use catalog::keep::SiteKeep;
use decide::control::fleet::{Settings, SitePlan};
use decide::control::retention::Limit;

use super::present::Present;

/// Lengthens the limits of `plan` to the present ones, except those that its own settings change.
pub(super) fn keep_footage(site: &Present, plan: &mut SitePlan) {
    let present = site.settings();
    let unchanged = site.replanned();
    let planned = SiteKeep::of(&plan.resolved.site);
    let mut changed = Settings::default();
    SiteKeep::of(&present.site)
        .changed_like(&SiteKeep::of(&unchanged.resolved.site), &planned)
        .set_in(&mut changed.site);
    planned.widened_by(&SiteKeep::of(&plan.own.over(&changed).site)).set_in(&mut plan.resolved.site);

    let at_hub = &mut plan.resolved.hub;
    if plan.own.hub.age == unchanged.own.hub.age && !keeps_all(at_hub.age, present.hub.age) {
        at_hub.age = present.hub.age;
    }
    if plan.own.hub.bytes == unchanged.own.hub.bytes && !keeps_all(at_hub.bytes, present.hub.bytes) {
        at_hub.bytes = present.hub.bytes;
    }
}

/// Whether a limit is sure to keep all that another does. One that is inherited may be of any length.
fn keeps_all<T: Ord>(limit: Option<Limit<T>>, other: Option<Limit<T>>) -> bool {
    match (limit, other) {
        (Some(Limit::Unlimited), _) => true,
        (Some(Limit::AtMost(most)), Some(Limit::AtMost(other))) => most >= other,
        _ => false,
    }
}
