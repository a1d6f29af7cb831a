//! Defaults and allowed ranges of the settings for the connection to the hub.

use std::ops::RangeInclusive;
use std::time::Duration;

/// The range of `uplink.rate_mbit_max`: from a modem to ten times what two CPU cores can encrypt.
pub const RATE_MBIT_RANGE: RangeInclusive<f64> = 0.1..=100_000.0;
/// Maximum of `uplink.limit.rate_mbit_max`. The backlog can be stopped with 0, live video only on a named line.
pub const LIMIT_MBIT_MAX: f64 = 100_000.0;
/// The range of `uplink.limit.percent_max`
pub const PERCENT_RANGE: RangeInclusive<f64> = 1.0..=100.0;
/// The range of `uplink.path.budget_gb`.
pub const BUDGET_GB_RANGE: RangeInclusive<f64> = 0.0001..=1_000_000.0;
/// How long after a window opens a site begins at the latest: enough to keep a hundred sites from starting within seconds
/// of each other.
pub const WINDOW_SPREAD: Duration = Duration::from_secs(600);
