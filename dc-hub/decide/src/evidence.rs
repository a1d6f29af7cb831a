//! Whether a site's cameras can be reached from a standby's host. The host continuously probes them with RTSP
//! OPTIONS without credentials; any RTSP reply counts as an answer, including 401 and 503.
//!
//! Reports carry durations only, so no two clocks need to agree; the receiver counts from the arrival of a
//! report. Transmission delay makes a path look younger than it is, which is the safe side, and an answer as
//! much fresher.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::ids::{CameraId, HostId, PathId, SiteId};

/// One host's report about one site's cameras, sent to every voter after each round of probes (every 500 ms
/// by default).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CameraProbeResults {
    pub site: SiteId,
    pub host: HostId,
    pub path: PathId,
    /// Whether the probes went through a gateway. `path` is then the gateway's line.
    #[serde(default)]
    pub through_gateway: bool,
    /// For how long before the last answer the path had worked without interruption: some camera answered
    /// every probe. `None` while no camera answers.
    #[serde(rename = "unbroken")]
    pub path_up_for: Option<Duration>,
    /// How old the last answer was when this was sent.
    pub age: Duration,
    /// The cameras that answered the last probe.
    pub cameras: Arc<BTreeMap<CameraId, CameraProbeResult>>,
}

/// How a camera answered a probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum CameraProbeResult {
    /// Its streams are available.
    Free,
    /// It has no free session: recording it would take one away from the site.
    Busy,
}

impl CameraProbeResults {
    /// Whether any camera answers.
    pub fn any_camera_answers(&self) -> bool {
        self.path_up_for.is_some() && !self.cameras.is_empty()
    }
}
