//! Carries reports between the nodes, and keeps the last of each.

use std::sync::Arc;
use std::time::{Duration, Instant};

use api::status::{NodeReport, NodeState};
use cluster::facts::Facts;
use cluster::relay::{NodeReach, Relay, call};
use decide::NodeId;
use parking_lot::Mutex;
use wire::UnixMicros;

use super::merge::Testimony;
use super::report::{Answer, Position, Publisher, SiteReports};

call!(REPORT = "report": Position => Answer);
const ASKING_INTERVAL: Duration = Duration::from_millis(500);
/// A report that is older when it is asked for, or hasn't been confirmed for this long, is not the present.
pub(super) const VALIDITY: Duration = Duration::from_secs(6);

#[derive(Clone)]
pub(super) struct Exchange {
    relay: Relay,
    /// With the time of its last report.
    own: Arc<Mutex<(Publisher, Option<Instant>)>>,
    others: Facts<Received>,
}

#[derive(Clone, Default)]
struct Received {
    position: Position,
    node: Arc<NodeReport>,
    sites: Arc<SiteReports>,
    /// The node has answered the last question, and nothing was left to fetch.
    is_complete: bool,
}

impl Exchange {
    pub(super) fn new(relay: Relay, started: UnixMicros) -> Self {
        let own = Arc::new(Mutex::new((Publisher::new(started), None::<Instant>)));
        relay.answer(REPORT, &own, |own, known| async move {
            let (publisher, at) = &*own.lock();
            let is_valid = at.is_some_and(|at| at.elapsed() < VALIDITY);
            is_valid.then(|| publisher.answer(known)).ok_or_else(|| "it has no recent report".to_owned())
        });
        Self { relay, own, others: Facts::default() }
    }

    pub(super) fn publish(&self, node: NodeReport, sites: SiteReports) {
        let (publisher, at) = &mut *self.own.lock();
        let passed = at.replace(wire::clock::now()).map_or(Duration::ZERO, |at| at.elapsed());
        publisher.publish(node, sites, passed);
    }

    /// What is known of another node.
    pub(super) fn testimony(&self, node: NodeId, name: String) -> Testimony {
        let (last, age) = self.others.with_age(node).unwrap_or_default();
        let present = (last.is_complete && age < VALIDITY).then_some(&last);
        let (state, since) = match (self.relay.reach(node), present) {
            (NodeReach::Down { since }, _) => (NodeState::Down, Some(since)),
            (NodeReach::Up, Some(present)) => (NodeState::Up, Some(present.position.started)),
            (NodeReach::Up, None) => (NodeState::Unknown, None),
        };
        let report = present.filter(|_| state == NodeState::Up).map(|present| present.node.clone());
        Testimony { name, state, since, report, sites: last.sites }
    }

    /// Never returns.
    pub(super) async fn keep_asking(self) {
        self.others.keep_learning(ASKING_INTERVAL, || self.relay.others(), |node| self.ask(node)).await;
    }

    async fn ask(&self, node: NodeId) -> Option<Received> {
        let mut received = Received { is_complete: false, ..self.others.last(node).unwrap_or_default() };
        while !received.is_complete {
            let answer = self.relay.ask(node, REPORT, &received.position).await;
            let Ok(answer) = answer.inspect_err(|error| tracing::trace!(%error, "no report")) else { break };
            if answer.position.started != received.position.started {
                received.sites = Arc::default();
            }
            if !answer.sites.is_empty() {
                Arc::make_mut(&mut received.sites).extend(answer.sites);
            }
            (received.position, received.node, received.is_complete) =
                (answer.position, answer.node, !answer.has_more);
        }
        Some(received)
    }
}
