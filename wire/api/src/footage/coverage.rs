//! The timeline of a camera.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::{OriginId, SegmentNumber, Seq, UnixMicros};

use super::other_devices::OtherDevicePeriod;
use super::source::FootageSource;
use crate::period::Period;

/// What is known of each time in a range.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct Coverage {
    #[serde(flatten)]
    pub range: Period,
    /// They cover the range exactly.
    pub spans: Vec<CoverageSpan>,
    pub recorded_s: f64,
    pub arriving_s: f64,
    pub at_site_s: f64,
    pub gaps_s: f64,
    /// Gaps without a known cause.
    pub unexplained_s: f64,
    pub pending_s: f64,
    /// On a hub node that is down.
    #[serde(default)]
    #[schema(required = true)]
    pub elsewhere_s: f64,
    /// Segments that aren't shown since another recorder has the same time.
    pub hidden_segments: usize,
    /// Times that the site's own recorder claims to have recorded twice.
    #[serde(default)]
    #[schema(required = true)]
    pub conflicts: Vec<ConflictingPeriod>,
    /// Times at which frames of the camera were lost: the picture may be damaged.
    #[serde(default)]
    #[schema(required = true)]
    pub frames_lost: Vec<Period>,
    /// Times whose pictures are from another device than the camera.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_devices: Vec<OtherDevicePeriod>,
    /// Footage whose times are wrong or may be, if it is stored under this range or may have been recorded in it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub clock: Vec<ClockPeriod>,
    /// At a site: times whose footage is encrypted with a key that the hub has yet to give back.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub locked: Vec<Period>,
}

/// A time with one state.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct CoverageSpan {
    #[serde(flatten)]
    pub period: Period,
    /// `recorded`, `tail`, `arriving`, `restoring`, `at_site`, `gap`, `elsewhere` (on a hub node that is down), `pending` or `future`.
    pub state: String,
    /// Why it is a gap, for example `camera_down`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub detail: String,
    /// The run of the recorder.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub origin: Option<OriginId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub seq: Option<Seq>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub segment: Option<SegmentNumber>,
    /// Whether the hub has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub acked: Option<bool>,
    /// How far the recorder's clock was ahead. The times above are right.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clock_offset_us: Option<i64>,
    /// Why it stays at the site: `events`, `on_demand` or `never`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicate: Option<String>,
    /// In a summary: how many spans this one stands for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub spans: Option<usize>,
    /// Absent for what the site's recorder or a standby has recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<FootageSource>,
    /// From a card: by how much its times may be wrong, either way.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_error_us: Option<u64>,
}

/// A time that was recorded twice.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ConflictingPeriod {
    #[serde(flatten)]
    pub period: Period,
    /// The run whose recording came first, which is shown.
    #[schema(value_type = String)]
    pub first: OriginId,
    #[schema(value_type = String)]
    pub later: OriginId,
}

/// Footage that was recorded before the recorder's clock had been compared with the hub's. `from` and `to` are as stored.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ClockPeriod {
    #[serde(flatten)]
    pub period: Period,
    /// The run of the recorder. As an export's `recorder`, it chooses among recordings with the same times.
    #[schema(value_type = String)]
    pub origin: OriginId,
    pub state: ClockState,
    /// If `measured`, when it was recorded. If `unknown`, the times between which that was, as far as known.
    #[schema(value_type = Option<i64>)]
    pub true_from_us: Option<UnixMicros>,
    #[schema(value_type = Option<i64>)]
    pub true_to_us: Option<UnixMicros>,
    /// If `measured`, how far the clock was ahead.
    pub error_us: Option<i64>,
}

/// `unchecked` until the hub confirms the time. Then the error is `measured`, or stays `unknown` if the machine was switched off
/// before that. Footage whose clock was right is no longer listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum ClockState {
    Unchecked,
    Measured,
    Unknown,
}
