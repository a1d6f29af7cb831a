//! Defaults and allowed ranges of the recording settings.

use std::ops::RangeInclusive;
use std::time::Duration;

pub use api::defaults::{AUDIO, FRAGMENT_MS, METADATA, SEGMENT_S};

/// The range of `archive.segment_s`
pub const SEGMENT_S_RANGE: RangeInclusive<u64> = 2..=600;
/// The range of `archive.fragment_ms`
pub const FRAGMENT_MS_RANGE: RangeInclusive<u64> = 200..=10_000;
/// The most cameras of one site that a standby takes.
pub const CAMERAS_MAX: usize = wire::limits::CAMERAS_OF_SITE.max;
/// The most streams of one camera that a standby takes.
pub const STREAMS_MAX: usize = 8;
/// The longest name, URL or password that a standby takes.
pub const TEXT_BYTES_MAX: usize = 1024;
/// Maximum number of sites in `standby.hosts`.
pub const HOSTS_MAX: usize = 8;
/// `camera.priority`
pub const PRIORITY: u64 = 100;
/// `camera.single_session`
pub const SINGLE_SESSION: bool = false;
/// `camera.stream.rate_mbit` of a camera's first stream.
pub const RATE_MBIT: f64 = 4.0;
/// `camera.stream.rate_mbit` of a camera's other streams.
pub const SUB_RATE_MBIT: f64 = 1.0;
/// The range of `camera.stream.rate_mbit`
pub const STREAM_RATE_MBIT_RANGE: RangeInclusive<f64> = 0.01..=1_000.0;
/// Timeout for each request of a new session. A reachable camera answers within a second.
pub const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
pub const CONNECT_TIMEOUT_S_RANGE: RangeInclusive<u64> = 1..=60;
