//! What people call a site and its cameras.

use api::names::SiteNames;
use api::status::SiteLink;
use decide::control::ControlState;
use wire::SiteId;

/// The site's name is its label `name`. Those of the cameras come from its recorder.
pub fn site_names(state: &ControlState, site: &SiteId, link: Option<&SiteLink>) -> SiteNames {
    let mut labels = state.accounts().labels(site).into_iter().flatten();
    let name = labels.find(|(label, _)| label.to_string() == "name").map(|(_, name)| name.as_str());
    SiteNames::new(site.as_str(), name, link.map_or(&Default::default(), |link| &link.names))
}
