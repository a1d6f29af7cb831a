//! What sites delay or refuse of what the hub has set for them. Every node has this from the control log.

use std::collections::BTreeMap;

use catalog::settings::{ExceptionReason, SettingException};
use catalog::{Catalog, ChangeId};
use custody::retention::at_sites::{delayed_settings, reported_exceptions};
use decide::control::ControlState;
use wire::text::excerpt;

/// Only of sites that have any, and of a removed site only what it delays.
pub fn unapplied_settings(state: &ControlState) -> BTreeMap<String, Vec<SettingException>> {
    let (fleet, mut sites) = (state.fleet(), BTreeMap::new());
    for (site, _) in state.sites().iter().filter(|(_, known)| known.removed.is_none()) {
        let mut exceptions = reported_exceptions(state, site, wire::clock::wall());
        exceptions.retain(|one| one.reason != ExceptionReason::InFile);
        if let Some((planned, mirror)) = fleet.site(site).zip(state.camera_catalogs().get(site)) {
            exceptions.extend(planned.queued.iter().filter_map(|change| rejected(&mirror.catalog, *change)));
        }
        if !exceptions.is_empty() {
            sites.insert(site.to_string(), exceptions);
        }
    }
    for (site, _) in state.sites().iter().filter(|(_, known)| known.removed.is_some()) {
        let delayed = Vec::from_iter(delayed_settings(state, site, wire::clock::wall()).cloned());
        sites.extend((!delayed.is_empty()).then(|| (site.to_string(), delayed)));
    }
    sites
}

/// `None` also once all its cameras have been changed in another way.
fn rejected(catalog: &Catalog, change: ChangeId) -> Option<SettingException> {
    let revision = catalog.revision_of(change)?;
    let why = excerpt(&revision.rejection.as_ref()?.to_string());
    let is_open =
        revision.change.edits.iter().any(|edit| catalog.cameras.get(&edit.camera) == edit.before.as_ref());
    is_open.then(|| SettingException {
        key: "cameras".to_owned(),
        reason: ExceptionReason::Invalid,
        message: format!("it has rejected a change of its cameras: {why}"),
        due_us: None,
    })
}
