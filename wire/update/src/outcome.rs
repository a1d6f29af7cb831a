//! How far an installation is, and why it failed.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::version::Version;
use crate::{PACKAGE_BYTES_MAX, SITE_PACKAGE, TRIALS_MAX};

/// Why a site doesn't install a package. Nothing has been changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("the package has no signature")]
    Unsigned,
    #[error("the signature is not in minisign's format")]
    NotASignature,
    #[error("the signature is in minisign's legacy format; sign again without -l")]
    LegacySignature,
    #[error(
        "the signature's trusted comment must describe the package, as in \
         \"package={SITE_PACKAGE} version=0.4.1-1 architecture=amd64 sha256=HEX\"; give it to minisign with -t"
    )]
    NoStatement,
    #[error(
        "the signature's trusted comment must also state the package's hash, as sha256=HEX; sign it again"
    )]
    NoHash,
    #[error("the package is signed with the key {0}, which the site hasn't pinned")]
    UnknownKey(String),
    #[error("the package or its signature was altered after signing")]
    Altered,
    #[error("the package is larger than {} MiB", PACKAGE_BYTES_MAX >> 20)]
    TooLarge,
    #[error("the package can't be read: {0}")]
    Unreadable(String),
    #[error("the package is {0}, and a site installs only {SITE_PACKAGE}")]
    OtherPackage(String),
    #[error("the package is for {offered}, and the site runs on {installed}")]
    OtherArchitecture { offered: String, installed: String },
    #[error("version {offered} is not later than the installed {installed}")]
    NotLater { offered: Version, installed: Version },
    #[error("the signature says \"{signed}\", but the package is \"{found}\"")]
    OtherContent { signed: String, found: String },
    #[error("version {0} has failed here {TRIALS_MAX} times; send a later one, or install it at the site")]
    FailedBefore(Version),
}

/// One version's installer writes it and another version's agent reads it, so the list is closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    /// The agent has handed the package over, and the installer hasn't begun.
    Waiting,
    Installing,
    /// The new version runs, and has to show that it records and reaches the hub.
    OnTrial,
    /// The installer is putting the earlier version back, and tries until that has worked.
    GoingBack,
    Installed,
    /// Nothing has been changed.
    Refused,
    /// The earlier version is installed again.
    RolledBack,
}

impl State {
    pub fn is_final(self) -> bool {
        matches!(self, Self::Installed | Self::Refused | Self::RolledBack)
    }

    /// Whether the other sites of its wave should not go on.
    pub fn has_failed(self) -> bool {
        matches!(self, Self::GoingBack | Self::Refused | Self::RolledBack)
    }
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Waiting => "waiting for the installer",
            Self::Installing => "installing",
            Self::OnTrial => "on trial",
            Self::GoingBack => "going back",
            Self::Installed => "installed",
            Self::Refused => "refused",
            Self::RolledBack => "rolled back",
        })
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcome {
    pub state: State,
    /// One line of at most [`Outcome::REASON_CHARS_MAX`] characters. It is empty unless the state [has failed](State::has_failed).
    pub reason: String,
}

impl Outcome {
    pub const REASON_CHARS_MAX: usize = 500;

    pub fn failed(state: State, reason: impl fmt::Display) -> Self {
        let reason = reason.to_string().replace(char::is_control, " ");
        let reason = reason.split_whitespace().collect::<Vec<_>>().join(" ");
        Self { state, reason: reason.chars().take(Self::REASON_CHARS_MAX).collect() }
    }
}

impl From<State> for Outcome {
    fn from(state: State) -> Self {
        Self { state, reason: String::new() }
    }
}

impl From<Refusal> for Outcome {
    fn from(refusal: Refusal) -> Self {
        Self::failed(State::Refused, refusal)
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.reason.as_str() {
            "" => write!(f, "{}", self.state),
            reason => write!(f, "{}: {reason}", self.state),
        }
    }
}
