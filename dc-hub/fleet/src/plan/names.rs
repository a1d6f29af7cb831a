//! What people call the sites and cameras of a plan. Pure.

use std::collections::{BTreeMap, BTreeSet};

use api::fleet::FleetSite;
use decide::SiteId;
use decide::control::ControlState;
use decide::control::fleet::Labels;
use wire::text::excerpt;

use super::draft::Planned;

/// The new name of what is renamed, and the last one of what is removed.
pub(super) fn of(state: &ControlState, planned: &Planned) -> BTreeMap<String, String> {
    let plan = &planned.plan;
    let changed = plan.changes.iter().flat_map(|change| &change.site);
    let unprotected = plan.unprotected.iter().flat_map(|group| &group.sites);
    let doomed = plan.deleted_at_hub.iter().chain(&plan.deleted_at_sites).map(|footage| &footage.site);
    let sites: BTreeSet<_> = changed.chain(unprotected).chain(doomed).collect();
    let mut names = BTreeMap::new();
    for id in sites.into_iter().filter_map(|site| SiteId::new(site).ok()) {
        names.extend(state.accounts().labels(&id).and_then(name).map(|name| (id.to_string(), name)));
    }
    for change in planned.sites() {
        let site = &change.site;
        names.extend(change.labels.as_ref().and_then(name).map(|name| (site.to_string(), name)));
        for edit in change.cameras.edits() {
            let camera = edit.after.as_ref().or(edit.before.as_ref()).filter(|one| one.name != edit.camera);
            names.extend(camera.map(|camera| (format!("{site}/{}", edit.camera), excerpt(&camera.name))));
        }
    }
    names
}

fn name(labels: &Labels) -> Option<String> {
    labels.iter().find(|(label, _)| label.as_str() == FleetSite::NAME).map(|(_, name)| excerpt(name))
}
