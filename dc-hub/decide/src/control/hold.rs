//! Holds: footage that must not be deleted.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use wire::UnixMicros;
use wire::holds::{HOLD_CAMERAS_MAX, HOLD_REASON_BYTES_MAX};

use crate::control::operator::OperatorName;
use crate::ids::{CameraId, SiteId};

const DAY: Duration = Duration::from_secs(24 * 3600);
/// The longest range of footage that one hold can cover.
pub const HOLD_SPAN_MAX: Duration = Duration::from_secs(366 * DAY.as_secs());
/// The latest end of a hold, counted from the end of its footage.
pub const HOLD_MAX: Duration = Duration::from_secs(3653 * DAY.as_secs());

/// Identifies a hold: the log index of the command that placed it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct HoldId(pub u64);

impl std::fmt::Display for HoldId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// A request to keep footage.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HoldSpec {
    /// Empty: all cameras of the site.
    pub cameras: BTreeSet<CameraId>,
    pub from: UnixMicros,
    pub to: UnixMicros,
    /// When the hold expires.
    pub until: UnixMicros,
    pub reason: String,
    pub by: OperatorName,
}

/// A hold in the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hold {
    pub order: HoldSpec,
    /// When it was placed, by the leader's wall clock.
    pub placed: UnixMicros,
    /// When the site confirmed it, by the leader's wall clock. Until then only the hub protects the footage.
    pub confirmed: Option<UnixMicros>,
    /// Set when the hold was released. The record stays until the site has confirmed the release.
    pub released: Option<HoldRelease>,
}

/// Records that a hold was lifted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HoldRelease {
    pub by: OperatorName,
    /// When, by the leader's wall clock.
    pub at: UnixMicros,
}

/// The state of a hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum HoldState {
    /// The hub protects the footage; the site has not confirmed yet.
    Pending,
    Confirmed,
    /// It was released, but the site has not confirmed that yet and may still keep the footage.
    Releasing,
}

impl Hold {
    pub fn stage(&self) -> HoldState {
        match (&self.released, self.confirmed) {
            (Some(_), _) => HoldState::Releasing,
            (None, Some(_)) => HoldState::Confirmed,
            (None, None) => HoldState::Pending,
        }
    }

    /// Whether it protects footage until its end.
    pub fn is_in_force(&self) -> bool {
        self.released.is_none()
    }
}

/// Why a hold is invalid. Doesn't depend on the present time.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum InvalidHold {
    #[error("its time range is empty: --from must be before --to")]
    EmptyRange,
    #[error("its time range is longer than 366 days: place several holds")]
    RangeTooLong,
    /// It would end before the footage begins.
    #[error("it would expire before its footage begins: choose a later --until")]
    EndsTooEarly,
    /// It would last too long.
    #[error("it would last more than ten years after the end of its footage: choose an earlier --until")]
    EndsTooLate,
    #[error("it has no reason: add --reason")]
    NoReason,
    #[error("its reason has {0} bytes, at most 200 are allowed")]
    ReasonTooLong(usize),
    #[error(
        "it names {0} cameras, at most 16 are allowed: omit them to hold all cameras of the site, or place several holds"
    )]
    TooManyCameras(usize),
    #[error("camera {0} belongs to another site")]
    ForeignCamera(CameraId),
}

impl HoldSpec {
    /// Checks a hold for this site.
    pub fn check(&self, site: &SiteId) -> Result<(), InvalidHold> {
        let foreign = self.cameras.iter().find(|camera| camera.site() != site.as_str());
        let reason = self.reason.trim();
        match () {
            () if self.from >= self.to => Err(InvalidHold::EmptyRange),
            () if self.to.since(self.from) > HOLD_SPAN_MAX => Err(InvalidHold::RangeTooLong),
            () if self.until <= self.from => Err(InvalidHold::EndsTooEarly),
            () if self.until.since(self.to) > HOLD_MAX => Err(InvalidHold::EndsTooLate),
            () if reason.is_empty() => Err(InvalidHold::NoReason),
            () if self.reason.len() > HOLD_REASON_BYTES_MAX => {
                Err(InvalidHold::ReasonTooLong(self.reason.len()))
            }
            () if self.cameras.len() > HOLD_CAMERAS_MAX => {
                Err(InvalidHold::TooManyCameras(self.cameras.len()))
            }
            () => foreign.map_or(Ok(()), |camera| Err(InvalidHold::ForeignCamera(camera.clone()))),
        }
    }

    /// `None` stands for a camera that no hold names.
    pub fn is_of(&self, camera: Option<&CameraId>) -> bool {
        self.cameras.is_empty() || camera.is_some_and(|camera| self.cameras.contains(camera))
    }

    /// Whether everything but the requesting person is the same.
    pub(super) fn is_equivalent(&self, other: &Self) -> bool {
        Self { by: other.by.clone(), ..self.clone() } == *other
    }
}
