//! The archive: segment files on disk, and an index in RocksDB.
//!
//! Sites store what they record in an archive, and the hub stores what its sites send in another one, with
//! the same code. The index is authoritative for *what* was recorded; the files contain the footage.
//!
//! Guarantees (see `docs/design/archive.md`):
//!  1. a file is synced before it is renamed to its final path;
//!  2. the rename is synced (in its folder) before the index refers to the file;
//!  3. the index stores the entry, its `seq` and the chain's head in a single synced batch, so an entry
//!     exists with all of them or not at all;
//!  4. nobody is notified of an entry before that batch is synced.
//!
//! After a failed sync, the state of the disk is unknown. The archive is then *poisoned*: it rejects all
//! further changes and reports this. It doesn't know about networks or cameras.

mod announced;
mod backfill;
mod ballast;
mod change;
mod change_group;
mod change_tracker;
mod clock_notes;
mod clock_step;
mod confirmations;
mod copies;
mod damage;
mod dating;
mod deletion;
mod disk_contents;
mod disk_number;
pub mod disk_space;
pub mod disks;
mod emergency_deletion;
mod eviction;
pub(crate) mod extent;
mod file_system;
#[doc(hidden)]
pub mod fixtures;
mod full_disk;
#[cfg(test)]
mod hostile_tests;
pub mod import;
mod index;
mod index_damage;
#[cfg(test)]
mod index_damage_tests;
pub mod layout;
pub(crate) mod ledger_ending;
mod long_entries;
mod moved_segments;
mod object_store;
mod open_segment;
mod oversized_entries;
mod place_files;
mod pruned_piece;
mod pruned_spans;
mod pruning;
mod query;
#[doc(hidden)]
pub mod read_counts;
mod rebuild;
mod receipts;
mod records;
mod recover;
#[cfg(test)]
mod released_tests;
mod rescue;
mod restored;
pub mod segment_files;
mod segment_reader;
mod settled;
#[cfg(test)]
mod signature_tests;
mod signing;
mod site_ledgers;
mod staging;
mod store_messages;
#[cfg(test)]
pub(crate) mod tests;
pub mod transient;
mod typed_events;
mod usage;
pub mod verify;
mod writer;

use std::collections::BTreeMap;
use std::fs::File;
use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, OnceLock};

use parking_lot::{Mutex, RwLock};
use tokio::sync::broadcast;
use wire::chain::ChainHead;
use wire::entry::{Entry, EntryError};
use wire::{LedgerId, OriginId, RangeSet, SegmentNumber, Seq, SiteId, StreamId, VaultId};

pub use change::{ArchiveChange, ChangeOutcome, CopiedLedger, RestoredLedger, VaultChange};
pub use clock_notes::{ClockConfirmation, ClockNotes};
pub use clock_step::ClockStep;
pub use confirmations::Datings;
pub use damage::{DamageCounts, SegmentEntry};
pub use dating::{Dating, DoubtedFootage, TrueTime};
pub use deletion::{StoredSegment, TOMBSTONE_SPAN_MAX};
pub use disk_number::DiskNumber;
pub use disk_space::{DiskSpace, SpaceReservation};
pub use disks::{Disk, Disks, WriteOffError, WrittenOffDisk};
pub use emergency_deletion::{EmergencyDeletion, EmergencyDeletionFilter};
pub use file_system::Inodes;
pub(crate) use index::compaction::IndexSlice;
pub(crate) use index::events::IndexedCamera;
pub use object_store::{CacheLimits, PackReader};
pub use open_segment::{OpenSegment, WrittenPart};
pub(crate) use pruned_piece::Prunable;
pub use pruned_piece::{PRUNED_BYTES_MAX, PRUNED_ENTRIES_MAX, PrunedEntries};
pub use pruned_spans::{PrunedContent, PrunedSpan};
pub use pruning::NextEntries;
pub use query::StoredEntry;
pub(crate) use query::{in_ranges, span_of};
pub use receipts::ChainedEntry;
pub(crate) use receipts::better_receipt;
pub(crate) use records::PRUNED_RANGES_MAX;
pub use records::{FootageAtNode, InStore, LedgerRecord, LedgerSender, UNKNOWN_HOST};
pub use recover::{PreviousRunLeftovers, RecoveredFile, recover, recover_standby_runs};
pub(crate) use rescue::without_needless_copies;
pub use segment_reader::SegmentReader;
pub use store_messages::{
    AppliedObject, AppliedSpan, AppliedSummary, LedgerUpdate, Listed, Pack, PackId, PackLoss, PackedSegment,
    SummaryChange,
};
pub(crate) use typed_events::ExpiredEventTimes;
pub use usage::{StoreTotals, Usage};

