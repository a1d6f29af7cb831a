//! Lets packets gather in the socket of a busy hub node.
//!
//! A thread that is woken for each packet spends more on sleeping, waking and acknowledging than on the packet. So one
//! that hardly ever rests pauses briefly when it runs out of work, and then handles all that has come. A quiet node
//! never pauses.

use std::cell::Cell;
use std::time::{Duration, Instant};

use tokio::runtime::Builder;

use crate::clock;

/// What a busy node adds to a round trip, at most. The socket's buffer holds many times what arrives meanwhile.
const PAUSE: Duration = Duration::from_micros(500);
/// A thread is busy while its rests are shorter than this on average: a pause then saves at least one waking.
const BUSY_REST: Duration = PAUSE;
/// Longer rests count as this long, so that a thread becomes busy within about 50 short ones.
const REST_MAX: Duration = Duration::from_millis(10);
/// The average is of about this many rests.
const RESTS: u32 = 16;

/// How long a thread has lately waited for work.
#[derive(Clone, Copy, Debug)]
struct Rests {
    average: Duration,
}

impl Rests {
    const QUIET: Self = Self { average: REST_MAX };

    fn after(self, rest: Duration) -> Self {
        Self { average: (self.average * (RESTS - 1) + rest.min(REST_MAX)) / RESTS }
    }

    fn is_busy(self) -> bool {
        self.average < BUSY_REST
    }
}

thread_local! {
    static LATELY: Cell<Rests> = const { Cell::new(Rests::QUIET) };
    static RESTING_SINCE: Cell<Option<Instant>> = const { Cell::new(None) };
}

/// Makes the runtime's threads pause while they are busy.
pub(super) fn enable(builder: &mut Builder) {
    builder.on_thread_park(|| {
        if LATELY.get().is_busy() {
            std::thread::sleep(PAUSE);
        }
        RESTING_SINCE.set(Some(clock::now()));
    });
    builder.on_thread_unpark(|| {
        if let Some(since) = RESTING_SINCE.take() {
            LATELY.set(LATELY.get().after(since.elapsed()));
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(rests: Rests, count: usize, micros: u64) -> Rests {
        (0..count).fold(rests, |rests, _| rests.after(Duration::from_micros(micros)))
    }

    #[test]
    fn only_a_steady_flow_of_packets_makes_a_thread_pause() {
        assert!(!after(Rests::QUIET, 1000, 2000).is_busy());
        assert!(!after(Rests::QUIET, 20, 0).is_busy(), "a handshake isn't delayed");
        assert!(after(Rests::QUIET, 60, 100).is_busy());
    }

    #[test]
    fn one_long_rest_ends_the_pauses() {
        assert!(!after(after(Rests::QUIET, 1000, 0), 1, 60_000_000).is_busy());
    }
}
