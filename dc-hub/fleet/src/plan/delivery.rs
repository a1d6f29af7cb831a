//! Whether a site has what the hub has set for it. Pure.

use api::fleet::{DeliveryState, SiteDelivery};
use api::status::{SiteLink, TOO_OLD, human};
use custody::retention::at_sites::reported_exceptions;
use decide::control::ControlState;

use super::passwords::Keyring;
use super::present::Present;

/// What the answering node can see.
#[derive(Clone, Copy)]
pub(super) struct Contact {
    pub(super) is_site_connected: bool,
    pub(super) is_site_too_old: bool,
    /// Without a majority, its copy of the log may lack later changes.
    pub(super) has_majority: bool,
}

impl Contact {
    pub(super) fn new(link: Option<&SiteLink>, has_majority: bool) -> Self {
        Self {
            is_site_connected: link.is_some_and(|link| link.connected),
            is_site_too_old: link.is_some_and(SiteLink::is_too_old),
            has_majority,
        }
    }
}

pub(super) fn delivery(state: &ControlState, site: &Present, contact: Contact) -> SiteDelivery {
    let exceptions = reported_exceptions(state, &site.id, wire::clock::wall());
    let (state, detail) = if !site.has_joined() {
        (DeliveryState::NotJoined, lost_passwords(state, site).unwrap_or_default())
    } else if let Some(why) = site.rejection() {
        (DeliveryState::Rejected, why.to_string())
    } else if let Some(why) = waits_for(state, site, contact) {
        (DeliveryState::Waiting, why)
    } else if site.lacks_common_profiles() && !site.is_out_of_service() {
        (DeliveryState::Waiting, "it has joined without its profiles: apply the fleet again".to_owned())
    } else {
        (DeliveryState::Applied, String::new())
    };
    SiteDelivery { site: site.id.to_string(), state, detail, exceptions }
}

pub(super) fn waits_for(state: &ControlState, site: &Present, contact: Contact) -> Option<String> {
    if !contact.has_majority {
        return Some(
            "this node has no contact with a majority of the hub, and may not know the latest changes".into(),
        );
    }
    let report = state.fleet().report(&site.id);
    let settings = state.fleet().site_settings(&site.id);
    let lacks_settings =
        settings.is_some_and(|(revision, _)| report.is_none_or(|had| had.revision != revision));
    let held = site.planned.map_or(0, |planned| planned.held.len());
    let waiting = site.count_waiting_cameras();
    if !lacks_settings && waiting == 0 {
        return None;
    }
    let stalled = site.mirror.and_then(|mirror| mirror.stalled.as_ref());
    Some(if site.is_out_of_service() {
        "it is out of service".to_owned()
    } else if let Some(lost) = lost_passwords(state, site) {
        lost
    } else if contact.is_site_too_old {
        TOO_OLD.to_owned()
    } else if !contact.is_site_connected {
        "it is not connected".to_owned()
    } else if let Some(why) = stalled {
        format!("it can't store its cameras: {why}")
    } else if held > 0
        && site.mirror.is_some_and(|mirror| count_of_cameras(site, mirror) > catalog::CAMERAS_MAX)
    {
        catalog::Rejection::TooManyCameras(catalog::CAMERAS_MAX).to_string()
    } else if waiting > 0 {
        format!("it has yet to apply the changes of {}", human::count(waiting, "camera"))
    } else {
        "it hasn't confirmed its latest settings".to_owned()
    })
}

fn count_of_cameras(site: &Present, mirror: &catalog::CatalogMirror) -> usize {
    site.cameras().keys().filter(|id| !site.has_in_file(id)).count() + mirror.catalog.in_file.len()
}

fn lost_passwords(state: &ControlState, site: &Present) -> Option<String> {
    let held = &site.planned.filter(|planned| !planned.held.is_empty())?.held;
    let keyring = state.fleet().key().map(Keyring::new);
    let with_password = held.values().filter(|camera| camera.login.is_some());
    let lost =
        with_password.filter(|camera| keyring.as_ref().is_none_or(|keys| keys.has_lost(camera))).count();
    (lost > 0).then(|| {
        let cameras = human::count(lost, "camera");
        format!("the hub was restored from a backup, which lacks the passwords of {cameras}: apply the fleet again")
    })
}