use index::Index;

#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    #[error("can't {what} {path}: {source}")]
    Io {
        /// What was attempted, for example "open segment".
        what: &'static str,
        path: PathBuf,
        source: std::io::Error,
    },
    #[error("the index in {dir} has failed: {source}")]
    Index { dir: PathBuf, source: rocksdb::Error },
    #[error("the index's log {0}")]
    LogDamaged(service::startup::database_log::LogDamage),
    /// The index contains an invalid record.
    #[error("the index record of {0} is damaged: {1}")]
    Damaged(String, String),
    #[error("archive {0} is in use by another process; stop that process first")]
    Locked(PathBuf),
    /// A sync has failed earlier, so no more changes are accepted.
    #[error(
        "the archive doesn't accept changes since a write has failed: {0}; restart the daemon to recover"
    )]
    Poisoned(String),
    /// In the archive of another hub node, or in a store that can't be read now. For example "on hub-1, which is down".
    #[error("this footage is {0}")]
    Elsewhere(String),
    #[error("unknown ledger {0}")]
    UnknownLedger(LedgerId),
    #[error("ledger {ledger} belongs to site {owner}")]
    NotYours { ledger: LedgerId, owner: SiteId },
    /// Another host forwards this ledger.
    #[error("ledger {0} belongs to another sender")]
    NotTheirs(LedgerId),
    /// The vault itself writes this ledger.
    #[error("ledger {0} is written by this vault itself, so no site can add to it")]
    WrittenHere(LedgerId),
    /// There is a gap between the known entries and these.
    #[error("ledger {ledger}: entries begin at {first}, but {next} was expected")]
    OutOfOrder {
        ledger: LedgerId,
        /// The seq of the first entry sent.
        first: Seq,
        /// The expected seq.
        next: Seq,
    },
    /// A known entry with different contents.
    #[error("ledger {ledger}: entry {seq} already exists with different contents")]
    Conflict { ledger: LedgerId, seq: Seq },
    /// Two entries have the same segment number, so their files would have the same name.
    #[error("ledger {ledger}: segment number {number} is used twice")]
    NumberReused { ledger: LedgerId, number: SegmentNumber },
    /// An entry that a correct writer would never create.
    #[error("ledger {ledger}: {source}")]
    Invalid { ledger: LedgerId, source: EntryError },
    /// No more entries of this ledger are accepted.
    #[error("ledger {ledger} is quarantined: {why}")]
    Quarantined { ledger: LedgerId, why: String },
    /// A bug in this program. The change was rejected completely.
    #[error("internal error: {0}")]
    Panicked(String),
    /// There is too little space even for the index.
    #[error(
        "the disk of archive {0} is full or out of inodes; free some space, and the archive continues by itself"
    )]
    Full(PathBuf),
    /// The footage arrived again before the previous file was deleted.
    #[error("ledger {0}: the previous file of entry {1} is still being deleted")]
    BeingFreed(LedgerId, Seq),
    #[error("ledger {0} has ended")]
    Ended(LedgerId),
    /// The entry exceeds the maximum length.
    #[error("ledger {0}: {1}")]
    TooLong(LedgerId, wire::entry::EntryError),
    #[error(
        "this search would read more than {0} rows of the index; choose a shorter range, fewer cameras or a longer text"
    )]
    SearchTooWide(u64),
    #[error("the archive is closed")]
    Closed,
}

impl ArchiveError {
    pub(crate) fn io(what: &'static str, path: &Path) -> impl FnOnce(std::io::Error) -> Self {
        move |source| Self::Io { what, path: path.to_owned(), source }
    }

