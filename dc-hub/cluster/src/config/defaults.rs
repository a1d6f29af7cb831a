//! The defaults of a hub's configuration, and the valid ranges of its numbers.
//!
//! Configurations created by `holdfast init` contain these values; a test keeps them equal.

use std::ops::RangeInclusive;

pub use api::defaults::*;
pub use archive::settings::defaults::*;
pub use service::config::identity::CA;
use wire::limits;

use super::machine::Machine;

/// Default of `identity.certificate`
pub const HUB_CERTIFICATE: &str = "hub.pem";
/// Default of `identity.key`
pub const HUB_KEY: &str = "hub-key.pem";
/// `vault.keep_days_min`: enough to notice a recorder that was stolen before a weekend.
pub const KEEP_DAYS_MIN: f64 = 7.0;
pub const KEEP_DAYS_MIN_RANGE: RangeInclusive<f64> = 0.0..=36_500.0;
/// `vault.shorten_after_s`: up to a year.
pub const SHORTEN_AFTER_S_RANGE: RangeInclusive<u64> = 0..=31_536_000;
/// Size at which the journal of unfinished segments begins a new file.
pub const JOURNAL_FILE_BYTES: u64 = 64 << 20;
/// `standby.streams_max`: recording at 4 Mbit/s may take about 40 % of the processor and an eighth of the memory, by
/// `holdfast-bench record`. Beyond the upper end, disks and network decide, and their speed isn't known.
pub(super) fn standby_streams_max(machine: Machine) -> u64 {
    let (by_cores, by_memory) = (machine.cores.saturating_mul(64), machine.memory_bytes / (32 << 20));
    by_cores.min(by_memory).clamp(STANDBY_STREAMS_MAX, 1024)
}
/// `standby.rate_mbit_max`: as much for each stream as on the smallest machines, and no more than a
/// usual network port carries beside the sites' uploads.
pub(super) fn standby_rate_mbit_max(machine: Machine) -> f64 {
    (STANDBY_RATE_MBIT_MAX * standby_streams_max(machine) as f64 / STANDBY_STREAMS_MAX as f64).min(3600.0)
}
/// `standby.sites_max`: watching may take about half of the processor, by `holdfast-bench storm --calm`. Footage, and sites that
/// reconnect, need the rest.
pub(super) fn standby_sites_max(machine: Machine) -> u64 {
    machine.cores.saturating_mul(limits::WATCHED_SITES.max as u64).min(*SITES_MAX_RANGE.end())
}
/// How many streams of one site a standby records, from `standby.streams_max`: more cameras than most sites have, and at
/// most half of what a large node records.
pub fn standby_streams_per_site_max(streams_max: u64) -> u64 {
    (streams_max / 2).max(limits::STANDBY_CAMERAS.max as u64)
}
pub const SITES_MAX_RANGE: RangeInclusive<u64> = 1..=10_000;
/// Each is a process that usually decodes video.
pub const MODULES_MAX: u64 = 64;
pub const MODULES_MAX_RANGE: RangeInclusive<u64> = 0..=10_000;
/// Ledgers of one site. Each restart of a site adds one per stream; it counts while recordings of it are kept, and for 30
/// days at least.
pub const LEDGERS_PER_SITE_MAX: u64 = limits::LEDGERS_OF_SITE.max as u64;
/// The range of `limits.ledgers_per_site_max`.
pub const LEDGERS_PER_SITE_RANGE: RangeInclusive<u64> = 16..=1_000_000;
/// Unfinished segments of one site: four segments of 10 s of each of 400 streams with 4 Mbit/s.
pub const TAIL_MB_PER_SITE_MAX: u64 = limits::UNFINISHED_MIB.max as u64;
/// The range of `limits.tail_mb_per_site_max`.
pub const TAIL_MB_PER_SITE_RANGE: RangeInclusive<u64> = 8..=65_536;

/// Memory for what sites send: parts of 2.5 MiB from each of them at the same time, with a reserve. The minimum leaves
/// room for other parts beside one of the largest size.
pub fn memory_bytes(sites_max: u64) -> u64 {
    sites_max.saturating_mul(10 << 20).max(512 << 20)
}

/// `audit.keep_days`.
pub const AUDIT_KEEP_DAYS: f64 = 365.0;
pub const AUDIT_KEEP_DAYS_RANGE: RangeInclusive<f64> = 1.0..=36_500.0;
