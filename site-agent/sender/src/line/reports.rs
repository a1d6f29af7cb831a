//! Chooses what a site reports about its line. Pure.
//!
//! While a hub node lets footage wait, the sender measures that node and sends accordingly. The report then stays as it was before.

use std::time::{Duration, Instant};

use api::status::LineLoad;
use wire::dial::PathIndex;
use wire::proto::LineReport;

/// A node says that it holds footage back only after some seconds of it, so the report goes back by at least this much.
const LOOK_BACK: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(crate) struct LineReports {
    path: PathIndex,
    present: Option<LineReport>,
    /// Two earlier ones, [`LOOK_BACK`] apart, the older first.
    earlier: [Option<LineReport>; 2],
    kept_at: Option<Instant>,
    held_until: Option<Instant>,
}

impl LineReports {
    pub(crate) fn present(&self) -> Option<LineReport> {
        self.present
    }

    pub(super) fn update(&mut self, now: Instant, path: PathIndex, report: LineReport) {
        if path != self.path {
            *self = Self { path, held_until: self.held_until, ..Self::default() };
        }
        if self.held_until.is_some_and(|until| now < until) {
            return;
        }
        self.present = Some(report);
        if self.kept_at.is_none_or(|at| now >= at + LOOK_BACK) {
            self.earlier = [self.earlier[1], self.present];
            self.kept_at = Some(now);
        }
    }

    pub(crate) fn note_held_back(&mut self, now: Instant) {
        self.present = self.earlier[0];
        self.earlier[1] = self.present;
        self.held_until = Some(now + LineLoad::LAGS_FOR);
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use super::*;

    /// Returns the rate that is reported in each second. The line carries 100, and a node that holds back takes 5. That node says so
    /// after 6 s.
    fn reported(line: impl Fn(u64) -> (usize, u64), holding: Range<u64>) -> Vec<Option<u64>> {
        let began = wire::clock::now();
        let mut reports = LineReports::default();
        let play = |second: u64| {
            let now = began + Duration::from_secs(second);
            let (path, rate) = line(second);
            let measured_rate = if holding.contains(&second) { 5 } else { rate };
            reports.update(now, PathIndex(path), LineReport { measured_rate, ..LineReport::default() });
            if (holding.start + 6..holding.end).contains(&second) {
                reports.note_held_back(now);
            }
            reports.present().map(|report| report.measured_rate)
        };
        (0..300).map(play).collect()
    }

    #[test]
    fn a_node_that_holds_back_is_not_taken_for_the_line() {
        for start in 30..50 {
            let rates = reported(|_| (0, 100), start..200);
            assert!(rates[start as usize + 6..].iter().all(|rate| *rate == Some(100)), "{start}: {rates:?}");
        }
    }

    #[test]
    fn a_line_that_has_become_thin_meanwhile_is_reported_a_minute_afterwards() {
        let rates = reported(|second| (0, if second < 100 { 100 } else { 20 }), 30..200);
        assert_eq!([rates[258], rates[259]], [Some(100), Some(20)]);
    }

    #[test]
    fn a_line_that_was_only_measured_against_such_a_node_is_not_known() {
        assert_eq!(reported(|_| (0, 100), 0..200)[100], None);
        assert_eq!(reported(|second| (usize::from(second > 50), 100), 30..200)[100], None);
    }
}
