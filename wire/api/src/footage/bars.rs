//! Coverage of many cameras, reduced to display resolution.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::{SiteId, UnixMicros};

use super::coverage::ClockPeriod;
use super::other_devices::OtherDevicePeriod;
use super::source::FootageSource;
use crate::period::Period;

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Bars {
    #[serde(flatten)]
    pub range: Period,
    pub cameras: Vec<Bar>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Bar {
    #[schema(value_type = String)]
    pub site: SiteId,
    pub camera: String,
    pub stream: String,
    /// What isn't listed was recorded by the site, and is here.
    pub spans: Vec<BarSpan>,
    /// The exceptions: footage from the camera's card or the site's partner.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sources: Vec<SourcePeriod>,
    /// Times whose pictures are from another device than the camera.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_devices: Vec<OtherDevicePeriod>,
    /// Footage whose times are wrong, or may be.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub clock: Vec<ClockPeriod>,
    /// With `other_streams`: the times that are here only in another stream of the camera, in order. `spans` says why.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stand_ins: Vec<StandInPeriod>,
}

/// A time in which another stream of a camera has the footage that its main stream lacks here.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StandInPeriod {
    #[schema(value_type = i64)]
    pub from_us: UnixMicros,
    #[schema(value_type = i64)]
    pub to_us: UnixMicros,
    /// The name of that stream, for example `sub`.
    pub stream: String,
}

/// Unix time in microseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SourcePeriod {
    #[schema(value_type = i64)]
    pub from_us: UnixMicros,
    #[schema(value_type = i64)]
    pub to_us: UnixMicros,
    pub source: FootageSource,
    /// From a card: by how much its times may be wrong, either way.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_error_us: Option<u64>,
}

/// Unix time in microseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BarSpan {
    #[schema(value_type = i64)]
    pub from_us: UnixMicros,
    #[schema(value_type = i64)]
    pub to_us: UnixMicros,
    pub state: BarState,
}

/// A time that differs from the rest, the worst last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum BarState {
    /// Recorded by a standby.
    Standby,
    /// Recorded and encrypted, and this machine lacks the key.
    Locked,
    /// Recorded, and it stays at the site.
    AtSite,
    /// Recorded, and still to come.
    Arriving,
    /// Not known yet.
    Unknown,
    /// On a hub node that is down.
    Elsewhere,
    /// Deleted because of its age.
    Expired,
    /// Nobody was to record it.
    NotScheduled,
    Missing,
}
