//! Keeps this node's index equal to the store's. Nodes tell each other what they upload; the listings find what that misses.

use std::time::Duration;

use cluster::relay::call;
use futures::{StreamExt, stream};
use service::workers::Worker;
use store::{Listing, Store, StoreError};
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::mpsc;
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

async fn apply(storage: &Storage, store: &Store, announced: &mut mpsc::Receiver<Announcement>) {
    while let Some((site, name)) = announced.recv().await {
        if let Err(error) = store.follow_object(&site, &name).await {
            tracing::debug!(%site, %error, "can't apply an index object; the next listing finds it");
            storage.shared.index.lock().missed.insert(site, wire::clock::wall());
        }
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
        let (began, at) = (wire::clock::now(), wire::clock::wall());
        let listed = list_sites(store, sites()).await;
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

/// A site that fails doesn't hold up the others.
async fn list_sites(store: &Store, sites: Vec<SiteId>) -> Result<(), StoreError> {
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
