//! The vault: the archive of complete segments and the journal of unfinished ones.
//!
//! It implements [`VaultView`] for replication sessions, based on durable data only. `assemble`
//! assembles the segments.

mod metrics;
mod rescue;
mod room;

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use archive::disks::DiskConfig;
use archive::{
    ArchiveChange, ArchiveError, LedgerSender, SegmentEntry, SpaceReservation, VaultArchive, VaultChange,
};
use archive::{TombstoneDestination, record_as_lost};
use parking_lot::Mutex;
use recorder::recording::virtual_server;
use tokio::sync::Semaphore;
use wire::chain::ChainHead;
use wire::entry::{Entry, EntryError, part_count};
use wire::proto::GapCause;
use wire::session::hub::{KnownSegment, SiteVaultView, VaultView};
use wire::session::settled::{LedgerSetDigest, SettledLedgers};
use wire::signing::Signer;
use wire::{LedgerId, OriginId, OriginKind, RangeSet, SegmentNumber, Seq, SiteId, UnixMicros, proto};

use self::rescue::RescuedSites;
use self::room::AdmittedBytes;
use crate::finished::{PATIENCE_PER_SITE, forget_finished, held_parts};
use crate::journal::{JournalError, JournaledSegment, NewJournalPart, SegmentJournal};
use crate::quota::{IncomingBytes, SitesOverQuota};
use crate::segment_locks::SegmentLocks;

/// How often to check whether a full disk has room again.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Threads for each disk that write or read segment files at the same time. None of them waits for a sync.
const FILE_THREADS_PER_DISK: usize = 8;

/// Files whose parts move to the journal at the same time.
const MOVED_AT_ONCE: usize = 16;

/// Why the vault could not do something.
#[derive(Debug, thiserror::Error)]
pub enum VaultError {
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    #[error(transparent)]
    Journal(#[from] JournalError),
}

impl VaultError {
    /// Whether it was caused by a full disk.
    pub fn is_out_of_space(&self) -> bool {
        match self {
            Self::Archive(error) => error.is_out_of_space(),
            Self::Journal(error) => matches!(error, JournalError::Full(_) | JournalError::Refused(_)),
        }
    }
}

/// An open vault. Clones share it.
#[derive(Clone)]
pub struct Vault {
    archive: VaultArchive,
    journal: SegmentJournal,
    /// The vault's own origin, for ledgers of salvaged segments.
    origin: OriginId,
    /// Sites that have sent all their entries since the index was lost.
    rebuilt_sites: Arc<Mutex<BTreeSet<SiteId>>>,
    rescued: Arc<RescuedSites>,
    /// Lets one task at a time check for free space.
    looks: Arc<tokio::sync::Mutex<()>>,
    file_threads: Arc<Semaphore>,
    pub(crate) moving_to_journal: Arc<Semaphore>,
    pub(crate) being_written: Arc<Mutex<SegmentLocks>>,
    pub(crate) incoming: Arc<IncomingBytes>,
    admitted: Arc<AdmittedBytes>,
    /// Recovered segments that don't match the parts under their old names.
    pub(crate) unlike_recovered: Arc<Mutex<BTreeSet<(LedgerId, SegmentNumber)>>>,
    /// Bytes that each site may use.
    quota: Arc<Mutex<Option<u64>>>,
    over_quota: Arc<SitesOverQuota>,
}

impl Vault {
    /// Opens the vault in `dir`, making it if there is none.
    pub fn open(dir: &Path, journal_file_bytes: u64) -> Result<Self, VaultError> {
        Self::open_with(dir, &[], journal_file_bytes)
    }

    /// Like [`Vault::open`], with further disks.
    pub fn open_with(dir: &Path, places: &[DiskConfig], journal_file_bytes: u64) -> Result<Self, VaultError> {
        Self::open_signed(dir, places, journal_file_bytes, Signer::default())
    }

