//! Decides when to try UDP with a camera that agrees to send over TCP and then sends nothing. Pure.
//!
//! UDP loses packets and passes no gateway, and a camera may be silent for other reasons. So it is tried only for a stream that isn't
//! known to work over TCP, and TCP has the first try after each start and after each failure.

use crate::source::stream::StreamFacts;

/// So many silent sessions come before each try, unless the stream is known to need UDP. A device may only be slow to start its source.
const SILENT_SESSIONS_MIN: u32 = 2;

/// What a session has delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SessionYield {
    Frames,
    /// It has played, but no video packet has come in time.
    Silence,
    /// It has failed in another way before its first frame.
    Nothing,
}

/// The choice between TCP and UDP for the sessions of one stream.
#[derive(Default)]
pub(super) struct UdpFallback {
    is_due: bool,
    /// Since the last try.
    silent_sessions: u32,
    /// Whether a session that asked for TCP has delivered frames.
    is_needless: bool,
}

impl UdpFallback {
    /// Returns whether the next session is to ask for UDP.
    pub(super) fn is_due(&self) -> bool {
        self.is_due
    }

    pub(super) fn session_ended(&mut self, delivered: SessionYield, facts: &StreamFacts) {
        match delivered {
            SessionYield::Frames => self.is_needless |= !self.is_due,
            _ if self.is_due => *self = Self::default(),
            SessionYield::Silence => {
                self.silent_sessions = self.silent_sessions.saturating_add(1);
                // Only a stream that has played has a rate.
                let is_worth_a_try = facts.rate_bps.is_none() && self.silent_sessions >= SILENT_SESSIONS_MIN;
                self.is_due = !self.is_needless && (facts.udp_only || is_worth_a_try);
            }
            SessionYield::Nothing => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::SessionYield::{Frames, Nothing, Silence};
    use super::*;

    /// Returns whether UDP is due after each of the sessions.
    fn due_after<const N: usize>(sessions: [SessionYield; N], facts: &StreamFacts) -> [bool; N] {
        let mut fallback = UdpFallback::default();
        sessions.map(|delivered| {
            fallback.session_ended(delivered, facts);
            fallback.is_due()
        })
    }

    #[test]
    fn a_new_stream_that_stays_silent_gets_udp_for_as_long_as_that_works() {
        let sessions = [Silence, Silence, Silence, Silence, Silence, Frames, Frames, Nothing];
        let expected = [false, true, false, false, true, true, true, false];
        assert_eq!(due_after(sessions, &StreamFacts::default()), expected);
    }

    #[test]
    fn a_stream_that_has_needed_udp_gets_it_after_one_silent_session() {
        let facts = StreamFacts { udp_only: true, rate_bps: Some(1), ..StreamFacts::default() };
        assert_eq!(due_after([Nothing, Silence], &facts), [false, true]);
    }

    #[test]
    fn a_stream_that_has_worked_over_tcp_stays_with_it() {
        assert_eq!(due_after([Frames, Silence, Silence], &StreamFacts::default()), [false; 3]);
        let facts = StreamFacts { rate_bps: Some(1), ..StreamFacts::default() };
        assert_eq!(due_after([Silence; 3], &facts), [false; 3]);
    }
}