    /// The ledger that has to be quarantined after this error.
    fn quarantines(&self) -> Option<&LedgerId> {
        match self {
            Self::NumberReused { ledger, .. } | Self::Invalid { ledger, .. } => Some(ledger),
            _ => None,
        }
    }

    /// Does the error only affect one ledger, so that the sender can continue with others?
    pub fn affects_single_ledger(&self) -> bool {
        matches!(
            self,
            Self::Conflict { .. }
                | Self::NumberReused { .. }
                | Self::Invalid { .. }
                | Self::Quarantined { .. }
                | Self::Panicked(_)
        )
    }

    /// Is the cause a lack of space?
    pub fn is_out_of_space(&self) -> bool {
        use std::io::ErrorKind;
        match self {
            Self::Io { source, .. } => {
                matches!(source.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded)
            }
            Self::Full(_) => true,
            Self::Index { source, .. } => source.as_ref().contains("No space left"),
            _ => false,
        }
    }
}

pub type Result<T, E = ArchiveError> = std::result::Result<T, E>;

/// Notifications about durable changes.
#[derive(Clone, Debug)]
pub enum ArchiveEvent {
    /// A ledger was opened by its writer.
    Opened(LedgerId),
    /// An entry was appended to a ledger that is written here.
    Appended {
        ledger: LedgerId,
        seq: Seq,
        /// The hash chain's head after it.
        head: ChainHead,
        /// For segments: the number, and the number of parts.
        segment: Option<(SegmentNumber, u32)>,
    },
    /// A standby host or another hub node has forwarded entries.
    Forwarded(LedgerId),
    /// A segment is damaged, and another copy is needed.
    Damaged { ledger: LedgerId, seq: Seq, segment: SegmentNumber },
    /// A disk with footage has failed or is back, which affects many ledgers.
    DiskChanged { back: bool },
    /// Footage was deleted.
    Freed { ledger: LedgerId, seqs: RangeSet },
    /// These entries are in the object store now, with their footage.
    Stored { ledger: LedgerId, seqs: RangeSet },
}

/// Finds recordings of another site in `dir`, like [`ArchiveReader::find_other_site`], without writing anything.
/// `None` if there is no readable index.
pub fn find_other_site_in(dir: &Path, site: &SiteId) -> Option<SiteId> {
    let is_there = dir.join("index/CURRENT").is_file();
    let ledgers = is_there.then(|| Index::open_read_only(dir)?.ledgers())?.ok()?;
    other_site(ledgers.values(), site)
}

fn other_site<'a>(mut ledgers: impl Iterator<Item = &'a LedgerRecord>, site: &SiteId) -> Option<SiteId> {
    ledgers.find_map(|record| {
        record.site().ok().filter(|owner| owner != site && !record.is_from_local_standby())
    })
}

/// Reads an open archive, and can't change it. Clones of all three handles refer to the same archive.
///
/// ```compile_fail,E0599
/// fn play(archive: &archive::ArchiveReader) { archive.delete_freed_files(1); }
/// ```
#[derive(Clone)]
pub struct ArchiveReader {
    inner: Arc<Inner>,
}

/// Also records, restores and deletes. The writer's thread ends with the last of these handles.
///
/// ```compile_fail,E0308
/// fn record(archive: &archive::Archive) { archive.submit_blocking(archive::VaultChange::BeginStore); }
/// ```
#[derive(Clone)]
pub struct Archive {
    // Dropped in this order: the writer has to stop before the data that it uses is dropped, and the lock
    // with it.
    writer: Arc<writer::Writer>,
    reader: ArchiveReader,
}

/// Also takes what other machines send to a hub, and keeps the object store's index. No other handle can be made into this one.
#[derive(Clone)]
pub struct VaultArchive(Archive);

impl Deref for Archive {
    type Target = ArchiveReader;

    fn deref(&self) -> &ArchiveReader {
        &self.reader
    }
}

impl Deref for VaultArchive {
    type Target = Archive;

    fn deref(&self) -> &Archive {
        &self.0
    }
}

impl VaultArchive {
    pub fn open(dir: &Path) -> Result<Self> {
        Self::open_with(dir, &[])
    }

    pub fn open_with(dir: &Path, places: &[disks::DiskConfig]) -> Result<Self> {
        Archive::open_with(dir, places).map(Self)
    }

