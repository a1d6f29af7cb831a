//! Tells a session that has missed events of the archive whether any of them was about damage to its own footage.
//!
//! With an object store, a node applies the index objects of all sites, in bursts that outrun a session's queue of events. If
//! each burst ended all sessions, no site could upload to a node that is catching up.

use std::collections::BTreeMap;

use archive::{ArchiveReader, LedgerSender};
use wire::{LedgerId, RangeSet};

/// Damaged footage of one sender that it was told about, or will be if it asks.
#[derive(Debug)]
pub(super) struct KnownDamage(BTreeMap<LedgerId, RangeSet>);

impl KnownDamage {
    pub(super) fn of(archive: &ArchiveReader, sender: &LedgerSender) -> Self {
        let damaged = archive.map_site_ledgers(&sender.site, |ledger, record| {
            (!record.damaged_ranges.is_empty() && sender.owns(record))
                .then(|| (ledger.clone(), record.damaged()))
        });
        Self(damaged.into_iter().collect())
    }

    pub(super) fn add(&mut self, ledger: &LedgerId, seq: u64) {
        self.0.entry(ledger.clone()).or_default().insert_one(seq);
    }

    pub(super) fn remove(&mut self, ledger: &LedgerId, repaired: &RangeSet) {
        if let Some(known) = self.0.get_mut(ledger) {
            *known = known.difference(repaired);
        }
    }

    /// Whether the archive has no other damage.
    pub(super) fn is_complete(&self, archive: &ArchiveReader, sender: &LedgerSender) -> bool {
        let is_known = |(ledger, seqs): (&LedgerId, &RangeSet)| {
            self.0.get(ledger).is_some_and(|known| seqs.difference(known).is_empty())
        };
        Self::of(archive, sender).0.iter().all(is_known)
    }
}

#[cfg(test)]
mod tests {
    use archive::fixtures::{ledger, open_ledger, record, site};
    use archive::{Archive, ArchiveChange};
    use wire::Seq;

    use super::*;

    #[test]
    fn only_damage_that_the_session_has_not_seen_counts() {
        let dir = tempfile::tempdir().unwrap();
        let (archive, sender) = (Archive::open(dir.path()).unwrap(), LedgerSender::agent(&site()));
        open_ledger(&archive, &ledger(1));
        for number in 0..2 {
            record(&archive, &ledger(1), number);
        }
        let damage =
            |seq| archive.submit_blocking(ArchiveChange::Damaged { ledger: ledger(1), seq: Seq(seq) });
        damage(0).unwrap();
        let mut known = KnownDamage::of(&archive, &sender);
        assert!(known.is_complete(&archive, &sender), "or every new session would end too");
        damage(1).unwrap();
        assert!(!known.is_complete(&archive, &sender));
        known.add(&ledger(1), 1);
        assert!(known.is_complete(&archive, &sender));
        known.remove(&ledger(1), &(0..1).into());
        assert!(!known.is_complete(&archive, &sender), "it was damaged again");
    }
}
