//! Counters shared by all sites.

use std::time::Duration;

use parking_lot::Mutex;

use crate::series::quantile;

#[derive(Debug, Default)]
pub(crate) struct Counts(Mutex<Inner>);

#[derive(Debug, Default)]
struct Inner {
    sites: usize,
    lost: u64,
    acked: u64,
    ack_ms: Vec<f64>,
}

/// Counts since the last `take`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CountsSnapshot {
    pub(crate) lost: u64,
    pub(crate) acked: u64,
    /// Latency from a heartbeat to its ack.
    pub(crate) ack_ms_p50: f64,
    pub(crate) ack_ms_p99: f64,
}

impl Counts {
    /// A site's session has begun.
    pub(crate) fn joined(&self) {
        self.0.lock().sites += 1;
    }

    /// A site's session has ended.
    pub(crate) fn lost(&self) {
        self.0.lock().lost += 1;
    }

    /// Records the ack latency of a heartbeat.
    pub(crate) fn acked(&self, after: Duration) {
        let mut inner = self.0.lock();
        inner.acked += 1;
        inner.ack_ms.push(after.as_secs_f64() * 1000.0);
    }

    /// Sites that have a session.
    pub(crate) fn sites(&self) -> usize {
        self.0.lock().sites
    }

    /// Returns the counts and resets them.
    pub(crate) fn take(&self) -> CountsSnapshot {
        let mut inner = self.0.lock();
        let mut times = std::mem::take(&mut inner.ack_ms);
        CountsSnapshot {
            lost: std::mem::take(&mut inner.lost),
            acked: std::mem::take(&mut inner.acked),
            ack_ms_p50: quantile(&mut times, 0.5),
            ack_ms_p99: quantile(&mut times, 0.99),
        }
    }
}
