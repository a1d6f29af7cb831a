//! What is sent. A webhook gets an [`AlertMessage`] as JSON.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

use crate::events::TypedEvent;
use crate::status::{ProblemKind, Severity};

pub const ITEMS_MAX: usize = 50;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct AlertMessage {
    /// Letters, digits and hyphens. The same in every attempt, so that a receiver can drop repetitions.
    pub id: String,
    pub event: AlertEvent,
    /// The worst of its items.
    pub severity: Severity,
    /// One line.
    pub subject: String,
    #[schema(value_type = i64)]
    pub at_us: UnixMicros,
    /// Worst first; at most 50.
    pub items: Vec<AlertItem>,
    /// How many more there are.
    pub more: usize,
    /// With `detected` and `unacknowledged`, instead of items. Oldest first; at most 50.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub events: Vec<AlertedEvent>,
    /// Of the first of `events`, as JPEG in base64, if the hub has its footage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub picture: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum AlertEvent {
    Begun,
    /// Something that was announced has become more severe.
    Worse,
    Over,
    Test,
    /// Cameras had events that a rule chooses.
    Detected,
    /// Nobody has acknowledged these alarms. Only a rule with `alarms_after_s` sends it.
    Unacknowledged,
}

/// One trouble, such as a camera, a site with all its cameras, or a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AlertItem {
    /// The same when it begins and when it is over.
    pub key: String,
    pub kind: ProblemKind,
    /// Set if only the site says so: the site's own name for the kind.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reported_kind: Option<String>,
    pub severity: Severity,
    pub site: Option<String>,
    pub camera: Option<String>,
    pub node: Option<String>,
    /// With the ids of site and camera.
    pub message: String,
    /// The same as a mail says it, with their names.
    #[serde(default)]
    pub text: String,
    pub advice: String,
    #[schema(value_type = i64)]
    pub since_us: UnixMicros,
    #[schema(value_type = Option<i64>)]
    pub until_us: Option<UnixMicros>,
    #[serde(flatten)]
    pub place: AlertPlace,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct AlertedEvent {
    #[serde(flatten)]
    pub event: TypedEvent,
    #[serde(flatten)]
    pub place: AlertPlace,
}

/// Where something has happened, for people. The node that sends a message fills this in; what it doesn't know is null.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AlertPlace {
    /// The id if it has no name.
    pub site_name: Option<String>,
    /// The id if it has no name.
    pub camera_name: Option<String>,
    /// The site's, for example `Europe/Berlin`.
    pub time_zone: Option<String>,
    /// The page that plays the event, or shows the site or the hub.
    pub link: Option<String>,
    /// The same page at another node, unless the hub has one address for all its nodes.
    pub spare_link: Option<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct AlertTest {
    /// Whether there are channels, and all took the message.
    pub ok: bool,
    pub channels: Vec<ChannelResult>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ChannelResult {
    /// The node that sent it.
    pub node: String,
    /// Without secrets.
    pub channel: String,
    pub error: Option<String>,
}
