//! What a site's session does differently on a line that can't carry all footage.
//!
//! The caller then passes only the live parts of segments that fit. The session finishes what has begun before it begins more,
//! since the hub can export only whole segments.

use std::time::Duration;

use super::backlog::{Precedence, PreferredSegment};
use super::site::SiteSession;
use crate::id::{LedgerId, SegmentNumber, Seq};

/// How long the live parts of an admitted segment may wait.
const LIVE_AGE_MAX: Duration = Duration::from_secs(60);
/// The latest unfinished segments of each ledger that are taken up from earlier connections. The hub may have thousands.
const TAILS_MAX: usize = 4;

impl SiteSession {
    /// Says whether the line is too thin for all live streams.
    pub fn set_thin(&mut self, is_thin: bool) {
        self.jobs.is_thin = is_thin;
    }

    /// Replaces the list of the backlog that goes first.
    pub fn prefer_backlog(&mut self, segments: Vec<PreferredSegment>) {
        self.jobs.preferred = segments;
    }

    /// Whether backlog of this precedence waits for the line, or is under way.
    pub fn has_waiting(&mut self, precedence: Precedence) -> bool {
        if precedence == Precedence::Requested {
            return self.jobs.sends_requested();
        }
        self.jobs.preferred.retain(|one| {
            let view = self.ledgers.get(&one.ledger);
            view.is_some_and(|view| {
                view.is_backlog(one.seq.0, self.window) || view.under_way.contains(one.seq.0)
            })
        });
        self.jobs.preferred.iter().any(|one| one.precedence == precedence)
    }

    /// Segments of which the hub has parts, and whose entries this session hasn't seen being committed.
    pub fn tails_without_entry(&self) -> Vec<(LedgerId, SegmentNumber)> {
        let tails = self.ledgers.iter().flat_map(|(ledger, view)| {
            let numbers = view.parts.keys().rev().filter(|number| !view.seqs.contains_key(number));
            numbers.take(TAILS_MAX).map(|number| (ledger.clone(), *number))
        });
        tails.collect()
    }

    /// Names the entry of one of [`Self::tails_without_entry`].
    pub fn set_entry_of_tail(&mut self, ledger: &LedgerId, number: SegmentNumber, seq: Seq) {
        if let Some(view) = self.ledgers.get_mut(ledger).filter(|view| view.parts.contains_key(&number)) {
            view.seqs.insert(number, seq);
        }
    }

    pub(super) fn live_age_max(&self) -> Duration {
        if self.jobs.is_thin { LIVE_AGE_MAX } else { self.limits.live_age_max }
    }
}
