//! How far back each node has footage that the store lacks. All nodes keep asking, since the answer is needed once it is dead.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use archive::{LedgerRecord, VaultArchive};
use decide::NodeId;
use serde::{Deserialize, Serialize};
use vault::journal::JournaledSegment;
use wire::{SiteId, UnixMicros};

use super::periods::Unforwarded;
use super::{ANSWER_TIMEOUT, Keepers};
use crate::cluster::relay::call;

call!(pub(super) UNSTORED = "keepers/unstored": () => Unstored, within ANSWER_TIMEOUT);

/// An old answer only names too long a time. What has arrived since was not acknowledged unless it is stored.
const ASK_INTERVAL: Duration = Duration::from_secs(3);

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Unstored {
    at: UnixMicros,
    /// Only sites of which there is any.
    since: BTreeMap<SiteId, UnixMicros>,
}

impl Unstored {
    fn of(archive: &VaultArchive, tails: Vec<JournaledSegment>, at: UnixMicros) -> Self {
        let may_have = |record: &LedgerRecord| {
            record.pending_bytes() > 0 || (record.is_from_local_standby() && !record.ended)
        };
        let ledgers =
            archive.map_ledgers(|ledger, record| may_have(record).then(|| (ledger.clone(), record.clone())));
        let complete = ledgers.into_iter().filter_map(|(ledger, record)| {
            Some((record.site().ok()?, Unforwarded::of(archive, &ledger, &record, wire::clock::now())?.from))
        });
        let unfinished =
            tails.into_iter().filter(|tail| tail.start < tail.end).map(|tail| (tail.site, tail.start));
        let mut since = BTreeMap::new();
        for (site, from) in complete.chain(unfinished) {
            let earliest = since.entry(site).or_insert(at);
            *earliest = from.min(*earliest);
        }
        Self { at, since }
    }

    fn since(&self, site: &SiteId) -> UnixMicros {
        self.since.get(site).copied().unwrap_or(self.at)
    }
}

pub(super) fn survey(keepers: &Keepers, (): ()) -> Result<Unstored, String> {
    // The journal first: a segment that is completed in between is then in both.
    let (at, tails) = (wire::clock::wall(), keepers.vault.journal().all());
    Ok(Unstored::of(keepers.vault.archive(), tails, at))
}

pub(super) async fn run(keepers: &Keepers) {
    let nodes = || keepers.log.state().full_voters().collect();
    let ask = |node| async move { keepers.relay.ask(node, UNSTORED, &()).await.ok().map(Arc::new) };
    keepers.unstored.keep_learning(ASK_INTERVAL, nodes, ask).await;
}

impl Keepers {
    /// What `node` has of the site's footage before this time is in the store. `None` without a store, and if the node hasn't
    /// answered since this one started.
    pub fn unstored_since(&self, node: NodeId, site: &SiteId) -> Option<UnixMicros> {
        Some(self.unstored.last(node)?.since(site))
    }
}
