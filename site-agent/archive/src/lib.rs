//! An archive: segment files on one or several disks, their index, and everything that maintains them.
//!
//! | module | content |
//! |---|---|
//! | [`ArchiveReader`], [`Archive`], [`VaultArchive`] | segment files and their index, for a reader, a recorder and a vault |
//! | [`retention`] | what is deleted, when and why |
//! | [`holds`] | what the hub has asked a site to keep |
//! | [`scrub`] | re-reads everything regularly, and repairs damaged files |
//! | [`footage_files`], [`decrypt`] | files with pictures or sound, which a site may encrypt; plain copies of them |
//! | [`compare`] | compares a file with its entry |
//! | [`live`], [`unfinished`] | segments that are being recorded |
//! | [`coverage`], [`timeline`] | what was recorded when, and why not |
//! | [`EventSearch`] | finds typed events through their index |
//! | [`others`] | reads the archives of other hub nodes together with this one |
//! | [`disk_calls`] | calls to a disk that may hang |
//! | [`disk_recovery`] | restarts a daemon when a failed disk works again |
//! | [`settings`] | the configuration of all this |
//!
//! It doesn't know about cameras or networks.

pub mod compare;
pub mod coverage;
pub mod decrypt;
pub mod disk_calls;
pub mod disk_recovery;
mod events;
pub mod footage_files;
pub mod holds;
pub mod live;
pub mod others;
pub mod previews;
pub mod retention;
pub mod scrub;
pub mod settings;
pub mod startup;
mod store;
pub mod timeline;
pub mod unfinished;
pub mod verify_command;

pub use events::{EventExpiry, EventOrder, EventPosition, EventSearch, MarkSearch, NewRecord};
pub use store::{
    AppliedObject, AppliedSpan, AppliedSummary, CacheLimits, InStore, LedgerUpdate, Listed, Pack, PackId,
    PackLoss, PackReader, PackedSegment, StoreTotals, SummaryChange,
};
pub use store::{
    Archive, ArchiveChange, ArchiveError, ArchiveEvent, ArchiveReader, ChangeOutcome, ClockStep,
    CopiedLedger, DamageCounts, Disk, DiskNumber, DiskSpace, Disks, EmergencyDeletion,
    EmergencyDeletionFilter, FootageAtNode, Inodes, LedgerRecord, LedgerSender, OpenSegment,
    PreviousRunLeftovers, RecoveredFile, RestoredLedger, Result, SegmentEntry, SegmentReader,
    SpaceReservation, StoredEntry, StoredSegment, TOMBSTONE_SPAN_MAX, UNKNOWN_HOST, Usage, VaultArchive,
    VaultChange, WriteOffError, WrittenOffDisk, WrittenPart, disk_space, disks, find_other_site_in, import,
    layout, random_origin_id, recover, recover_standby_runs, segment_files, transient, verify,
};
pub use store::{
    ChainedEntry, NextEntries, PRUNED_BYTES_MAX, PRUNED_ENTRIES_MAX, PrunedContent, PrunedEntries, PrunedSpan,
};
pub use store::{ClockConfirmation, ClockNotes, Dating, Datings, DoubtedFootage, TrueTime};
#[doc(hidden)]
pub use store::{fixtures, read_counts};
