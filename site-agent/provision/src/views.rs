//! A catalog and its revisions, as the API shows them.

use std::collections::BTreeSet;

use catalog::{CameraEdit, CameraSettings, CatalogChange, Revision};
use input::url::{without_passwords, without_secrets};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::bodies::CameraDefinition;
use crate::findings::TestedStream;
use crate::password::is_sealed_to;
use crate::provisioner::{SiteCatalogState, truncated_message};

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ConfiguredCameras {
    /// The latest one, including those that wait for the site.
    pub revision: u64,
    /// If not, changes wait at the hub, and those made at the site are not shown yet.
    pub connected: bool,
    pub cameras: Vec<ConfiguredCamera>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ConfiguredCamera {
    pub id: String,
    pub name: String,
    pub source: CameraSource,
    /// `settings` have no effect, because site.toml has a camera with this id.
    pub overridden: bool,
    /// The site has yet to apply these settings, or to remove the camera.
    pub waiting: bool,
    /// The password was entered for an earlier machine of the site. Enter it again.
    pub needs_password: bool,
    /// Null for a camera that is only in site.toml.
    pub settings: Option<CameraDefinition>,
}

/// Where the settings in effect come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum CameraSource {
    Api,
    File,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct CameraRevisions {
    /// Newest first: those that wait, and up to 20 before them.
    pub revisions: Vec<CameraRevision>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct CameraRevision {
    /// The number of a waiting revision rises if changes made at the site come first.
    pub revision: u64,
    pub state: CameraRevisionState,
    pub message: String,
    pub by: String,
    pub at_us: i64,
    pub changes: Vec<CameraChange>,
    /// Only in the answer to the change itself.
    #[serde(default)]
    pub tested: Vec<TestedStream>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum CameraRevisionState {
    Preview,
    Waiting,
    Applied,
    Rejected,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct CameraChange {
    pub camera: String,
    pub action: CameraAction,
    pub fields: Vec<ChangedSetting>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum CameraAction {
    Add,
    Change,
    Remove,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ChangedSetting {
    pub field: String,
    pub before: Option<String>,
    pub after: Option<String>,
}

impl ConfiguredCameras {
    pub fn of(SiteCatalogState { mirror, connected }: &SiteCatalogState) -> Self {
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
        Self {
            revision: expected.revision(),
            connected: *connected,
            cameras: ids.into_iter().map(show).collect(),
        }
    }
}

impl CameraRevisions {
    pub fn of(site: &SiteCatalogState) -> Self {
        let decided = site.mirror.catalog.history.iter().map(CameraRevision::decided);
        let waiting = site.mirror.waiting.iter().map(|change| CameraRevision::waiting(site, change));
        Self { revisions: decided.chain(waiting).rev().collect() }
    }
}

impl CameraRevision {
    pub(crate) fn decided(Revision { number, change, rejection }: &Revision) -> Self {
        match rejection {
            None => Self::new(*number, CameraRevisionState::Applied, change, "was applied"),
            Some(why) => Self::new(
                *number,
                CameraRevisionState::Rejected,
                change,
                &format!("was rejected: {}", without_secrets(&truncated_message(why))),
            ),
        }
    }

    pub(crate) fn waiting(site: &SiteCatalogState, change: &CatalogChange) -> Self {
        let outcome = format!("waits at the hub: {}", outlook(site, change));
        Self::new(expected_number(site, change), CameraRevisionState::Waiting, change, &outcome)
    }

    pub(crate) fn preview(site: &SiteCatalogState, change: &CatalogChange) -> Self {
        let outcome = match site.connected && site.mirror.stalled.is_none() {
            true => "would be applied".to_owned(),
            false => format!("would wait at the hub: {}", outlook(site, change)),
        };
        Self::new(expected_number(site, change), CameraRevisionState::Preview, change, &outcome)
    }

    fn new(revision: u64, state: CameraRevisionState, change: &CatalogChange, outcome: &str) -> Self {
        let changes: Vec<_> = change.edits.iter().map(CameraChange::of).collect();
        let summary = changes.iter().map(CameraChange::summary).collect::<Vec<_>>().join(", ");
        let message = format!("Revision {revision} ({summary}) {outcome}.");
        Self {
            revision,
            state,
            message,
            by: change.by.clone(),
            at_us: change.at.0,
            changes,
            tested: Vec::new(),
        }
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

impl CameraChange {
    fn of(CameraEdit { camera, before, after }: &CameraEdit) -> Self {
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
        Self { camera: camera.clone(), action, fields: FIELDS.iter().filter_map(changed).collect() }
    }

    fn summary(&self) -> String {
        let fields: Vec<_> = self.fields.iter().map(|changed| changed.field.as_str()).collect();
        match self.action {
            CameraAction::Add => format!("add {}", self.camera),
            CameraAction::Change => format!("change {} of {}", fields.join(" and "), self.camera),
            CameraAction::Remove => format!("remove {}", self.camera),
        }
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
