//! The hub's object store, as one node uses it. `docs/design/store.md` gives the reasons.
//!
//! | module | holds |
//! |---|---|
//! | [`keys`], [`key_service`] | the hub keys: their sealed forms, and who makes and passes them on |
//! | [`backups`] | what `dc-hub rebuild` needs besides footage |
//! | `keeping` | whether the hub has a store, and how much this node knows of it: what the rest of the hub asks |
//! | `opening` | opens the store once the control log has one |
//! | `uploads` | uploads whatever this node has and the store lacks |
//! | `schedule` | which site is uploaded when, and how far the store is (pure) |
//! | `following` | keeps this node's index equal to the store's |
//! | `compression` | has index objects compressed once every node reads them |
//! | `doubt` | notices that the store has gone back, and withdraws what a replaced one had |
//! | [`upkeep`] | deletes what has expired, and repairs what is lost |
//! | `protection` | in a bucket with versions: renews locks, and really removes what is deleted |
//! | `lead_ins` | for those two: the earlier footage with the keyframe that kept footage needs |
//! | `passes` | how those two remember when they last ran |
//! | `progress` | what a node reports of all that |
//!
//! The objects themselves are the `store` crate's.

pub mod backups;
pub mod clock;
mod doubt;
mod following;
mod keeping;
pub mod key_service;
pub mod keys;
mod lead_ins;
mod opening;
mod passes;
mod progress;
mod protection;
mod schedule;
mod store_format;
pub mod upkeep;
mod uploads;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster::NodeContext;
use cluster::config::{HubConfig, RunningConfig};
use cluster::relay::Relay;
use control_log::ControlLog;
use parking_lot::Mutex;
use store::{Bucket, Store, StoreError, StoreSettings};
use tokio::sync::{Notify, watch};
use vault::Vault;
use wire::transport::Identity;
use wire::{SiteId, UnixMicros};

pub use backups::check_generation;
pub use keeping::{Keeping, StoreAccess};
pub use progress::{Failure, Progress, SiteProgress};

/// After a failure, unless the interval of uploads is shorter.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

type OpenBucket = dyn Fn(&StoreSettings) -> Result<Bucket, StoreError> + Send + Sync;

/// It exists also in a hub without a store. Clones share everything.
#[derive(Clone)]
pub struct Storage {
    config: RunningConfig,
    identity: Identity,
    log: ControlLog,
    relay: Relay,
    vault: Vault,
    shared: Arc<Shared>,
}

#[derive(Default)]
struct Shared {
    store: watch::Sender<Option<Store>>,
    schedule: Mutex<schedule::Schedule>,
    uploads_due: Notify,
    /// Why the store isn't open, or its newest key.
    unopened: Mutex<Option<Failure>>,
    index: Mutex<IndexState>,
    backup: Mutex<api::status::StoreJob>,
    backed_up: Mutex<Option<backups::BackedUp>>,
    /// Set once the control log has been compared with the store's newest backup.
    compared: tokio::sync::OnceCell<()>,
    upkeep: Mutex<upkeep::UpkeepStatus>,
    protection: Mutex<api::status::NodeProtection>,
    doubts: Mutex<doubt::Doubts>,
    /// That of the keys with which the store is open.
    generation: watch::Sender<u32>,
    is_backup_due: std::sync::atomic::AtomicBool,
}

#[derive(Default)]
struct IndexState {
    /// When an announced index object of each site last couldn't be applied.
    missed: BTreeMap<SiteId, UnixMicros>,
    at: Option<UnixMicros>,
    failure: Option<Failure>,
}

impl Storage {
    /// `open_bucket` is [`Bucket::open`], except in a simulation.
    pub fn start(node: &NodeContext, open_bucket: Box<OpenBucket>) -> Self {
        let NodeContext { config, identity, log, relay, vault, workers } = node.clone();
        vault.archive().set_store_unread(true);
        let storage = Self { config, identity, log, relay, vault, shared: Arc::default() };
        let announced = following::listen(&storage);
        workers.keep_running("object store", (storage.clone(), open_bucket), |(storage, open), worker| {
            Box::pin(opening::run(storage, &**open, worker))
        });
        workers.keep_running("uploads to the object store", storage.clone(), |storage, _| {
            Box::pin(uploads::run(storage))
        });
        workers.keep_running(
            "index of the object store",
            (storage.clone(), announced),
            |(storage, announced), worker| Box::pin(following::run(storage, announced, worker)),
        );
        workers.keep_running("format of the object store", storage.clone(), |storage, worker| {
            Box::pin(store_format::run(storage, worker))
        });
        workers.keep_running("locks in the object store", storage.clone(), |storage, worker| {
            Box::pin(protection::run(storage, worker))
        });
        storage.relay.answer(doubt::SOUNDNESS, &storage, doubt::soundness);
        workers.keep_running("newest objects in the store", storage.clone(), |storage, worker| {
            Box::pin(doubt::watch(storage, worker))
        });
        storage
    }

    pub fn config(&self) -> Arc<HubConfig> {
        self.config.now()
    }

    /// For those who read or write objects. [`Self::keeping`] says whether the hub has a store.
    pub fn store(&self) -> Option<Store> {
        self.shared.store.borrow().clone()
    }

    /// Never returns at a witness, or in a hub without a store.
    pub async fn ready(&self) -> Store {
        let mut changes = self.shared.store.subscribe();
        loop {
            if let Some(store) = changes.borrow_and_update().clone() {
                return store;
            }
            let _ = changes.changed().await; // `self` has the sender
        }
    }

    /// Doesn't wait for the interval with what this node has of the site by now.
    pub fn upload_now(&self, site: &SiteId) {
        self.shared.schedule.lock().hurry(site);
        self.shared.uploads_due.notify_one();
    }

    /// Also those that are revoked or removed.
    fn kept_sites(&self) -> Vec<SiteId> {
        let state = self.log.state();
        state.sites().keys().filter(|site| state.may_expire(site, self.relay.me())).cloned().collect()
    }

    fn upload_every(&self) -> Duration {
        self.config.now().store.as_ref().map_or(RETRY_INTERVAL, |settings| settings.upload_every)
    }
}
