//! The settings that are in force for a site, and where each comes from.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

/// One setting of a site, or of one of its cameras.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct AppliedSetting {
    /// The name that it has in the fleet file.
    pub key: String,
    /// Null for all cameras that have no value of their own.
    pub camera: Option<String>,
    /// The value that is in force. Null if nothing is set, or if only the site knows it, as `notes` then say.
    pub value: Option<String>,
    /// The value that was set at the hub, if another one is in force.
    pub asked: Option<String>,
    pub source: SettingSource,
    /// The profile's name, if that is the source.
    pub profile: Option<String>,
    /// Why the value differs from what the hub or the profiles say.
    pub notes: Vec<String>,
    /// When the value that waits will apply.
    #[schema(value_type = Option<i64>)]
    pub due_us: Option<UnixMicros>,
}

/// The place in which a setting is stated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum SettingSource {
    /// It is stated nowhere at the hub.
    Default,
    /// `[vault]` in the files of the hub's nodes.
    HubFiles,
    /// The hub's default retention.
    HubDefault,
    Profile,
    /// A plan that the present profiles don't explain, as in a wave or after a change of labels.
    EarlierPlan,
    Site,
    Camera,
    /// The site's own `site.toml`.
    SiteFile,
}
