//! Notices that many sites are coming back at once, so that those which are still silent may only be waiting for their turn.
//!
//! It counts heartbeats and not handshakes, since anybody can begin a handshake.

use std::collections::VecDeque;
use std::time::Duration;

use crate::ids::SiteId;
use crate::time::BootInstant;

/// A crowd is at least this many sites, and [`PERCENT_MIN`] percent of all sites, that come back within [`WINDOW`]. So a few stolen
/// recorders can't make a crowd.
const SITES_MIN: usize = 3;
const PERCENT_MIN: usize = 2;
const WINDOW: Duration = Duration::from_secs(5);

/// Counts the sites that have just come back after a silence, to detect a crowd: many sites reconnecting at once.
#[derive(Clone, Debug, Default)]
pub(crate) struct Crowd {
    /// The sites that came back last, each once and with the time. No more are kept than make a crowd.
    returns: VecDeque<(BootInstant, SiteId)>,
}

impl Crowd {
    /// Notes that a site was heard after a silence, and returns whether the site is part of a crowd.
    pub(crate) fn handle_return(&mut self, now: BootInstant, site: &SiteId, all_sites: usize) -> bool {
        let size = SITES_MIN.max(all_sites * PERCENT_MIN / 100);
        self.returns.retain(|(at, other)| other != site && now.since(*at) <= WINDOW);
        self.returns.push_back((now, site.clone()));
        self.returns.drain(..self.returns.len().saturating_sub(size));
        self.returns.len() == size
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{secs, site};

    fn ends_in_crowd(returns: &[(u64, u64)], all_sites: usize) -> bool {
        let mut crowd = Crowd::default();
        let each = |(second, n): &(u64, u64)| {
            crowd.handle_return(BootInstant(0) + secs(*second), &site(*n), all_sites)
        };
        Vec::from_iter(returns.iter().map(each)).pop().unwrap()
    }

    #[test]
    fn a_crowd_is_three_different_sites_and_two_percent_within_five_seconds() {
        assert!(ends_in_crowd(&[(1, 1), (2, 2), (6, 3)], 199));
        assert!(!ends_in_crowd(&[(1, 1), (2, 2), (6, 3)], 200));
        assert!(!ends_in_crowd(&[(1, 1), (2, 2), (7, 3)], 10));
        assert!(!ends_in_crowd(&[(1, 1), (2, 2), (3, 1), (4, 2)], 10));
    }
}
