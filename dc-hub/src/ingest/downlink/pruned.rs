//! Sites prune only once every node of the hub could take a `Pruned`.

use std::time::Duration;

use custody::keepers::Keepers;

use super::Downlink;
use super::site_connection::SiteConnection;

/// How often a session checks whether the hub's last node has been updated.
const UPDATE_INTERVAL: Duration = Duration::from_secs(60);

pub(super) fn hub_knows_pruning(downlink: &Downlink) -> bool {
    downlink.keepers.as_ref().is_none_or(Keepers::all_know_pruning)
}

/// Ends once the hub knows pruning, if it doesn't now. Only a new `Welcome` can tell the sender.
pub(super) fn until_hub_is_updated(peer: &SiteConnection) -> impl Future<Output = ()> + '_ {
    let is_news = peer.knows_pruning && !hub_knows_pruning(&peer.downlink);
    async move {
        if !is_news {
            return std::future::pending().await;
        }
        while !hub_knows_pruning(&peer.downlink) {
            tokio::time::sleep(UPDATE_INTERVAL).await;
        }
    }
}
