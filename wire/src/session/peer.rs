//! Who sends to a hub's session, and so what may be acknowledged to it.
//!
//! A site deletes what is acknowledged, so it waits for the object store. Without a store nothing is *received*, and all
//! peers are told the same.

use super::vault_view::VaultView;
use crate::id::LedgerId;
use crate::proto;
use crate::range::RangeSet;

/// The other end of a hub's session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Peer {
    /// A site's machine, also when it forwards what it has recorded for another site.
    Site,
    /// A hub node. What is on this node's disk is acknowledged to it.
    Node,
}

impl Peer {
    /// What may be acknowledged to it.
    pub(super) fn durable(self, view: &dyn VaultView, ledger: &LedgerId) -> RangeSet {
        if self == Self::Node { view.held(ledger) } else { view.durable(ledger) }
    }

    /// What is held, and must not be acknowledged to it.
    pub(super) fn received(self, view: &dyn VaultView, ledger: &LedgerId) -> RangeSet {
        if self == Self::Node { RangeSet::new() } else { view.received(ledger) }
    }

    /// What the vault has of a ledger, without the ledger's name.
    pub(super) fn ledger_held(self, view: &dyn VaultView, ledger: &LedgerId) -> proto::LedgerHeld {
        let (next, head) = view.ledger(ledger);
        let tails = view.tails(ledger);
        // In this order, what is stored meanwhile is in one of the two.
        let (received, durable) = (self.received(view, ledger), self.durable(view, ledger));
        let received = received.difference(&durable);
        proto::LedgerHeld {
            ledger: None,
            next: next.0,
            head: head.to_bytes(),
            held: durable.to_proto(),
            tails: tails
                .into_iter()
                .map(|(segment, parts)| proto::Tail { segment: segment.0, parts: parts.to_proto() })
                .collect(),
            // Sites take these as acknowledged too.
            gone: view.gone(ledger).difference(&received).to_proto(),
            received: received.to_proto(),
        }
    }
}
