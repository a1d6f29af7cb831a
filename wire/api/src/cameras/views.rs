//! A site's cameras and their revisions.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::bodies::CameraDefinition;
use super::findings::TestedStream;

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
