//! Emulator statistics.

use serde::Serialize;

use crate::path::Cause;

/// Statistics for both directions since the start.
#[derive(Clone, Debug, Serialize)]
pub struct Report {
    pub seconds: f64,
    /// From end A to end B.
    pub a_to_b: WayReport,
    /// From end B to end A.
    pub b_to_a: WayReport,
    /// The machine's forwarding capacity, if it was measured at startup.
    pub carried_packets_per_s: Option<u64>,
}

/// Statistics for one direction. Byte counts include IP headers.
#[derive(Clone, Debug, Default, Serialize)]
pub struct WayReport {
    /// Packets that arrived at the path.
    pub packets_in: u64,
    pub bytes_in: u64,
    /// Packets delivered.
    pub packets_out: u64,
    pub bytes_out: u64,
    /// Packets still queued or propagating.
    pub packets_inside: u64,
    /// What the path dropped.
    pub dropped: Drops,
    /// Packets that the kernel dropped because they weren't read in time. Any such drop invalidates the run.
    pub unread: u64,
    /// Packets the receiving kernel refused.
    pub refused: u64,
    /// Peak queue size.
    pub queue_bytes_max: u64,
    /// 99th percentile of how late packets were delivered.
    pub late_us_p99: u64,
    /// Maximum lateness.
    pub late_us_max: u64,
    /// Whether the thread has real-time priority. Without it, expect lateness on a busy machine.
    pub realtime: bool,
    /// Processor time of the thread.
    pub cpu_ms: u64,
    /// The error that stopped forwarding, if any.
    pub failed: Option<String>,
}

/// Packets dropped, by cause.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Drops {
    /// The path was cut.
    pub cut: u64,
    /// Random loss.
    pub loss: u64,
    /// Loss in bursts.
    pub burst: u64,
    /// The policer.
    pub policer: u64,
    /// The queue was full.
    pub queue: u64,
}

impl Drops {
    pub(crate) fn count(&mut self, cause: Cause) {
        let counter = match cause {
            Cause::Cut => &mut self.cut,
            Cause::Loss => &mut self.loss,
            Cause::Burst => &mut self.burst,
            Cause::Policer => &mut self.policer,
            Cause::Queue => &mut self.queue,
        };
        *counter += 1;
    }

    pub fn total(&self) -> u64 {
        self.cut + self.loss + self.burst + self.policer + self.queue
    }
}
