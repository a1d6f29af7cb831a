//! Who records each camera, and whether a standby could.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct SiteRecording {
    #[serde(default)]
    /// The hub node that answered stores the site's footage.
    pub vault_here: bool,
    /// The standby that has authority over the site.
    pub authority_at_standby: Option<String>,
    /// The site's own recorder is known to be dead or stopped. A standby also records for other reasons.
    #[serde(default)]
    pub recorder_down: bool,
    pub cameras: Vec<CameraRecording>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct CameraRecording {
    pub id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    /// At a site: the stream that decides whether the camera counts as recorded.
    pub stream: Option<String>,
    /// Null if that is unknown.
    pub recorded_now: Option<bool>,
    pub by: Option<RecorderKind>,
    /// The host of the standby that records it.
    pub host: Option<String>,
    #[schema(value_type = i64)]
    pub since_us: UnixMicros,
    #[schema(value_type = Option<i64>)]
    pub last_recorded_us: Option<UnixMicros>,
    /// Why it isn't recorded, for example `camera_down`.
    pub cause: Option<String>,
    /// The cause as a sentence.
    pub detail: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum RecorderKind {
    Site,
    Standby,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CurrentRecorder<'a> {
    Site,
    Standby(&'a str),
    Nobody,
    /// It is outside its hours of recording.
    NotScheduled,
    Unknown,
}

/// The state of a stream outside its hours of recording, and the cause of its camera.
pub const NOT_SCHEDULED: &str = "not_scheduled";

/// Causes of a camera not being recorded that lie with the site's recorder.
const OF_RECORDER: [&str; 6] = ["no_contact", "host_down", "stopped", "revoked", "disk_full", "disk_failed"];

impl SiteRecording {
    /// The site's own recorder records a camera, or would if the camera let it.
    pub fn recorder_works(&self) -> bool {
        self.cameras.iter().any(|camera| (camera.is_well() && !self.recorder_down) || camera.is_at_fault())
    }
}

impl CameraRecording {
    /// The site's own recorder records it, or nobody is to.
    pub fn is_well(&self) -> bool {
        matches!(self.recorder(), CurrentRecorder::Site | CurrentRecorder::NotScheduled)
    }

    /// Nobody records it, and the cause doesn't lie with the site's recorder.
    pub fn is_at_fault(&self) -> bool {
        self.recorder() == CurrentRecorder::Nobody
            && self.cause.as_deref().is_some_and(|cause| !OF_RECORDER.contains(&cause))
    }

    pub fn recorder(&self) -> CurrentRecorder<'_> {
        match (self.recorded_now, self.by) {
            (Some(true), Some(RecorderKind::Standby)) => {
                CurrentRecorder::Standby(self.host.as_deref().unwrap_or("?"))
            }
            (Some(true), _) => CurrentRecorder::Site,
            (Some(false), _) if self.cause.as_deref() == Some(NOT_SCHEDULED) => CurrentRecorder::NotScheduled,
            (Some(false), _) => CurrentRecorder::Nobody,
            (None, _) => CurrentRecorder::Unknown,
        }
    }

    /// Whether `since_us` is only when whoever answers began to look, since it knows of no footage of the camera.
    pub fn is_unrecorded_for_longer(&self) -> bool {
        self.recorded_now == Some(false) && self.last_recorded_us.is_none()
    }

    pub fn reason(&self) -> &str {
        self.detail.as_deref().unwrap_or("unknown reason")
    }
}

/// Whether a standby could record a camera now.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct StandbyCamera {
    /// Null if that can't be known.
    pub protected: Option<bool>,
    pub description: String,
    /// Why it isn't protected. Absent unless `protected` is false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<UnprotectedCause>,
    /// It stays unprotected until somebody removes the cause.
    pub needs_attention: bool,
    /// The gateway through which the standby reaches the camera; null for a direct route.
    pub gateway: Option<String>,
    /// The standby's last trial connection.
    #[schema(value_type = Option<i64>)]
    pub tried_us: Option<UnixMicros>,
    /// The last trial that succeeded.
    #[schema(value_type = Option<i64>)]
    pub worked_us: Option<UnixMicros>,
    /// Why the standby gets no footage from the camera, or else why the last trial failed.
    pub detail: Option<String>,
    /// Absent unless the standby records the camera and keeps losing its frames.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub frame_loss: Option<super::FrameLoss>,
    /// The camera's modules, including the built-in `motion`.
    #[serde(default)]
    pub modules: Vec<StandbyModule>,
}

/// Why a standby could not record a camera.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum UnprotectedCause {
    NoStandby,
    /// The camera doesn't answer the standby's host.
    NoAnswer,
    /// The site's line has no room for it.
    NoUplink,
    TooManyCameras,
    AddressNotAllowed,
    LoginRefused,
    NoSuchStream,
    NoStream,
    Unsupported,
    /// One that a later release knows.
    #[serde(other)]
    Other,
}

/// How many cameras would still be recorded if their site's recorder failed now.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ProtectedCameras {
    /// Those that a standby could record, or that a partner records.
    pub protected: usize,
    /// All cameras, including those of sites whose tier is `none`.
    pub total: usize,
}

/// Whether a module would go on at the standby that records its camera.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, ToSchema)]
pub struct StandbyModule {
    pub name: String,
    pub protected: bool,
    /// Why it isn't protected; otherwise empty.
    pub reason: String,
    /// False if the site's configuration wants it so.
    pub needs_attention: bool,
}

impl StandbyModule {
    pub fn description(&self) -> String {
        match self.protected {
            true => "protected".to_owned(),
            false => format!("NOT protected: {}", self.reason),
        }
    }
}
