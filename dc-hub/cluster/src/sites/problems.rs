//! The problems that a site has last reported, and for how long they count. Pure.

use std::sync::Arc;
use std::time::Duration;

use api::status::ReportedProblem;
use decide::BootInstant;
use wire::OriginId;

/// A list counts for this long after the last heartbeat of its run. After that a site that is still connected has the
/// problem `no_heartbeat`, and a restarted agent has had time to send its own list.
const VALIDITY: Duration = Duration::from_secs(30);

#[derive(Clone, Debug, Default)]
pub(super) struct ReportedList {
    run: Option<OriginId>,
    number: u64,
    problems: Arc<Vec<ReportedProblem>>,
    confirmed: BootInstant,
}

impl ReportedList {
    /// A site has several connections to a node, so an earlier list may arrive after a later one.
    pub(super) fn replace(
        &mut self,
        run: OriginId,
        number: u64,
        problems: Vec<ReportedProblem>,
        now: BootInstant,
    ) {
        if self.run != Some(run) || number > self.number {
            *self = Self { run: Some(run), number, problems: Arc::new(problems), confirmed: now };
        }
    }

    /// A heartbeat of this run has arrived. Returns the number of the run's list that is here, or 0.
    pub(super) fn confirm(&mut self, run: OriginId, now: BootInstant) -> u64 {
        if self.run != Some(run) {
            return 0;
        }
        self.confirmed = now;
        self.number
    }

    pub(super) fn at(&self, now: BootInstant) -> Vec<ReportedProblem> {
        if now.since(self.confirmed) <= VALIDITY { self.problems.to_vec() } else { Vec::new() }
    }
}

#[cfg(test)]
mod tests {
    use wire::proto;

    use super::*;

    const RUN: OriginId = OriginId([1; 16]);
    const NEXT_RUN: OriginId = OriginId([2; 16]);

    fn at(seconds: u64) -> BootInstant {
        BootInstant::default() + Duration::from_secs(seconds)
    }

    fn one_problem() -> Vec<ReportedProblem> {
        let problems = vec![proto::SiteProblem::default()];
        ReportedProblem::all_from_proto(&proto::SiteProblems { problems, ..Default::default() })
    }

    #[test]
    fn a_list_counts_only_while_heartbeats_of_its_run_arrive() {
        let mut list = ReportedList::default();
        assert_eq!(list.confirm(RUN, at(0)), 0);
        list.replace(RUN, 1, one_problem(), at(1));
        assert_eq!(list.confirm(RUN, at(100)), 1);
        // The site has gone back to a release that sends no list.
        assert_eq!(list.confirm(NEXT_RUN, at(120)), 0);
        assert_eq!([130, 131].map(|seconds| list.at(at(seconds)).len()), [1, 0]);
    }

    #[test]
    fn a_late_list_does_not_replace_a_later_one_of_its_run() {
        let mut list = ReportedList::default();
        list.replace(RUN, 5, one_problem(), at(0));
        list.replace(RUN, 4, Vec::new(), at(0));
        assert_eq!(list.at(at(0)).len(), 1);
        list.replace(NEXT_RUN, 1, Vec::new(), at(0));
        assert_eq!(list.at(at(0)).len(), 0);
    }
}
