//! A catalog and its revisions, as the API shows them.

use std::collections::BTreeSet;

use api::cameras::{
    CameraAction, CameraChange, CameraDefinition, CameraRevision, CameraRevisionState, CameraRevisions,
    CameraSource, ChangedSetting, ConfiguredCamera, ConfiguredCameras,
};
use catalog::{CameraEdit, CameraSettings, CatalogChange, Revision};
use input::url::{without_passwords, without_secrets};

use crate::password::is_sealed_to;
use crate::provisioner::{SiteCatalogState, truncated_message};

pub fn cameras(SiteCatalogState { mirror, connected }: &SiteCatalogState) -> ConfiguredCameras {
    let (now, expected) = (&mirror.catalog, mirror.expected());
    let ids: BTreeSet<_> =
        now.cameras.keys().chain(expected.cameras.keys()).chain(now.in_file.keys()).collect();
    let show = |id: &String| {
        let (settings, in_file) = (expected.cameras.get(id).or(now.cameras.get(id)), now.in_file.get(id));
        let login = settings.and_then(|settings| settings.login.as_ref());
        ConfiguredCamera {
            id: id.clone(),
            name: in_file.or(settings.map(|settings| &settings.name)).unwrap_or(id).clone(),
            source: if in_file.is_some() { CameraSource::File } else { CameraSource::Api },
            overridden: in_file.is_some() && settings.is_some(),
            waiting: expected.cameras.get(id) != now.cameras.get(id),
            needs_password: login.is_some_and(|login| !is_sealed_to(&now.sealing_key, &login.password)),
            settings: settings.map(|settings| CameraDefinition::of(id, settings.clone())),
        }
    };
    ConfiguredCameras {
        revision: expected.revision(),
        connected: *connected,
        cameras: ids.into_iter().map(show).collect(),
    }
}

pub fn revisions(site: &SiteCatalogState) -> CameraRevisions {
    let past = site.mirror.catalog.history.iter().map(decided);
    let queued = site.mirror.waiting.iter().map(|change| waiting(site, change));
    CameraRevisions { revisions: past.chain(queued).rev().collect() }
}

pub(crate) fn decided(Revision { number, change, rejection }: &Revision) -> CameraRevision {
    match rejection {
        None => describe(*number, CameraRevisionState::Applied, change, "was applied"),
        Some(why) => describe(
            *number,
            CameraRevisionState::Rejected,
            change,
            &format!("was rejected: {}", without_secrets(&truncated_message(why))),
        ),
    }
}

pub(crate) fn waiting(site: &SiteCatalogState, change: &CatalogChange) -> CameraRevision {
    let outcome = format!("waits at the hub: {}", outlook(site, change));
    describe(expected_number(site, change), CameraRevisionState::Waiting, change, &outcome)
}

pub(crate) fn preview(site: &SiteCatalogState, change: &CatalogChange) -> CameraRevision {
    let outcome = match site.connected && site.mirror.stalled.is_none() {
        true => "would be applied".to_owned(),
        false => format!("would wait at the hub: {}", outlook(site, change)),
    };
    describe(expected_number(site, change), CameraRevisionState::Preview, change, &outcome)
}

fn describe(
    revision: u64,
    state: CameraRevisionState,
    change: &CatalogChange,
    outcome: &str,
) -> CameraRevision {
    let changes: Vec<_> = change.edits.iter().map(camera_change).collect();
    let summary = changes.iter().map(summary).collect::<Vec<_>>().join(", ");
    let message = format!("Revision {revision} ({summary}) {outcome}.");
    CameraRevision {
        revision,
        state,
        message,
        by: change.by.clone(),
        at_us: change.at.0,
        changes,
        tested: Vec::new(),
    }
}

fn expected_number(site: &SiteCatalogState, change: &CatalogChange) -> u64 {
    let ahead = site.mirror.waiting.iter().take_while(|other| other.id != change.id).count();
    site.mirror.catalog.revision().saturating_add(ahead as u64 + 1)
}

/// Why a change waits, and what will become of it.
fn outlook(site: &SiteCatalogState, change: &CatalogChange) -> String {
    let why = match (&site.mirror.stalled, site.connected) {
        (_, false) => "the site is not connected",
        (Some(why), true) => why,
        (None, true) => "the site has not answered yet",
    };
    let is_tried = !change.force && change.edits.iter().any(|edit| edit.untested_settings().is_some());
    let trial = if is_tried { " or doesn't work with the new settings" } else { "" };
    format!(
        "{why}. The site applies it as soon as it can, unless an affected camera was changed there{trial}"
    )
}

fn camera_change(CameraEdit { camera, before, after }: &CameraEdit) -> CameraChange {
    let action = match (before, after) {
        (None, _) => CameraAction::Add,
        (_, None) => CameraAction::Remove,
        _ => CameraAction::Change,
    };
    let changed = |(field, read): &(&str, ReadField)| {
        let (before, after) = (before.as_ref().and_then(read), after.as_ref().and_then(read));
        let show = |value: String| match *field {
            "password" => "(hidden)".to_owned(),
            "url" | "sub_url" | "onvif" => without_passwords(&value),
            _ => value,
        };
        (before != after).then(|| ChangedSetting {
            field: (*field).to_owned(),
            before: before.map(show),
            after: after.map(show),
        })
    };
    CameraChange { camera: camera.clone(), action, fields: FIELDS.iter().filter_map(changed).collect() }
}

fn summary(change: &CameraChange) -> String {
    let fields: Vec<_> = change.fields.iter().map(|changed| changed.field.as_str()).collect();
    match change.action {
        CameraAction::Add => format!("add {}", change.camera),
        CameraAction::Change => format!("change {} of {}", fields.join(" and "), change.camera),
        CameraAction::Remove => format!("remove {}", change.camera),
    }
}

type ReadField = fn(&CameraSettings) -> Option<String>;

const FIELDS: [(&str, ReadField); 11] = [
    ("name", |settings| Some(settings.name.clone())),
    ("url", |settings| Some(settings.url.clone())),
    ("sub_url", |settings| settings.sub_url.clone()),
    ("onvif", |settings| settings.onvif.clone()),
    ("username", |settings| Some(settings.login.as_ref()?.username.clone())),
    ("password", |settings| Some(settings.login.as_ref()?.password.0.clone())),
    ("rate_bps", |settings| Some(settings.rate_bps?.to_string())),
    ("audio", |settings| Some(settings.audio.to_string())),
    ("priority", |settings| Some(settings.priority.to_string())),
    ("single_session", |settings| Some(settings.single_session.to_string())),
    ("transport", |settings| Some(settings.transport?.name().to_owned())),
];
