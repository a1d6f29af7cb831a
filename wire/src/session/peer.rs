//! Who sends to a hub's session, and so what may be acknowledged to it.
//!
//! A site deletes what is acknowledged, so it waits for the object store. Without a store nothing is *received*, and all
//! peers are told the same.

use super::vault_view::VaultView;
use crate::id::LedgerId;
use crate::proto;
use crate::range::RangeSet;

/// Received segments of one ledger that are listed as tails: 11 days of segments of 10 s, in less than 2 MB. The site sends
/// further ones again, once in each connection.
pub(super) const RECEIVED_TAILS_MAX: usize = 100_000;

/// The other end of a hub's session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Peer {
    /// A site's machine, also when it forwards what it has recorded for another site.
    Site,
    /// The same, of release 1928378e or earlier. It doesn't know `Received`, and is told of such segments as complete tails.
    EarlierSite,
    /// A hub node. What is on this node's disk is acknowledged to it.
    Node,
}

impl Peer {
    /// The site's machine that has sent this Hello.
    pub fn site(hello: &proto::Hello) -> Self {
        if hello.knows_received { Self::Site } else { Self::EarlierSite }
    }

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
        let mut tails = view.tails(ledger);
        if self == Self::EarlierSite {
            let all_parts = |number| (number, RangeSet::from(0..u64::from(u32::MAX)));
            tails.extend(view.received_segments(ledger, RECEIVED_TAILS_MAX).into_iter().map(all_parts));
        }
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
            received: if self == Self::Site { received.to_proto() } else { Vec::new() },
        }
    }
}
