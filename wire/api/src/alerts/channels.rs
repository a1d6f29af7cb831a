//! The ways by which the hub tells people, without their secrets.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::status::{AlertFailure, Severity};

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct AlertChannelList {
    /// Those of all nodes that have answered, in the order of `hub.toml`.
    pub channels: Vec<AlertChannel>,
    /// Why a node's channels aren't known, by the node's name.
    pub unanswered: BTreeMap<String, String>,
}

/// The mail or the webhook of an `[[alert]]` section, the morning report, or the ping.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct AlertChannel {
    /// The same at all nodes that are configured alike.
    pub id: String,
    /// Such as `mail to ops@example.com`. Of a URL it has only the host and the port.
    pub channel: String,
    pub purpose: ChannelPurpose,
    /// The rule's name, as problems give it. Null for the report and the ping.
    pub rule: Option<String>,
    /// Empty for all, as are `labels`, `cameras` and `kinds`.
    pub sites: Vec<String>,
    pub labels: BTreeMap<String, String>,
    pub cameras: Vec<String>,
    /// Of problems, or of events.
    pub kinds: Vec<String>,
    /// The least that a problem must have. Null for other purposes.
    pub severity: Option<Severity>,
    /// Messages that haven't got through yet.
    pub waiting: usize,
    /// What has failed and hasn't worked since. It is also empty if nothing was ever sent.
    pub failures: Vec<ChannelFailure>,
    /// Full nodes whose `hub.toml` lacks it: while one of them sends, it gets nothing.
    pub missing_at: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum ChannelPurpose {
    Problems,
    Events,
    Report,
    Ping,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ChannelFailure {
    pub message: String,
    pub since_us: Option<i64>,
}

impl From<AlertFailure> for ChannelFailure {
    fn from(AlertFailure { what, why, since_us }: AlertFailure) -> Self {
        Self { message: format!("{what}: {why}"), since_us: Some(since_us.0) }
    }
}
