//! Decides when a standby or a partner replaces a run in which a stream's recorder has panicked.
//!
//! The recorder's place in its ledger is lost with its thread, so only a new run can record that stream again. A new run costs the other
//! streams the frames up to their next keyframe, so a panic that repeats waits longer each time.

use std::time::{Duration, Instant};

use wire::backoff::Backoff;
use wire::clock;

use super::VirtualServer;

/// The least time between two restarts.
const PAUSE: Backoff = Backoff::new(Duration::from_secs(10), Duration::from_secs(15 * 60));
/// A panic this long after the last restart counts as the first.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(3600);
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The restarts of the runs for one site.
#[derive(Debug, Default)]
pub struct RunRestarts {
    /// When the last one was, and how many had led up to it.
    last: Option<(Instant, u32)>,
}

impl RunRestarts {
    /// Whether the caller has to replace this run now. If so, that is counted and logged.
    pub fn is_due(&mut self, server: &VirtualServer) -> bool {
        let Some(stream) = server.crashed_streams().next() else { return false };
        let is_due = self.take_turn(clock::now());
        if is_due {
            tracing::error!(
                site = %server.context.site, %stream,
                "the stream's recorder has panicked, so all recordings for this site start again: please report this with the log"
            );
        }
        is_due
    }

    /// Waits until [`Self::is_due`]. The run is borrowed exclusively, so that the wait can move between threads. Cancel safe.
    pub async fn until_due(&mut self, server: &mut VirtualServer) {
        while !self.is_due(server) {
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }

    /// Counts a restart, unless the last one is too recent. Returns whether it has.
    fn take_turn(&mut self, now: Instant) -> bool {
        let earlier = match self.last.map(|(at, earlier)| (now.saturating_duration_since(at), earlier)) {
            Some((passed, earlier)) if passed < PAUSE.after(earlier) => return false,
            Some((passed, earlier)) if passed < FORGOTTEN_AFTER => earlier.saturating_add(1),
            _ => 0,
        };
        self.last = Some((now, earlier));
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_restart_is_at_once_and_later_ones_wait_longer_until_an_hour_has_passed() {
        let began = clock::now();
        let mut restarts = RunRestarts::default();
        let mut seconds = vec![0, 9, 10, 29, 30, 69, 3630, 3639, 3640];
        seconds.retain(|second| restarts.take_turn(began + Duration::from_secs(*second)));
        assert_eq!(seconds, [0, 10, 30, 3630, 3640]);
    }
}
