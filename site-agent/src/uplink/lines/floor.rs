//! Estimates what a line carries in a month although no pictures are sent. Pure.
//!
//! The sizes are measured, with headers and acknowledgements. `tests/tests/e2e/line_budgets.rs` compares them with a real site.

use std::time::Duration;

use crate::config::defaults::HEARTBEAT_INTERVAL;
use crate::heartbeats::KEEP_ALIVE;

const MONTH: Duration = Duration::from_secs(30 * 24 * 3600);
/// A heartbeat without streams, with its answer.
const HEARTBEAT_BYTES: f64 = 290.0;
/// What each stream adds to a heartbeat.
const STREAM_BYTES: f64 = 7.0;
/// A segment's entry without fragments, with its receipt.
const ENTRY_BYTES: f64 = 500.0;
/// What each fragment adds to an entry. Its two hashes can't be compressed.
const FRAGMENT_BYTES: f64 = 80.0;

/// What decides how much a site sends besides pictures.
pub(super) struct IdleTraffic {
    pub(super) streams: usize,
    pub(super) nodes: usize,
    pub(super) segment: Duration,
    pub(super) fragment: Duration,
}

impl IdleTraffic {
    /// The bytes of a month. A line other than the first only has to keep its spare connections alive.
    pub(super) fn floor_bytes(&self, is_first_line: bool) -> u64 {
        let times = |interval| MONTH.div_duration_f64(interval);
        let streams = self.streams as f64;
        let heartbeats = self.nodes as f64 * (HEARTBEAT_BYTES + streams * STREAM_BYTES);
        let mut bytes = heartbeats * times(KEEP_ALIVE);
        if is_first_line {
            bytes += heartbeats * times(HEARTBEAT_INTERVAL);
            bytes += streams * (ENTRY_BYTES * times(self.segment) + FRAGMENT_BYTES * times(self.fragment));
        }
        bytes as u64
    }
}