    /// The handle for what records at a hub node.
    pub fn for_recorder(&self) -> Archive {
        self.0.clone()
    }

    pub async fn submit(&self, change: impl Into<VaultChange>) -> Result<ChangeOutcome> {
        self.writer.submit(change.into()).await
    }

    pub fn submit_blocking(&self, change: impl Into<VaultChange>) -> Result<ChangeOutcome> {
        self.writer.submit_all([change]).remove(0)
    }

    pub fn submit_all_blocking(&self, changes: Vec<impl Into<VaultChange>>) -> Vec<Result<ChangeOutcome>> {
        self.writer.submit_all(changes)
    }
}

/// Shared by readers and the writer.
pub(crate) struct Inner {
    dir: PathBuf,
    index: Index,
    vault: VaultId,
    generation: u64,
    ledgers: RwLock<BTreeMap<LedgerId, LedgerRecord>>,
    ledgers_by_site: Mutex<site_ledgers::LedgersBySite>,
    changes: Mutex<change_tracker::ChangeTracker>,
    sites: Mutex<settled::SettledBySender>,
    usages: Mutex<usage::Usages>,
    poison: OnceLock<String>,
    index_condition: index_damage::IndexCondition,
    /// The changes that the writer has taken in and not committed yet.
    lined_up: AtomicU64,
    events: broadcast::Sender<ArchiveEvent>,
    typed_events: typed_events::Announcer,
    disks: Disks,
    damage: damage::Counts,
    undeletable: Mutex<deletion::Undeletable>,
    /// See [`announced`].
    announced: Mutex<BTreeMap<SiteId, BTreeMap<LedgerId, Seq>>>,
    emergency_deletions: Mutex<Vec<EmergencyDeletion>>,
    store: object_store::Attached,
    signing: signing::Signing,
    _lock: File,
}

impl Archive {
    /// Opens the archive in `dir`, or creates it, and starts its writer thread.
    pub fn open(dir: &Path) -> Result<Self> {
        Self::open_with(dir, &[])
    }

    /// Like [`Archive::open`], with additional disks.
    pub fn open_with(dir: &Path, places: &[disks::DiskConfig]) -> Result<Self> {
        Self::open_with_emergency_deletion(dir, places, &|_, _| false)
    }

    /// Like [`Archive::open_with`]. If the disk is too full, the oldest segments that `may_delete` accepts are
    /// deleted first.
    pub fn open_with_emergency_deletion(
        dir: &Path,
        places: &[disks::DiskConfig],
        may_delete: &EmergencyDeletionFilter<'_>,
    ) -> Result<Self> {
        let _guards: Vec<_> = places.iter().map(|place| crate::disk_calls::guard(&place.dir)).collect();
        layout::create_folders(dir)?;
        let lock = layout::lock(dir)?;
        layout::clear_leftovers(dir)?;
        let emergency_deletions = Mutex::new(emergency_deletion::make_room(dir, may_delete)?);
        let index = index_damage::open_index(dir, places)?;
        let (vault, generation) = index.identity()?;
        let ledgers = index.ledgers()?;
        let away = ledgers.values().any(|record| !record.away_ranges.is_empty());
        let disks = Disks::open(&index, dir, places, away)?;
        let sites = Mutex::new(ledgers.iter().collect());
        let mut changes = change_tracker::ChangeTracker::default();
        ledgers.keys().for_each(|ledger| changes.note(ledger));
        let mut by_site = site_ledgers::LedgersBySite::default();
        ledgers.iter().for_each(|(ledger, record)| by_site.insert(ledger, record));
        let usages = Mutex::new(ledgers.values().collect());
        let (events, _) = broadcast::channel(4096);
        let store = object_store::Attached::new(index.has_store()?);
        let inner = Arc::new(Inner {
            dir: dir.to_owned(),
            index,
            vault,
            generation,
            ledgers: RwLock::new(ledgers),
            ledgers_by_site: Mutex::new(by_site),
            changes: Mutex::new(changes),
            sites,
            usages,
            poison: OnceLock::new(),
            index_condition: index_damage::IndexCondition::read(dir),
            lined_up: AtomicU64::new(0),
            events,
            typed_events: typed_events::Announcer::default(),
            disks,
            damage: damage::Counts::default(),
            undeletable: Mutex::default(),
            announced: Mutex::default(),
            emergency_deletions,
            store,
            signing: signing::Signing::default(),
            _lock: lock,
        });
        let writer = Arc::new(writer::start(inner.clone())?);
        Ok(Self { writer, reader: ArchiveReader { inner } })
    }

