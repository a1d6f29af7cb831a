//! The queue of proposals to the control log. The proposer doesn't wait for results, but repeats a proposal
//! until it shows in the state.
//!
//! Proposals that are part of a takeover go first and are never dropped, since thousands of sites may
//! register at once when a hub node starts.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::mem::{Discriminant, discriminant};
use std::sync::Arc;

use control_log::{ControlLog, ProposeError};
use decide::control::ControlCommand;
use parking_lot::Mutex;
use tokio::runtime::Handle;
use wire::limits::WAITING_PROPOSALS;

/// Proposals that are sent at the same time.
const IN_FLIGHT_MAX: usize = 256;
/// The limit for proposals that are not part of a takeover. A leader handles 64 requests of a node at once,
/// so half of them is always left for takeovers.
const OTHERS_MAX: usize = 32;
/// Waiting proposals that are not part of a takeover. More are dropped.
const WAITING_MAX: usize = WAITING_PROPOSALS.max;

/// Proposals of this node. Clones share one queue.
#[derive(Clone)]
pub(super) struct Proposals {
    log: ControlLog,
    runtime: Handle,
    queue: Arc<Mutex<Queue>>,
}

impl Proposals {
    /// It proposes on `runtime`, since the disk must not block the quorum's thread.
    pub(super) fn new(log: ControlLog, runtime: Handle) -> Self {
        Self { log, runtime, queue: Arc::default() }
    }

    /// Proposes a command as soon as possible.
    pub(super) fn put(&self, command: ControlCommand) {
        let priority = command.site().and_then(|site| Some(self.log.state().site(site)?.spec.priority));
        if !self.queue.lock().put(command, priority.unwrap_or(u8::MAX)) {
            WAITING_PROPOSALS.note_reached();
            tracing::warn!(
                "the Raft proposal queue is full ({WAITING_MAX} waiting): dropped a proposal, which will be \
                 retried"
            );
        }
        self.start();
    }

    fn start(&self) {
        loop {
            let next = self.queue.lock().take();
            let Some((urgency, command)) = next else { return };
            let proposals = self.clone();
            self.runtime.spawn(async move {
                propose(&proposals.log, command).await;
                proposals.queue.lock().done(urgency);
                proposals.start();
            });
        }
    }
}

async fn propose(log: &ControlLog, command: ControlCommand) {
    match log.propose(command.clone()).await {
        Ok(proposed) => match (proposed.outcome, &command) {
            (Err(refusal), _) => tracing::debug!(?command, %refusal, "refused"),
            // A round that ends without a verdict leaves no other trace of who voted when.
            (Ok(_), ControlCommand::VoteSilent { site, quiet, .. }) => tracing::info!(
                %site, silent_for = ?quiet.silent_for, required = ?quiet.required, evidence = ?quiet.evidence,
                "this node has voted that the recorder is silent"
            ),
            (Ok(_), _) => {}
        },
        Err(ProposeError::NoLeader) => {} // as long as nobody leads nothing can be decided
        Err(error) => tracing::debug!(?command, %error, "not proposed"),
    }
}

/// The order of proposals. Takeovers that are nearly complete go first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Urgency {
    Takeover,
    /// A vote in a round.
    Answer,
    Question,
    Other,
}

impl Urgency {
    fn of(command: &ControlCommand) -> Self {
        match command {
            ControlCommand::Verdict(_) | ControlCommand::TakeOver { .. } => Self::Takeover,
            ControlCommand::VoteSilent { .. } | ControlCommand::VoteHeard { .. } => Self::Answer,
            ControlCommand::OpenRound { .. } => Self::Question,
            _ => Self::Other,
        }
    }
}

/// A kind of command, and the name of its site or host.
type ProposalKey = (Discriminant<ControlCommand>, String);

/// Whatever is repeated for each site needs a key, or the repetitions of a large fleet fill the log faster than it is
/// written.
fn key_of(command: &ControlCommand) -> Option<ProposalKey> {
    let subject = match command {
        ControlCommand::SetHost { host, .. } | ControlCommand::LimitWatchedSites { host, .. } => {
            host.as_str()
        }
        _ => command.site()?.as_str(),
    };
    Some((discriminant(command), subject.to_owned()))
}

/// By urgency, then by the priority of its site, then by age.
type Place = (Urgency, Reverse<u8>, u64);

/// Waiting proposals, and the number of those being sent.
#[derive(Default)]
struct Queue {
    waiting: BTreeMap<Place, ControlCommand>,
    /// The position of the waiting proposal of each kind and subject. A newer one replaces it.
    places: HashMap<ProposalKey, Place>,
    count: u64,
    under_way: usize,
    others: usize,
}

impl Queue {
    /// Returns whether there was room for it.
    fn put(&mut self, command: ControlCommand, priority: u8) -> bool {
        let urgency = Urgency::of(&command);
        let key = key_of(&command);
        if let Some(place) = key.as_ref().and_then(|key| self.places.get(key)) {
            self.waiting.insert(*place, command);
            return true;
        }
        if urgency == Urgency::Other && self.waiting.len() >= WAITING_MAX {
            return false;
        }
        self.count += 1;
        let place = (urgency, Reverse(priority), self.count);
        if let Some(key) = key {
            self.places.insert(key, place);
        }
        self.waiting.insert(place, command);
        true
    }

