//! Takes in copies: what another hub node has of a site that is kept here, and what a site has restored from a node that is lost.

use std::collections::BTreeMap;

use archive::{ArchiveChange, ArchiveError, CopiedLedger, PrunedEntries, SegmentEntry};
use wire::chain::ChainHead;
use wire::session::hub::{KnownSegment, VaultView};
use wire::{LedgerId, RangeSet, SegmentNumber, Seq, SiteId, UnixMicros, proto};

use crate::quota::IncomingDataKind;
use crate::vault::{Vault, VaultError, check_offered};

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
            self.submit(|| ArchiveChange::OpenCopy { ledger: ledger.clone(), about: about.clone() }).await?;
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

    /// Stores what stands for entries that the sender has pruned. It counts towards the site's quota like entries.
    pub async fn store_pruned(&self, site: &SiteId, ledger: &LedgerId, pruned: &PrunedEntries) -> Result<(), VaultError> {
        self.admit(site, IncomingDataKind::Entries).await;
        self.submit(|| ArchiveChange::Pruned { site: site.clone(), ledger: ledger.clone(), pruned: pruned.clone() }).await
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
        self.submit(|| ArchiveChange::ReceivedEarlier { ledger: ledger.clone(), first, times: times() }).await
    }

    /// Stores a whole segment. Returns `false` if it doesn't match its entry.
    pub async fn store_segment(&self, placed: &SegmentEntry, data: Vec<u8>) -> Result<bool, VaultError> {
        let (ledger, seq, number) = (placed.ledger.clone(), placed.seq, SegmentNumber(placed.segment.number));
        let _alone = self.lock_segment(&ledger, number).await;
        if self.archive().holds(&ledger, seq) {
            return Ok(true);
        }
        let (archive, hash) = (self.archive().clone(), placed.segment.hash.clone());
        let store = move || {
            if blake3::hash(&data).as_bytes().as_slice() != hash {
                return Ok(false);
            }
            let file = archive.incoming_path(&ledger, number, data.len() as u64)?;
            let stored = std::fs::write(&file, &data)
                .map_err(|source| ArchiveError::Io { what: "write file", path: file.clone(), source })
                .and_then(|()| {
                    archive.submit_blocking(ArchiveChange::Bytes { ledger, seq, file: file.clone() })
                });
            stored.map(|_| true).inspect_err(|_| drop(std::fs::remove_file(&file)))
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
            // Within a pruned range there is no head to compare. Its entries without footage are acknowledged when they come.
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

    fn pruned(&self, ledger: &LedgerId) -> RangeSet {
        pruned(self.vault, ledger)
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
