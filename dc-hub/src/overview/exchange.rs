//! Carries reports between the nodes, and keeps the last of each.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use api::status::{NodeReport, NodeState};
use decide::NodeId;
use parking_lot::Mutex;
use tokio_util::task::AbortOnDropHandle;
use wire::UnixMicros;

use super::merge::Testimony;
use super::report::{Answer, Position, Publisher, SiteReports};
use crate::cluster::relay::{NodeReach, Relay, call};

call!(REPORT = "report": Position => Answer);
const ASKING_INTERVAL: Duration = Duration::from_millis(500);
/// A report that is older when it is asked for, or hasn't been confirmed for this long, is not the present.
pub(super) const VALIDITY: Duration = Duration::from_secs(6);

#[derive(Clone)]
pub(super) struct Exchange {
    relay: Relay,
    /// With the time of its last report.
    own: Arc<Mutex<(Publisher, Option<Instant>)>>,
    others: Arc<Mutex<BTreeMap<NodeId, Received>>>,
}

#[derive(Default)]
struct Received {
    position: Position,
    node: Arc<NodeReport>,
    sites: Arc<SiteReports>,
    /// When nothing was left to fetch.
    complete_at: Option<Instant>,
}

impl Exchange {
    pub(super) fn new(relay: Relay, started: UnixMicros) -> Self {
        let own = Arc::new(Mutex::new((Publisher::new(started), None::<Instant>)));
        relay.answer(REPORT, &own, |own, known| async move {
            let (publisher, at) = &*own.lock();
            let is_valid = at.is_some_and(|at| at.elapsed() < VALIDITY);
            is_valid.then(|| publisher.answer(known)).ok_or_else(|| "it has no recent report".to_owned())
        });
        Self { relay, own, others: Arc::default() }
    }

    pub(super) fn publish(&self, node: NodeReport, sites: SiteReports) {
        let (publisher, at) = &mut *self.own.lock();
        let passed = at.replace(wire::clock::now()).map_or(Duration::ZERO, |at| at.elapsed());
        publisher.publish(node, sites, passed);
    }

    /// What is known of another node.
    pub(super) fn testimony(&self, node: NodeId, name: String) -> Testimony {
        let (reach, others) = (self.relay.reach(node), self.others.lock());
        let received = others.get(&node);
        let present = received.filter(|last| last.complete_at.is_some_and(|at| at.elapsed() < VALIDITY));
        let (state, since) = match (reach, present) {
            (NodeReach::Down { since }, _) => (NodeState::Down, Some(since)),
            (NodeReach::Outdated, _) => (NodeState::Outdated, None),
            (NodeReach::Up, Some(present)) => (NodeState::Up, Some(present.position.started)),
            (NodeReach::Up, None) => (NodeState::Unknown, None),
        };
        let report = present.filter(|_| state == NodeState::Up).map(|present| present.node.clone());
        Testimony {
            name,
            state,
            since,
            report,
            sites: received.map(|last| last.sites.clone()).unwrap_or_default(),
        }
    }

    /// Never returns. A node that hangs delays no other's reports, and is asked one question at a time.
    pub(super) async fn keep_asking(self) {
        let mut asking: BTreeMap<NodeId, AbortOnDropHandle<()>> = BTreeMap::new();
        loop {
            let members = self.relay.members();
            asking.retain(|node, task| members.contains_key(node) && !task.is_finished());
            self.others.lock().retain(|node, _| members.contains_key(node));
            for node in members.into_keys().filter(|node| *node != self.relay.me()) {
                asking
                    .entry(node)
                    .or_insert_with(|| AbortOnDropHandle::new(tokio::spawn(self.clone().ask(node))));
            }
            tokio::time::sleep(ASKING_INTERVAL).await;
        }
    }

    async fn ask(self, node: NodeId) {
        loop {
            let (known, asked) = (self.others.lock().entry(node).or_default().position, wire::clock::now());
            let answer = self.relay.ask(node, REPORT, &known).await;
            let mut others = self.others.lock();
            let received = others.entry(node).or_default();
            let Ok(answer) = answer.inspect_err(|error| tracing::trace!(%error, "no report")) else {
                received.complete_at = None;
                return;
            };
            if answer.position.started != known.started {
                *received = Received::default();
            }
            (received.position, received.node) = (answer.position, answer.node);
            if !answer.sites.is_empty() {
                Arc::make_mut(&mut received.sites).extend(answer.sites);
            }
            if !answer.has_more {
                received.complete_at = Some(asked);
                return;
            }
        }
    }
}
