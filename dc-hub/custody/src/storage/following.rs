//! Keeps this node's index equal to the store's. Nodes tell each other what they upload; the listings find what that misses.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cluster::relay::{NodeReach, call};
use decide::control::ControlState;
use futures::{FutureExt, StreamExt, stream};
use service::workers::Worker;
use store::{Listing, Store, StoreError};
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use wire::SiteId;

use super::{Failure, RETRY_INTERVAL, Storage};

call!(ANNOUNCE = "store/index-object": Announcement => (), within Duration::from_secs(1));
const ANNOUNCED_MAX: usize = 4096;
const SITES_AT_ONCE: usize = 8;
/// A site waits so long for the latest of an index that this node has. It only sends again what is missing then.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(1);
/// A site waits so long for a store that can't be used, before it sends all that it has to a node without its index.
const UNUSABLE_TIMEOUT: Duration = Duration::from_secs(10);
const UNUSABLE_RETRY_INTERVAL: Duration = Duration::from_secs(1);

type Announcement = (SiteId, String);

pub(super) fn listen(storage: &Storage) -> mpsc::Receiver<Announcement> {
    let (queue, announced) = mpsc::channel(ANNOUNCED_MAX);
    storage.relay.answer(ANNOUNCE, &queue, |queue, object| async move {
        queue.try_send(object).map_err(|error| error.to_string())
    });
    announced
}

pub(super) async fn run(storage: &Storage, announced: &mut mpsc::Receiver<Announcement>, worker: &Worker) {
    let store = &storage.ready().await;
    tokio::join!(apply(storage, store, announced), announce(storage, store), list(storage, store, worker));
}

/// Sites go side by side, and the objects of one site in their order.
async fn apply(storage: &Storage, store: &Store, announced: &mut mpsc::Receiver<Announcement>) {
    let mut arrived = Vec::new();
    while announced.recv_many(&mut arrived, ANNOUNCED_MAX).await > 0 {
        let mut by_site = BTreeMap::<SiteId, Vec<String>>::new();
        for (site, name) in arrived.drain(..) {
            by_site.entry(site).or_default().push(name);
        }
        let follow = |(site, names): (SiteId, Vec<String>)| async move {
            for name in names {
                if let Err(error) = store.follow_object(&site, &name).await {
                    tracing::debug!(%site, %error, "can't apply an index object; the next listing finds it");
                    storage.shared.index.lock().missed.insert(site.clone(), wire::clock::wall());
                }
            }
        };
        stream::iter(by_site).for_each_concurrent(SITES_AT_ONCE, follow).await;
    }
}

async fn announce(storage: &Storage, store: &Store) {
    let (mut published, relay) = (store.published(), &storage.relay);
    loop {
        let object = match published.recv().await {
            Ok(object) => object,
            Err(RecvError::Lagged(_)) => continue,
            Err(RecvError::Closed) => return,
        };
        let others = storage.log.state().full_voters().filter(|node| *node != relay.me()).collect();
        relay.ask_all(others, ANNOUNCE, &object).await; // their listings find it otherwise
    }
}

async fn list(storage: &Storage, store: &Store, worker: &Worker) {
    let sites = || storage.log.state().sites().keys().cloned().collect::<Vec<_>>();
    storage.shared.index.lock().at = sites().iter().map(|site| store.indexed_at(site)).min().flatten();
    loop {
        let is_loaded = storage.shared.index.lock().at.is_some();
        let loaded = if is_loaded { Ok(()) } else { load(storage, store).await };
        let (began, at) = (wire::clock::now(), wire::clock::wall());
        let listed = match loaded {
            Ok(()) => list_sites(store, sites().into_iter()).await,
            failed => failed,
        };
        let every =
            if listed.is_ok() { storage.upload_every() } else { storage.upload_every().min(RETRY_INTERVAL) };
        {
            let mut index = storage.shared.index.lock();
            index.at = if listed.is_ok() { Some(at) } else { index.at };
            storage.vault.archive().set_store_unread(index.at.is_none());
            if Failure::note(&mut index.failure, listed, at) {
                match &index.failure {
                    Some(Failure { why, .. }) => tracing::warn!(why, "can't read the object store's index"),
                    None => tracing::info!("the object store can be read again"),
                }
            }
        }
        worker.rest(every.saturating_sub(wire::clock::since(began))).await;
    }
}

