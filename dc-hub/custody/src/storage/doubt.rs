//! Whether the store still has what this node's index says. `upkeep::refill` acts on a doubt.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use api::status::human;
use cluster::relay::{NodeReach, call};
use serde::{Deserialize, Serialize};
use service::workers::Worker;
use store::{Store, StoreError};
use wire::{SiteId, StreamId, TimeRange, UnixMicros};

use super::Storage;

call!(pub(super) SOUNDNESS = "store/soundness": () => Soundness, within Duration::from_secs(10));

const TICK: Duration = Duration::from_secs(1);
const LOOK_EVERY: Duration = Duration::from_secs(10);
const WHILE_FAILING_EVERY: Duration = Duration::from_secs(2);
/// A node that is asked for the store's soundness waits this long for the marker.
const MARKER_TIMEOUT: Duration = Duration::from_secs(8);
/// The wait of [`Storage::look_now`]. Another node may be waiting for its caller.
const LOOK_NOW_TIMEOUT: Duration = Duration::from_secs(3);

/// Why all sites are compared with the store. The gravest is last.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Cause {
    /// Nothing is known to be missing: this node is new, or has another way to the store.
    #[default]
    Precaution,
    WentBack,
    Replaced,
}

#[derive(Default)]
pub(super) struct Doubts {
    /// The sites whose comparison has yet to begin.
    pub(super) due: BTreeSet<SiteId>,
    /// Those, and the sites that are being compared, or whose files are being uploaded again.
    pub(super) open: BTreeSet<SiteId>,
    pub(super) cause: Cause,
    /// The generation of the store that these take into account.
    pub(super) generation: u32,
    has_failed: bool,
    /// When the last look that succeeded began.
    answered_at: Option<UnixMicros>,
}

impl Doubts {
    pub(super) fn refilling_sites(&self) -> u64 {
        if self.cause == Cause::Precaution { 0 } else { self.open.len() as u64 }
    }
}

/// What a full node thinks of the store.
#[derive(Serialize, Deserialize)]
pub(super) struct Soundness {
    /// Why it can't read the marker now.
    pub(super) failure: Option<String>,
    /// See [`Doubts::open`].
    pub(super) open: BTreeSet<SiteId>,
    is_refilling: bool,
    lost_objects: u64,
}

pub(super) async fn soundness(storage: Storage, (): ()) -> Result<Soundness, String> {
    let failure = match storage.store() {
        None => Some("it isn't open".to_owned()),
        Some(store) => match tokio::time::timeout(MARKER_TIMEOUT, store.check_marker()).await {
            Ok(checked) => checked.err().map(|error| error.to_string()),
            Err(_) => Some("it doesn't answer".to_owned()),
        },
    };
    let lost_objects = storage.upkeep().lost_objects;
    let doubts = storage.shared.doubts.lock();
    Ok(Soundness {
        failure,
        open: doubts.open.clone(),
        is_refilling: doubts.refilling_sites() > 0,
        lost_objects,
    })
}

/// Looks again for the newest objects. After a start, a failure of the store or a move, those include what other nodes have uploaded.
pub(super) async fn watch(storage: &Storage, worker: &Worker) {
    let store = &storage.ready().await;
    let mut watched_sites = BTreeSet::new();
    let mut looked = None::<Instant>;
    let mut was_failing = false;
    loop {
        let has_failed = storage.shared.doubts.lock().has_failed;
        let is_failing = has_failed || storage.failure().is_some();
        if is_failing && !was_failing {
            watched_sites.clear();
            looked = None;
        }
        was_failing = is_failing;
        let sites = sites_to_watch(storage);
        for site in sites.difference(&watched_sites) {
            if let Err(error) = store.watch_newest(site).await {
                worker.record_error(error);
            }
        }
        watched_sites = sites;
        let every = if has_failed { WHILE_FAILING_EVERY } else { LOOK_EVERY };
        if looked.is_none_or(|at| wire::clock::since(at) >= every) {
            look(storage, store).await;
            looked = Some(wire::clock::now());
        }
        if !storage.is_unreadable() && storage.shared.doubts.lock().open.is_empty() {
            store.archive().unpin_all();
        }
        worker.rest(TICK).await;
    }
}

/// Returns the sites that this node keeps, and those whose keeper is or has just been away. That one may come back with an empty
/// disk, and then can't know what it has uploaded.
fn sites_to_watch(storage: &Storage) -> BTreeSet<SiteId> {
    let state = storage.log.state();
    let was_away = |node: &_| storage.relay.lost_at(*node, LOOK_EVERY).is_some_and(|at| at > UnixMicros::MIN);
    let away = BTreeSet::from_iter(state.full_voters().filter(was_away));
    let unattended =
        state.sites().iter().filter(|(_, site)| site.vault.is_some_and(|keeper| away.contains(&keeper)));
    unattended.map(|(name, _)| name.clone()).chain(storage.kept_sites()).collect()
}