    /// Like [`Vault::open_with`]. `signer` signs what is written here, from what a crash has left on, and countersigns what arrives.
    pub fn open_signed(
        dir: &Path,
        places: &[DiskConfig],
        journal_file_bytes: u64,
        signer: Signer,
    ) -> Result<Self, VaultError> {
        let archive = VaultArchive::open_with(dir, places)?;
        archive.set_signer(signer);
        // On its own thread, so that this can be called from async code and elsewhere.
        let recovered = std::thread::scope(|scope| {
            scope
                .spawn(|| virtual_server::recover_standby_runs(&archive))
                .join()
                .unwrap_or(Err(ArchiveError::Closed))
        });
        recovered?;
        let is_held = |ledger: &LedgerId, number, part: u32| {
            held_parts(&archive, ledger, number).is_some_and(|parts| part < parts)
        };
        let journal = SegmentJournal::open(&dir.join("tails"), journal_file_bytes, is_held)?;
        forget_finished(&archive, &journal, PATIENCE_PER_SITE);
        Ok(Self {
            rescued: Arc::new(RescuedSites::of(&archive)?),
            archive,
            journal,
            origin: archive::random_origin_id(),
            rebuilt_sites: Arc::default(),
            looks: Arc::default(),
            file_threads: Arc::new(Semaphore::new(FILE_THREADS_PER_DISK * (1 + places.len()))),
            moving_to_journal: Arc::new(Semaphore::new(MOVED_AT_ONCE)),
            incoming: Arc::default(),
            admitted: Arc::default(),
            being_written: Arc::default(),
            unlike_recovered: Arc::default(),
            quota: Arc::default(),
            over_quota: Arc::default(),
        })
    }

    /// Bytes of a site's segments that aren't in the archive yet.
    pub fn unfinished_bytes(&self, site: &SiteId) -> u64 {
        self.journal.site_bytes(site).saturating_add(self.incoming.of(site))
    }

    /// Runs blocking work on a segment's file.
    pub(crate) async fn work_on_file<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ArchiveError> {
        let _turn = self.file_threads.acquire().await;
        tokio::task::spawn_blocking(work).await.map_err(|_| ArchiveError::Closed)
    }

    /// The id of this run of the vault.
    pub fn origin(&self) -> OriginId {
        self.origin
    }

    pub fn archive(&self) -> &VaultArchive {
        &self.archive
    }

    pub fn journal(&self) -> &SegmentJournal {
        &self.journal
    }

    /// Why it has stopped accepting data, if so.
    pub fn poisoned(&self) -> Option<&str> {
        self.archive.poisoned().or_else(|| self.journal.poisoned())
    }

    /// Assigns a ledger to its sender, or fails if it belongs to another one.
    pub async fn claim(
        &self,
        by: &LedgerSender,
        ledger: &LedgerId,
        state: &proto::LedgerState,
    ) -> Result<(), VaultError> {
        let known = self.archive.ledger(ledger);
        let opened = check_offered(ledger, known.as_ref().filter(|known| by.owns(known)), state)?;
        let (ledger, site) = (ledger.clone(), by.site.clone());
        let begin = || match by.host {
            None => ArchiveChange::Open { ledger: ledger.clone(), site: site.clone(), opened }.into(),
            Some(_) => VaultChange::OpenHosted { ledger: ledger.clone(), by: by.clone(), opened },
        };
        if known.as_ref().is_none_or(|record| !by.owns(record)) {
            self.submit(begin).await?;
        }
        if state.ended && by.host.is_none() && self.ledger(&ledger).0 < Seq(state.next) {
            self.archive.expect_entries(&site, &ledger, Seq(state.next));
        }
        if state.ended && self.archive.ledger(&ledger).is_some_and(|record| !record.ended) {
            self.end(&ledger).await?;
        }
        Ok(())
    }

