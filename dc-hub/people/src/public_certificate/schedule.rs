//! When a certificate is ordered, and by which node. Pure.
//!
//! Authorities limit how often a name may be tried. So the hub numbers its attempts, and a node orders only after a majority
//! has noted its attempt as the next one.

use std::time::Duration;

use decide::NodeId;
use serde::{Deserialize, Serialize};
use wire::UnixMicros;

/// An order is given up after this long.
pub(super) const ORDER_MAX: Duration = Duration::from_secs(90);
/// For claiming an attempt, and for clocks that differ.
const SLACK: Duration = Duration::from_secs(15);
/// After the first failure in a row, the second, and so on. The first two are short, since the authority may only have
/// tried the address of a dead node. Let's Encrypt allows five failures, and one more every twelve minutes.
const PAUSES_S: [u64; 6] = [5, 15, 120, 600, 1800, 3600];
/// The lead that each node has over the next one.
const TURN: Duration = Duration::from_secs(3);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Attempt {
    pub(super) number: u64,
    node: NodeId,
    /// When it began, or once it is over, when it ended.
    pub(super) at_us: UnixMicros,
    pub(super) is_over: bool,
    /// In a row, up to `at_us`.
    failures: u32,
    /// The reason for the last of them.
    pub(super) why: String,
}

impl Attempt {
    pub(super) fn after(last: Option<&Self>, node: NodeId, now: UnixMicros) -> Self {
        let why = match last {
            Some(last) if !last.is_over => "the last order was interrupted".to_owned(),
            last => last.map(|last| last.why.clone()).unwrap_or_default(),
        };
        Self {
            number: last.map_or(1, |last| last.number.saturating_add(1)),
            node,
            at_us: now,
            is_over: false,
            failures: last.map_or(0, Self::failures_unless_it_succeeds),
            why,
        }
    }

    pub(super) fn ended(self, failure: Option<String>, now: UnixMicros) -> Self {
        let failures = if failure.is_some() { self.failures_unless_it_succeeds() } else { 0 };
        Self { at_us: now, is_over: true, failures, why: failure.unwrap_or_default(), ..self }
    }

    /// Of two nodes that have claimed the same number, only one can have ordered.
    pub(super) fn supersedes(&self, other: &Self) -> bool {
        (self.number, self.is_over, self.node) > (other.number, other.is_over, other.node)
    }

    pub(super) fn next_allowed(&self) -> UnixMicros {
        let step = (self.failures_unless_it_succeeds() as usize).clamp(1, PAUSES_S.len());
        let pause = Duration::from_secs(PAUSES_S[step - 1]);
        self.at_us + if self.is_over { pause } else { pause.max(ORDER_MAX + SLACK) }
    }

    /// One that was dated far ahead by a wrong clock blocks nothing.
    pub(super) fn allows_next(&self, now: UnixMicros) -> bool {
        now >= self.next_allowed() || self.at_us.since(now).as_secs() > PAUSES_S[PAUSES_S.len() - 1]
    }

    fn failures_unless_it_succeeds(&self) -> u32 {
        self.failures.saturating_add((!self.is_over).into())
    }
}

/// When a third of its time is left. It counts from the order, since authorities date certificates back.
pub(super) fn renewal_time(obtained: UnixMicros, expires: UnixMicros) -> UnixMicros {
    expires - expires.since(obtained) / 3
}

/// The authority's advice can only bring a renewal forward, and not so far that the hub would order all day.
pub(super) fn advised_renewal_time(
    obtained: UnixMicros,
    expires: UnixMicros,
    advised: Option<UnixMicros>,
) -> UnixMicros {
    let usual = renewal_time(obtained, expires);
    advised
        .map_or(usual, |advised| advised.max(obtained + advice_interval(obtained, expires, None)).min(usual))
}

/// Six hours for a certificate of 90 days. The authority may ask for up to four times that, or a sixth of it.
pub(super) fn advice_interval(
    obtained: UnixMicros,
    expires: UnixMicros,
    asked: Option<Duration>,
) -> Duration {
    let usual = (expires.since(obtained) / 360).clamp(Duration::from_secs(5), Duration::from_secs(6 * 3600));
    asked.map_or(usual, |asked| asked.clamp(usual / 6, usual * 4))
}

