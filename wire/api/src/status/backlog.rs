//! What a site and its hub still have to replicate.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::text::excerpt;
use wire::time::rfc3339_seconds;
use wire::{StreamId, UnixMicros, proto};

use super::human;

/// The most periods that an answer lists.
pub const BACKLOG_PERIODS_MAX: usize = 1000;
/// The most streams that a sentence names.
const NAMED_MAX: usize = 8;

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct Backlog {
    pub site: String,
    pub connected: bool,
    /// The site is connected and has nothing left to send, and the hub has acknowledged all of it. `stays_at_site` doesn't count.
    pub equal: bool,
    /// What else keeps the two from being equal, beside `to_hub`; empty if nothing does.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub waits_for: String,
    pub to_hub: UnsentFootage,
    /// What only the site has of the streams whose `replicate` is `events`, `on_demand` or `never`.
    #[serde(default)]
    pub stays_at_site: UnsentFootage,
    /// The streams whose `replicate` is `never`, so that they can't be fetched.
    #[serde(default)]
    #[schema(value_type = Vec<String>)]
    pub never_sent: BTreeSet<StreamId>,
    /// Null if there is none.
    #[serde(default)]
    pub to_store: Option<UnstoredFootage>,
    /// Null until the site has reported it.
    pub to_site: Option<RestoreProgress>,
    /// The rate available for the backlog. Only the site knows it. It is 0 while the line is cut.
    pub rate_bps: Option<u64>,
    /// Time to send all that isn't `lost`. Null if it is unknown or unlimited, or if all is lost.
    pub duration_s: Option<f64>,
    /// At most 1000. While the line is cut: if it stays so, and the deletion begins within a day.
    pub lost: Vec<PredictedFootageLoss>,
    pub lost_bytes: u64,
    /// How long the oldest segment has been waiting.
    pub lag_s: f64,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct UnsentFootage {
    pub segments: u64,
    pub bytes: u64,
    #[schema(value_type = Option<i64>)]
    pub from_us: Option<UnixMicros>,
    #[schema(value_type = Option<i64>)]
    pub to_us: Option<UnixMicros>,
    /// At most 1000.
    pub pieces: Vec<FootagePeriod>,
    /// How many are not listed.
    pub pieces_more: u64,
}

impl From<Vec<FootagePeriod>> for UnsentFootage {
    fn from(pieces: Vec<FootagePeriod>) -> Self {
        Self {
            segments: pieces.iter().map(|piece| piece.segments).sum(),
            bytes: pieces.iter().map(|piece| piece.bytes).sum(),
            from_us: pieces.iter().map(|piece| piece.from).min(),
            to_us: pieces.iter().map(|piece| piece.to).max(),
            pieces_more: pieces.len().saturating_sub(BACKLOG_PERIODS_MAX) as u64,
            pieces: pieces.into_iter().take(BACKLOG_PERIODS_MAX).collect(),
        }
    }
}

impl UnsentFootage {
    /// Names the footage, as in "28.0 MB of door/main, till/main between TIME and TIME". `None` if there is none.
    pub fn description(&self) -> Option<String> {
        let from = rfc3339_seconds(self.from_us?);
        let to = rfc3339_seconds(self.to_us?);
        let streams = BTreeSet::from_iter(self.pieces.iter().map(|piece| piece.stream.as_str()));
        let named = Vec::from_iter(streams.iter().copied().take(NAMED_MAX)).join(", ");
        let more = if streams.len() > NAMED_MAX || self.pieces_more > 0 { " and more," } else { "" };
        Some(format!("{} of {named}{more} between {from} and {to}", human::bytes(self.bytes)))
    }
}

/// Footage that a hub node has received, and that isn't in the hub's object store yet. The site keeps it until then.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UnstoredFootage {
    pub segments: u64,
    pub bytes: u64,
}

/// Consecutive segments of one stream. Times are Unix time in microseconds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FootagePeriod {
    #[schema(value_type = String)]
    pub stream: StreamId,
    #[schema(value_type = i64)]
    pub from: UnixMicros,
    #[schema(value_type = i64)]
    pub to: UnixMicros,
    pub segments: u64,
    pub bytes: u64,
}

/// Footage that will be deleted before the hub has it, unless the connection gets faster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PredictedFootageLoss {
    #[serde(flatten)]
    pub period: FootagePeriod,
    /// When deletion begins.
    #[schema(value_type = i64)]
    pub at: UnixMicros,
    /// `age` or `room`.
    #[schema(value_type = String)]
    pub why: LossReason,
}

/// Why footage is deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LossReason {
    /// It exceeds the maximum age.
    Age,
    /// The disk is full, or the camera has reached its size limit.
    Room,
    #[serde(other)]
    Other,
}

/// Footage that a site copies back from the hub.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RestoreProgress {
    /// Still missing at the site.
    pub segments: u64,
    pub bytes: u64,
    pub restored_segments: u64,
    pub restored_bytes: u64,
    /// What blocks it; empty if nothing does.
    pub waits_for: String,
}

impl From<RestoreProgress> for proto::Restoring {
    fn from(
        RestoreProgress { segments, bytes, restored_segments, restored_bytes, waits_for }: RestoreProgress,
    ) -> Self {
        Self { segments, bytes, restored_segments, restored_bytes, waits_for }
    }
}

impl From<proto::Restoring> for RestoreProgress {
    fn from(said: proto::Restoring) -> Self {
        let proto::Restoring { segments, bytes, restored_segments, restored_bytes, waits_for } = said;
        let waits_for = excerpt(&waits_for);
        Self { segments, bytes, restored_segments, restored_bytes, waits_for }
    }
}
