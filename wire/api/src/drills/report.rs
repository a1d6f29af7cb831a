//! The report of a drill at one site. Hubs also store it in this form, so a new member needs a default.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::{SiteId, StreamId, UnixMicros};

use super::{DrillKind, if_known};
use crate::status::StandbyModule;

/// Start and end.
pub type Span = (UnixMicros, UnixMicros);

/// The report of a drill at one site.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[schema(as = DrillReport)]
pub struct Report {
    /// Shared by all sites that were drilled together.
    pub id: String,
    #[schema(value_type = String)]
    pub site: SiteId,
    /// The node whose vault was examined.
    pub node: String,
    #[serde(deserialize_with = "if_known")]
    #[schema(value_type = String, required = true)]
    pub kind: Option<DrillKind>,
    /// Whether the failure was only simulated at the hub.
    pub shadow: bool,
    pub by: String,
    /// The requested length. The failure lasted from `course.begun_us` to `course.over_us`.
    pub length_s: u64,
    /// Whether everything happened as expected.
    pub ok: bool,
    /// Deviations from the expected outcome.
    pub problems: Vec<String>,
    /// Remarks about the figures.
    #[serde(default)]
    pub notes: Vec<String>,
    pub course: DrillTimeline,
    /// From the last heartbeat until all voters were asked.
    pub detect_ms: Option<u64>,
    /// From then until the decision.
    pub decide_ms: Option<u64>,
    /// From then until the first durable frame of the slowest camera.
    pub record_ms: Option<u64>,
    /// From the end of the simulated failure until the site had its authority back.
    pub failback_ms: Option<u64>,
    /// The longest gap of a camera.
    pub gap_ms: Option<u64>,
    /// Frames that the standby missed or altered while both recorded.
    pub frames_lost: u64,
    pub frames_compared: u64,
    pub cameras: Vec<CameraReport>,
    /// By camera, as known when the drill ended. They don't affect `ok`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub modules: BTreeMap<String, Vec<StandbyModule>>,
}

impl Report {
    /// How long the failure lasted, which is less than requested if the drill was stopped.
    pub fn lasted(&self) -> Duration {
        let requested = Duration::from_secs(self.length_s);
        self.course.over_us.map_or(requested, |over| over.since(self.course.begun_us).min(requested))
    }
}

/// The results of one camera.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CameraReport {
    /// Which stream of which camera.
    #[schema(value_type = String)]
    pub stream: StreamId,
    /// When the first frame of the standby became durable.
    #[schema(value_type = Option<i64>)]
    pub first_frame_us: Option<UnixMicros>,
    /// From the decision until then.
    pub record_ms: Option<u64>,
    /// How long nobody recorded it; in a shadow drill, how long nobody would have recorded it.
    pub gap_ms: Option<u64>,
    /// Start and end of that gap.
    #[schema(value_type = Option<Vec<i64>>)]
    pub gap: Option<Span>,
    /// In a shadow drill: the frames that the site recorded during that gap.
    pub frames_missing: Option<u64>,
    /// How the standby's frames compare with the site's.
    pub frames: FrameComparison,
    pub recorded: RecordedSpans,
}

/// Who recorded a stream when. Adjacent spans are merged.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RecordedSpans {
    #[schema(value_type = Vec<Vec<i64>>)]
    pub site: Vec<Span>,
    #[schema(value_type = Vec<Vec<i64>>)]
    pub standby: Vec<Span>,
}

/// A comparison of the frames of site and standby by checksum, between the first and the last frame that both
/// have.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FrameComparison {
    /// Frames of the site's recording.
    pub compared: u64,
    /// Frames missing in the standby's recording.
    pub lost: u64,
    /// Frames of the standby that the site doesn't have.
    pub altered: u64,
}

/// What was decided about the silent recorder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum TakeoverDecision {
    /// A standby took over.
    RecorderLost,
    /// The site couldn't be reached: a standby was armed.
    Dark,
    /// Too many sites were silent at once: an operator was alerted.
    Frozen,
}

/// The timeline of a drill. Steps that did not happen are `None`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DrillTimeline {
    /// When the drill began.
    #[schema(value_type = i64)]
    pub begun_us: UnixMicros,
    /// When this node received the last heartbeat before the round was opened.
    #[schema(value_type = Option<i64>)]
    pub last_beat_us: Option<UnixMicros>,
    #[schema(value_type = Option<i64>)]
    pub suspect_us: Option<UnixMicros>,
    /// When the decision was made.
    #[schema(value_type = Option<i64>)]
    pub verdict_us: Option<UnixMicros>,
    #[serde(default, deserialize_with = "if_known")]
    pub verdict: Option<TakeoverDecision>,
    /// The host that took over or was armed.
    pub host: Option<String>,
    /// When the simulated failure ended.
    #[schema(value_type = Option<i64>)]
    pub over_us: Option<UnixMicros>,
    /// When the site's recorder was heard again.
    #[schema(value_type = Option<i64>)]
    pub heard_us: Option<UnixMicros>,
    /// When the failback began.
    #[schema(value_type = Option<i64>)]
    pub failback_us: Option<UnixMicros>,
    /// When the site had its authority back.
    #[schema(value_type = Option<i64>)]
    pub home_us: Option<UnixMicros>,
    #[schema(value_type = Option<i64>)]
    pub ended_us: Option<UnixMicros>,
    /// How often a standby took over.
    pub moves: u32,
    /// Why the figures don't describe the simulated failure alone, for example because the leader changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interrupted: Option<String>,
}
