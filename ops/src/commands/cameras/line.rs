//! Warns when new cameras outgrow a site's line.

use api::cameras::{CameraAction, CameraRevision};
use api::control::SiteExplanation;
use api::status::{SiteLine, Status, human};

use crate::client::Client;

/// The share of a line that is left for footage, after headers and bursts.
const USABLE_SHARE: f64 = 0.85;

/// Asks a hub, or else the site itself. Cameras can be added without an answer.
pub(super) fn of_site(daemon: &Client, site: &str) -> Option<SiteLine> {
    if let Ok(answer) = daemon.get_typed::<SiteExplanation>("explanation", &format!("/sites/{site}/why")) {
        return answer.value.line;
    }
    match daemon.get_typed::<Status>("status", "/status").ok()?.value {
        Status::Site(status) => status.line,
        Status::Hub(_) => None,
    }
}

/// `line` is the site's line before the cameras of `revision` were added.
pub(super) fn warning(site: &str, line: &SiteLine, revision: &CameraRevision) -> Option<String> {
    let load = line.load.unwrap_or_default();
    let rate_bps = line.rate_bps().filter(|_| !load.is_second_line)?;
    // A camera that wasn't played is taken to be like the others.
    let usual_bps = load.wanted_bps.checked_div(load.cameras.into()).unwrap_or(0);
    let added = revision.changes.iter().filter(|change| change.action == CameraAction::Add);
    let added_bps = added
        .map(|change| tested_bps(revision, &change.camera).unwrap_or(usual_bps))
        .reduce(u64::saturating_add)?;
    let wanted_bps = load.wanted_bps.saturating_add(added_bps);
    (wanted_bps as f64 > rate_bps as f64 * USABLE_SHARE).then(|| {
        format!(
            "The cameras outgrow the line of {site}: with the new streams sent live they make about {}, and the line has {}. \
             All are recorded at the site, but not all footage reaches the hub. See `holdfast status`.",
            human::rate(wanted_bps),
            human::rate(rate_bps)
        )
    })
}

fn tested_bps(revision: &CameraRevision, camera: &str) -> Option<u64> {
    let streams = revision.tested.iter().filter(|tested| tested.stream.split('/').next() == Some(camera));
    streams.filter_map(|tested| tested.video.as_ref()?.rate_bps).reduce(u64::saturating_add)
}
