//! Footage that a site owes its hub although the stream isn't sent as a whole: what is around events.
//!
//! The hub doesn't ask for it. Hubs of every release store and acknowledge the parts of any ledger that was offered.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::ledger_summary::LedgerSummary;
use crate::id::LedgerId;
use crate::range::RangeSet;

/// Whether the hub has them already or not. Entries without footage may be among them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OwedEntries(BTreeMap<LedgerId, Arc<RangeSet>>);

impl OwedEntries {
    pub fn of(&self, ledger: &LedgerId) -> &RangeSet {
        static NONE: std::sync::LazyLock<RangeSet> = std::sync::LazyLock::new(RangeSet::new);
        self.0.get(ledger).map_or(&*NONE, Arc::as_ref)
    }

    pub fn iter(&self) -> impl Iterator<Item = (&LedgerId, &RangeSet)> {
        self.0.iter().map(|(ledger, seqs)| (ledger, seqs.as_ref()))
    }

    pub fn insert(&mut self, ledger: &LedgerId, seqs: std::ops::Range<u64>) {
        if !self.of(ledger).contains_all(seqs.clone()) {
            Arc::make_mut(self.0.entry(ledger.clone()).or_default()).insert(seqs);
        }
    }

    /// The ledgers of which something else is owed than `before`.
    pub fn changed_since<'a>(&'a self, before: &'a Self) -> impl Iterator<Item = &'a LedgerId> {
        let changed = self.0.iter().filter(|(ledger, seqs)| before.0.get(*ledger) != Some(*seqs));
        changed
            .map(|(ledger, _)| ledger)
            .chain(before.0.keys().filter(|ledger| !self.0.contains_key(*ledger)))
    }

    pub(super) fn has_unacked(&self, facts: &LedgerSummary) -> bool {
        !self.of(&facts.ledger).difference(&facts.acked).difference(&facts.gone).is_empty()
    }
}

/// Footage is owed of a ledger that this connection has only compared by its digest. The next one offers it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NeedsNewOffer;
