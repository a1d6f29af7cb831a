//! All defaults and allowed ranges of a site's configuration.
//!
//! `holdfast init` writes these values into new configurations; a test ensures that they are equal.

use std::ops::RangeInclusive;
use std::time::Duration;

pub use api::defaults::*;
pub use archive::settings::defaults::*;
pub use recorder::settings::defaults::*;
pub use sender::settings::defaults::*;
pub use service::config::identity::CA;

/// `identity.certificate` at a site
pub const SITE_CERTIFICATE: &str = "site.pem";
/// `identity.key` at a site
pub const SITE_KEY: &str = "site-key.pem";

/// How often a heartbeat is sent: a hub decides within seconds of the last one.
pub const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(500);

/// `fleet.keep_days_min`: enough to notice a stolen token over a holiday.
pub const FLEET_KEEP_DAYS_MIN: f64 = 7.0;
pub const FLEET_KEEP_DAYS_MIN_RANGE: RangeInclusive<f64> = 0.0..=36_500.0;
/// `fleet.shorten_after_s`
pub const SHORTEN_AFTER_S: u64 = 86_400;
/// Up to a year.
pub const SHORTEN_AFTER_S_RANGE: RangeInclusive<u64> = 1..=31_536_000;
/// Enough to try the agent and a camera twice, and too few to keep a shop blind.
pub const RESTARTS_PER_HOUR: u64 = 4;
pub const RESTARTS_PER_HOUR_RANGE: RangeInclusive<u64> = 0..=60;

/// `pair.cameras_max`
pub const PAIR_CAMERAS_MAX: u64 = 64;
pub const PAIR_CAMERAS_MAX_RANGE: RangeInclusive<u64> = 0..=256;
/// The most entries of `pair.share_with`, and of `pair.allow`.
pub const PAIR_LIST_MAX: usize = 256;
