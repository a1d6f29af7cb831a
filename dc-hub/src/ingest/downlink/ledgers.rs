//! The ledgers that a connection may send.

use std::collections::BTreeSet;

use tokio::sync::watch;
use wire::LedgerId;

/// Accepted and refused ledgers.
#[derive(Debug, Default)]
struct LedgerDecisions {
    accepted: BTreeSet<LedgerId>,
    refused: BTreeSet<LedgerId>,
}

/// Shared by the control stream, which decides about ledgers, and the data streams, which may be ahead of it.
#[derive(Debug, Default)]
pub(super) struct Ledgers(watch::Sender<LedgerDecisions>);

impl Ledgers {
    /// Accepts ledgers, unless they were refused before.
    pub(super) fn accept(&self, ledgers: impl IntoIterator<Item = LedgerId>) {
        self.0.send_modify(|LedgerDecisions { accepted, refused }| {
            accepted.extend(ledgers.into_iter().filter(|ledger| !refused.contains(ledger)));
        });
    }

    /// Refuses a ledger. Parts that are already on their way are ignored.
    pub(super) fn refuse(&self, ledger: &LedgerId) {
        self.0.send_modify(|named| {
            named.accepted.remove(ledger);
            named.refused.insert(ledger.clone());
        });
    }

    pub(super) fn is_refused(&self, ledger: &LedgerId) -> bool {
        self.0.borrow().refused.contains(ledger)
    }

    /// The number of refused ledgers.
    pub(super) fn refused_count(&self) -> usize {
        self.0.borrow().refused.len()
    }

    pub(super) fn accepted(&self) -> BTreeSet<LedgerId> {
        self.0.borrow().accepted.clone()
    }

    /// Waits until there is a decision about the ledger. Returns whether it was accepted.
    pub(super) async fn wait_decided(&self, ledger: &LedgerId) -> bool {
        let mut named = self.0.subscribe();
        let is_named =
            |named: &LedgerDecisions| named.accepted.contains(ledger) || named.refused.contains(ledger);
        // The sender lives as long as `self`.
        named.wait_for(is_named).await.is_ok_and(|named| named.accepted.contains(ledger))
    }
}
