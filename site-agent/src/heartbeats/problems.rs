//! Tells the voters the problems in the site's own status.
//!
//! Each acknowledgement of a heartbeat names the list that its node has. So a list travels once to each node, on whichever
//! connection carries the heartbeats, and again after that node has restarted. A node that hasn't said which list it has gets none.

use std::sync::Arc;
use std::time::{Duration, Instant};

use api::status::{Problem, problems_for_hub};
use wire::proto;

use super::HeartbeatSender;

const LOOK_EVERY: Duration = Duration::from_secs(1);
/// A status that takes longer is reported as a problem itself.
const STATUS_MAX: Duration = Duration::from_secs(15);
/// Figures in a text can change all the time, so a list with the same problems is sent no more often than this.
const REWORDING_PAUSE: Duration = Duration::from_secs(30);
/// A node that still names another list this long after it was sent one has lost it, and gets it again.
const REPEAT_AFTER: Duration = Duration::from_secs(10);

impl HeartbeatSender {
    /// `look` returns the site's problems, and may block. Ends only if it panics.
    pub(crate) async fn keep_reporting_problems(
        &self,
        look: Arc<dyn Fn() -> Vec<Problem> + Send + Sync>,
        worker: &service::workers::Worker,
    ) -> tokio::task::JoinError {
        let (mut lists, mut problems) = (Lists::default(), Vec::new());
        loop {
            let look = look.clone();
            let mut looking = tokio::task::spawn_blocking(move || look());
            let in_time = tokio::time::timeout(STATUS_MAX, &mut looking).await.ok();
            if !matches!(in_time, Some(Ok(_))) {
                problems.push(Problem::status_hangs());
                self.report_problems(&mut lists, &problems);
            }
            let found = match in_time {
                Some(found) => found,
                None => looking.await,
            };
            problems = match found {
                Ok(found) => found,
                Err(error) => return error,
            };
            self.report_problems(&mut lists, &problems);
            worker.rest(LOOK_EVERY).await;
        }
    }

    fn report_problems(&self, lists: &mut Lists, problems: &[Problem]) {
        if let Some(list) = lists.next(problems_for_hub(problems), wire::clock::now()) {
            self.outgoing.send_modify(|outbox| outbox.set_problems(list));
        }
    }
}

/// Numbers the lists of a run. Pure.
#[derive(Default)]
struct Lists {
    last: Option<(proto::SiteProblems, Instant)>,
}

impl Lists {
    /// `None` unless it is to replace the last one.
    fn next(&mut self, mut list: proto::SiteProblems, now: Instant) -> Option<proto::SiteProblems> {
        if let Some((last, made)) = &self.last {
            list.number = last.number;
            let is_recent = now.saturating_duration_since(*made) < REWORDING_PAUSE;
            if list == *last || (is_recent && gist(&list).eq(gist(last))) {
                return None;
            }
        }
        list.number += 1;
        self.last = Some((list.clone(), now));
        Some(list)
    }
}

fn gist(list: &proto::SiteProblems) -> impl Iterator<Item = (&str, i32)> {
    list.problems.iter().map(|problem| (problem.id.as_str(), problem.severity))
}

/// Says when one connection has to carry the list. Pure.
#[derive(Default)]
pub(super) struct ProblemDelivery {
    sent: Option<(u64, Instant)>,
}

impl ProblemDelivery {
    /// `at_node` is from an acknowledgement. If this returns true, the list counts as sent.
    pub(super) fn take_turn(&mut self, latest: u64, at_node: Option<u64>, now: Instant) -> bool {
        let is_under_way = self
            .sent
            .is_some_and(|(number, at)| number == latest && now.saturating_duration_since(at) < REPEAT_AFTER);
        let is_due = at_node.is_some_and(|number| number < latest) && !is_under_way;
        if is_due {
            self.sent = Some((latest, now));
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(problems: &[(&str, &str)]) -> proto::SiteProblems {
        let problem = |(id, summary): &(&str, &str)| proto::SiteProblem {
            id: (*id).to_owned(),
            summary: (*summary).to_owned(),
            ..Default::default()
        };
        proto::SiteProblems { problems: problems.iter().map(problem).collect(), ..Default::default() }
    }

    #[test]
    fn other_problems_make_a_new_list_at_once_and_other_words_after_a_pause() {
        let (mut lists, start) = (Lists::default(), wire::clock::now());
        let mut number = |problems: &[(&str, &str)], seconds| {
            lists.next(list(problems), start + Duration::from_secs(seconds)).map(|list| list.number)
        };
        assert_eq!(number(&[], 0), Some(1), "it replaces the list of the run before");
        assert_eq!(number(&[], 1000), None);
        assert_eq!(number(&[("disk", "3 segments")], 1001), Some(2));
        assert_eq!(number(&[("disk", "2 segments")], 1030), None);
        assert_eq!(number(&[("disk", "1 segment")], 1031), Some(3));
        assert_eq!(number(&[], 1032), Some(4));
    }

    #[test]
    fn a_list_goes_only_to_a_node_that_says_it_lacks_it() {
        let (mut delivery, start) = (ProblemDelivery::default(), wire::clock::now());
        let mut is_sent = |latest, at_node, seconds| {
            delivery.take_turn(latest, at_node, start + Duration::from_secs(seconds))
        };
        assert!(!is_sent(1, None, 0), "the node hasn't said which list it has");
        assert!(is_sent(1, Some(0), 0));
        assert!(!is_sent(1, Some(0), 1), "it is under way");
        assert!(!is_sent(1, Some(1), 100));
        assert!(!is_sent(2, Some(2), 101), "another connection has brought it");
        assert!(is_sent(3, Some(2), 102));
        assert!(is_sent(3, Some(0), 112), "the node has lost it");
    }
}
