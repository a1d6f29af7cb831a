//! When a session takes a `Pruned` in place of entries.
//!
//! A site prunes what it has deleted, which a former keeper may have for months to come. Without its entries that footage
//! could never be moved here, so they go first.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use wire::session::hub::Peer;
use wire::{LedgerId, Seq};

use super::Downlink;
use super::site_connection::SiteConnection;
use crate::keepers::Keepers;

/// How often postponed ranges are looked at.
pub(super) const POSTPONED_INTERVAL: Duration = Duration::from_millis(500);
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

/// Names a node that is about to send entries of this range itself.
pub(super) fn awaited_node(peer: &SiteConnection, ledger: &LedgerId, seqs: Range<u64>) -> Option<String> {
    let record = peer.downlink.vault.archive().ledger(ledger)?;
    // Only of the site's own ledgers is it known exactly what each node has. Of others, two nodes could wait for each other.
    if peer.kind == Peer::Node && !record.is_recorded_by_site() {
        return None;
    }
    peer.downlink.keepers.as_ref()?.node_with_footage(&record, seqs, peer.copies_of.as_deref())
}

/// The ledgers of a session of which a `Pruned` was dropped, with the range until the sender is asked for it again.
#[derive(Debug, Default)]
pub(super) struct PostponedRanges(BTreeMap<LedgerId, Option<Range<u64>>>);

impl PostponedRanges {
    pub(super) fn add(&mut self, ledger: LedgerId, seqs: Range<u64>) {
        self.0.insert(ledger, Some(seqs));
    }

    pub(super) fn is_waiting(&self) -> bool {
        self.0.values().any(Option::is_some)
    }

    /// Whether a message that begins at `first` follows a dropped one. It is sent again.
    pub(super) fn is_early(&self, ledger: &LedgerId, first: Seq, next: impl FnOnce() -> Seq) -> bool {
        self.0.contains_key(ledger) && first > next()
    }

    /// The ledgers that the sender can go on with now.
    pub(super) fn take_due(&mut self, is_due: impl Fn(&LedgerId, Range<u64>) -> bool) -> Vec<LedgerId> {
        let due = |(ledger, seqs): (&LedgerId, &mut Option<Range<u64>>)| {
            seqs.take_if(|seqs| is_due(ledger, seqs.clone())).map(|_| ledger.clone())
        };
        self.0.iter_mut().filter_map(due).collect()
    }
}

#[cfg(test)]
mod tests {
    use archive::fixtures::ledger;

    use super::*;

    #[test]
    fn what_follows_a_postponed_range_is_dropped_until_it_fits_and_is_asked_for_once() {
        let mut postponed = PostponedRanges::default();
        postponed.add(ledger(1), 0..5);
        assert!(!postponed.is_early(&ledger(2), Seq(5), || Seq(0)), "a hole in another ledger is an error");
        assert!(postponed.take_due(|_, _| false).is_empty() && postponed.is_waiting());
        assert_eq!(postponed.take_due(|_, seqs| seqs == (0..5)), [ledger(1)]);
        assert!(postponed.take_due(|_, _| true).is_empty() && !postponed.is_waiting());
        assert!(postponed.is_early(&ledger(1), Seq(9), || Seq(5)), "it was under way");
        assert!(!postponed.is_early(&ledger(1), Seq(5), || Seq(5)));
    }
}
