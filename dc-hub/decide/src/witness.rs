//! A site's gateway as a witness that its recorder is running.
//!
//! A voter sends a nonce through the gateway, and the recorder signs it. Such a *proof* shows that the
//! recorder ran at some time after the nonce was sent, and is dated from then. So a gateway can withhold
//! proofs, but can't make a dead recorder look alive by delaying or replaying them.
//!
//! The caller draws unpredictable nonces and verifies signatures.

use std::collections::VecDeque;
use std::time::Duration;

use crate::time::BootInstant;

/// Interval of challenges while heartbeats arrive. They show that the gateway reaches the recorder.
pub(crate) const ROUTINE_INTERVAL: Duration = Duration::from_secs(5);
/// Interval of challenges while a heartbeat is overdue. Several fit in before the silence counts.
const URGENT_INTERVAL: Duration = Duration::from_millis(250);
/// One and a half heartbeat intervals.
const HEARTBEAT_OVERDUE: Duration = Duration::from_millis(750);
/// Later answers are ignored. This also bounds the number of open challenges.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// The challenges of one voter through one gateway.
#[derive(Clone, Debug)]
pub struct LivenessChallenger<Nonce> {
    last_sent: Option<BootInstant>,
    /// Unanswered nonces and when they were sent, oldest first.
    open: VecDeque<(Nonce, BootInstant)>,
}

impl<Nonce> Default for LivenessChallenger<Nonce> {
    fn default() -> Self {
        Self { last_sent: None, open: VecDeque::new() }
    }
}

impl<Nonce: Copy + Eq> LivenessChallenger<Nonce> {
    /// When the next challenge is due, given the arrival of the recorder's last heartbeat at this voter.
    pub fn poll_timeout(&self, last_heartbeat: Option<BootInstant>) -> BootInstant {
        let Some(sent) = self.last_sent else { return BootInstant(0) };
        let overdue = last_heartbeat.map_or(sent, |at| at + HEARTBEAT_OVERDUE);
        overdue.clamp(sent + URGENT_INTERVAL, sent + ROUTINE_INTERVAL)
    }

    /// The nonce to send, if a challenge is due.
    pub fn poll_challenge(
        &mut self,
        now: BootInstant,
        last_heartbeat: Option<BootInstant>,
        draw_nonce: impl FnOnce() -> Nonce,
    ) -> Option<Nonce> {
        if now < self.poll_timeout(last_heartbeat) {
            return None;
        }
        let nonce = draw_nonce();
        self.open.retain(|(_, sent)| now.since(*sent) <= ANSWER_TIMEOUT);
        self.open.push_back((nonce, now));
        self.last_sent = Some(now);
        Some(nonce)
    }

    /// Closes a challenge and returns when it was sent. `None` if it is unknown, answered or too old.
    pub fn handle_answer(&mut self, now: BootInstant, nonce: Nonce) -> Option<BootInstant> {
        let position = self.open.iter().position(|(open, _)| *open == nonce)?;
        let (_, sent) = self.open.remove(position)?;
        (now.since(sent) <= ANSWER_TIMEOUT).then_some(sent)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> BootInstant {
        BootInstant(ms * 1_000)
    }

    #[test]
    fn challenges_are_rare_until_a_heartbeat_is_overdue() {
        let mut challenger = LivenessChallenger::default();
        let mut is_sent = |ms: &u64| {
            let last_heartbeat = at((ms - ms % 500).min(6_000));
            challenger.poll_challenge(at(*ms), Some(last_heartbeat), || *ms).is_some()
        };
        let sent: Vec<u64> = (0..7_400).step_by(50).filter(&mut is_sent).collect();
        assert_eq!(sent, [0, 5_000, 6_750, 7_000, 7_250]);
    }

    #[test]
    fn an_answer_counts_once_and_dates_from_its_challenge() {
        let mut challenger = LivenessChallenger::default();
        challenger.poll_challenge(at(1_000), None, || 1);
        challenger.poll_challenge(at(2_000), None, || 2);
        assert_eq!(challenger.handle_answer(at(4_500), 3), None, "never sent");
        assert_eq!(challenger.handle_answer(at(4_500), 1), None, "too old");
        assert_eq!(challenger.handle_answer(at(4_500), 2), Some(at(2_000)));
        assert_eq!(challenger.handle_answer(at(4_500), 2), None, "replayed");
    }
}
