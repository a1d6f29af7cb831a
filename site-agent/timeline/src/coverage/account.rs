//! How each part of a timeline counts in the list of gaps and in the report.
//!
//! Whether a second was recorded doesn't depend on where its footage is now. So footage that has expired, that stays at its
//! site or that is on a node which is down counts as recorded. Only footage that arrives or is lost changes an account.

use std::time::Duration;

use wire::UnixMicros;

use super::{CoverageState, GapCause, SummarySpan};

/// Entries for segments and gaps arrive within this time. Until then their time is left out, and afterwards it is not known.
const TOLD_WITHIN: Duration = Duration::from_secs(120);
/// The share of a gap that another stream of the camera must cover to stand in for it.
const REPLACING_SHARE: f64 = 0.9;

/// What a span of an [account](crate::Overview::account) counts as.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Counted {
    /// It was recorded, and its footage is kept or has expired.
    Recorded,
    /// It wasn't recorded, or its footage was lost before its time.
    Missing(GapCause),
    /// The site hasn't told, or only a node that is down knows.
    Unknown,
    /// Nobody was to record it.
    NotDue,
    /// Its entries can't have arrived yet.
    TooRecent,
}

impl SummarySpan {
    /// Returns what this span counts as at the time `now`.
    pub fn counted(&self, now: UnixMicros) -> Counted {
        use CoverageState::{Arriving, AtSite, Elsewhere, Future, Gap, Pending, Recorded, Restoring, Tail};
        match (self.state, self.cause) {
            (Recorded | Tail | Arriving | Restoring | AtSite, _) | (Gap, Some(GapCause::Expired)) => {
                Counted::Recorded
            }
            (Gap, Some(GapCause::NotScheduled)) => Counted::NotDue,
            (Gap, cause) => Counted::Missing(cause.unwrap_or(GapCause::Unspecified)),
            (Pending, _) if now.since(self.start) < TOLD_WITHIN => Counted::TooRecent,
            (Future, _) => Counted::TooRecent,
            (Pending | Elsewhere, _) => Counted::Unknown,
        }
    }
}

/// Returns whether another stream, of which `recorded` lies within a gap, stands in for that gap.
pub fn is_replaced_by(gap: Duration, recorded: Duration) -> bool {
    recorded >= gap.mul_f64(REPLACING_SHARE)
}
