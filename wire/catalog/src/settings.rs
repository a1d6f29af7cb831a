//! What the hub sets for a site, and what the site has made of it. Members are named like the keys of `site.toml`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::{ReplicationMode, SiteId, UnixMicros};

use crate::change::CameraTransport;

/// A finite number with at most six decimals, so that it is the same after a trip through JSON or TOML.
#[derive(Clone, Copy, Debug, PartialEq, PartialOrd, Serialize, Deserialize, ToSchema)]
#[serde(try_from = "f64", into = "f64")]
pub struct Decimal(f64);

impl Eq for Decimal {}

impl TryFrom<f64> for Decimal {
    type Error = &'static str;

    fn try_from(value: f64) -> Result<Self, Self::Error> {
        let rounded = Self((value * 1e6).round() / 1e6);
        (0.0..1e9).contains(&value).then_some(rounded).ok_or("a number must be from 0 to 999999999")
    }
}

impl From<Decimal> for f64 {
    fn from(value: Decimal) -> Self {
        value.0
    }
}

impl std::fmt::Display for Decimal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}

/// A site's settings from the hub. Null is not set. What the site's own `site.toml` states wins.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct SiteSettings {
    /// An IANA name, for example `Europe/Berlin`.
    pub time_zone: Option<String>,
    /// For each camera that doesn't state its own.
    pub footage: FootageSettings,
    /// By camera id.
    pub cameras: BTreeMap<String, FootageSettings>,
    pub rate_mbit_max: Option<Decimal>,
    pub windows: Option<Vec<UploadWindow>>,
    pub limits: Option<Vec<UploadLimit>>,
    pub tier: Option<SiteTier>,
    /// Whether the site's machine encrypts its footage. Once it does, only its `site.toml` can end that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub encrypt: Option<bool>,
}

/// How a site records a camera, for how long it keeps the footage, when it sends it, and whether it looks for motion in it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct FootageSettings {
    pub keep_days_max: Option<Decimal>,
    pub keep_gb_max: Option<Decimal>,
    /// For all its streams: `live`, `scheduled`, `events`, `on_demand` or `never`.
    #[schema(value_type = Option<String>)]
    pub replicate: Option<ReplicationMode>,
    /// Takes the place of `replicate` for all streams but the first.
    #[schema(value_type = Option<String>)]
    pub replicate_sub: Option<ReplicationMode>,
    /// Whether the built-in module looks for motion.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub motion: Option<bool>,
    /// Where it doesn't: `[x, y, width, height]`, in shares of the picture from its top left corner.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub motion_masks: Option<Vec<Vec<Decimal>>>,
    /// With `events`: how much is sent before an event.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(maximum = 600)]
    pub event_before_s: Option<u16>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(maximum = 600)]
    pub event_after_s: Option<u16>,
    /// With `events`: the kinds whose footage is sent. Empty for all.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub event_kinds: Option<Vec<String>>,
    /// With `events`: the camera's events come through the API, so it needs no detector.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub events_posted: Option<bool>,
    /// Whether to subscribe to the camera's own detections. Without effect for a camera without an `onvif` address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub onvif_events: Option<bool>,
    /// By default `normal`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub motion_sensitivity: Option<MotionSensitivity>,
    /// Whether the camera's ONVIF metadata stream is stored as events. On by default.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metadata: Option<bool>,
    /// Whether gaps are filled from the camera's memory card. On by default. Without effect for a camera without an
    /// `onvif` address, or with `single_session`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub card: Option<bool>,
    /// The approximate rate of all streams but the first. By default 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sub_rate_mbit: Option<Decimal>,
    /// Workarounds for all its streams, such as `teardown=always`. Without effect for a camera of `site.toml`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quirks: Option<Vec<String>>,
    /// Only for a single camera. Without effect for a camera of `site.toml`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub streams: Option<Vec<StreamSettings>>,
    /// When it is recorded, by the site's time, such as `except Mon-Fri 08:00-18:00`. By default `always`. Without effect for a
    /// camera of `site.toml`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hours: Option<String>,
}

/// With `url`, a further stream of a camera. Without it, what `main` or `sub` has of its own.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct StreamSettings {
    pub name: String,
    /// Has the scheme, host and port of the camera's `url`, since the stream takes the camera's login.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transport: Option<CameraTransport>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quirks: Option<Vec<String>>,
    /// Only with `url`. By default that of the camera's second stream.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub replicate: Option<ReplicationMode>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate_mbit: Option<Decimal>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum MotionSensitivity {
    Low,
    Normal,
    High,
}

