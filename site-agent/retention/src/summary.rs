//! Sums deletions up for the log. A full archive deletes a segment for each that it records, and a line for each would push
//! everything else out of the machine's journal. The ledgers have every single deletion. Pure.

use std::time::{Duration, Instant};

use wire::proto::GapCause;

/// The log gets at most one line about deletions in this time.
const INTERVAL: Duration = Duration::from_secs(600);

/// What was deleted since the last line.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Deleted {
    pub(crate) segments: usize,
    pub(crate) bytes: u64,
    /// The number of those segments that the hub didn't have.
    pub(crate) unsent: usize,
}

/// The deletions that the log doesn't have yet.
#[derive(Default)]
pub(crate) struct DeletionSummary {
    deleted: Deleted,
    logged_at: Option<Instant>,
}

impl DeletionSummary {
    pub(crate) fn add(&mut self, segments: usize, bytes: u64, cause: GapCause) {
        self.deleted.segments += segments;
        self.deleted.bytes += bytes;
        if cause == GapCause::LostBeforeReplication {
            self.deleted.unsent += segments;
        }
    }

    /// Returns what to log now. The first deletion after a quiet time is returned at once.
    pub(crate) fn take_if_due(&mut self, now: Instant) -> Option<Deleted> {
        if self.deleted.segments == 0 || self.logged_at.is_some_and(|at| now - at < INTERVAL) {
            return None;
        }
        self.logged_at = Some(now);
        Some(std::mem::take(&mut self.deleted))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_hour_of_deletions_takes_seven_lines_that_leave_none_out() {
        let start = wire::clock::now();
        let mut summary = DeletionSummary::default();
        let mut lines = Vec::new();
        for second in (0..7200).step_by(5) {
            if second < 3600 {
                summary.add(3, 30, GapCause::Expired);
                summary.add(1, 10, GapCause::LostBeforeReplication);
            }
            lines.extend(summary.take_if_due(start + Duration::from_secs(second)));
        }
        assert_eq!(lines.len(), 7);
        assert_eq!(lines[0], Deleted { segments: 4, bytes: 40, unsent: 1 });
        assert_eq!(lines.iter().map(|line| line.segments).sum::<usize>(), 4 * 720);
    }
}
