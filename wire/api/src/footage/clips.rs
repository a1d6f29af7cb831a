//! The clips, events and stills of which a case is put together.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

/// A stretch of one camera, of at most 24 hours.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Clip {
    pub camera: String,
    #[schema(value_type = i64)]
    pub from_us: UnixMicros,
    #[schema(value_type = i64)]
    pub to_us: UnixMicros,
    /// What it shows, in up to 200 characters. No signature covers it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schema(required = false, max_length = 200)]
    pub note: String,
}

/// The events of a clip's camera and time, apart from motion. No signature covers them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ClipEvents {
    /// The first 100 at most.
    pub listed: Vec<ClipEvent>,
    /// False if there are more, or if a hub node that may have some was down.
    pub complete: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ClipEvent {
    #[schema(value_type = i64)]
    pub at_us: UnixMicros,
    /// Its kind, label, text and fields, for people.
    pub text: String,
}

/// One moment of a camera.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StillMoment {
    pub camera: String,
    #[schema(value_type = i64)]
    pub at_us: UnixMicros,
}

/// A picture of a case, which the daemon has decoded from the footage. It has no proof.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct CaseStill {
    #[serde(flatten)]
    pub moment: StillMoment,
    /// Absent until it is made, and if that has failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file: Option<StillFile>,
    /// Why it has failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub no_file: Option<String>,
}

/// A JPEG file.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct StillFile {
    pub name: String,
    pub bytes: u64,
    /// In hex.
    pub sha256: String,
}

/// The start of a video whose original lacks a part, because that is stored together with footage that its maker may not export.
///
/// It is a masked copy without masks: converted to H.264, without sound, and with no picture from outside its period.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct CutCopy {
    pub camera: String,
    /// Its place among the export's `clips`, from 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clip: Option<usize>,
    #[schema(value_type = i64)]
    pub from_us: UnixMicros,
    #[schema(value_type = i64)]
    pub to_us: UnixMicros,
    /// Absent if it couldn't be made.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file: Option<StillFile>,
    /// Why it couldn't.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub no_file: Option<String>,
}

impl CutCopy {
    /// What its reader has to be told.
    pub const NOTE: &str = "The original can only begin at a keyframe within the permitted time. This copy also has the pictures \
                            before that. It is converted, has no sound, and is signed by the sender, not by the recorder.";
}

/// A frame that somebody keeps.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct NewStill {
    #[schema(value_type = i64)]
    pub at_us: UnixMicros,
    /// The caller has decoded the frame already, so it is only entered in the audit log.
    #[serde(default)]
    pub has_picture: bool,
}