/// Reads the index of all sites that this node has never read. That can take hours, so it keeps the others up to date meanwhile.
async fn load(storage: &Storage, store: &Store) -> Result<(), StoreError> {
    let sites = |is_read: bool| {
        let state = storage.log.state();
        store.set_site_count(state.sites().len());
        let chosen = state.sites().keys().filter(|site| store.indexed_at(site).is_some() == is_read);
        chosen.cloned().collect::<BTreeSet<_>>()
    };
    let mut unread = sites(false);
    let most_urgent = std::iter::from_fn(move || {
        let state = storage.log.state();
        let next = unread.iter().min_by_key(|site| urgency(storage, &state, site))?.clone();
        unread.take(&next)
    });
    let ended = CancellationToken::new();
    let refresh = async {
        loop {
            let read = sites(true);
            if !read.is_empty()
                && let Err(error) = list_sites(store, read.into_iter()).await
            {
                tracing::debug!(%error, "can't list the sites that are read already");
            }
            if tokio::time::timeout(storage.upload_every(), ended.cancelled()).await.is_ok() {
                return;
            }
        }
    };
    let loading = list_sites(store, most_urgent).inspect(|_| ended.cancel());
    futures::future::join(loading, refresh).await.0
}

/// Why a node should read a site's index. The most urgent reason is first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Urgency {
    KeptHere,
    KeeperIsGone,
    /// The hub has moved it before, so it may move it here for balance.
    Displaced,
    Other,
}

fn urgency(storage: &Storage, state: &ControlState, site: &SiteId) -> Urgency {
    let Some(site) = state.site(site) else { return Urgency::Other };
    match state.keeper_of(site) {
        Some(keeper) if keeper == storage.relay.me() => Urgency::KeptHere,
        Some(keeper) if matches!(storage.relay.reach(keeper), NodeReach::Down { .. }) => {
            Urgency::KeeperIsGone
        }
        None => Urgency::KeeperIsGone,
        Some(_) if site.displaced => Urgency::Displaced,
        Some(_) => Urgency::Other,
    }
}

/// A site that fails doesn't hold up the others.
async fn list_sites(store: &Store, sites: impl Iterator<Item = SiteId>) -> Result<(), StoreError> {
    store.check_marker().await?;
    let follow = |site| async move { store.follow_site(&site, Listing::Recent).await.map(drop) };
    let listed: Vec<_> = stream::iter(sites).map(follow).buffer_unordered(SITES_AT_ONCE).collect().await;
    listed.into_iter().collect()
}

impl Storage {
    /// Before a site is told what the hub has: the store's rules apply, and this node knows what the store has of the site.
    pub async fn prepare_site(&self, site: &SiteId) -> anyhow::Result<()> {
        if !self.keeping().has_store() {
            return Ok(());
        }
        self.apply_rules().await?;
        let began = wire::clock::now();
        // In a task of its own, so that a large index goes on loading if the site connects again.
        let follow = |store: Store, site: SiteId| {
            tokio::spawn(async move { store.follow_site(&site, Listing::Recent).await })
        };
        loop {
            if !self.keeping_of(site).lacks_index() {
                if let Some(store) = self.store() {
                    let _ = tokio::time::timeout(REFRESH_TIMEOUT, follow(store, site.clone())).await;
                }
                return Ok(());
            }
            let is_loaded = match tokio::time::timeout(UNUSABLE_RETRY_INTERVAL, self.ready()).await {
                Ok(store) => follow(store, site.clone()).await?.is_ok(),
                Err(_) => false,
            };
            if is_loaded || wire::clock::since(began) >= UNUSABLE_TIMEOUT {
                return Ok(());
            }
            tokio::time::sleep(UNUSABLE_RETRY_INTERVAL).await;
        }
    }
}
