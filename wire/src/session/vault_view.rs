//! What a hub's session asks of its vault.

use std::collections::BTreeSet;

use super::settled::{LedgerSetDigest, SettledLedgers};
use crate::chain::ChainHead;
use crate::id::{LedgerId, SegmentNumber, Seq};
use crate::range::RangeSet;

/// A segment whose entry the hub has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnownSegment {
    pub seq: Seq,
    /// The number of parts.
    pub parts: u32,
    /// The name of this segment before a crash, if parts stored under that name can be used: those of the
    /// same site and sender.
    pub recovered_from: Option<(LedgerId, SegmentNumber)>,
}

/// What is durable in the vault.
pub trait VaultView {
    /// `(next, head)` of a ledger; `(0, genesis)` if it is unknown.
    fn ledger(&self, ledger: &LedgerId) -> (Seq, ChainHead);
    /// Entries that are durable, including their footage.
    fn held(&self, ledger: &LedgerId) -> RangeSet;
    /// The held entries that must not be acknowledged to a site, because they aren't in the object store yet.
    fn received(&self, _ledger: &LedgerId) -> RangeSet {
        RangeSet::new()
    }
    /// The held entries that aren't received. A vault that changes between two calls must answer from one state.
    fn durable(&self, ledger: &LedgerId) -> RangeSet {
        self.held(ledger).difference(&self.received(ledger))
    }
    /// Entries whose footage is not in the vault and not needed, because it was deleted here or at the
    /// site.
    fn gone(&self, _ledger: &LedgerId) -> RangeSet {
        RangeSet::new()
    }
    fn segment(&self, ledger: &LedgerId, number: SegmentNumber) -> Option<KnownSegment>;
    /// The durable parts of a segment that isn't complete.
    fn tail(&self, ledger: &LedgerId, number: SegmentNumber) -> RangeSet;
    /// All incomplete segments of a ledger, with their durable parts.
    fn tails(&self, ledger: &LedgerId) -> Vec<(SegmentNumber, RangeSet)>;
}

/// What the vault has from one site.
pub trait SiteVaultView {
    /// A digest of the site's ledgers from which nothing is missing, without those in `except`.
    fn digest(&self, except: &BTreeSet<LedgerId>) -> LedgerSetDigest;
    /// The same ledgers, to split them into smaller digests.
    fn settled(&self, except: &BTreeSet<LedgerId>) -> SettledLedgers;
}
