//! An archive: segment files on one or several disks, and their index.
//!
//! | module | content |
//! |---|---|
//! | [`ArchiveReader`], [`Archive`], [`VaultArchive`] | segment files and their index, for a reader, a recorder and a vault |
//! | [`footage_files`], [`decrypt`] | files with pictures or sound, which a site may encrypt; plain copies of them |
//! | [`compare`] | compares a file with its entry |
//! | [`live`], [`unfinished`] | segments that are being recorded |
//! | [`TombstoneDestination`] | the ledgers that record deletions and losses |
//! | [`EventSearch`] | finds typed events through their index |
//! | [`disk_recovery`] | restarts a daemon when a failed disk works again |
//! | [`mount`] | notices a first disk that isn't mounted |
//! | [`settings`] | the configuration of all this |
//!
//! It doesn't know about cameras or networks. The crates above it explain what it has (`timeline`), decide what it deletes
//! (`retention`), and check its files (`scrub`).

pub mod compare;
pub mod decrypt;
pub mod disk_recovery;
mod events;
pub mod footage_files;
pub mod hub_copies;
pub mod live;
pub mod mount;
pub mod previews;
pub mod settings;
pub mod startup;
mod store;
mod tombstones;
pub mod unfinished;
pub mod verify_command;

pub use events::{
    EventExpiry, EventOrder, EventPosition, EventSearch, MarkSearch, NewRecord, join_marks, merge_events,
};
pub use store::{
    AppliedObject, AppliedSpan, AppliedSummary, CacheLimits, InStore, LedgerUpdate, Listed, Pack, PackId,
    PackLoss, PackReader, PackedSegment, StoreTotals, SummaryChange,
};
pub use store::{
    Archive, ArchiveChange, ArchiveError, ArchiveEvent, ArchiveReader, ChangeOutcome, ClockStep,
    CopiedLedger, DamageCounts, Disk, DiskNumber, DiskSpace, Disks, EmergencyDeletion,
    EmergencyDeletionFilter, FileSyncs, FootageAtNode, Inodes, LedgerRecord, LedgerSender, OpenSegment,
    PreviousRunLeftovers, RecoveredFile, RestoredLedger, Result, SegmentEntry, SegmentReader,
    SpaceReservation, StoredEntry, StoredSegment, TOMBSTONE_SPAN_MAX, UNKNOWN_HOST, Usage, VaultArchive,
    VaultChange, WriteOffError, WrittenOffDisk, WrittenPart, disk_space, disks, find_other_site_in,
    fits_tombstone, import, layout, random_origin_id, recover, recover_standby_runs, segment_files,
    transient, verify,
};
pub use store::{
    ChainedEntry, NextEntries, PRUNED_BYTES_MAX, PRUNED_ENTRIES_MAX, PrunedContent, PrunedEntries, PrunedSpan,
};
pub use store::{ClockConfirmation, ClockNotes, Dating, Datings, DoubtedFootage, TrueTime};
// What the crates `timeline` and `retention` need of the index.
pub use store::{
    ExpiredEventTimes, IndexSlice, IndexedCamera, PRUNED_RANGES_MAX, Prunable, better_receipt, extent,
    in_ranges, ledger_ending, refusals, span_of, without_needless_copies,
};
#[doc(hidden)]
pub use store::{fixtures, read_counts};
pub use tombstones::{TombstoneDestination, record_as_lost};
