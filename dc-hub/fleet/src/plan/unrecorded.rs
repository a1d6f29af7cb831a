//! Finds the cameras of a plan that nobody has recorded yet, whose hours therefore need no wait. Pure.

use std::collections::BTreeSet;

use catalog::{CatalogMirror, SiteHours};
use decide::control::ControlState;
use decide::control::fleet::SiteChange;
use provision::succession::RecentCameras;
use wire::UnixMicros;

use super::draft::Planned;

/// Names only those whose hours the plan narrows, so that no other plan needs the log's newer format.
pub(super) fn mark(state: &ControlState, planned: &mut Planned, now: UnixMicros) {
    for change in planned.parts.iter_mut().flat_map(|part| &mut part.sites) {
        change.cameras.unrecorded = of_site(state, change, now);
    }
}

fn of_site(state: &ControlState, change: &SiteChange, now: UnixMicros) -> BTreeSet<Option<String>> {
    let Some(plan) = change.plan.as_ref().filter(|_| state.site(&change.site).is_some()) else {
        return BTreeSet::new();
    };
    let wanted = SiteHours::of(&plan.resolved.site);
    if wanted.is_unstated() {
        return BTreeSet::new();
    }
    let present = present_hours(state, change);
    let mut mirror =
        state.camera_catalogs().get(&change.site).map_or_else(CatalogMirror::default, |one| (**one).clone());
    if mirror.catalog.revision() == 0 {
        return present.narrowed_by(&wanted).map(|camera| camera.map(str::to_owned)).collect();
    }
    mirror.waiting.extend(change.cameras.queued.iter().cloned());
    let expected = mirror.expected();
    let recent = RecentCameras::of(&expected, now);
    let added = expected.cameras.keys().filter(|id| !mirror.catalog.cameras.contains_key(*id));
    let narrowed = added.filter(|id| present.records_more_of(Some(id), &wanted));
    narrowed.filter(|id| recent.is_new(id)).cloned().map(Some).collect()
}

fn present_hours(state: &ControlState, change: &SiteChange) -> SiteHours {
    state.fleet().site_settings(&change.site).map(|(_, settings)| SiteHours::of(settings)).unwrap_or_default()
}

/// Whether the change takes hours from a camera that may have been recorded in them.
pub(super) fn takes_hours(state: &ControlState, change: &SiteChange) -> bool {
    let mut present = present_hours(state, change);
    change.narrow_unrecorded(&mut present);
    change.plan.as_ref().is_some_and(|plan| present.records_more_than(&SiteHours::of(&plan.resolved.site)))
}
