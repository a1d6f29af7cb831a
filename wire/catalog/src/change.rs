//! The settings of a camera, and changes to them.

use serde::{Deserialize, Serialize};
use wire::UnixMicros;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CameraSettings {
    pub name: String,
    /// Of the main stream.
    pub url: String,
    pub sub_url: Option<String>,
    /// The URL of the ONVIF device service.
    pub onvif: Option<String>,
    pub login: Option<CameraLogin>,
    /// Of the main stream, approximately.
    pub rate_bps: Option<u64>,
    pub audio: bool,
    pub priority: u8,
    pub single_session: bool,
    /// `None` stands for the default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transport: Option<CameraTransport>,
}

impl CameraSettings {
    /// About its size as JSON. Hub nodes must agree on it, so the formula never changes.
    pub fn bytes(&self) -> usize {
        let login = self.login.iter().flat_map(|login| [&login.username, &login.password.0]);
        let texts = [&self.name, &self.url].into_iter().chain(&self.sub_url).chain(&self.onvif).chain(login);
        150 + texts.map(String::len).sum::<usize>()
    }
}

/// How a camera sends its packets. For TLS, use an `rtsps://` URL with `tcp`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum CameraTransport {
    /// Within the RTSP connection, or over UDP if the camera refuses that.
    #[default]
    Tcp,
    Udp,
    /// From the camera's multicast group, which anybody in its network can watch without a login.
    Multicast,
}

impl CameraTransport {
    pub const ALL: [Self; 3] = [Self::Tcp, Self::Udp, Self::Multicast];

    pub fn name(self) -> &'static str {
        match self {
            Self::Tcp => "tcp",
            Self::Udp => "udp",
            Self::Multicast => "multicast",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CameraLogin {
    pub username: String,
    pub password: SealedPassword,
}

/// Only the site can decrypt it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealedPassword(pub String);

/// Adds, changes or removes one camera.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CameraEdit {
    pub camera: String,
    pub before: Option<CameraSettings>,
    pub after: Option<CameraSettings>,
}

impl CameraEdit {
    /// The earlier password, if nothing else changes.
    pub fn replaced_password(&self) -> Option<&SealedPassword> {
        let (before, mut after) = (self.before.as_ref()?, self.after.clone()?);
        let password = &before.login.as_ref()?.password;
        after.login.as_mut()?.password = password.clone();
        (after == *before).then_some(password)
    }

    /// The new settings, if they reach the camera in a way that hasn't been tried yet.
    pub fn untested_settings(&self) -> Option<&CameraSettings> {
        let after = self.after.as_ref()?;
        let is_same = |before: &CameraSettings| {
            (&before.url, &before.sub_url, &before.login, before.transport)
                == (&after.url, &after.sub_url, &after.login, after.transport)
        };
        (!self.before.as_ref().is_some_and(is_same)).then_some(after)
    }
}

/// Random. A change that is delivered twice is applied once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeId(pub u64);

/// Applied completely or not at all.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CatalogChange {
    pub id: ChangeId,
    pub by: String,
    pub at: UnixMicros,
    /// The site doesn't try the cameras first.
    pub force: bool,
    pub edits: Vec<CameraEdit>,
}

impl CatalogChange {
    /// Before and after.
    pub fn settings(&self) -> impl Iterator<Item = &CameraSettings> {
        self.edits.iter().flat_map(|edit| edit.before.iter().chain(&edit.after))
    }
}

/// Why a change had no effect.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum Rejection {
    #[error("a camera with the id `{0}` exists already: choose another id, or change that camera")]
    Exists(String),
    #[error("somebody else has changed camera `{0}` in the meantime: check its settings and try again")]
    Conflict(String),
    #[error("camera `{0}` is defined in the site's site.toml, which takes precedence: change it there")]
    InFile(String),
    #[error("the site has no camera `{0}`")]
    UnknownCamera(String),
    #[error("revision {0} is not in the history: see `holdfast camera history`")]
    UnknownRevision(u64),
    #[error("a site can have at most {0} cameras: remove one first")]
    TooManyCameras(usize),
    #[error("at most {0} cameras can be changed at once")]
    TooManyEdits(usize),
    #[error("too many changes are waiting for the site: try again when it has applied them")]
    TooManyWaiting,
    #[error("there is nothing to change")]
    NoChange,
    #[error("camera `{camera}`: {detail}")]
    Invalid { camera: String, detail: String },
    /// The site has tried the new settings.
    #[error("`{camera}` doesn't work with these settings, so nothing was changed: {detail}")]
    Unusable { camera: String, detail: String },
}