impl MotionSensitivity {
    pub const NAMES: [(&str, Self); 3] = [("low", Self::Low), ("normal", Self::Normal), ("high", Self::High)];
}

impl FootageSettings {
    /// `wider`, with the keys that these state. A list is one key.
    #[must_use]
    pub fn over(&self, wider: &Self) -> Self {
        Self {
            keep_days_max: self.keep_days_max.or(wider.keep_days_max),
            keep_gb_max: self.keep_gb_max.or(wider.keep_gb_max),
            replicate: self.replicate.or(wider.replicate),
            replicate_sub: self.replicate_sub.or(wider.replicate_sub),
            motion: self.motion.or(wider.motion),
            motion_masks: self.motion_masks.as_ref().or(wider.motion_masks.as_ref()).cloned(),
            event_before_s: self.event_before_s.or(wider.event_before_s),
            event_after_s: self.event_after_s.or(wider.event_after_s),
            event_kinds: self.event_kinds.as_ref().or(wider.event_kinds.as_ref()).cloned(),
            events_posted: self.events_posted.or(wider.events_posted),
            onvif_events: self.onvif_events.or(wider.onvif_events),
            motion_sensitivity: self.motion_sensitivity.or(wider.motion_sensitivity),
            metadata: self.metadata.or(wider.metadata),
            hours: self.hours.as_ref().or(wider.hours.as_ref()).cloned(),
            card: self.card.or(wider.card),
            sub_rate_mbit: self.sub_rate_mbit.or(wider.sub_rate_mbit),
            quirks: self.quirks.as_ref().or(wider.quirks.as_ref()).cloned(),
            streams: self.streams.as_ref().or(wider.streams.as_ref()).cloned(),
        }
    }
}

/// Times are `HH:MM` in the site's time zone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct UploadWindow {
    pub from: String,
    pub to: String,
}

/// Has either `rate_mbit_max` or `percent_max`. Without `from` and `to` it applies all day.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct UploadLimit {
    pub class: UploadClass,
    pub from: Option<String>,
    pub to: Option<String>,
    pub rate_mbit_max: Option<Decimal>,
    pub percent_max: Option<Decimal>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum UploadClass {
    Backlog,
    Fetch,
    Live,
}

/// `standby.tier`
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum SiteTier {
    Hot,
    Warm,
    Cold,
    None,
}

/// Another site at the same location, whose machine records this site's cameras as well.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PartnerSettings {
    #[schema(value_type = String)]
    pub site: SiteId,
    /// Null for all, also those that are added later.
    pub cameras: Option<Vec<String>>,
    /// By default `main`.
    pub stream: Option<PartnerStream>,
    /// For how long the partner keeps its copy. By default as long as its own footage.
    pub keep_days_max: Option<Decimal>,
    /// For each camera.
    pub keep_gb_max: Option<Decimal>,
}

impl PartnerSettings {
    /// All cameras, with the defaults.
    pub fn new(site: SiteId) -> Self {
        Self { site, cameras: None, stream: None, keep_days_max: None, keep_gb_max: None }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum PartnerStream {
    #[default]
    Main,
    /// Each camera's smallest stream.
    Sub,
}

/// A site's answer to its settings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct SettingsReport {
    /// The revision of the settings that the site has saved.
    pub revision: u64,
    /// Settings that don't apply as the hub has sent them.
    pub exceptions: Vec<SettingException>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SettingException {
    /// Such as `tier`, `keep_days_max` or `cameras.till-1.replicate`.
    pub key: String,
    pub reason: ExceptionReason,
    /// A sentence with the hub's value and the one that applies.
    pub message: String,
    /// When a delayed setting will apply.
    #[schema(value_type = Option<i64>)]
    pub due_us: Option<UnixMicros>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum ExceptionReason {
    /// `site.toml` states the key.
    InFile,
    /// A shorter retention waits for a day.
    Delayed,
    /// The site keeps footage for as long as its floor says.
    BelowFloor,
    /// Only the site can loosen `never` and `tier = "none"`.
    Locked,
    /// It is invalid at this site, such as a time zone that the machine doesn't know.
    Invalid,
}
