//! What makes an export a case: its number, its hold, and links for people without an account.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

/// It is in the report, the audit log and the signed proof of each file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Case {
    /// Any text of 1 to 64 characters, for example `2026/1187`.
    #[schema(max_length = 64)]
    pub number: String,
    /// 1 to 500 characters.
    #[schema(max_length = 500)]
    pub reason: String,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct CaseCopies {
    /// The nodes that have all its files, whether or not they are up.
    pub nodes: Vec<String>,
    /// Whether the object store has them.
    pub store: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ExportHold {
    /// Its number among the site's holds.
    pub hold: u64,
    /// The numbers of the holds on later clips, if the clips span more than a day.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub further: Vec<u64>,
    #[schema(value_type = i64)]
    pub until_us: UnixMicros,
}

impl ExportHold {
    /// Returns the numbers of all its holds, such as `7` or `7, 8`.
    pub fn numbers(&self) -> String {
        self.further.iter().fold(self.hold.to_string(), |all, next| format!("{all}, {next}"))
    }
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct NewCaseLink {
    /// Who gets it, for the audit log: 1 to 100 characters.
    #[schema(max_length = 100)]
    pub recipient: String,
    /// When it ends: within 90 days.
    #[schema(value_type = i64)]
    pub until_us: UnixMicros,
    /// The link then opens only with a password, which the daemon draws.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    pub with_password: bool,
    /// Only say what would happen.
    #[serde(default)]
    pub dry_run: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct CreatedCaseLink {
    /// `null` for a dry run.
    pub link: Option<CaseLink>,
    /// The link without scheme and host, which may be those of any node. It contains the secret, and is shown only now.
    pub path: Option<String>,
    /// The whole link, if the hub has a public address: `acme.name` or `hub.public_url`.
    #[serde(default)]
    pub url: Option<String>,
    /// If one was asked for. It is shown only now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password: Option<String>,
    pub message: String,
    /// Set while the recipient's browser would not trust the link's address. A dry run has it too.
    #[serde(default)]
    pub warning: Option<String>,
}

#[derive(ToSchema)]
pub struct LinkPassword {
    pub password: String,
}

/// Gives whoever has it the files of one case.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct CaseLink {
    /// Counts from 1 in each case.
    pub number: u32,
    pub recipient: String,
    /// Who made it.
    pub by: String,
    /// When the account or token `by` was created, which tells it from others of that name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<i64>)]
    pub by_created_us: Option<UnixMicros>,
    #[schema(value_type = i64)]
    pub created_us: UnixMicros,
    #[schema(value_type = i64)]
    pub until_us: UnixMicros,
    #[schema(value_type = Option<i64>)]
    pub withdrawn_us: Option<UnixMicros>,
    /// Pages and files that were fetched through it; playing or checking a video on its page doesn't count. After 1,000 it is refused.
    pub uses: u32,
    #[schema(value_type = Option<i64>)]
    pub last_used_us: Option<UnixMicros>,
}

impl CaseLink {
    /// When it ends, or has ended.
    pub fn end(&self) -> UnixMicros {
        self.withdrawn_us.map_or(self.until_us, |withdrawn| withdrawn.min(self.until_us))
    }
}
