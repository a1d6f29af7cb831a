//! Completes a damaged index for the sites that will never connect to this node. For the others, their connection does.

use std::time::Duration;

use control_log::ControlLog;
use decide::NodeId;
use service::workers::Worker;
use vault::Vault;
use wire::SiteId;

use crate::storage::{Keeping, Storage, StoreAccess};

/// An operator may remove a site that the rebuild is waiting for.
const INTERVAL: Duration = Duration::from_secs(5);

/// Ends when the index is complete.
pub(crate) async fn run(vault: Vault, log: ControlLog, storage: Storage, me: NodeId, worker: Worker) {
    while vault.archive().is_index_lost() {
        let state = log.state();
        let stays_away = |site: &SiteId| {
            state
                .site(site)
                .is_some_and(|site| site.removed.is_some() || site.vault.is_some_and(|node| node != me))
        };
        // The archive has also forgotten that the hub has a store, and is told so in a moment.
        let knows_rules = !matches!(storage.keeping(), Keeping::InStore(StoreAccess::Unprepared, _));
        if knows_rules && let Err(error) = vault.adopt_files_of_absent_sites(stays_away).await {
            worker.record_error(error);
        }
        tokio::time::sleep(INTERVAL).await;
    }
}
