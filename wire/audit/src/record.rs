use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use wire::UnixMicros;

/// Something that somebody did, or tried to do.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Record {
    /// Set by the log. Never earlier than the record before.
    pub at_us: UnixMicros,
    /// An account, `token NAME`, or `root` for whoever has the daemon's own token.
    pub who: String,
    /// The address that the request came from.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<IpAddr>,
    /// The operation of the API, for example `placeHold`.
    pub action: String,
    pub outcome: Outcome,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub site: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub camera: Option<String>,
    /// The footage that was seen or taken away: its start and end.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub footage_us: Option<(UnixMicros, UnixMicros)>,
    /// The footage that a playlist has listed. A search by footage passes over it, since no picture was delivered.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub listed_us: Option<(UnixMicros, UnixMicros)>,
    /// A human-readable description of the action, or of why it was refused.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub detail: String,
    /// The cameras and times of a download that has several. `footage_us` is then the range around them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub parts: Vec<(String, (UnixMicros, UnixMicros))>,
    /// All records of one live view or playback have the same number. Each has all that was delivered until then.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub view: Option<u32>,
    /// The view went on. Unless a later record of it follows, up to [`OPEN_VIEW_MAX`] more may have been delivered.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub open: bool,
    /// It is a site's record, which a hub node has taken into its own log.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reported: Option<Reported>,
}

pub const OPEN_VIEW_MAX: Duration = Duration::from_secs(600);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reported {
    /// The site, as its certificate says.
    pub by: String,
    /// By the site's clock.
    pub at_us: UnixMicros,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Outcome {
    #[default]
    Done,
    /// The caller wasn't authorized, or failed to authenticate.
    Refused,
    /// It was allowed, but didn't work.
    Failed,
}
