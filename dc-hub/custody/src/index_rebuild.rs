//! Completes a damaged index for the sites that don't connect to this node. For the others, their connection does.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster::sites::SiteRegistry;
use parking_lot::Mutex;
use service::workers::Worker;
use vault::Vault;
use wire::SiteId;

use crate::storage::{Keeping, Storage, StoreAccess};

const INTERVAL: Duration = Duration::from_secs(2);
/// A site that works connects within this time, and saves the node from reading its files twice. One that comes later loses
/// nothing.
const PATIENCE: Duration = Duration::from_secs(10);

/// Ends when the index is complete.
pub async fn run(vault: Vault, sites: Arc<SiteRegistry>, storage: Storage, worker: Worker) {
    let (began, last_seen) = (wire::clock::now(), Mutex::new(BTreeMap::new()));
    let is_absent = |site: &SiteId| {
        if sites.state(site).is_some_and(|site| site.connected) {
            last_seen.lock().insert(site.clone(), wire::clock::now());
        }
        wire::clock::since(last_seen.lock().get(site).copied().unwrap_or(began)) >= PATIENCE
    };
    while vault.archive().is_index_lost() {
        // The archive has also forgotten that the hub has a store, and is told so in a moment.
        let knows_rules = !matches!(storage.keeping(), Keeping::InStore(StoreAccess::Unprepared, _));
        if knows_rules && let Err(error) = vault.adopt_files_of_absent_sites(&is_absent).await {
            worker.retry(error);
        }
        worker.rest(INTERVAL).await;
    }
}
