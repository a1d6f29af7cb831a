//! The audit log, as it is searched.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

/// Who did what, the newest first.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct AuditRecords {
    pub records: Vec<AuditRecord>,
    /// The `cursor` of the next page. A page may have fewer records than asked for, and still not be the last one.
    pub next: Option<String>,
    /// Records that were changed, or that follow a removed one.
    pub broken: Vec<RecordId>,
    /// The search was for a camera or for footage.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    pub by_footage: bool,
    /// The machines whose records this daemon may lack, so that others may have done what was searched for. Only on the first page.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub missing: Vec<MissingRecords>,
}

/// A machine whose audit records haven't all arrived.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MissingRecords {
    /// Such as `site shop-1`, `node hub-2` or `the hub`.
    pub machine: String,
    /// The sites whose footage can be seen there. Empty for a hub node, which shows all.
    pub sites: Vec<String>,
    pub why: String,
}

/// A record's place.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct RecordId {
    /// The log of the daemon that wrote it.
    pub log: String,
    pub number: u64,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct AuditRecord {
    #[serde(flatten)]
    pub id: RecordId,
    #[schema(value_type = i64)]
    pub at_us: UnixMicros,
    /// An account, `token NAME`, or `root` for whoever has the daemon's own token.
    pub who: String,
    /// The address that the request came from.
    pub from: Option<String>,
    /// The `operationId` of the operation.
    pub action: String,
    /// `done`, `refused` or `failed`.
    #[schema(value_type = String)]
    pub outcome: AuditOutcome,
    pub site: Option<String>,
    pub camera: Option<String>,
    /// The footage that was seen or taken away, or that a playlist has listed.
    #[schema(value_type = Option<i64>)]
    pub footage_from_us: Option<UnixMicros>,
    #[schema(value_type = Option<i64>)]
    pub footage_to_us: Option<UnixMicros>,
    /// The footage was only listed in a playlist. What was delivered of it has records of its own.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    pub only_listed: bool,
    pub detail: String,
    /// The records of one live view or playback have the same number, and the latest has all that was delivered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub view: Option<u32>,
    /// The view went on. Unless a later record of it follows, up to ten more minutes may have been delivered.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    pub open: bool,
    /// It happened at this site's own machine, and `at_us` is when the hub heard of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reported_by: Option<String>,
    /// When it happened there, by that machine's clock.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<i64>)]
    pub happened_us: Option<UnixMicros>,
}

#[derive(PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AuditOutcome {
    Done,
    Refused,
    Failed,
    /// Of a later release.
    #[serde(untagged)]
    Other(String),
}
