//! Takes in copies: what another hub node has of a site that is kept here, and what a site has restored from a node that is lost.

use std::collections::BTreeMap;

use archive::{ArchiveChange, ArchiveError, CopiedLedger, PrunedEntries, SegmentEntry, VaultChange};
use wire::chain::ChainHead;
use wire::entry::Entry;
use wire::session::hub::{KnownSegment, VaultView};
use wire::{LedgerId, RangeSet, SegmentNumber, Seq, SiteId, UnixMicros, proto};

use crate::vault::{Vault, VaultError, check_offered};

/// Consecutive entries that another node sends.
#[derive(Clone, Copy, Debug)]
pub struct ReturnedEntries<'a> {
    pub first: Seq,
    /// As that node has named it. It only counts if the head isn't known here.
    pub head_before: Option<ChainHead>,
    pub entries: &'a [Entry],
    /// None, or one for each entry.
    pub receipts: &'a [proto::Receipt],
}

impl Vault {
    /// Opens a ledger whose writer is on `host`, unless it is known. Fails if it is another site's.
    pub async fn claim_copy(
        &self,
        site: &SiteId,
        host: &str,
        ledger: &LedgerId,
        state: &proto::LedgerState,
    ) -> Result<(), VaultError> {
        let known = self.archive().ledger(ledger).filter(|known| known.site == site.as_str());
        let opened = check_offered(ledger, known.as_ref(), state)?;
        let is_returned = |record: &archive::LedgerRecord| record.host == archive::UNKNOWN_HOST;
        if known.as_ref().is_none_or(|known| is_returned(known) && host != known.host) {
            let about =
                CopiedLedger { site: site.clone(), opened, writer: state.writer(), host: host.to_owned() };
            self.submit(|| VaultChange::OpenCopy { ledger: ledger.clone(), about: about.clone() }).await?;
        }
        // A site calls everything ended that it doesn't write itself.
        let ends = |record: &archive::LedgerRecord| {
            !record.ended
                && !record.is_written_here()
                && (host != archive::UNKNOWN_HOST || is_returned(record))
        };
        if state.ended && self.archive().ledger(ledger).as_ref().is_some_and(ends) {
            self.end(ledger).await?;
        }
        Ok(())
    }

    /// Whether a site has sent back this ledger of a standby without what it had pruned. The standby's node may still have
    /// that footage.
    pub fn is_returned_in_part(&self, ledger: &LedgerId) -> bool {
        let record = self.archive().ledger(ledger);
        record.is_some_and(|record| record.host == archive::UNKNOWN_HOST && !record.pruned().is_empty())
    }

    /// Stores what stands for entries that the sender has pruned. It counts towards the site's quota like entries.
    pub async fn store_pruned(
        &self,
        site: &SiteId,
        ledger: &LedgerId,
        pruned: &PrunedEntries,
    ) -> Result<(), VaultError> {
        self.admit_entries(site).await;
        self.submit(|| ArchiveChange::Pruned {
            site: site.clone(),
            ledger: ledger.clone(),
            pruned: pruned.clone(),
        })
        .await
    }

    /// Brings back those of the entries that are pruned here, so that their footage can be stored. A site prunes long before
    /// its former keeper does.
    pub async fn unprune(
        &self,
        site: &SiteId,
        ledger: &LedgerId,
        returned: ReturnedEntries<'_>,
    ) -> Result<(), VaultError> {
        let ReturnedEntries { first, head_before, entries, receipts } = returned;
        let seqs = RangeSet::from(first.0..first.0.saturating_add(entries.len() as u64));
        if pruned(self, ledger).intersection(&seqs).is_empty() {
            return Ok(());
        }
        // The entries before them were pruned a moment ago. The next session begins with those.
        let headless = || ArchiveError::OutOfOrder { ledger: ledger.clone(), first, next: first };
        let head_before = self.archive().head_before(ledger, first)?.or(head_before).ok_or_else(headless)?;
        self.submit(|| VaultChange::Returned {
            site: site.clone(),
            ledger: ledger.clone(),
            first,
            head_before,
            entries: entries.to_vec(),
        })
        .await?;
        let receipts = || (first.0..).map(Seq).zip(receipts.iter().cloned()).collect();
        self.submit(|| ArchiveChange::Receipts { ledger: ledger.clone(), receipts: receipts(), next: first })
            .await
    }

