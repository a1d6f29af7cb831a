//! The state of a whole site, in a word and a sentence.

use std::collections::BTreeMap;

use api::footage::{CameraCounts, SiteState};
use api::names::SiteNames;
use api::status::{Interruption, SiteLink};
use decide::authority::AuthorityStage;
use decide::control::{ControlState, SiteRecord};
use decide::recording::{CameraStatus, OutageCause, RecordedBy};
use decide::{CameraId, SiteId};
use serve::SiteStatus;

use super::RecordingSnapshot;
use super::names::site_names;

/// The states of all sites in service.
pub fn site_statuses(
    snapshot: &RecordingSnapshot,
    state: &ControlState,
    links: &BTreeMap<SiteId, SiteLink>,
) -> BTreeMap<SiteId, SiteStatus> {
    let in_service = state.sites().iter().filter(|(_, site)| site.removed.is_none() && !site.revoked);
    let status = |name: &SiteId, site: &SiteRecord| {
        let labels = state.accounts().labels(name).into_iter().flatten();
        let labels = labels.map(|(name, value)| (name.to_string(), value.clone())).collect();
        let (cameras, link) = (snapshot.sites.get(name), links.get(name));
        let facts = Facts {
            is_connected: link.is_some_and(|link| link.connected),
            is_recorder_down: is_recorder_down(site, cameras.into_iter().flat_map(BTreeMap::values)),
            names: site_names(state, name, link),
        };
        let mut status = site_status(snapshot, cameras, &facts);
        if let Some(link) = link {
            explain_interruption(&mut status, link);
        }
        SiteStatus { labels, ..status }
    };
    in_service.map(|(name, site)| (name.clone(), status(name, site))).collect()
}

/// False in doubt. A standby also records for a recorder that runs: at an operator's request, for single cameras, and until
/// the failback.
pub fn is_recorder_down<'a>(site: &SiteRecord, cameras: impl Iterator<Item = &'a CameraStatus>) -> bool {
    let mut is_down = site.authority.stage() == AuthorityStage::Recording && !site.pinned;
    for camera in cameras {
        match &camera.recorded_by {
            RecordedBy::Site => return false,
            RecordedBy::Nobody(why) if camera.recorded_by.is_not_scheduled() && why.is_at_standby() => {}
            RecordedBy::Nobody(why) if why.cause.is_reported() => return false,
            RecordedBy::Nobody(why) => {
                is_down |= matches!(why.cause, OutageCause::HostDown | OutageCause::Stopped)
            }
            RecordedBy::Standby(_) | RecordedBy::Unknown(_) => {}
        }
    }
    is_down
}

struct Facts {
    is_connected: bool,
    is_recorder_down: bool,
    names: SiteNames,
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
    facts: &Facts,
) -> SiteStatus {
    // A site that has just registered isn't in the snapshot yet, which doesn't mean that it has no cameras.
    let is_connected = facts.is_connected && cameras.is_some();
    let cameras: Vec<_> = cameras.into_iter().flatten().collect();
    let mut counts = CameraCounts { total: cameras.len(), ..CameraCounts::default() };
    for (_, camera) in &cameras {
        *match camera.recorded_by {
            _ if camera.recorded_by.is_not_scheduled() => counts.not_scheduled.get_or_insert(0),
            RecordedBy::Site => &mut counts.by_site,
            RecordedBy::Standby(_) => &mut counts.by_standby,
            RecordedBy::Nobody(_) => &mut counts.not_recorded,
            RecordedBy::Unknown(_) => &mut counts.unknown,
        } += 1;
    }
    let state = match counts.state(is_connected) {
        SiteState::Recording | SiteState::RecordingOffline if facts.is_recorder_down => SiteState::OnStandby,
        state => state,
    };
    let decides = |camera: &CameraStatus| match state {
        SiteState::FootageMissing => {
            matches!(camera.recorded_by, RecordedBy::Nobody(_)) && !camera.recorded_by.is_not_scheduled()
        }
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
        description: describe(state, counts, &deciding, facts),
        cameras: counts,
        labels: BTreeMap::new(),
    }
}

fn describe(
    state: SiteState,
    counts: CameraCounts,
    deciding: &[(&CameraId, &CameraStatus)],
    facts: &Facts,
) -> String {
    let total = counts.total;
    let share = |some: usize| match total {
        1 => "its camera".to_owned(),
        _ if some == total => format!("all {total} cameras"),
        _ => format!("{some} of {total} cameras"),
    };
    match (state, deciding) {
        (SiteState::FootageMissing, _) if facts.is_recorder_down => {
            format!("The recorder is down, and nobody records {}", share(counts.not_recorded))
        }
        (SiteState::FootageMissing, [(camera, status)]) => {
            let name = facts.names.of_camera(camera.local());
            match &status.recorded_by {
                RecordedBy::Nobody(why) => format!("Camera {name} is not recorded: {}", why.cause),
                _ => format!("Camera {name} is not recorded"),
            }
        }
        (SiteState::FootageMissing, _) => {
            format!("{} of {total} cameras are not recorded", counts.not_recorded)
        }
        (SiteState::OnStandby, [(_, status), ..]) => {
            let standby = match &status.recorded_by {
                RecordedBy::Standby(host) => format!("standby {host}"),
                _ => "standby".to_owned(),
            };
            let cameras = share(counts.by_standby);
            match facts.is_recorder_down {
                true => format!("The recorder is down; the {standby} records {cameras}"),
                false => format!("The {standby} records {cameras} in place of the site's recorder"),
            }
        }
        (SiteState::Dark, _) => {
            "Neither the recorder nor its cameras can be reached; the site may be recording".to_owned()
        }
        (SiteState::RecordingOffline, _) => {
            "The site is recording; its footage arrives when it is connected again".to_owned()
        }
        (SiteState::NoCameras, _) => "No cameras yet".to_owned(),
        (SiteState::Recording, _) if let Some(text) = counts.describe_hours() => text,
        (SiteState::OnStandby, []) => {
            "The recorder is down; the standby waits for the hours of recording".to_owned()
        }
        (SiteState::Recording, [_]) => "Recording".to_owned(),
        (SiteState::Recording, _) => format!("Recording all {total} cameras"),
        (SiteState::Unknown, _) => {
            "Not known yet: the site has not connected since this hub started".to_owned()
        }
    }
}
