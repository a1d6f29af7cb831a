//! Counters for an acknowledgement and for a round.

/// A round lasts from an acknowledgement until a packet sent after it is acknowledged.
#[derive(Clone, Debug)]
pub(super) struct Round {
    pub(super) started: f64,
    /// When the newest packet acknowledged before this round was sent.
    pub(super) newest: f64,
    pub(super) acked: f64,
    /// Sum of bytes × round trip.
    pub(super) waited: f64,
    pub(super) lost: f64,
    pub(super) min_rtt: f64,
    pub(super) samples: u32,
    pub(super) app_limited: bool,
    /// There was an outage in this round, so its rate is meaningless.
    pub(super) broken: bool,
}

/// The packets covered by one acknowledgement.
#[derive(Clone, Debug, Default)]
pub(super) struct AckBatch {
    pub(super) bytes: f64,
    /// Sum of bytes × round trip.
    pub(super) waited: f64,
    pub(super) newest: f64,
    pub(super) app_limited: bool,
}

impl Round {
    pub(super) fn new(started: f64, newest: f64) -> Self {
        Self {
            started,
            newest,
            acked: 0.0,
            waited: 0.0,
            lost: 0.0,
            min_rtt: f64::INFINITY,
            samples: 0,
            app_limited: false,
            broken: false,
        }
    }

    pub(super) fn on_ack(&mut self, batch: &AckBatch, rtt: f64, app_limited: bool) {
        self.acked += batch.bytes;
        self.waited += batch.waited;
        self.min_rtt = self.min_rtt.min(rtt);
        self.samples += 1;
        self.app_limited |= app_limited;
    }
}
