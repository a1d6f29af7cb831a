//! Decides which new ledgers a site may open, and when those that were refused get another chance. Pure.
//!
//! An agent that keeps restarting uses up the limit for a month. A reserve above it takes the first runs that last, so the site's
//! footage arrives again once the agent is repaired. A site that lies about its runs gains only that reserve.

use std::time::Duration;

use wire::UnixMicros;

/// A run may use the reserve once it is this old.
const LASTING: Duration = Duration::from_secs(300);
/// The reserve is this fraction of the limit.
const RESERVE_DIVISOR: usize = 16;

/// The limit on a site's ledgers, with what one connection has refused for it.
pub(super) struct LedgerLimit {
    max: usize,
    refused: usize,
    /// When the oldest refused run that is still recording began.
    oldest_running: Option<UnixMicros>,
}

impl LedgerLimit {
    pub(super) fn new(max: usize) -> Self {
        Self { max, refused: 0, oldest_running: None }
    }

    /// Whether a site with `count` ledgers may open another. `running_since` is `None` if its run has ended.
    pub(super) fn admit(&mut self, count: usize, running_since: Option<UnixMicros>, now: UnixMicros) -> bool {
        let is_admitted = count < self.max || self.fits_reserve(count, running_since, now);
        if !is_admitted {
            self.refused += 1;
            self.oldest_running = self.oldest_running.into_iter().chain(running_since).min();
        }
        is_admitted
    }

    pub(super) fn has_refused(&self) -> bool {
        self.refused > 0
    }

    /// Whether a new connection would get enough of the refused ledgers accepted to be worth the interruption.
    pub(super) fn has_room_again(&self, count: usize, now: UnixMicros) -> bool {
        let wanted = self.refused.min(self.max / RESERVE_DIVISOR).max(1);
        self.has_refused()
            && (count + wanted <= self.max || self.fits_reserve(count, self.oldest_running, now))
    }

    fn fits_reserve(&self, count: usize, running_since: Option<UnixMicros>, now: UnixMicros) -> bool {
        count < self.max + self.max / RESERVE_DIVISOR
            && running_since.is_some_and(|since| now.since(since) >= LASTING)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: UnixMicros = UnixMicros(1_750_000_000_000_000);

    #[test]
    fn a_run_that_lasts_gets_into_the_reserve_while_there_is_some() {
        let mut limit = LedgerLimit::new(160);
        let later = START + LASTING;
        assert!(limit.admit(159, None, START) && !limit.has_room_again(0, later));
        assert!(!limit.admit(160, Some(START), START) && !limit.has_room_again(160, START));
        assert!(limit.has_room_again(169, later) && limit.admit(169, Some(START), later));
        assert!(!limit.has_room_again(170, later) && !limit.admit(170, Some(START), later));
    }

    #[test]
    fn ended_runs_get_another_chance_once_enough_ledgers_have_expired() {
        let mut limit = LedgerLimit::new(160);
        assert!(!limit.admit(160, None, START));
        assert!(!limit.has_room_again(160, START + LASTING) && limit.has_room_again(159, START));
        assert!((0..100).all(|_| !limit.admit(160, None, START)));
        assert!(!limit.has_room_again(151, START) && limit.has_room_again(150, START));
    }
}
