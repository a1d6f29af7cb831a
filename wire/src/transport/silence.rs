//! Detects quickly that a silent path works again.
//!
//! quinn's own probes become rarer the longer nothing is acknowledged: after 10 s of silence, the next one
//! may be 10 s away, and the other side has nothing to acknowledge until then. So while an answer is
//! missing, a small packet is sent four times per second. The first one that arrives is acknowledged after
//! a round trip. Then everything lost before is detected as lost, and sending continues.
//!
//! quinn has no method for a ping. Instead, the receive window of the connection is increased by one byte
//! and reduced again. quinn then sends a frame of ten bytes that must be acknowledged, and checks what else
//! can be sent. The packet must be allowed even if the congestion window is full; [`crate::congestion`]
//! does so equally often.
//!
//! During an outage this costs four packets per second of about 40 bytes (more if data is waiting),
//! otherwise nothing.

use std::time::{Duration, Instant};

use quinn::{Connection, VarInt};

use super::settings::TransportSettings;
use crate::clock;

/// How often to check for silence. The end of an outage is noticed after this time and a round trip.
const EVERY: Duration = Duration::from_millis(250);
/// How much longer than a round trip an answer may take before the path counts as silent. quinn's first two
/// probes are sent in this time.
const PATIENCE: Duration = Duration::from_millis(500);

/// Watches a connection until it ends. `settings` are those that it was opened with.
pub async fn probe_when_silent(connection: &Connection, settings: &TransportSettings) {
    let mut silence = SilenceDetector::new(clock::now());
    let mut looks = tokio::time::interval(EVERY);
    looks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let window = settings.receive_window;
    while connection.close_reason().is_none() {
        looks.tick().await;
        let stats = connection.stats();
        if silence.update(clock::now(), stats.udp_rx.datagrams, stats.path.sent_packets, stats.path.rtt) {
            connection.set_receive_window(VarInt::from_u32(window.saturating_add(1)));
            connection.set_receive_window(VarInt::from_u32(window));
        }
    }
}

/// Distinguishes silence from having nothing to say. Pure.
#[derive(Debug)]
struct SilenceDetector {
    /// Datagrams received, and packets sent by then.
    heard: u64,
    sent: u64,
    /// Since when an answer is missing.
    since: Instant,
}

impl SilenceDetector {
    fn new(now: Instant) -> Self {
        Self { heard: 0, sent: 0, since: now }
    }

    /// Should a probe be sent?
    fn update(&mut self, now: Instant, heard: u64, sent: u64, rtt: Duration) -> bool {
        if heard != self.heard || sent == self.sent {
            // Something was received, or nothing was sent.
            *self = Self { heard, sent, since: now };
            return false;
        }
        now.saturating_duration_since(self.since) > PATIENCE + rtt
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RTT: Duration = Duration::from_millis(100);

    /// When a path that is as `path` says is probed, looked at for two seconds: `path` gives, for a look's
    /// number, what was heard and sent until then.
    fn probes(path: impl Fn(u64) -> (u64, u64)) -> Vec<u64> {
        let began = clock::now();
        let mut silence = SilenceDetector::new(began);
        let at = |look: u64| began + EVERY * u32::try_from(look).unwrap();
        (0..8)
            .filter(|&look| {
                let (heard, sent) = path(look);
                silence.update(at(look), heard, sent, RTT)
            })
            .collect()
    }

    #[test]
    fn a_path_that_answers_is_left_alone() {
        assert!(probes(|look| (3 + look, 4 + 2 * look)).is_empty());
    }

    #[test]
    fn an_idle_path_is_not_silent() {
        assert!(probes(|_| (3, 4)).is_empty());
    }

    #[test]
    fn a_path_that_stops_answering_is_probed_until_it_answers() {
        // Heard until look 2, and again from look 7 on; what is sent grows by the probes alone.
        let heard = |look: u64| if look < 7 { look.min(2) } else { look };
        assert_eq!(probes(|look| (heard(look), 10 + look)), [5, 6]);
    }
}
