//! Which changes of a plan may delete footage, and where the hub can't tell what. Pure.

use std::time::Duration;

use catalog::keep::SiteKeep;
use catalog::settings::SiteSettings;
use custody::retention::at_sites::{Knowledge, blind_spot, retention_in_force};
use custody::retention::preview::{SiteChange, holds_after_the_wait};
use decide::control::retention::{RetentionChange, RetentionScope};

use super::draft::Planned;
use super::findings::Notes;
use super::unrecorded::takes_hours;

const FEWER_HOURS: &str = "these sites will no longer record at some times";

/// After which a site applies a shorter retention.
const SITE_DELAY: Duration = Duration::from_secs(86_400);

/// Sites that haven't joined are left out: the hub has nothing of them, and can't know what they have.
#[derive(Default)]
pub(super) struct Shortenings {
    /// The change of the hub's default, on which those of sites build.
    pub(super) of_default: Option<RetentionChange>,
    pub(super) at_hub: Vec<RetentionChange>,
    /// With the ages as they are today of the footage that is due after the delay.
    pub(super) at_sites: Vec<SiteChange>,
    pub(super) unknown: Notes,
    pub(super) fewer_hours: Notes,
}

pub(super) fn shortenings(planned: &Planned, known: &Knowledge) -> Shortenings {
    let (state, none, mut found) = (known.state, SiteSettings::default(), Shortenings::default());
    let default_rule = planned.parts.iter().find_map(|part| part.default_rule);
    found.of_default = default_rule.map(|rule| RetentionChange { scope: RetentionScope::Default, rule });
    for change in planned.sites().filter(|change| state.site(&change.site).is_some()) {
        let site = &change.site;
        let scope = RetentionScope::Site(site.clone());
        found.at_hub.extend(change.rule.map(|rule| RetentionChange { scope, rule }));
        let before = state.fleet().site_settings(site).map_or(&none, |(_, settings)| settings);
        let after = change.plan.as_ref().map_or(&none, |plan| &plan.resolved.site);
        if takes_hours(state, change) {
            found.fewer_hours.add(FEWER_HOURS, site);
        }
        let (before, after) = (&SiteKeep::of(before), &SiteKeep::of(after));
        let mut change = SiteChange {
            site: site.clone(),
            before: retention_in_force(known, site, before, Duration::ZERO),
            after: retention_in_force(known, site, after, Duration::ZERO),
            holds: holds_after_the_wait(state, site),
        };
        if !change.shortens() {
            continue;
        }
        change.before = retention_in_force(known, site, before, SITE_DELAY);
        change.after = retention_in_force(known, site, after, SITE_DELAY);
        if let Some(why) = blind_spot(&change, known) {
            found.unknown.add(why, site);
        }
        found.at_sites.push(change);
    }
    found
}
