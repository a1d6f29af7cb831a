//! Checks that the `streams` in a site's settings fit their cameras. The site does so again. Pure.

use decide::control::fleet::{CameraChanges, SitePlan};
use provision::settings::{set_streams, to_recorder_camera};
use wire::text::excerpt;

use super::findings::Errors;
use super::present::Present;

/// Only where the plan changes the camera or its streams, so that a change made elsewhere doesn't block other plans.
pub(super) fn check(site: &Present, plan: &SitePlan, changes: &CameraChanges, errors: &mut Errors) {
    let all = plan.resolved.site.cameras.iter();
    let asked: Vec<_> = all.filter(|(id, keys)| keys.streams.is_some() && !site.has_in_file(id)).collect();
    if asked.is_empty() {
        return;
    }
    let (present, before) = (site.cameras(), site.plan().resolved.site.cameras);
    for (id, keys) in asked {
        let edit = changes.edits().find(|edit| edit.camera == *id);
        let is_new = before.get(id).is_none_or(|before| before.streams != keys.streams);
        let is_own = plan.own.site.cameras.get(id).is_some_and(|own| own.streams.is_some());
        let refusals = match edit.map_or(present.get(id), |edit| edit.after.as_ref()) {
            Some(settings) if is_new || edit.is_some() => to_recorder_camera(id, settings)
                .map(|mut camera| set_streams(&mut camera, keys))
                .unwrap_or_default(),
            None if is_new && is_own => vec!["it has streams, but no url of its own".to_owned()],
            _ => Vec::new(),
        };
        for why in refusals {
            errors.add(&format!("site {}", site.id), format_args!("camera `{}`: {why}", excerpt(id)));
        }
    }
}