    /// The vault's content from one sender.
    pub fn sender_view<'a>(&'a self, by: &'a LedgerSender) -> SenderVaultView<'a> {
        SenderVaultView { vault: self, by }
    }

    /// Ledgers of a sender with unfinished segments, except quarantined ones.
    pub fn unfinished_ledgers(&self, by: &LedgerSender) -> BTreeSet<LedgerId> {
        let ledgers: BTreeSet<_> = self.unfinished_segments_of(by).map(|tail| tail.ledger).collect();
        ledgers.into_iter().filter(|ledger| !self.is_quarantined(ledger)).collect()
    }

    /// Whether the ledger is quarantined.
    pub fn is_quarantined(&self, ledger: &LedgerId) -> bool {
        self.archive.ledger(ledger).is_some_and(|record| !record.quarantined.is_empty())
    }

    /// Unfinished segments of a sender. Those of unknown ledgers count as the site's own.
    pub fn unfinished_segments_of(&self, by: &LedgerSender) -> impl Iterator<Item = JournaledSegment> {
        let tails = self.journal.of_site(&by.site).into_iter();
        let brings = |tail: &JournaledSegment| {
            let record = self.archive.ledger(&tail.ledger);
            record.map_or(by.host.is_none(), |record| by.owns(&record))
        };
        tails.filter(brings)
    }

    /// Records that footage of a standby was lost on its host before it arrived here. Sites record such
    /// losses in their own ledgers.
    pub async fn record_lost(&self, lost: Vec<(LedgerId, RangeSet)>) -> Result<(), VaultError> {
        let vault = self.clone();
        let given_up = tokio::task::spawn_blocking(move || {
            for (ledger, seqs) in lost {
                let Some(record) = vault.archive.ledger(&ledger) else { continue };
                let missing = record.missing();
                // A partner's copy is meant to stay there, so its deletion is no loss. The site has only a part of it.
                if ledger.origin.kind() == OriginKind::Partner {
                    let seqs = seqs.intersection(&missing);
                    if !seqs.is_empty() && record.host != archive::UNKNOWN_HOST {
                        vault.archive.submit_blocking(ArchiveChange::Unwanted { ledger, seqs })?;
                    }
                    continue;
                }
                for seq in missing.difference(&missing.difference(&seqs)).values().map(Seq) {
                    let Some(segment) =
                        vault.archive.entry(&ledger, seq)?.and_then(|one| one.segment().cloned())
                    else {
                        continue;
                    };
                    let placed = SegmentEntry { ledger: ledger.clone(), seq, segment };
                    let writer = TombstoneDestination::Vault(vault.origin);
                    record_as_lost(&vault.archive, writer, &placed, GapCause::LostBeforeReplication)?;
                }
            }
            Ok(())
        });
        given_up.await.unwrap_or(Err(ArchiveError::Closed)).map_err(VaultError::Archive)
    }

    /// Marks the ledgers of earlier runs of a sender as ended, except those that it still offers.
    pub async fn end_earlier_ledgers(
        &self,
        by: &LedgerSender,
        current: OriginId,
        offered: &BTreeSet<LedgerId>,
    ) -> Result<(), VaultError> {
        if by.host.is_none() {
            self.archive.expect_entries_only_of(&by.site, offered);
        }
        for ledger in self.archive.active_ledgers_of(by) {
            if ledger.origin == current || offered.contains(&ledger) {
                continue;
            }
            // The entries of what other nodes have, or had, are still to come.
            let is_empty = self.archive.ledger(&ledger).is_some_and(|record| {
                record.next == 0 && record.at_other_nodes.is_empty() && record.gone_ranges.is_empty()
            });
            if is_empty && by.host.is_none() {
                self.submit(|| ArchiveChange::RemoveEmpty { ledger: ledger.clone() }).await?;
            } else {
                self.end(&ledger).await?;
            }
        }
        Ok(())
    }

