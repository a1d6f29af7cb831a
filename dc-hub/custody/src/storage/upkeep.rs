//! What keeps the store in order: deleting what has expired, and finding and repairing what it has lost.
//!
//! | module | holds |
//! |---|---|
//! | `survey` | the packs that may be due |
//! | `tombstones` | the entries that explain deleted footage |
//! | `expiry` | the keeper's steps of deleting |
//! | `damage` | what is wrong with an object, and whether that is repaired |
//! | `index_check`, `pack_check` | compare a site's objects with the index, and begin repairs |
//! | `check` | both for one site, and the keys |
//! | `scrub` | the daily check, and packs that readers suspect |
//! | `refill` | the check of all sites after the store was replaced or has gone back |
//! | `verification`, `http` | a check that an operator has asked for |

mod check;
mod damage;
mod expiry;
pub mod http;
mod index_check;
mod pack_check;
mod refill;
mod scrub;
mod survey;
mod tombstones;
mod verification;

use std::collections::BTreeMap;
use std::sync::Arc;

use api::status::StoreJob;
use archive::{ArchiveError, VaultArchive};
use cluster::NodeContext;
use decide::control::ControlState;
use decide::{NodeId, SiteId};
use parking_lot::Mutex;
use serde::Serialize;
use store::StoreError;
use tokio_util::sync::CancellationToken;

use super::Storage;

#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct UpkeepStatus {
    pub expiry: StoreJob,
    pub verification: StoreJob,
    /// Objects of the sites that this node keeps which are missing or damaged, and of which no copy was found.
    pub lost_objects: u64,
}

/// Whether a state of the log has the retention that this node's file has now.
type HasOwnRetention = dyn Fn(&ControlState) -> bool + Send + Sync;

pub struct Upkeep {
    storage: Storage,
    has_own_retention: Box<HasOwnRetention>,
    shutdown: CancellationToken,
    /// Sites that the scrub checks without waiting for their day, unless it is given the result of another check.
    rechecks: Mutex<BTreeMap<SiteId, Option<damage::Tally>>>,
    asked: Mutex<Option<verification::Run>>,
}

impl Storage {
    pub fn upkeep(&self) -> UpkeepStatus {
        self.shared.upkeep.lock().clone()
    }
}

impl Upkeep {
    /// It does nothing until this node has opened the store.
    pub fn start(node: &NodeContext, storage: Storage, has_own_retention: Box<HasOwnRetention>) -> Arc<Self> {
        let NodeContext { workers, .. } = node;
        let (shutdown, rechecks, asked) = (workers.shutdown_token(), Mutex::default(), Mutex::default());
        let upkeep = Arc::new(Self { storage, has_own_retention, shutdown, rechecks, asked });
        let relay = &upkeep.storage.relay;
        relay.answer(index_check::RESTATE, &upkeep, index_check::answer);
        relay.answer(scrub::RECHECK, &upkeep, scrub::answer);
        relay.answer(verification::VERIFY, &upkeep, verification::answer);
        workers.keep_running("upkeep of the object store", upkeep.clone(), |upkeep, worker| {
            Box::pin(expiry::run(upkeep, worker))
        });
        workers.keep_running("scrub of the object store", upkeep.clone(), |upkeep, worker| {
            Box::pin(scrub::run(upkeep, worker))
        });
        workers.keep_running("refill of the object store", upkeep.clone(), |upkeep, worker| {
            Box::pin(refill::run(upkeep, worker))
        });
        workers.keep_running("suspect packs", upkeep.clone(), |upkeep, worker| {
            Box::pin(scrub::check_suspects(upkeep, worker))
        });
        upkeep
    }

    fn me(&self) -> NodeId {
        self.storage.relay.me()
    }

    fn other_full_nodes(&self) -> Vec<NodeId> {
        let state = self.storage.log.state();
        let full =
            state.nodes().iter().filter(|(node, known)| known.can_store_footage() && **node != self.me());
        full.map(|(node, _)| *node).collect()
    }

    async fn in_archive<T: Send + 'static>(
        &self,
        work: impl FnOnce(&VaultArchive) -> archive::Result<T> + Send + 'static,
    ) -> Result<T, StoreError> {
        let archive = self.storage.vault.archive().clone();
        Ok(tokio::task::spawn_blocking(move || work(&archive)).await.unwrap_or(Err(ArchiveError::Closed))?)
    }
}