/// How long `me` leaves an attempt to the others of `nodes`. After each failure another one is first, since only some may
/// reach the authority.
pub(super) fn turn(me: NodeId, nodes: &[NodeId], last: Option<&Attempt>) -> Duration {
    let (count, before_me) = (nodes.len().max(1), nodes.iter().filter(|node| **node < me).count());
    let first = last.map_or(0, Attempt::failures_unless_it_succeeds) as usize % count;
    TURN * ((before_me + count - first) % count) as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: UnixMicros = UnixMicros(1_800_000_000_000_000);
    const MINUTE: Duration = Duration::from_secs(60);
    const DAY: Duration = Duration::from_secs(86_400);
    const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(5)];

    fn failed(last: Option<&Attempt>, at: UnixMicros) -> Attempt {
        Attempt::after(last, NODES[0], at).ended(Some("no such name".to_owned()), at)
    }

    #[test]
    fn advice_neither_delays_a_renewal_nor_makes_the_hub_order_all_day() {
        let hour = |hours: i64| UnixMicros(hours * 3_600_000_000);
        let renewals = [None, Some(-1), Some(100), Some(9999)]
            .map(|advised| advised_renewal_time(hour(0), hour(2160), advised.map(hour)));
        assert_eq!(renewals, [1440, 6, 100, 1440].map(hour));
    }

    #[test]
    fn a_certificate_is_renewed_with_a_third_of_its_time_left() {
        assert_eq!(renewal_time(NOW, NOW + DAY * 90), NOW + DAY * 60);
        assert_eq!(renewal_time(NOW, NOW + DAY * 6), NOW + DAY * 4);
    }

    #[test]
    fn failures_stay_within_the_authoritys_limit_and_a_success_forgets_them() {
        let mut last = failed(None, NOW);
        for count in 2..100 {
            let next = last.next_allowed();
            assert!(last.allows_next(next) && !last.allows_next(next - Duration::from_secs(1)));
            assert!(next.since(last.at_us) <= MINUTE * 60);
            assert!(count <= 5 + next.since(NOW).as_secs() / 720, "attempt {count} is too early");
            last = failed(Some(&last), next);
        }
        let running = Attempt::after(Some(&last), NODES[1], NOW + DAY * 9);
        assert_eq!(running.why, "no such name");
        let success = running.ended(None, NOW + DAY * 9);
        assert_eq!(success.why, "");
        assert!(failed(Some(&success), NOW + DAY * 70).allows_next(NOW + DAY * 70 + MINUTE));
    }

    #[test]
    fn nobody_orders_while_an_order_may_run_and_one_that_never_ends_is_a_failure() {
        let mut last = Attempt::after(None, NODES[0], NOW);
        assert!(!last.allows_next(NOW + ORDER_MAX) && last.allows_next(NOW + MINUTE * 2));
        for _ in 0..6 {
            last = Attempt::after(Some(&last), NODES[0], last.next_allowed());
        }
        assert_eq!(last.next_allowed().since(last.at_us), MINUTE * 60);
        assert!(last.why.contains("interrupted"));
    }

    #[test]
    fn a_wrong_clock_blocks_no_later_order() {
        assert!(failed(None, NOW + DAY * 365).allows_next(NOW));
        assert!(!failed(None, NOW + MINUTE).allows_next(NOW));
    }

    #[test]
    fn the_end_of_an_attempt_supersedes_every_claim_of_its_number() {
        let [winner, loser] = [NODES[0], NODES[2]].map(|node| Attempt::after(None, node, NOW));
        let ended = winner.clone().ended(None, NOW);
        assert!(ended.supersedes(&winner) && ended.supersedes(&loser) && !loser.supersedes(&ended));
        assert!(Attempt::after(Some(&ended), NODES[0], NOW).supersedes(&ended));
    }

    #[test]
    fn after_each_failure_another_node_is_first() {
        let turns = |last: Option<&Attempt>| NODES.map(|node| turn(node, &NODES, last).as_secs());
        let once = failed(None, NOW);
        assert_eq!(turns(None), [0, 3, 6]);
        assert_eq!(turns(Some(&once)), [6, 0, 3]);
        assert_eq!(turns(Some(&failed(Some(&once), NOW))), [3, 6, 0]);
    }
}
