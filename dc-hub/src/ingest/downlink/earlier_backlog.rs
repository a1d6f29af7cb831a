//! Measures the backlog of a site of release 1928378e or earlier, which counts footage that waits for the object store as backlog.

use std::sync::Arc;
use std::time::Duration;

use archive::{ArchiveReader, LedgerRecord};
use wire::{LedgerId, RangeSet, ReplicationMode, SiteId, StreamPolicies};

use super::site_connection::SiteConnection;

/// Sites measure their own backlog every 15 s.
const INTERVAL: Duration = Duration::from_secs(5);

/// Never returns.
pub(super) async fn measure(peer: Arc<SiteConnection>) -> anyhow::Result<()> {
    let (downlink, site) = (&peer.downlink, &peer.site);
    loop {
        if downlink.keeping().follows_store_rules() {
            let missing = missing_segments(downlink.vault.archive(), site, &downlink.policies.of(site));
            downlink.sites.set_missing_segments(site, missing);
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Of streams that are sent live. A site sends their entries first, however far its footage is behind.
fn missing_segments(archive: &ArchiveReader, site: &SiteId, policies: &StreamPolicies) -> u64 {
    let missing = |ledger: &LedgerId, record: &LedgerRecord| {
        let is_live =
            record.is_recorded_by_site() && policies.replicate(&ledger.stream) == ReplicationMode::Live;
        let arrived = || record.present().union(&record.gone()).union(&record.elsewhere());
        is_live.then(|| RangeSet::from(0..record.next).difference(&arrived()).len())
    };
    archive.map_site_ledgers(site, missing).into_iter().sum()
}