async fn look(storage: &Storage, store: &Store) {
    let began = wire::clock::wall();
    let missing = store.look_again().await;
    if let Ok(Some(object)) = &missing {
        tracing::error!(object, "the object store has lost a recent object: checking all sites");
        storage.doubt(Cause::WentBack);
    }
    let mut doubts = storage.shared.doubts.lock();
    doubts.has_failed = missing.is_err();
    doubts.answered_at = missing.is_ok().then_some(began);
}

impl Storage {
    pub(super) fn doubt(&self, cause: Cause) {
        let state = self.log.state();
        let mut doubts = self.shared.doubts.lock();
        doubts.cause = if doubts.open.is_empty() { cause } else { doubts.cause.max(cause) };
        doubts.due.extend(state.sites().keys().cloned());
        doubts.open.extend(state.sites().keys().cloned());
        // The store may lack the last backup and the newest key too.
        self.shared.is_backup_due.store(true, std::sync::atomic::Ordering::Relaxed);
    }

    /// Whether footage that is only in the store can't be expected to play now.
    pub fn is_unreadable(&self) -> bool {
        let failure = self.failure();
        let doubts = self.shared.doubts.lock();
        // A store that is full or read-only answers all the same.
        doubts.has_failed || failure.is_some_and(|failure| doubts.answered_at < Some(failure.since))
    }

    /// Whether [`Self::is_unreadable`] is known to be up to date as of that time. A node notices a failure only at its next request.
    pub fn has_looked_since(&self, at: UnixMicros) -> bool {
        let answered_at = self.shared.doubts.lock().answered_at;
        self.store().is_none() || self.is_unreadable() || answered_at >= Some(at)
    }

    /// Brings [`Self::is_unreadable`] up to date, with one request.
    pub async fn look_now(&self) {
        let Some(store) = self.store() else { return };
        let began = wire::clock::wall();
        let answers =
            matches!(tokio::time::timeout(LOOK_NOW_TIMEOUT, store.check_marker()).await, Ok(Ok(())));
        let mut doubts = self.shared.doubts.lock();
        doubts.has_failed |= !answers;
        doubts.answered_at = answers.then_some(began);
    }

    /// Why the store may lack footage that the hub has acknowledged, by what the full nodes find now.
    pub async fn why_unsound(&self) -> Option<String> {
        let is_up = |node: &_| self.relay.reach(*node) == NodeReach::Up;
        let nodes = self.log.state().full_voters().filter(is_up).collect();
        let answers = Vec::from_iter(self.relay.ask_all(nodes, SOUNDNESS, &()).await.into_values().flatten());
        let lost: u64 = answers.iter().map(|answer| answer.lost_objects).sum();
        if answers.iter().all(|answer| answer.failure.is_some()) {
            let failure = answers.into_iter().find_map(|answer| answer.failure);
            Some(failure.unwrap_or_else(|| "no full node says whether it works".to_owned()))
        } else if answers.iter().any(|answer| answer.is_refilling) {
            Some("it is being refilled".to_owned())
        } else {
            (lost > 0).then(|| format!("it has lost {}", human::count(lost, "object")))
        }
    }

    /// Stops calling a site's footage stored that was uploaded to a store which has been replaced. It asks no store.
    pub async fn withdraw(&self, site: &SiteId) -> Result<(), StoreError> {
        let Some(store) = self.store() else { return Ok(()) };
        let holds =
            Vec::from_iter(self.log.state().holds_in_force(site).into_iter().map(|(_, hold)| hold.clone()));
        let now = wire::clock::wall();
        let held = move |stream: &StreamId| {
            let of_stream = holds.iter().filter(|hold| {
                hold.cameras.is_empty() || hold.cameras.iter().any(|camera| camera.local() == stream.camera())
            });
            Vec::from_iter(of_stream.map(|hold| TimeRange::new(hold.from, hold.to.min(now))))
        };
        store.withdraw(site, held).await
    }

    /// Ends when this node learns that the store was replaced. A sender hears what is no longer acknowledged only in a new session.
    pub fn until_replaced(&self) -> impl Future<Output = ()> + use<> {
        let mut generation = self.shared.generation.subscribe();
        async move { drop(generation.changed().await) }
    }
}