    pub(crate) async fn end(&self, ledger: &LedgerId) -> Result<(), VaultError> {
        self.submit(|| ArchiveChange::End { ledger: ledger.clone() }).await
    }

    /// Stores entries in their original encoding.
    pub async fn store_entries(
        &self,
        site: &SiteId,
        ledger: &LedgerId,
        first: Seq,
        entries: Vec<Entry>,
    ) -> Result<(), VaultError> {
        self.store_copied_entries(site, ledger, first, entries, &[]).await
    }

    /// The same with receipts that are another hub node's or [genuine](VaultArchive::genuine_receipts): none, or one for each entry.
    pub async fn store_copied_entries(
        &self,
        site: &SiteId,
        ledger: &LedgerId,
        first: Seq,
        entries: Vec<Entry>,
        receipts: &[proto::Receipt],
    ) -> Result<(), VaultError> {
        self.admit_entries(site).await;
        let alone = self.lock_rescue(site).await;
        let wanted = if alone.is_some() { placed(ledger, first, &entries) } else { Vec::new() };
        let entries = || VaultChange::Entries {
            site: site.clone(),
            ledger: ledger.clone(),
            first,
            entries: entries.clone(),
            receipts: receipts.to_vec(),
        };
        loop {
            match self.submit(&entries).await {
                // Another sender's copy of an entry was in the same commit.
                Err(VaultError::Archive(ArchiveError::OutOfOrder { first, next, .. })) if first == next => {}
                stored => break stored?,
            }
        }
        if wanted.is_empty() {
            return Ok(());
        }
        let starts = Vec::from_iter(wanted.iter().map(|placed| UnixMicros(placed.segment.start_us)));
        self.adopt_files(wanted).await?;
        let (site, stream) = (site.clone(), ledger.stream.clone());
        self.blocking(move |vault| {
            let _alone = alone;
            vault.return_rescued((&site, &stream), starts)
        })
        .await
    }

    /// After the index was lost: segments whose files are in place and match their entries need not be sent
    /// again.
    async fn adopt_files(&self, segments: Vec<SegmentEntry>) -> Result<(), VaultError> {
        for placed in
            segments.into_iter().filter(|placed| !self.archive.is_present(&placed.ledger, placed.seq))
        {
            let (archive, wanted) = (self.archive.clone(), placed.clone());
            let found = tokio::task::spawn_blocking(move || archive.find_existing_file(&wanted)).await;
            let Some(file) = found.unwrap_or(Err(ArchiveError::Closed))? else { continue };
            self.archive
                .submit(ArchiveChange::Bytes { ledger: placed.ledger, seq: placed.seq, file })
                .await?;
        }
        Ok(())
    }

    /// After the index was lost and a site has sent all its entries: enters the remaining files of the site
    /// as footage of its standbys. Once this was done for all sites, the index is complete. Returns the
    /// number of entered segments.
    pub async fn adopt_unindexed_files(&self, site: &SiteId) -> Result<u64, VaultError> {
        self.return_all_rescued(site).await?;
        if !self.awaits_adoption(site)? {
            return Ok(0);
        }
        let (archive, asked, site) = (self.archive.clone(), self.rebuilt_sites.clone(), site.clone());
        let entering = tokio::task::spawn_blocking(move || {
            let entered = archive.recover_unindexed_files(&site, true)?;
            let mut asked = asked.lock();
            asked.insert(site);
            if archive.sites_on_disk()?.is_subset(&asked) {
                archive.finish_index_rebuild(entered)?;
            }
            Ok(entered)
        });
        Ok(entering.await.unwrap_or(Err(ArchiveError::Closed))?)
    }

    /// Whether the index lacks files of the site that nothing but the site could tell it about.
    fn awaits_adoption(&self, site: &SiteId) -> Result<bool, VaultError> {
        if !self.archive.is_index_lost() || self.rebuilt_sites.lock().contains(site) {
            return Ok(false);
        }
        // The store's index knows most of these files. They would be uploaded once more.
        Ok(!self.archive.has_store()
            || self.archive.listed(site)?.is_some_and(|listed| listed.complete_us != 0))
    }

