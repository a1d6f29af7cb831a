//! Where a daemon serves its cameras over RTSP.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The RTSP server of the machine that answers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RtspServer {
    /// Empty while the server is off. The one with TLS comes first.
    pub listeners: Vec<RtspListener>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RtspListener {
    /// For example `rtsps://hub.example.com:8322`. A stream is at `/SITE/CAMERA/STREAM` below it.
    pub url: String,
    /// It listens on a loopback address, so only programs on that machine reach it.
    pub local_only: bool,
}

impl RtspListener {
    /// Without a login.
    pub fn url_of(&self, site: &str, camera: &str, stream: &str) -> String {
        format!("{}/{site}/{camera}/{stream}", self.url)
    }
}
