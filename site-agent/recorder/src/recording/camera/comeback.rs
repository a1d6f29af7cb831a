//! Notices when a silent camera answers again, so that recording needn't sit out the delay between two attempts.
//!
//! The probes carry no login. A camera gets them only after a failure, and only until it answers one.

use std::io::ErrorKind;
use std::time::Duration;

use super::CameraSessionOptions;
use super::backoff::HEALTHY_AFTER;
use crate::source::probe::{CLOSING_TIME, ProbeAddress, ProbeAnswer, Prober};

/// From one probe to the next, and the most that each may take.
const INTERVAL: Duration = Duration::from_secs(1);
/// An attempt that is under way when the camera returns may have got through, so it has this long to finish.
const GRACE: Duration = Duration::from_millis(500);
/// How many attempts may be made early until a session is healthy. It bounds the logins at a camera that comes and goes,
/// and leaves some for one whose server is up before its encoder.
const EARLY_ATTEMPTS_MAX: u32 = 4;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Presence {
    /// Nothing has failed yet.
    #[default]
    Untried,
    /// No probe has gone unanswered, so the failures may have another cause.
    Unknown,
    Silent,
    Returned,
}

#[derive(Debug, Default)]
pub(super) struct Comeback {
    presence: Presence,
    early_attempts: u32,
}

impl Comeback {
    pub(super) fn session_ended(&mut self, has_played: bool, healthy_for: Duration) {
        if has_played || self.presence == Presence::Untried {
            self.presence = Presence::Unknown;
        }
        if healthy_for >= HEALTHY_AFTER {
            self.early_attempts = 0;
        }
    }

    /// Between two attempts: returns when the next one should be made early.
    pub(super) async fn ends_wait(&mut self, task: &CameraSessionOptions) {
        self.watch(task, true).await;
    }

    /// During an attempt: returns if the camera was silent after it began and is back. Such an attempt waits for TCP to
    /// repeat its packets, or for an answer that will never come.
    pub(super) async fn overtakes_attempt(&mut self, task: &CameraSessionOptions) {
        if matches!(self.presence, Presence::Untried | Presence::Returned) {
            return std::future::pending().await;
        }
        self.watch(task, false).await;
        tokio::time::sleep(GRACE).await;
    }

    /// Unless the first answer counts, one probe has to go unanswered before.
    async fn watch(&mut self, task: &CameraSessionOptions, first_answer_counts: bool) {
        if self.early_attempts < EARLY_ATTEMPTS_MAX {
            let mut prober = Prober::new(ProbeAddress::of(&task.stream, &task.addresses));
            let mut has_missed = false;
            let mut pause = tokio::time::sleep(INTERVAL);
            loop {
                pause.await;
                pause = tokio::time::sleep(INTERVAL);
                match prober.probe(INTERVAL).await {
                    Ok(ProbeAnswer::Free) => break,
                    // A camera whose RTSP goes through HTTP answers as a web server.
                    Err(error) if error.kind() == ErrorKind::InvalidData => break,
                    // Cameras also say "busy" while they start.
                    Ok(ProbeAnswer::Busy) | Err(_) => (self.presence, has_missed) = (Presence::Silent, true),
                }
            }
            // The device may have room for only one connection.
            drop(prober);
            if (has_missed || first_answer_counts) && self.take_early_attempt() {
                tokio::time::sleep(CLOSING_TIME).await;
                return;
            }
        }
        std::future::pending().await
    }

    /// The camera has answered a probe.
    fn take_early_attempt(&mut self) -> bool {
        if matches!(self.presence, Presence::Untried | Presence::Unknown) {
            return false;
        }
        self.presence = Presence::Returned;
        self.early_attempts += 1;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_camera_that_was_silent_is_tried_early() {
        assert!(!Comeback::default().take_early_attempt());
        let mut comeback = Comeback { presence: Presence::Silent, early_attempts: 0 };
        assert!(comeback.take_early_attempt() && comeback.take_early_attempt());
        comeback.session_ended(true, Duration::from_secs(1));
        assert!(!comeback.take_early_attempt());
        assert_eq!(comeback.early_attempts, 2, "a short session earns no further attempts");
        comeback.session_ended(true, HEALTHY_AFTER);
        assert_eq!(comeback.early_attempts, 0);
    }
}
