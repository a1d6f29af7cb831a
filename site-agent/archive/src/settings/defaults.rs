//! Defaults and ranges of the archive's settings.

use std::ops::RangeInclusive;

pub use api::defaults::FREE_LOW_MB;

/// The range of `keep_days_max`: a minute and a half to a century. Without the setting there is no limit.
pub const KEEP_DAYS_RANGE: RangeInclusive<f64> = 0.001..=36_500.0;
/// The range of `keep_gb_max` and `limits.vault_gb_per_site_max`.
pub const KEEP_GB_RANGE: RangeInclusive<f64> = 0.01..=1_000_000.0;
/// The range of `archive.free_low_mb`. Recorders stop at 8 MiB, and the index at 4.
pub const FREE_MB_RANGE: RangeInclusive<u64> = 12..=100_000_000;
/// The size of the reserve file, which is deleted when a disk is full: enough for the index to continue until
/// space is freed.
pub const BALLAST_BYTES: u64 = 64_000_000;
/// `archive.scrub_days`, `vault.scrub_days`
pub const SCRUB_DAYS: f64 = 30.0;
/// The range of both. 0 means never.
pub const SCRUB_DAYS_RANGE: RangeInclusive<f64> = 0.0..=3_650.0;
