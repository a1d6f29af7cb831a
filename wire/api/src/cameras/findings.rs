//! The results of searching for cameras and of trying one.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

use super::bodies::CameraDefinition;
use crate::status::{StreamFindings, StreamVideo};

/// How every [`CameraTrial::picture`] begins.
pub const JPEG_DATA_URL_PREFIX: &str = "data:image/jpeg;base64,";

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct FoundDevices {
    /// At most 256. A device with several cameras has an entry for each.
    pub devices: Vec<FoundDevice>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct FoundDevice {
    /// `HOST` or `HOST:PORT`.
    pub address: String,
    /// The URL of its ONVIF device service.
    pub service: String,
    pub name: String,
    pub model: String,
    pub state: DeviceState,
    /// What is wrong, and what to do.
    pub detail: String,
    /// The id under which it is recorded already.
    pub camera: Option<String>,
    /// That camera was at another address, and is recognised by its serial number. This is its new `host`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub moved_to: Option<String>,
    /// The largest comes first.
    pub streams: Vec<FoundStream>,
    /// Can be added as it is, together with the password.
    pub proposal: Option<CameraDefinition>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum DeviceState {
    Ready,
    Added,
    LoginNeeded,
    LoginRefused,
    Failed,
}

/// As the device describes it.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct FoundStream {
    pub url: String,
    pub codec: String,
    pub width: u32,
    pub height: u32,
    pub rate_bps: Option<u64>,
}

#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct CameraTrial {
    /// Whether a keyframe of the main stream has arrived.
    pub ok: bool,
    pub problem: Option<CameraTestFailure>,
    /// What is wrong, and what to do.
    pub detail: String,
    /// As in RFC 6381.
    pub codec: Option<String>,
    pub width: Option<u32>,
    pub height: Option<u32>,
    pub video: Option<StreamVideo>,
    /// A JPEG as a `data:` URL. The site needs ffmpeg to make it.
    pub picture: Option<String>,
}

/// A stream that has passed the test before a change.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct TestedStream {
    /// `CAMERA/STREAM`.
    pub stream: String,
    /// Null if only the login was tried, since playing could have disturbed a recording.
    pub video: Option<StreamVideo>,
}

/// For a bug report. It contains no passwords and no pictures.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct CameraDiagnosis {
    /// The site's agent.
    pub software: String,
    /// Manufacturer and model. Null unless the camera has named them over ONVIF.
    #[serde(default)]
    pub model: Option<String>,
    pub streams: Vec<StreamDiagnosis>,
    /// Up to 64 ONVIF topics that the camera has reported and that became no events, each with the names of its items.
    #[serde(default)]
    pub unknown_topics: Vec<String>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct StreamDiagnosis {
    /// `CAMERA/STREAM`.
    pub stream: String,
    pub state: String,
    #[serde(flatten)]
    pub findings: StreamFindings,
    /// The workarounds that are configured or known for its model, such as `teardown=always`.
    #[serde(default)]
    pub quirks: Vec<String>,
    /// The recorder's latest session, after an earlier one.
    pub sessions: Vec<CameraDialogue>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct CameraDialogue {
    #[schema(value_type = i64)]
    pub began_us: UnixMicros,
    /// Seconds since then, followed by `>` and what was sent, `<` and what was received, or `*` and a remark.
    pub lines: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum CameraTestFailure {
    Unreachable,
    LoginRefused,
    NoSuchStream,
    NoSession,
    Unsupported,
}
