//! The bodies of requests.

use catalog::{CameraSettings, CameraTransport};
use input::url::without_passwords;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::camera_tls::Fingerprint;

use super::password::CameraPassword;

/// A camera and how to reach it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CameraDefinition {
    /// Permanent: footage is stored under it.
    #[schema(example = "till-1")]
    pub id: String,
    /// By default the id.
    pub name: Option<String>,
    /// The main stream.
    #[schema(example = "rtsp://10.0.0.5/stream1")]
    pub url: String,
    /// A smaller stream of the same camera.
    pub sub_url: Option<String>,
    /// The URL of the ONVIF device service, for requesting keyframes.
    pub onvif: Option<String>,
    pub username: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub password: Option<CameraPassword>,
    /// The approximate rate of the main stream, for planning. By default 4 Mbit/s.
    pub rate_bps: Option<u64>,
    /// Whether sound is recorded. Off by default.
    pub audio: Option<bool>,
    /// Footage with a higher priority is sent first after an outage. By default 100.
    #[schema(maximum = 255)]
    pub priority: Option<u8>,
    /// Whether the camera serves only one client at a time.
    pub single_session: Option<bool>,
    /// By default `tcp`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub transport: Option<CameraTransport>,
}

impl CameraDefinition {
    /// For showing it: without passwords, also in its URLs.
    pub fn of(id: &str, settings: CameraSettings) -> Self {
        Self {
            id: id.to_owned(),
            name: Some(settings.name),
            url: without_passwords(&settings.url),
            sub_url: settings.sub_url.as_deref().map(without_passwords),
            onvif: settings.onvif.as_deref().map(without_passwords),
            username: settings.login.map(|login| login.username),
            password: None,
            rate_bps: settings.rate_bps,
            audio: Some(settings.audio),
            priority: Some(settings.priority),
            single_session: Some(settings.single_session),
            transport: settings.transport,
        }
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CameraSearch {
    pub username: Option<String>,
    pub password: Option<CameraPassword>,
    /// Only this device, which may be in another network: `HOST`, `HOST:PORT` or the URL of its ONVIF service.
    pub address: Option<String>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewCameras {
    pub cameras: Vec<CameraDefinition>,
    /// Only say what would happen.
    #[serde(default)]
    pub dry_run: bool,
    /// Don't try the cameras first.
    #[serde(default)]
    pub force: bool,
}

/// Absent members keep their values. An empty `sub_url`, `onvif` or `username` removes that setting.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CameraPatch {
    pub name: Option<String>,
    /// Replaces the host in all URLs of a camera that has moved. The password has to be given again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// With another host, the password has to be given again.
    pub url: Option<String>,
    pub sub_url: Option<String>,
    pub onvif: Option<String>,
    pub username: Option<String>,
    pub password: Option<CameraPassword>,
    pub rate_bps: Option<u64>,
    pub audio: Option<bool>,
    #[schema(maximum = 255)]
    pub priority: Option<u8>,
    pub single_session: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub transport: Option<CameraTransport>,
    /// Fail if the camera was changed after this revision.
    pub base_revision: Option<u64>,
    /// Only say what would happen.
    #[serde(default)]
    pub dry_run: bool,
    /// Don't try the camera first.
    #[serde(default)]
    pub force: bool,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CameraRollback {
    /// The cameras become what they were after this revision.
    pub to: u64,
    /// Fail if an affected camera was changed after this revision.
    pub base_revision: Option<u64>,
    /// Only say what would happen.
    #[serde(default)]
    pub dry_run: bool,
    /// Don't try the cameras first.
    #[serde(default)]
    pub force: bool,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ConfirmedCertificate {
    /// SHA-256 in hexadecimal digits, with or without colons.
    #[schema(value_type = String)]
    pub fingerprint: Fingerprint,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AcceptedDevice {
    /// Its serial number as the status shows it, with or without the manufacturer.
    pub serial: String,
}