    /// Takes over when another node learned of entries, where that was earlier. 0 is an unknown time.
    pub async fn backdate_arrival(
        &self,
        ledger: &LedgerId,
        first: Seq,
        times: &[i64],
    ) -> Result<(), VaultError> {
        let time = |us: &i64| Some(UnixMicros(*us)).filter(|at| at.0 != 0 && at.is_plausible());
        let times = || times.iter().map(time).collect();
        self.submit(|| VaultChange::ReceivedEarlier { ledger: ledger.clone(), first, times: times() }).await
    }

    /// Stores a whole segment. Returns `false` if it doesn't match its entry.
    pub async fn store_segment(&self, placed: &SegmentEntry, data: Vec<u8>) -> Result<bool, VaultError> {
        let (ledger, seq, number) = (placed.ledger.clone(), placed.seq, SegmentNumber(placed.segment.number));
        let _alone = self.lock_segment(&ledger, number).await;
        if self.archive().is_present(&ledger, seq) {
            return Ok(true);
        }
        let (archive, hash) = (self.archive().clone(), placed.segment.hash.clone());
        let store = move || {
            if blake3::hash(&data).as_bytes().as_slice() != hash {
                return Ok(false);
            }
            let file = archive.incoming_path(&ledger, number, data.len() as u64)?;
            let stored =
                service::disk_calls::while_disk_answers(&file, move |file| std::fs::write(file, data))
                    .map_err(|source| ArchiveError::Io { what: "write file", path: file.clone(), source })
                    .and_then(|()| {
                        archive.submit_blocking(ArchiveChange::Bytes { ledger, seq, file: file.clone() })
                    });
            stored.map(|_| true).inspect_err(|_| drop(service::disk_calls::remove_file(&file)))
        };
        Ok(tokio::task::spawn_blocking(store).await.unwrap_or(Err(ArchiveError::Closed))?)
    }
}

/// The vault as a node that sends its copies sees it. Only what is here counts: that node may be the last to have what the site
/// has deleted.
pub struct CopiesView<'a> {
    vault: &'a Vault,
    /// Entries are asked for again from the first footage that will be sent, so that they are compared and get their time of
    /// arrival.
    resume_at: BTreeMap<LedgerId, Seq>,
}

impl<'a> CopiesView<'a> {
    pub fn new<'b>(
        vault: &'a Vault,
        offered: impl Iterator<Item = (&'b LedgerId, &'b proto::LedgerState)>,
    ) -> Self {
        let first_sent = |(ledger, state): (&LedgerId, &proto::LedgerState)| {
            let theirs = RangeSet::from(0..state.next).difference(&RangeSet::from_proto(&state.gone));
            let first = theirs.difference(&vault.held(ledger)).first()?;
            // Within a pruned range there is no head to compare.
            let pruned = pruned(vault, ledger).iter().find(|pruned| pruned.contains(&first));
            Some((ledger.clone(), Seq(pruned.map_or(first, |pruned| pruned.start))))
        };
        Self { vault, resume_at: offered.filter_map(first_sent).collect() }
    }
}

fn pruned(vault: &Vault, ledger: &LedgerId) -> RangeSet {
    vault.archive().ledger(ledger).map(|record| record.pruned()).unwrap_or_default()
}

impl VaultView for CopiesView<'_> {
    fn ledger(&self, ledger: &LedgerId) -> (Seq, ChainHead) {
        let earlier = |seq: &Seq| Some((*seq, self.vault.archive().head_before(ledger, *seq).ok()??));
        self.resume_at.get(ledger).and_then(earlier).unwrap_or_else(|| self.vault.ledger(ledger))
    }

    fn held(&self, ledger: &LedgerId) -> RangeSet {
        self.vault.held(ledger)
    }

    fn segment(&self, ledger: &LedgerId, number: SegmentNumber) -> Option<KnownSegment> {
        self.vault.segment(ledger, number)
    }

    fn tail(&self, ledger: &LedgerId, number: SegmentNumber) -> RangeSet {
        self.vault.tail(ledger, number)
    }

    fn tails(&self, ledger: &LedgerId) -> Vec<(SegmentNumber, RangeSet)> {
        self.vault.tails(ledger)
    }
}

#[cfg(test)]
mod tests {
    use archive::fixtures::{ledger, segment, site};
    use archive::{Archive, NextEntries, fixtures};
    use retention::plan::DeletionRules;
    use retention::{OwedLedgers, PruningRules, prune};

    use super::*;

