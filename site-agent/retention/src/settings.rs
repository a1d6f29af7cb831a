//! Settings about storage limits, shared by a site's archive, its cameras and a hub's vault.

use std::time::Duration;

use archive::settings::defaults;
use service::config::check::{EnumSetting, Validator};
use service::config::values::{Integer, Number};

use crate::plan::{RetentionPolicy, UnackedPolicy, Watermarks};

const MB: u64 = 1_000_000;
const DAY_S: f64 = 86_400.0;

/// Checks the keys `keep_days_max` and `keep_gb_max` of a section, and returns their limits. A missing key is taken from
/// `otherwise`. Returns `None` if both are missing.
pub fn retention_policy(
    section: &str,
    (days, gb): (Option<Number>, Option<Number>),
    otherwise: RetentionPolicy,
    check: &mut Validator,
) -> Option<RetentionPolicy> {
    if days.is_none() && gb.is_none() {
        return None;
    }
    let days = check.number(&format!("{section}.keep_days_max"), days, defaults::KEEP_DAYS_RANGE);
    let gb = check.number(&format!("{section}.keep_gb_max"), gb, defaults::KEEP_GB_RANGE);
    let age = days.map(|days| Duration::from_secs_f64(days.max(0.0) * DAY_S));
    let bytes = gb.map(|gb| (gb * 1e9) as u64);
    Some(RetentionPolicy { age_max: age.or(otherwise.age_max), bytes_max: bytes.or(otherwise.bytes_max) })
}

/// Checks `archive.free_low_mb`, and returns the watermarks for free space. The upper one is twice the configured one.
pub fn watermarks(low: Option<Integer>, check: &mut Validator) -> Watermarks {
    let low = check.integer("archive.free_low_mb", low, defaults::FREE_LOW_MB, defaults::FREE_MB_RANGE);
    let low = low.saturating_mul(MB);
    Watermarks { low, high: low.saturating_mul(2) }
}

impl EnumSetting for UnackedPolicy {
    const NAMES: &'static [(&'static str, Self)] = &[("free", Self::Free), ("keep", Self::Keep)];
}