    pub fn read_only(&self) -> ArchiveReader {
        self.reader.clone()
    }

    /// Creates the file for a new segment on one of the disks.
    pub fn create_segment(&self, ledger: &LedgerId, number: SegmentNumber) -> Result<OpenSegment> {
        OpenSegment::create_in(&self.inner, ledger, number, 0)
    }

    /// The path for assembling a segment of this size. Fails if no disk has enough space.
    pub fn incoming_path(&self, ledger: &LedgerId, number: SegmentNumber, bytes: u64) -> Result<PathBuf> {
        let disk = self.inner.disks.choose(ledger, number, bytes)?;
        Ok(layout::incoming_path(disk.dir(), ledger, number))
    }

    /// Makes a change durable. Changes submitted at the same time are synced together.
    pub async fn submit(&self, change: ArchiveChange) -> Result<ChangeOutcome> {
        self.writer.submit(change.into()).await
    }

    /// [`Archive::submit`] for threads that aren't async.
    pub fn submit_blocking(&self, change: ArchiveChange) -> Result<ChangeOutcome> {
        self.writer.submit_all([change]).remove(0)
    }

    /// Submits several changes at once, for threads that aren't async. Each has its own result.
    pub fn submit_all_blocking(&self, changes: Vec<ArchiveChange>) -> Vec<Result<ChangeOutcome>> {
        self.writer.submit_all(changes)
    }
}

impl ArchiveReader {
    pub fn dir(&self) -> &Path {
        &self.inner.dir
    }

    /// The space on the disk with the index.
    pub fn disk_space(&self) -> &DiskSpace {
        self.inner.disks.first().disk_space()
    }

    pub fn disks(&self) -> &Disks {
        &self.inner.disks
    }

    /// The number of the disk with a segment's file.
    pub(crate) fn disk_number(&self, ledger: &LedgerId, number: SegmentNumber) -> Result<DiskNumber> {
        self.inner.index.disk_of(ledger, number)
    }

    /// The disk with a segment's file.
    pub(crate) fn disk_of(&self, ledger: &LedgerId, number: SegmentNumber) -> Result<Arc<Disk>> {
        let disk = self.inner.index.disk_of(ledger, number)?;
        let unknown =
            || ArchiveError::Damaged(format!("{ledger} segment {number}"), format!("no disk {disk}"));
        self.inner.disks.get(disk).ok_or_else(unknown)
    }

    /// The vault's id and generation, which acknowledgements contain.
    pub fn identity(&self) -> (VaultId, u64) {
        (self.inner.vault, self.inner.generation)
    }

    /// Subscribes to notifications.
    pub fn events(&self) -> broadcast::Receiver<ArchiveEvent> {
        self.inner.events.subscribe()
    }

    /// Why no more changes are accepted, if so.
    pub fn poisoned(&self) -> Option<&str> {
        self.inner.poison.get().map(String::as_str)
    }

    /// All ledgers, ordered by id.
    pub fn ledgers(&self) -> Vec<(LedgerId, LedgerRecord)> {
        let ledgers = self.inner.ledgers.read();
        read_counts::records_copied(ledgers.len());
        ledgers.iter().map(|(id, record)| (id.clone(), record.clone())).collect()
    }

    /// Maps the ledgers, ordered by id. Only the results are copied.
    pub fn map_ledgers<T>(&self, take: impl Fn(&LedgerId, &LedgerRecord) -> Option<T>) -> Vec<T> {
        let taken: Vec<T> =
            self.inner.ledgers.read().iter().filter_map(|(id, record)| take(id, record)).collect();
        read_counts::records_copied(taken.len());
        taken
    }

