//! What nodes say about themselves beside the control log. Every node keeps asking, so it still has the last word of one that
//! has died.
//!
//! It must not know what the facts mean, or when one is too old.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use decide::NodeId;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use tokio::time::MissedTickBehavior;

/// The last fact of one kind from each node, with its age. Clones share them.
#[derive(Clone)]
pub struct Facts<T>(Arc<Mutex<BTreeMap<NodeId, (T, Instant)>>>);

impl<T> Default for Facts<T> {
    fn default() -> Self {
        Self(Arc::default())
    }
}

impl<T: Clone> Facts<T> {
    /// However old it is.
    pub fn last(&self, node: NodeId) -> Option<T> {
        self.with_age(node).map(|(fact, _)| fact)
    }

    /// The age counts from the question, so a slow answer is an old one.
    pub fn with_age(&self, node: NodeId) -> Option<(T, Duration)> {
        self.0.lock().get(&node).map(|(fact, asked)| (fact.clone(), wire::clock::since(*asked)))
    }

    /// The answer to an earlier question doesn't replace that to a later one.
    pub fn note(&self, node: NodeId, fact: T, asked: Instant) {
        let mut facts = self.0.lock();
        if facts.get(&node).is_none_or(|(_, known)| *known <= asked) {
            facts.insert(node, (fact, asked));
        }
    }

    /// Like [`keep_asking`], and notes the answers. A node that is no longer among `nodes` is forgotten.
    pub async fn keep_learning<F: Future<Output = Option<T>>>(
        &self,
        every: Duration,
        nodes: impl Fn() -> Vec<NodeId>,
        ask: impl Fn(NodeId) -> F,
    ) {
        let nodes = || {
            let nodes = nodes();
            self.0.lock().retain(|node, _| nodes.contains(node));
            nodes
        };
        keep_asking(every, nodes, |node| self.learn(node, ask(node))).await;
    }

    /// Notes the answer to a question that is asked now.
    pub async fn learn(&self, node: NodeId, answer: impl Future<Output = Option<T>>) {
        let asked = wire::clock::now();
        answer.await.into_iter().for_each(|fact| self.note(node, fact, asked));
    }
}

/// Never returns. Each node is asked one question at a time, and one that hangs delays no other.
pub async fn keep_asking<F: Future<Output = ()>>(
    every: Duration,
    nodes: impl Fn() -> Vec<NodeId>,
    ask: impl Fn(NodeId) -> F,
) {
    let (mut asked, mut answers) = (BTreeSet::new(), FuturesUnordered::new());
    let mut ticks = tokio::time::interval(every);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            _ = ticks.tick() => for node in nodes().into_iter().filter(|node| asked.insert(*node)) {
                let answer = ask(node);
                answers.push(async move { (answer.await, node) });
            },
            Some(((), node)) = answers.next() => {
                asked.remove(&node);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::watch;

    use super::*;

    const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

    #[tokio::test]
    async fn a_node_that_hangs_delays_no_other_and_one_that_fails_is_known_until_it_leaves() {
        let [sound, hanging, failing] = NODES;
        let (facts, members) = (Facts::default(), Mutex::new(NODES.to_vec()));
        let questions = &watch::Sender::new(BTreeMap::<NodeId, u32>::new());
        let ask = |node| async move {
            questions.send_modify(|counts| *counts.entry(node).or_default() += 1);
            if node == hanging {
                std::future::pending::<()>().await;
            }
            let count = questions.borrow()[&node];
            (node == sound || count == 1).then_some(count)
        };
        let three_more_rounds = async || {
            let wanted = questions.borrow().get(&sound).unwrap_or(&0) + 3;
            questions.subscribe().wait_for(|counts| counts.get(&sound) >= Some(&wanted)).await.unwrap();
        };
        let checks = async {
            three_more_rounds().await;
            assert!(facts.last(sound) >= Some(2));
            assert_eq!((facts.last(hanging), questions.borrow()[&hanging]), (None, 1));
            assert_eq!(facts.last(failing), Some(1));
            members.lock().pop();
            three_more_rounds().await;
            assert_eq!(facts.last(failing), None);
        };
        tokio::select! {
            () = facts.keep_learning(Duration::from_millis(1), || members.lock().clone(), ask) => unreachable!(),
            checked = tokio::time::timeout(Duration::from_secs(60), checks) => checked.unwrap(),
        }
    }

    #[test]
    fn a_slow_answer_is_old_and_replaces_no_newer_one() {
        let (facts, now, second) = (Facts::default(), wire::clock::now(), Duration::from_secs(1));
        facts.note(NODES[0], "slow", now - second);
        assert!(facts.with_age(NODES[0]).unwrap().1 >= second);
        facts.note(NODES[0], "new", now);
        facts.note(NODES[0], "slow", now - second);
        assert_eq!(facts.last(NODES[0]), Some("new"));
    }
}
