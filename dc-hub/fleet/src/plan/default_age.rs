//! The hub's default limit on the age, which descriptions have as `hub_keep_days_max` of the profile `retention-everywhere`. Pure.
//!
//! The stored profile lacks it, so sites inherit it and get no copy. That also reaches removed sites and later changes of the default.

use api::fleet::{ApplyFleet, FleetSite};
use decide::control::ControlState;
use decide::control::fleet::Profile;
use decide::control::retention::RetentionRule;

/// Returns stored profiles as a description has them.
pub(super) fn described(stored: &[Profile], default: RetentionRule) -> Vec<Profile> {
    let mut profiles = stored.to_vec();
    if let Some(at) = Profile::position_of_default(&profiles) {
        let age = &mut profiles[at].settings.hub.age;
        *age = age.or(default.age);
    }
    profiles
}

/// Takes the default out of described profiles, if they state one.
///
/// A limit that sites have copies of stays as it is until it changes, so that applying the same file again changes nothing. A new limit
/// that must not reach every site is copied too.
pub(super) fn take(
    profiles: &mut [Profile],
    state: &ControlState,
    asked: &ApplyFleet,
) -> Option<RetentionRule> {
    let present = state.retention_rules().default;
    let at = Profile::position_of_default(profiles)?;
    let stated = &mut profiles[at].settings.hub.age;
    let is_copied = *stated == state.fleet().copied_default_age()
        || (*stated != present.age && spares_sites(state, asked));
    let age = stated.take_if(|_| !is_copied)?;
    Some(RetentionRule { age: Some(age), ..present })
}

/// Whether the description is a wave, or a site that ignores profiles would inherit the default.
fn spares_sites(state: &ControlState, asked: &ApplyFleet) -> bool {
    let is_described_so =
        |site: &FleetSite| site.ignore_profiles && site.settings.hub_keep_days_max.is_none();
    let mut ignoring = state.fleet().sites().iter().filter(|(_, planned)| planned.plan.ignore_profiles);
    !asked.only.is_empty()
        || asked.fleet.sites.iter().any(is_described_so)
        || ignoring.any(|(site, _)| state.site_rule(site).age.is_none())
}