    pub(crate) fn any_ledger(&self, wanted: impl Fn(&LedgerRecord) -> bool) -> bool {
        self.inner.ledgers.read().values().any(wanted)
    }

    pub fn ledger(&self, ledger: &LedgerId) -> Option<LedgerRecord> {
        self.inner.ledgers.read().get(ledger).cloned()
    }

    /// All sites and streams with recordings.
    pub fn streams(&self) -> Vec<(SiteId, StreamId)> {
        let streams: std::collections::BTreeSet<_> = self
            .inner
            .ledgers
            .read()
            .iter()
            .filter_map(|(id, record)| Some((record.site().ok()?, id.stream.clone())))
            .collect();
        streams.into_iter().collect()
    }

    /// Another site with recordings here, except those that this machine made as its standby.
    pub fn find_other_site(&self, site: &SiteId) -> Option<SiteId> {
        other_site(self.inner.ledgers.read().values(), site)
    }

    /// The hash chain's head before entry `next`: `genesis` for 0, `None` after the last entry and inside most of a
    /// pruned range.
    pub fn head_before(&self, ledger: &LedgerId, next: Seq) -> Result<Option<ChainHead>> {
        self.inner.index.head_before(ledger, next)
    }

    pub fn entry(&self, ledger: &LedgerId, seq: Seq) -> Result<Option<Entry>> {
        Ok(self.inner.index.entry(ledger, seq)?.map(|(_, entry)| entry))
    }

    /// The entries in `seqs`, up to the first that doesn't exist or was pruned. See [`ArchiveReader::next_entries`].
    pub fn entries(&self, ledger: &LedgerId, seqs: std::ops::Range<u64>) -> Result<Vec<Entry>> {
        self.inner.index.entries(ledger, seqs)
    }

    /// The entry of a segment.
    pub fn seq_of(&self, ledger: &LedgerId, number: SegmentNumber) -> Result<Option<Seq>> {
        self.inner.index.seq_of(ledger, number)
    }

    /// Is the footage of this entry here?
    pub fn holds(&self, ledger: &LedgerId, seq: Seq) -> bool {
        self.inner.ledgers.read().get(ledger).is_some_and(|record| record.held().contains(seq.0))
    }

    /// Is it on this machine's disks, and not only in the object store?
    pub fn has_file(&self, ledger: &LedgerId, seq: Seq) -> bool {
        self.inner.ledgers.read().get(ledger).is_some_and(|record| {
            in_ranges(&record.held_ranges, seq) && !in_ranges(&record.in_store.evicted_ranges, seq)
        })
    }

    /// Entries about a stream that overlap with `from..to`, ordered by start.
    pub fn query(
        &self,
        site: &SiteId,
        stream: &StreamId,
        from: wire::UnixMicros,
        to: wire::UnixMicros,
    ) -> Result<Vec<StoredEntry>> {
        query::query(&self.inner, site, stream, from, to)
    }

    /// The path of a segment's file.
    pub fn segment_path(&self, ledger: &LedgerId, number: SegmentNumber) -> Result<PathBuf> {
        let record = self.ledger(ledger).ok_or_else(|| ArchiveError::UnknownLedger(ledger.clone()))?;
        Ok(layout::segment_path(self.disk_of(ledger, number)?.dir(), &record.site()?, ledger, number))
    }

    /// Ledgers whose run hasn't ended.
    pub fn open_ledgers(&self) -> Vec<LedgerId> {
        self.inner
            .ledgers
            .read()
            .iter()
            .filter(|(_, record)| !record.ended)
            .map(|(id, _)| id.clone())
            .collect()
    }

    /// The entries that the vault has acknowledged.
    pub fn acked(&self, ledger: &LedgerId) -> RangeSet {
        self.ledger(ledger).map(|record| record.acked()).unwrap_or_default()
    }
}

impl Inner {
    /// Rejects all further changes.
    pub(crate) fn poison(&self, why: &str) {
        if self.poison.set(why.to_owned()).is_ok() {
            tracing::error!(archive = %self.dir.display(), why, "a write has failed: the archive doesn't accept changes any more; restart the daemon to recover");
        }
    }
}

/// A random id for a new run.
pub fn random_origin_id() -> OriginId {
    OriginId(wire::clock::random_id())
}
