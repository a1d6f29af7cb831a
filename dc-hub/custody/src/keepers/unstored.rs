//! How far back each node has footage that the store lacks. All nodes keep asking, since the answer is needed once it is dead.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use archive::{LedgerRecord, VaultArchive};
use cluster::relay::call;
use decide::NodeId;
use serde::{Deserialize, Serialize};
use vault::journal::JournaledSegment;
use wire::{LedgerId, OriginKind, RangeSet, SiteId, UnixMicros};

use super::periods::Unforwarded;
use super::{ANSWER_TIMEOUT, Keepers};

call!(pub(super) UNSTORED = "keepers/unstored": () => Unstored, within ANSWER_TIMEOUT);

/// An old answer only names too long a time. What has arrived since was not acknowledged unless it is stored.
const ASK_INTERVAL: Duration = Duration::from_secs(3);

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Unstored {
    at: UnixMicros,
    /// Only sites of which there is any.
    since: BTreeMap<SiteId, UnixMicros>,
}

/// Where each ledger's unstored footage began at the last question. That changes once for each upload, and reading it for every
/// question would fill the index's cache anew each time.
#[derive(Default)]
pub(super) struct Beginnings(BTreeMap<LedgerId, Beginning>);

struct Beginning {
    from: UnixMicros,
    /// What it was read from. `None` if a later segment may begin earlier.
    unacked: Option<RangeSet>,
}

impl Beginning {
    fn read(archive: &VaultArchive, ledger: &LedgerId, record: &LedgerRecord) -> Option<Self> {
        let found = Unforwarded::of(archive, ledger, record, wire::clock::now())?;
        let stays = found.has_segment() && ledger.origin.kind() != OriginKind::Card;
        Some(Self { from: found.from, unacked: stays.then(|| record.unacked()) })
    }

    /// Whether segments were only added at the end since.
    fn is_that_of(&self, unacked: &RangeSet) -> bool {
        self.unacked.as_ref().is_some_and(|before| {
            let end = before.iter().last().map_or(0, |last| last.end);
            *before == unacked.intersection(&(0..end).into())
        })
    }
}

impl Unstored {
    fn of(
        archive: &VaultArchive,
        tails: Vec<JournaledSegment>,
        at: UnixMicros,
        Beginnings(known): &mut Beginnings,
    ) -> Self {
        let may_have = |record: &LedgerRecord| {
            record.pending_bytes() > 0 || (record.is_from_local_standby() && !record.ended)
        };
        let ledgers =
            archive.map_ledgers(|ledger, record| may_have(record).then(|| (ledger.clone(), record.clone())));
        let mut before = std::mem::take(known);
        let complete = ledgers.into_iter().filter_map(|(ledger, record)| {
            let is_valid = |old: &Beginning| record.clock_set_seq == 0 && old.is_that_of(&record.unacked());
            let old = before.remove(&ledger).filter(is_valid);
            let beginning = old.or_else(|| Beginning::read(archive, &ledger, &record))?;
            Some((record.site().ok()?, known.entry(ledger).or_insert(beginning).from))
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
    Ok(Unstored::of(keepers.vault.archive(), tails, at, &mut keepers.beginnings.lock()))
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_beginning_is_read_again_unless_segments_were_only_added_at_the_end() {
        let known = Beginning { from: UnixMicros(1), unacked: Some([3..5, 7..9].into_iter().collect()) };
        let stays = |now: [std::ops::Range<u64>; 2]| known.is_that_of(&now.into_iter().collect());
        assert!(stays([3..5, 7..9]) && stays([3..5, 7..20]));
        assert!(!stays([4..5, 7..20]), "the first was stored");
        assert!(!stays([1..5, 7..9]), "a backlog has arrived");
        assert!(!Beginning { unacked: None, ..known }.is_that_of(&RangeSet::new()));
    }
}