    /// Stores a part durably in the journal.
    pub async fn store_part(&self, part: &NewJournalPart) -> Result<(), VaultError> {
        let _admission = self.admit_part(part).await;
        self.append_admitted(part, false).await
    }

    /// Likewise for a live part, which waits a moment to share its sync with those of other cameras.
    pub async fn store_live_part(&self, part: &NewJournalPart) -> Result<(), VaultError> {
        let _admission = self.admit_part(part).await;
        self.append_admitted(part, true).await
    }

    pub(crate) async fn append_admitted(
        &self,
        part: &NewJournalPart,
        is_live: bool,
    ) -> Result<(), VaultError> {
        loop {
            match self.journal.enqueue(part.clone(), is_live).await {
                Err(JournalError::Full(_)) => self.wait_for_space().await,
                Err(JournalError::Refused(_)) => {
                    let archive = self.archive.clone();
                    let _ = tokio::task::spawn_blocking(move || archive.disk_space().note_refusal(0)).await; // it is tried again
                    self.wait_for_space().await;
                }
                done => return Ok(done?),
            }
        }
    }

    /// Waits until there is room on the disk.
    pub async fn wait_for_space(&self) {
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            let _look = self.looks.lock().await;
            let archive = self.archive.clone();
            let is_there = move || archive.disk_space().admits(0, SpaceReservation::Media);
            if tokio::task::spawn_blocking(is_there).await.unwrap_or(true) {
                return;
            }
        }
    }

    /// Changes the archive, waiting for room if the disk is full. Sites keep their footage and their
    /// connections meanwhile.
    pub(crate) async fn submit<C: Into<VaultChange>>(
        &self,
        change: impl Fn() -> C,
    ) -> Result<(), VaultError> {
        loop {
            match self.archive.submit(change()).await {
                Err(error) if error.is_out_of_space() => self.wait_for_space().await,
                done => return done.map(drop).map_err(VaultError::Archive),
            }
        }
    }
}

/// Checks an offered ledger, and returns when its run began.
pub(crate) fn check_offered(
    ledger: &LedgerId,
    known: Option<&archive::LedgerRecord>,
    state: &proto::LedgerState,
) -> Result<UnixMicros, ArchiveError> {
    if let Some(record) = known.filter(|known| !known.quarantined.is_empty()) {
        return Err(ArchiveError::Quarantined { ledger: ledger.clone(), why: record.quarantined.clone() });
    }
    match UnixMicros(state.opened_us) {
        opened if opened.is_plausible() => Ok(opened),
        opened => Err(ArchiveError::Invalid { ledger: ledger.clone(), source: EntryError::Time(opened.0) }),
    }
}

/// The segments among the entries.
fn placed(ledger: &LedgerId, first: Seq, entries: &[Entry]) -> Vec<SegmentEntry> {
    let placed = |(seq, entry): (u64, &Entry)| {
        Some(SegmentEntry { ledger: ledger.clone(), seq: Seq(seq), segment: entry.segment()?.clone() })
    };
    (first.0..).zip(entries).filter_map(placed).collect()
}

/// The vault as seen by the session of one sender.
pub struct SenderVaultView<'a> {
    vault: &'a Vault,
    by: &'a LedgerSender,
}

impl SiteVaultView for SenderVaultView<'_> {
    fn digest(&self, except: &BTreeSet<LedgerId>) -> LedgerSetDigest {
        self.vault.archive.settled_digest(self.by, except)
    }

    fn settled(&self, except: &BTreeSet<LedgerId>) -> SettledLedgers {
        self.vault.archive.settled(self.by, except)
    }
}

