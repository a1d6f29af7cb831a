//! Updates of sites through the hub.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

/// In one update.
pub const PACKAGES_MAX: usize = 4;
pub const AT_ONCE_DEFAULT: u32 = 5;
pub const AT_ONCE_MAX: u32 = 100;

/// Whether a site can be updated through the hub. The other values mean the same as in an update.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum UpdateReadiness {
    Ready,
    TooOld,
    NoKey,
    NotPackaged,
    /// One that a later release knows.
    #[serde(other)]
    Other,
}

/// A package that a node has taken. It is deleted after an hour unless an update needs it.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct UploadedPackage {
    /// Its SHA-256, in hex.
    pub hash: String,
    pub bytes: u64,
}

/// Which packages go to which sites. Give `all`, or `sites`, or `labels`.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct NewUpdate {
    /// One to four, of one version and of different architectures.
    pub packages: Vec<NewPackage>,
    #[serde(default)]
    pub all: bool,
    #[serde(default)]
    pub sites: Vec<String>,
    /// The sites that have all of these.
    #[serde(default)]
    pub labels: BTreeMap<String, String>,
    /// How many sites may install at the same time: 1 to 100, by default 5. The first site always installs alone.
    #[serde(default)]
    pub at_once: Option<u32>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct NewPackage {
    /// The text of its `.minisig` file.
    #[schema(max_length = 4096)]
    pub signature: String,
    /// What its upload has answered. It is refused if the signature states another.
    #[serde(default)]
    pub hash: Option<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct UpdateList {
    /// The newest first.
    pub updates: Vec<UpdateSummary>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct UpdateSummary {
    /// 0 for a dry run.
    pub id: u64,
    pub version: String,
    pub packages: Vec<UpdatePackage>,
    /// How its sites were chosen, in words.
    pub chosen: String,
    pub at_once: u32,
    pub by: String,
    #[schema(value_type = i64)]
    pub begun_us: UnixMicros,
    pub state: UpdateState,
    /// Why it has stopped, or who has cancelled it. Otherwise empty.
    pub detail: String,
    /// How many sites are in each state. States without a site are left out.
    pub counts: BTreeMap<SiteUpdateState, usize>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct UpdatePackage {
    /// As Debian names it, for example `amd64`.
    pub architecture: String,
    pub hash: String,
}

/// An update, and how far each of its sites is.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct UpdateProgress {
    #[serde(flatten)]
    pub update: UpdateSummary,
    /// Sorted by site.
    pub sites: Vec<SiteUpdate>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum UpdateState {
    /// Some sites are still to come, if only because they are offline.
    Running,
    /// Every site runs this version.
    Done,
    /// It is over, and some sites are not updated.
    Incomplete,
    /// A site has failed while it installed, so no further site installs. This is a problem until the update is cancelled.
    Stopped,
    Cancelled,
    /// One that a later release knows.
    #[serde(other)]
    Other,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SiteUpdate {
    pub site: String,
    pub state: SiteUpdateState,
    /// Why it is in this state. May be empty.
    pub detail: String,
    /// Only while it downloads.
    pub download: Option<DownloadProgress>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DownloadProgress {
    pub received_bytes: u64,
    pub total_bytes: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum SiteUpdateState {
    /// It gets the update when it returns.
    Offline,
    /// For its turn, or for what `detail` says.
    Waiting,
    Downloading,
    /// Until the new version has recorded and connected.
    Installing,
    /// It runs this version.
    Updated,
    /// The new version didn't work, and the earlier one runs again.
    WentBack,
    /// It began to install, and isn't back in service after 15 minutes.
    Vanished,
    /// For example because its key hasn't signed the package, or it runs a later version.
    Refused,
    /// Its agent takes no updates from the hub, and has to be updated by hand once.
    TooOld,
    /// It has no pinned key, so it takes no updates.
    NoKey,
    /// It runs in a container, or otherwise not from the Debian package.
    NotPackaged,
    /// The update has no package for its architecture.
    NoPackage,
    /// The update was stopped or cancelled before its turn, a later update has taken it over, or it was removed.
    Skipped,
    /// One that a later release knows.
    #[serde(other)]
    Other,
}

impl UpdateState {
    /// For people.
    pub fn words(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Done => "done",
            Self::Incomplete => "incomplete",
            Self::Stopped => "stopped",
            Self::Cancelled => "cancelled",
            Self::Other => "unknown",
        }
    }
}

impl SiteUpdateState {
    /// Whether the site is there, and the update isn't over for it.
    pub fn is_under_way(self) -> bool {
        matches!(self, Self::Waiting | Self::Downloading | Self::Installing)
    }

    /// For people.
    pub fn words(self) -> &'static str {
        match self {
            Self::Offline => "offline",
            Self::Waiting => "waiting",
            Self::Downloading => "downloading",
            Self::Installing => "installing",
            Self::Updated => "updated",
            Self::WentBack => "went back",
            Self::Vanished => "vanished",
            Self::Refused => "refused",
            Self::TooOld => "too old",
            Self::NoKey => "without a key",
            Self::NotPackaged => "not from a package",
            Self::NoPackage => "without a package",
            Self::Skipped => "skipped",
            Self::Other => "unknown",
        }
    }
}