    /// Four segments, and what stands for the first three.
    fn pruned_site(dir: &std::path::Path) -> (Vec<Entry>, PrunedEntries) {
        let archive = Archive::open(dir).unwrap();
        fixtures::open_ledger(&archive, &ledger(1));
        for number in 0..4 {
            fixtures::record(&archive, &ledger(1), number);
        }
        let entries = archive.entries(&ledger(1), 0..4).unwrap();
        let (at, seqs, cause) = (UnixMicros(1), (0..3).into(), proto::GapCause::Expired);
        archive
            .submit_blocking(ArchiveChange::Free { ledger: ledger(1), at, of: ledger(1), seqs, cause })
            .unwrap();
        archive.delete_freed_files(usize::MAX).unwrap();
        let pruning = Some(PruningRules { margin: std::time::Duration::ZERO, owed: OwedLedgers::None });
        prune(
            &archive,
            &DeletionRules { pruning, ..DeletionRules::default() },
            wire::clock::TrustedTime::assumed(wire::clock::wall()),
        )
        .unwrap();
        let NextEntries::Pruned(pruned) = archive.next_entries(&ledger(1), 0..4).unwrap() else {
            panic!("not pruned")
        };
        (entries, pruned)
    }

    #[test]
    fn a_former_keeper_brings_back_footage_that_the_site_has_pruned() {
        let dir = tempfile::tempdir().unwrap();
        let (entries, gone) = pruned_site(&dir.path().join("site"));
        let (vault, site, ledger) =
            (Vault::open(&dir.path().join("vault"), 8 << 20).unwrap(), site(), ledger(1));
        let genesis = ChainHead::genesis(&ledger);
        tokio::runtime::Runtime::new().unwrap().block_on(async {
            vault.claim(&crate::fixtures::agent(), &ledger, &proto::LedgerState::default()).await.unwrap();
            vault.store_pruned(&site, &ledger, &gone).await.unwrap();
            let offered =
                proto::LedgerState { next: 3, gone: RangeSet::from(0..1).to_proto(), ..Default::default() };
            assert_eq!(
                CopiesView::new(&vault, [(&ledger, &offered)].into_iter()).ledger(&ledger),
                (Seq(0), genesis)
            );

            let returned = |head_before| ReturnedEntries {
                first: Seq(1),
                head_before,
                entries: &entries[1..3],
                receipts: &[],
            };
            for wrong in [None, Some(genesis)] {
                assert!(vault.unprune(&site, &ledger, returned(wrong)).await.is_err());
                assert_eq!(pruned(&vault, &ledger), RangeSet::from(0..3));
            }
            vault.unprune(&site, &ledger, returned(Some(genesis.after(entries[0].bytes())))).await.unwrap();
            assert_eq!(pruned(&vault, &ledger), RangeSet::from(0..1));
            let (parts, segment) = segment(&ledger, 1);
            let placed = SegmentEntry { ledger: ledger.clone(), seq: Seq(1), segment };
            assert!(vault.store_segment(&placed, parts.concat()).await.unwrap());
            assert_eq!(vault.held(&ledger), RangeSet::from(1..2));
        });
    }

    #[test]
    fn a_standbys_node_is_asked_for_what_the_site_had_pruned_when_it_sent_the_ledger_back() {
        let dir = tempfile::tempdir().unwrap();
        let (_, gone) = pruned_site(&dir.path().join("site"));
        let (vault, site, ledger) =
            (Vault::open(&dir.path().join("vault"), 8 << 20).unwrap(), site(), ledger(1));
        let writer = proto::RecalledKind::Standby.into();
        let offered = proto::LedgerState { next: 3, writer, ..Default::default() };
        tokio::runtime::Runtime::new().unwrap().block_on(async {
            vault.claim_copy(&site, archive::UNKNOWN_HOST, &ledger, &offered).await.unwrap();
            assert!(!vault.is_returned_in_part(&ledger));
            vault.store_pruned(&site, &ledger, &gone).await.unwrap();
            assert!(vault.is_returned_in_part(&ledger));
            vault.claim_copy(&site, "hub-2", &ledger, &offered).await.unwrap();
        });
        assert!(!vault.is_returned_in_part(&ledger), "it is asked once");
        let view = CopiesView::new(&vault, [(&ledger, &offered)].into_iter());
        assert!(view.ledger(&ledger).0 == Seq(0) && view.gone(&ledger).is_empty());
    }
}