impl VaultView for Vault {
    fn ledger(&self, ledger: &LedgerId) -> (Seq, ChainHead) {
        let known = self.archive.ledger(ledger).map(|record| (record.next(), record.head()));
        known.unwrap_or_else(|| (Seq(0), ChainHead::genesis(ledger)))
    }

    fn held(&self, ledger: &LedgerId) -> RangeSet {
        let record = self.archive.ledger(ledger).unwrap_or_default();
        record.present().difference(&self.archive.awaited_files(ledger, &record))
    }

    fn received(&self, ledger: &LedgerId) -> RangeSet {
        self.archive.ledger(ledger).map(|record| record.received()).unwrap_or_default()
    }

    fn durable(&self, ledger: &LedgerId) -> RangeSet {
        let record = self.archive.ledger(ledger).unwrap_or_default();
        record.acknowledgeable().difference(&self.archive.awaited_files(ledger, &record))
    }

    fn gone(&self, ledger: &LedgerId) -> RangeSet {
        let record = self.archive.ledger(ledger).unwrap_or_default();
        let gone = record.gone().union(&record.elsewhere());
        if record.is_recorded_by_site() {
            return gone;
        }
        // The node that has recorded it gives it up at once, but the site may have restored it.
        gone.difference(&self.archive.lost_in_store(ledger).unwrap_or_default())
    }

    fn segment(&self, ledger: &LedgerId, number: SegmentNumber) -> Option<KnownSegment> {
        // If the index can't be read, nothing is acknowledged.
        let seq = self.archive.seq_of(ledger, number).ok().flatten()?;
        let entry = self.archive.entry(ledger, seq).ok().flatten()?;
        let segment = entry.segment()?;
        let recovered_from = self.name_before_recovery(ledger, segment);
        Some(KnownSegment { seq, parts: part_count(segment), recovered_from })
    }

    fn tail(&self, ledger: &LedgerId, number: SegmentNumber) -> RangeSet {
        self.journal.parts(ledger, number)
    }

    fn tails(&self, ledger: &LedgerId) -> Vec<(SegmentNumber, RangeSet)> {
        self.journal.of_ledger(ledger).into_iter().map(|tail| (tail.segment, tail.parts)).collect()
    }
}

#[cfg(test)]
mod tests {
    use wire::TimeRange;

    use archive::fixtures::{ledger, site};
    use archive::unfinished::NoUnfinishedSegments;
    use timeline::coverage::{SpanKind, Viewpoint};
    use timeline::{TimelineContext, timeline};

    use super::*;
    use crate::fixtures::{agent, enter_segment};

    #[tokio::test]
    async fn the_time_after_an_ended_run_is_no_gap_while_its_entries_are_on_the_way() {
        let dir = tempfile::tempdir().unwrap();
        let vault = Vault::open(dir.path(), 1 << 20).unwrap();
        let now = wire::clock::wall();
        let is_gap = || {
            let (viewpoint, range) =
                (Viewpoint::Vault { late: None }, TimeRange::new(UnixMicros(now.0 - 1), now));
            let context = TimelineContext { viewpoint, now, ..TimelineContext::default() };
            let stream = (&site(), &ledger(1).stream);
            let found = timeline(vault.archive(), &NoUnfinishedSegments, stream, range, context).unwrap();
            matches!(found.spans[0].what, SpanKind::Gap { .. })
        };
        enter_segment(&vault, 0).await;
        let ended = proto::LedgerState { ended: true, next: 3, ..Default::default() };
        vault.claim(&agent(), &ledger(1), &ended).await.unwrap();
        enter_segment(&vault, 1).await;
        assert!(!is_gap());
        vault.end_earlier_ledgers(&agent(), ledger(2).origin, &BTreeSet::new()).await.unwrap();
        assert!(is_gap(), "the site no longer has them");
        vault.claim(&agent(), &ledger(1), &ended).await.unwrap();
        assert!(!is_gap());
        enter_segment(&vault, 2).await;
        assert!(is_gap(), "all have arrived");
    }
}
