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
    /// The footage that was seen or taken away.
    #[schema(value_type = Option<i64>)]
    pub footage_from_us: Option<UnixMicros>,
    #[schema(value_type = Option<i64>)]
    pub footage_to_us: Option<UnixMicros>,
    pub detail: String,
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
