//! The state of a whole site, in a word and a sentence.

use std::collections::BTreeMap;

use api::footage::{CameraCounts, SiteState};
use api::status::{Interruption, SiteLink};
use decide::control::ControlState;
use decide::recording::{CameraStatus, RecordedBy};
use decide::{CameraId, HostId, SiteId};
use serve::SiteStatus;

use super::RecordingSnapshot;

/// The states of all sites in service.
pub fn site_statuses(
    snapshot: &RecordingSnapshot,
    state: &ControlState,
    links: &BTreeMap<SiteId, SiteLink>,
) -> BTreeMap<SiteId, SiteStatus> {
    let in_service = state.sites().iter().filter(|(_, site)| site.removed.is_none() && !site.revoked);
    let status = |name: &SiteId| {
        let labels = state.accounts().labels(name).into_iter().flatten();
        let labels = labels.map(|(name, value)| (name.to_string(), value.clone())).collect();
        let (cameras, link) = (snapshot.sites.get(name), links.get(name));
        let mut status = site_status(snapshot, cameras, link.is_some_and(|link| link.connected));
        if let Some(link) = link {
            explain_interruption(&mut status, link);
        }
        SiteStatus { labels, ..status }
    };
    in_service.map(|(name, _)| (name.clone(), status(name))).collect()
}

/// The site may be connected as far as it is concerned, so it isn't blamed.
fn explain_interruption(status: &mut SiteStatus, link: &SiteLink) {
    let why = &link.detail;
    status.description = match (status.state, link.interruption) {
        (SiteState::RecordingOffline, Some(Interruption::Stranded)) => {
            format!("The site is recording, but its footage reaches no node: {why}")
        }
        (SiteState::RecordingOffline, Some(Interruption::NotKnown)) => {
            status.state = SiteState::Unknown;
            format!("The site is recording; whether its footage arrives isn't known here: {why}")
        }
        (SiteState::Unknown, Some(_)) => format!("Not known: {why}"),
        _ => return,
    };
}

fn site_status(
    snapshot: &RecordingSnapshot,
    cameras: Option<&BTreeMap<CameraId, CameraStatus>>,
    is_connected: bool,
) -> SiteStatus {
    // A site that has just registered isn't in the snapshot yet, which doesn't mean that it has no cameras.
    let is_connected = is_connected && cameras.is_some();
    let cameras: Vec<_> = cameras.into_iter().flatten().collect();
    let mut counts = CameraCounts { total: cameras.len(), ..CameraCounts::default() };
    for (_, camera) in &cameras {
        *match camera.recorded_by {
            RecordedBy::Site => &mut counts.by_site,
            RecordedBy::Standby(_) => &mut counts.by_standby,
            RecordedBy::Nobody(_) => &mut counts.not_recorded,
            RecordedBy::Unknown(_) => &mut counts.unknown,
        } += 1;
    }
    let state = counts.state(is_connected);
    let decides = |camera: &CameraStatus| match state {
        SiteState::FootageMissing => matches!(camera.recorded_by, RecordedBy::Nobody(_)),
        SiteState::OnStandby => matches!(camera.recorded_by, RecordedBy::Standby(_)),
        SiteState::Dark | SiteState::Unknown => matches!(camera.recorded_by, RecordedBy::Unknown(_)),
        SiteState::RecordingOffline | SiteState::NoCameras | SiteState::Recording => true,
    };
    let deciding: Vec<_> = cameras.into_iter().filter(|(_, camera)| decides(camera)).collect();
    // Of several cameras, the one whose state changed first.
    let since = deciding.iter().map(|(_, camera)| camera.since).min().map(|at| snapshot.wall(at));
    SiteStatus {
        state,
        since,
        description: describe(state, counts, &deciding),
        cameras: counts,
        labels: BTreeMap::new(),
    }
}

fn describe(state: SiteState, counts: CameraCounts, deciding: &[(&CameraId, &CameraStatus)]) -> String {
    let total = counts.total;
    match (state, deciding) {
        (SiteState::FootageMissing, [(camera, status)]) => match &status.recorded_by {
            RecordedBy::Nobody(why) => format!("Camera {} is not recorded: {}", camera.local(), why.cause),
            _ => format!("Camera {} is not recorded", camera.local()),
        },
        (SiteState::FootageMissing, _) => {
            format!("{} of {total} cameras are not recorded", counts.not_recorded)
        }
        (SiteState::OnStandby, [(_, status), ..]) => {
            let host = match &status.recorded_by {
                RecordedBy::Standby(host) => HostId::as_str(host),
                _ => "a standby",
            };
            match counts.by_standby == total {
                true => format!("Site recorder down; {host} is recording"),
                false => format!("{host} records {} of {total} cameras", counts.by_standby),
            }
        }
        (SiteState::Dark, _) => {
            "Neither the recorder nor its cameras can be reached; the site may be recording".to_owned()
        }
        (SiteState::RecordingOffline, _) => {
            "The site is recording; its footage arrives when it is connected again".to_owned()
        }
        (SiteState::NoCameras, _) => "No cameras yet".to_owned(),
        (SiteState::Recording, [_]) => "Recording".to_owned(),
        (SiteState::Recording, _) => format!("Recording all {total} cameras"),
        (SiteState::Unknown | SiteState::OnStandby, _) => {
            "Not known yet: the site has not connected since this hub started".to_owned()
        }
    }
}
