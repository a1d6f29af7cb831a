//! Starts and ends the sessions, as the control log and the archive change.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use archive::{ArchiveEvent, ArchiveReader, LedgerRecord};
use custody::storage::Keeping;
use decide::NodeId;
use decide::control::ControlState;
use sender::RecorderKind;
use service::workers::Worker;
use tokio::sync::broadcast;
use tokio::sync::broadcast::error::RecvError;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use wire::SiteId;

use super::Shared;
use super::acknowledgers::Acknowledgers;
use super::session::{Delivery, forward};

/// Everything is offered again after this time, in case the receiver found damage.
const OFFER_INTERVAL: Duration = Duration::from_secs(6 * 3600);
/// How often the archive is searched for something to send.
const SEARCH_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Job {
    site: SiteId,
    is_copies: bool,
}

/// What would be sent where, if there is any.
fn deliveries(state: &ControlState, keeping: Keeping, me: NodeId) -> BTreeMap<Job, Delivery> {
    let mut deliveries = BTreeMap::new();
    let copies = RecorderKind::Others { everything: state.is_draining(me) };
    // With a store, a node uploads its own.
    let copies = (!keeping.has_store()).then_some(copies);
    for (site, known) in state.sites() {
        let Some(keeper) = state.keeper_of(known).filter(|keeper| *keeper != me) else { continue };
        for recorder in [RecorderKind::Standby].into_iter().chain(copies) {
            let job = Job { site: site.clone(), is_copies: recorder != RecorderKind::Standby };
            deliveries.insert(job, Delivery { keeper, recorder });
        }
    }
    deliveries
}

struct Supervisor {
    shared: Arc<Shared>,
    acknowledgers: Acknowledgers,
    wanted: BTreeMap<Job, Delivery>,
    /// Jobs that are run even if all seems acknowledged.
    to_offer: BTreeSet<Job>,
    running: BTreeMap<Job, (Delivery, CancellationToken)>,
    tasks: JoinSet<Job>,
}

pub(super) async fn run(shared: Arc<Shared>, worker: Worker) {
    let cancel = worker.stop_token();
    let (archive, log) = (shared.archive.clone(), shared.node.log.clone());
    let (mut events, mut follow) = (archive.events(), log.follow());
    let (mut offers, mut searches) =
        (tokio::time::interval(OFFER_INTERVAL), tokio::time::interval(SEARCH_INTERVAL));
    searches.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut supervisor = Supervisor {
        shared,
        acknowledgers: Acknowledgers::load(&archive),
        wanted: BTreeMap::new(),
        to_offer: BTreeSet::new(),
        running: BTreeMap::new(),
        tasks: JoinSet::new(),
    };
    loop {
        tokio::select! {
            is_open = standby_begins(&archive, &mut events) => if !is_open { break },
            _ = offers.tick() => supervisor.to_offer.extend(supervisor.wanted.keys().cloned()),
            _ = searches.tick() => {}
            applied = follow.latest() => {
                let Some(applied) = applied else { break };
                if !supervisor.follow(&applied.state) {
                    continue;
                }
            }
            Some(Ok(job)) = supervisor.tasks.join_next() => drop(supervisor.running.remove(&job)),
            () = cancel.cancelled() => break,
        }
        supervisor.start_jobs(&worker).await;
    }
    cancel.cancel();
    while supervisor.tasks.join_next().await.is_some() {}
}

/// Returns `false` if the archive is closed.
async fn standby_begins(archive: &ArchiveReader, events: &mut broadcast::Receiver<ArchiveEvent>) -> bool {
    loop {
        match events.recv().await {
            Ok(ArchiveEvent::Opened(ledger))
                if archive.ledger(&ledger).is_some_and(|record| record.standby) =>
            {
                return true;
            }
            Ok(_) | Err(RecvError::Lagged(_)) => {}
            Err(RecvError::Closed) => return false,
        }
    }
}

impl Supervisor {
    /// Returns whether anything has changed.
    fn follow(&mut self, state: &ControlState) -> bool {
        let wanted = deliveries(state, self.shared.keepers.keeping(), self.shared.node.me());
        let changed = wanted.iter().filter(|(job, delivery)| self.wanted.get(job) != Some(delivery));
        self.to_offer.extend(changed.map(|(job, _)| job.clone()));
        for (job, (delivery, token)) in &self.running {
            if wanted.get(job) != Some(delivery) {
                token.cancel();
            }
        }
        std::mem::replace(&mut self.wanted, wanted) != self.wanted
    }

    async fn start_jobs(&mut self, worker: &Worker) {
        let shared = self.shared.clone();
        let (archive, state) = (&shared.archive, shared.node.log.state());
        self.follow(&state);
        // Also where nothing is forwarded any more, since this node keeps the site again.
        for (site, known) in state.sites() {
            if self.acknowledgers.of(site).is_some_and(|node| state.keeper_of(known) != Some(node)) {
                self.set_acknowledger(site, None).await;
            }
        }
        for (job, delivery) in self.wanted.clone() {
            if self.running.contains_key(&job) {
                continue;
            }
            let only_pending = !self.to_offer.contains(&job);
            let concerns =
                |_: &_, record: &LedgerRecord| delivery.recorder.concerns(record, only_pending).then_some(());
            let has_work = !archive.map_site_ledgers(&job.site, concerns).is_empty();
            if has_work && !self.set_acknowledger(&job.site, Some(delivery.keeper)).await {
                continue;
            }
            self.to_offer.remove(&job);
            if has_work {
                let (shared, token) = (shared.clone(), worker.stop_token().child_token());
                let worker = worker.clone();
                self.running.insert(job.clone(), (delivery, token.clone()));
                self.tasks.spawn(async move {
                    let forwarding = || async {
                        if !token.is_cancelled() {
                            forward(&shared, &job.site, delivery, &token).await;
                        }
                    };
                    worker.retry_panics(forwarding).await;
                    job
                });
            }
        }
    }

    /// Returns `false` if it has to be tried again, such as after the sessions with the former keeper have ended.
    async fn set_acknowledger(&mut self, site: &SiteId, keeper: Option<NodeId>) -> bool {
        if self.acknowledgers.of(site) == keeper {
            return true;
        }
        if self.running.keys().any(|job| job.site == *site) {
            return false;
        }
        let (mut changed, archive, name) =
            (self.acknowledgers.clone(), self.shared.archive.clone(), site.clone());
        let setting =
            tokio::task::spawn_blocking(move || changed.set(&archive, &name, keeper).map(|()| changed));
        match setting.await.map_err(anyhow::Error::from).flatten() {
            Ok(changed) => self.acknowledgers = changed,
            // Forwarding needs no room on this disk, and makes some.
            Err(error) if self.acknowledgers.of(site).is_none() => {
                tracing::warn!(%site, %error, "can't note which node acknowledges a site's footage");
            }
            Err(error) => {
                tracing::warn!(%site, %error, "can't forget what a site's former keeper has acknowledged; trying again");
                return false;
            }
        }
        true
    }
}
