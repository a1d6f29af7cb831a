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
mod encryption;
#[cfg(test)]
mod encryption_tests;
mod error;
mod eviction;
#[cfg(test)]
mod exit_tests;
pub mod extent;
mod file_syncs;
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
mod lead_in;
pub mod ledger_ending;
mod long_entries;
mod lookups;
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
pub mod refusals;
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
mod write_ahead;
mod writer;

use std::collections::BTreeMap;
use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, OnceLock};

use parking_lot::{Mutex, RwLock};
use tokio::sync::broadcast;
use wire::chain::ChainHead;
use wire::{LedgerId, OriginId, RangeSet, SegmentNumber, Seq, SiteId, VaultId};

pub use change::{ArchiveChange, ChangeOutcome, CopiedLedger, RestoredLedger, VaultChange};
pub use clock_notes::{ClockConfirmation, ClockNotes};
pub use clock_step::ClockStep;
pub use confirmations::Datings;
pub use damage::{DamageCounts, SegmentEntry};
pub use dating::{Dating, DoubtedFootage, TrueTime};
pub use deletion::{StoredSegment, TOMBSTONE_SPAN_MAX, fits_tombstone};
pub use disk_number::DiskNumber;
pub use disk_space::{DiskSpace, SpaceReservation};
pub use disks::{Disk, Disks, WriteOffError, WrittenOffDisk};
pub use emergency_deletion::{EmergencyDeletion, EmergencyDeletionFilter};
pub use error::{ArchiveError, Result};
pub use file_syncs::FileSyncs;
pub use file_system::Inodes;
pub use index::compaction::IndexSlice;
pub use index::events::IndexedCamera;
pub use lookups::find_other_site_in;
pub use object_store::{CacheLimits, PackReader};
pub use open_segment::{OpenSegment, WrittenPart};
pub use pruned_piece::Prunable;
pub use pruned_piece::{PRUNED_BYTES_MAX, PRUNED_ENTRIES_MAX, PrunedEntries};
pub use pruned_spans::{PrunedContent, PrunedSpan};
pub use pruning::NextEntries;
pub use query::{StoredEntry, in_ranges, span_of};
pub use receipts::ChainedEntry;
pub use receipts::better_receipt;
pub use records::PRUNED_RANGES_MAX;
pub use records::{FootageAtNode, InStore, LedgerRecord, LedgerSender, UNKNOWN_HOST};
pub use recover::{PreviousRunLeftovers, RecoveredFile, recover, recover_standby_runs};
pub use rescue::without_needless_copies;
pub use segment_reader::SegmentReader;
pub use store_messages::{
    AppliedObject, AppliedSpan, AppliedSummary, LedgerUpdate, Listed, Pack, PackId, PackLoss, PackedSegment,
    SummaryChange,
};
pub use typed_events::ExpiredEventTimes;
pub use usage::{StoreTotals, Usage};

use emergency_deletion::{OpenedIndex, open_index_with_room};
use index::Index;

use crate::footage_files::FootageKeys;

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
    receipt_waiters: receipts::Waiters,
    disks: Disks,
    damage: damage::Counts,
    undeletable: Mutex<deletion::Undeletable>,
    /// See [`announced`].
    announced: Mutex<BTreeMap<SiteId, BTreeMap<LedgerId, Seq>>>,
    emergency_deletions: Mutex<Vec<EmergencyDeletion>>,
    store: object_store::Attached,
    signing: signing::Signing,
    keys: Arc<FootageKeys>,
    lock: Mutex<layout::ArchiveLock>,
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
        let _guards: Vec<_> = places.iter().map(|place| service::disk_calls::guard(&place.dir)).collect();
        layout::create_folders(dir)?;
        let lock = layout::lock(dir)?;
        layout::clear_leftovers(dir)?;
        let open = || index_damage::open_index(dir, places);
        let OpenedIndex { index, deleted, was_refused } = open_index_with_room(dir, &lock, may_delete, open)?;
        let (vault, generation) = index.identity()?;
        let ledgers = index.ledgers()?;
        let away = ledgers.values().any(|record| !record.away_ranges.is_empty());
        let disks = Disks::open(&index, dir, places, away)?;
        if was_refused {
            disks.first().disk_space().note_refusal(0);
        }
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
            receipt_waiters: receipts::Waiters::default(),
            disks,
            damage: damage::Counts::default(),
            undeletable: Mutex::default(),
            announced: Mutex::default(),
            emergency_deletions: Mutex::new(deleted),
            store,
            signing: signing::Signing::default(),
            keys: Arc::default(),
            lock: Mutex::new(lock),
        });
        let writer = Arc::new(writer::start(inner.clone())?);
        Ok(Self { writer, reader: ArchiveReader { inner } })
    }

    pub fn read_only(&self) -> ArchiveReader {
        self.reader.clone()
    }

    /// Creates the file for a new segment on one of the disks.
    pub fn create_segment(&self, ledger: &LedgerId, number: SegmentNumber) -> Result<OpenSegment> {
        let encoder = self.encoder(ledger)?;
        Ok(OpenSegment::create_in(&self.inner, ledger, number, 0)?.with_encoder(encoder))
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

    /// [`Archive::submit_blocking`] for a recorder, which must go on while the first disk hangs. The change is then made when
    /// the disk is back, in its order. If that fails, the next start recovers its file.
    pub fn submit_unless_stalled(&self, change: ArchiveChange) -> Result<()> {
        let first = self.inner.disks.first();
        self.writer.submit_unless(change.into(), first, || first.is_stalled())
    }

    /// Puts a change in line for a recorder whose disk is too slow to wait for. Nobody learns whether it is refused there.
    pub fn submit_without_waiting(&self, change: ArchiveChange) -> Result<()> {
        self.writer.submit_unless(change.into(), self.inner.disks.first(), || true)
    }

    /// Submits several changes at once, for threads that aren't async. Each has its own result.
    pub fn submit_all_blocking(&self, changes: Vec<ArchiveChange>) -> Vec<Result<ChangeOutcome>> {
        self.writer.submit_all(changes)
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