    /// The next proposal to send, if the limits allow one.
    fn take(&mut self) -> Option<(Urgency, ControlCommand)> {
        let first = self.waiting.first_entry()?;
        let (urgency, ..) = *first.key();
        let is_other = urgency == Urgency::Other;
        if self.under_way >= IN_FLIGHT_MAX || (is_other && self.others >= OTHERS_MAX) {
            return None;
        }
        let command = first.remove();
        if let Some(key) = key_of(&command) {
            self.places.remove(&key);
        }
        self.under_way += 1;
        self.others += usize::from(is_other);
        Some((urgency, command))
    }

    /// A proposal was answered or has failed.
    fn done(&mut self, urgency: Urgency) {
        self.under_way -= 1;
        self.others -= usize::from(urgency == Urgency::Other);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use decide::control::{HostKind, HostSpec, PlannedOutage};
    use decide::{HostId, NodeId, SiteId};
    use hub_fixtures::log_of_one_node;

    use super::*;

    fn site(n: usize) -> SiteId {
        SiteId::new(format!("site-{n}")).unwrap()
    }

    fn suspect(n: usize) -> ControlCommand {
        ControlCommand::OpenRound {
            site: site(n),
            holder: HostId::new(format!("site-{n}")).unwrap(),
            answers: None,
        }
    }

    fn declare(n: usize, plan: Option<PlannedOutage>) -> ControlCommand {
        ControlCommand::SetPlannedOutage { site: site(n), plan }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_burst_of_a_thousand_suspicions_is_proposed_without_loss() {
        let dir = tempfile::tempdir().unwrap();
        let log = log_of_one_node(dir.path()).await;
        let mut follow = log.follow();
        log.leadership().wait_for(|leadership| leadership.own_term.is_some()).await.unwrap();
        let proposals = Proposals::new(log.clone(), Handle::current());
        let before = log.state().at().map_or(0, |at| at.index);
        (0..1_000).for_each(|n| proposals.put(suspect(n)));
        let all =
            async { while follow.next().await.is_some_and(|applied| applied.index < before + 1_000) {} };
        tokio::time::timeout(Duration::from_secs(60), all).await.expect("some were dropped");
        log.stop().await;
    }

    #[test]
    fn repeated_registrations_do_not_pile_up() {
        let mut queue = Queue::default();
        for n in [1, 2, 1, 2, 1] {
            let kind = HostKind::Site(site(n));
            let spec = HostSpec {
                kind,
                capacity: Default::default(),
                domain: String::new(),
                draining: false,
                sites_at_once: None,
            };
            queue.put(ControlCommand::SetHost { host: HostId::new(site(n).as_str()).unwrap(), spec }, 0);
        }
        assert_eq!(std::iter::from_fn(|| queue.take()).count(), 2);
    }

    #[test]
    fn takeovers_go_first_and_always_find_room() {
        let mut queue = Queue::default();
        (0..WAITING_MAX).for_each(|n| assert!(queue.put(declare(n, None), 0)));
        assert!(!queue.put(declare(WAITING_MAX, None), 0), "the line is full");
        let others = std::iter::from_fn(|| queue.take()).count();
        assert_eq!(others, OTHERS_MAX);
        (0..1_000).for_each(|n| assert!(queue.put(suspect(n), 0)));
        let quiet = ControlCommand::VoteHeard {
            site: site(1),
            round: decide::VoteRound(1),
            voter: NodeId(1),
            path: decide::PathId::new("wan").unwrap(),
        };
        assert!(queue.put(quiet, 0));
        let urgencies: Vec<_> = std::iter::from_fn(|| queue.take()).map(|(urgency, _)| urgency).collect();
        assert_eq!(urgencies.len(), IN_FLIGHT_MAX - OTHERS_MAX);
        assert_eq!((urgencies[0], urgencies[1]), (Urgency::Answer, Urgency::Question));
        queue.done(Urgency::Other);
        assert!(queue.take().is_some_and(|(urgency, _)| urgency == Urgency::Question));
    }

    #[test]
    fn of_equal_urgency_the_site_with_the_higher_priority_goes_first() {
        let mut queue = Queue::default();
        queue.put(declare(4, None), 255);
        [(1, 5), (2, 200), (3, 5)].into_iter().for_each(|(n, priority)| _ = queue.put(suspect(n), priority));
        let order: Vec<_> = std::iter::from_fn(|| queue.take()).map(|(_, command)| command).collect();
        assert_eq!(order, [suspect(2), suspect(1), suspect(3), declare(4, None)]);
    }

    #[test]
    fn a_proposal_that_is_made_again_while_it_waits_is_made_once() {
        let mut queue = Queue::default();
        let maintenance = PlannedOutage::Maintenance { until: wire::UnixMicros(1), by: "ada".into() };
        queue.put(declare(1, None), 0);
        queue.put(declare(2, None), 0);
        queue.put(declare(1, Some(maintenance.clone())), 0);
        assert_eq!(queue.take().unwrap().1, declare(1, Some(maintenance)));
        assert_eq!(queue.take().unwrap().1, declare(2, None));
        assert!(queue.take().is_none() && queue.places.is_empty());
    }
}
