//! Requests to the writer.

use std::path::PathBuf;

use tokio::sync::oneshot;
use wire::chain::ChainHead;
use wire::entry::Entry;
use wire::proto::GapCause;
use wire::{LedgerId, RangeSet, SegmentNumber, Seq, SiteId, UnixMicros, proto};

use super::Result;
use super::disk_number::DiskNumber;
use super::disk_space::SpaceReservation;
use super::pruned_piece::{Prunable, PrunedEntries};
use super::records::LedgerSender;
use super::store_messages::{AppliedObject, LedgerUpdate, Listed, SummaryChange};
use crate::events::EventExpiry;

/// A change that every archive takes. It becomes durable completely or not at all.
#[derive(Debug)]
#[allow(clippy::large_enum_variant, reason = "a few a second, and each moved once")]
pub enum ArchiveChange {
    /// Opens a ledger: at a site one of its own, in a vault one that a site has offered.
    Open {
        ledger: LedgerId,
        site: SiteId,
        /// When its run began.
        opened: UnixMicros,
    },
    /// In a vault: opens a ledger for footage that is salvaged from a site's unfinished segments.
    OpenSalvage { ledger: LedgerId, site: SiteId, opened: UnixMicros },
    /// Opens a ledger of a standby that runs on this machine.
    OpenStandby {
        ledger: LedgerId,
        site: SiteId,
        /// When its run began.
        opened: UnixMicros,
    },
    /// No more entries will be written to the ledger.
    End { ledger: LedgerId },
    /// Removes a ledger without entries. A recorder that stops immediately after its start leaves one for
    /// each stream.
    RemoveEmpty { ledger: LedgerId },
    /// Appends an entry to a ledger that is written here. It receives the next seq.
    Append {
        ledger: LedgerId,
        /// By the writer's wall clock.
        at: UnixMicros,
        kind: proto::entry::Kind,
        /// The closed file of a segment, which is moved to its final path.
        file: Option<PathBuf>,
    },
    /// Stores receipts that were [checked](super::Archive::take_receipts), or are from another hub node.
    Receipts {
        ledger: LedgerId,
        receipts: Vec<(Seq, proto::Receipt)>,
        /// At a site: the hub has no others for the entries before this one.
        next: Seq,
    },
    /// Stores what a peer sends in place of entries that it has pruned. It applies from the ledger's next entry on, and changes
    /// nothing about the entries that are here. At a site, a [`Self::Restored`] of the ledger must have been accepted before.
    Pruned { site: SiteId, ledger: LedgerId, pruned: PrunedEntries },
    /// Notes what is gone by now, so that it can be pruned later.
    MarkForPruning { ledger: LedgerId, at: UnixMicros },
    /// Replaces entries by their extents.
    Prune { ledger: LedgerId, prunable: Prunable },
    /// Stores the file of a segment whose entry is known. The file has already been compared with the
    /// entry.
    Bytes {
        ledger: LedgerId,
        seq: Seq,
        /// The file, which is moved to its final path.
        file: PathBuf,
    },
    /// At a site: stores entries of a ledger that isn't continued here, because it was written by the hub,
    /// or by an earlier run whose disk is lost or was in another machine.
    Restored {
        /// It is created if it isn't known.
        ledger: LedgerId,
        /// Describes the ledger, if it isn't known.
        about: RestoredLedger,
        /// The seq of the first entry.
        first: Seq,
        entries: Vec<Entry>,
        /// The entries whose footage the hub has, as far as known.
        acked: RangeSet,
    },
    /// Missing footage won't be fetched, because there are other recordings of the same time, or because it
    /// is too old.
    Unwanted { ledger: LedgerId, seqs: RangeSet },
    /// Deletes footage: this is first recorded in a ledger of the current run and the same stream, then the
    /// files are deleted ([`super::Archive::delete_freed_files`]).
    Free {
        /// The ledger that records it.
        ledger: LedgerId,
        /// By the wall clock.
        at: UnixMicros,
        /// The ledger whose footage is deleted.
        of: LedgerId,
        /// They span at most [`super::TOMBSTONE_SPAN_MAX`]. Entries without footage are ignored.
        seqs: RangeSet,
        cause: GapCause,
    },
    /// Like `Free`, for a segment of which no intact copy was found. Ignored if the segment is present by now.
    GiveUp { ledger: LedgerId, at: UnixMicros, of: LedgerId, seq: Seq, cause: GapCause },
    /// A segment's file is damaged or missing, so another copy is needed.
    Damaged { ledger: LedgerId, seq: Seq },
    /// Replaces entries that are too long to be sent, from `first` on, by short notes.
    ReplaceTooLong {
        ledger: LedgerId,
        /// The first entry that is too long.
        first: Seq,
    },
    /// The disk with this footage is missing. It is requested from the other side.
    Away {
        ledger: LedgerId,
        /// These must be segments.
        seqs: RangeSet,
    },
    /// The disk is back.
    Back {
        ledger: LedgerId,
        /// Segments that are available again.
        whole: RangeSet,
        /// Segments that are missing or damaged.
        not: RangeSet,
    },
    /// Stores the progress of scrubbing.
    Scrubbed {
        /// In the scrubber's own encoding.
        note: Vec<u8>,
    },
    /// The files of freed segments were deleted, durably.
    Deleted {
        files: Vec<(LedgerId, SegmentNumber)>,
        /// Outdated files, of which another disk has a better copy.
        outdated: Vec<(DiskNumber, LedgerId, SegmentNumber)>,
    },
    /// The vault has acknowledged these entries.
    Acked {
        ledger: LedgerId,
        seqs: RangeSet,
        /// If set, they replace the previous acknowledgements.
        all: bool,
    },
    /// Takes typed events out of the index. Their entries stay.
    ExpireEvents(EventExpiry),
    /// Calls this in the writer's thread.
    #[cfg(test)]
    Test(fn()),
}

/// The changes that a [vault's archive](super::VaultArchive) takes.
#[derive(Debug)]
#[allow(clippy::large_enum_variant, reason = "a few a second, and each moved once")]
pub enum VaultChange {
    Common(ArchiveChange),
    /// A standby host forwards a ledger that it has written elsewhere.
    OpenHosted {
        ledger: LedgerId,
        /// The host and the site.
        by: LedgerSender,
        /// When its run began.
        opened: UnixMicros,
    },
    /// Opens a ledger that somebody other than its writer sends, unless it is known.
    OpenCopy {
        ledger: LedgerId,
        about: CopiedLedger,
    },
    /// Replaces what is known about another hub node's copy of a ledger.
    AtOtherNode {
        ledger: LedgerId,
        node: u64,
        present: RangeSet,
        /// What that node has deleted for good. It isn't expected here any more.
        deleted: RangeSet,
    },
    /// Another hub node learned of these entries earlier, which decides between recordings of the same time.
    ReceivedEarlier {
        ledger: LedgerId,
        first: Seq,
        /// One for each entry from `first` on.
        times: Vec<Option<UnixMicros>>,
    },
    /// Stores received entries in their original encoding, and countersigns the new ones.
    Entries {
        site: SiteId,
        ledger: LedgerId,
        /// The seq of the first entry.
        first: Seq,
        entries: Vec<Entry>,
        /// Another hub node's, or [genuine](super::VaultArchive::genuine_receipts). There may be none.
        receipts: Vec<proto::Receipt>,
    },
    /// Brings back those of these entries that are pruned here. Only for a trusted sender: the chain can only be compared where
    /// a head is still known.
    Returned {
        site: SiteId,
        ledger: LedgerId,
        first: Seq,
        head_before: ChainHead,
        entries: Vec<Entry>,
    },
    /// The hub has an object store. What is present so far stays acknowledged.
    BeginStore,
    /// An index object says this about a ledger.
    Stored {
        site: SiteId,
        update: LedgerUpdate,
    },
    /// All of an index object was applied.
    Applied {
        site: SiteId,
        object: AppliedObject,
    },
    /// The store has lost an index object, and another says the same.
    Replaced {
        site: SiteId,
        name: String,
    },
    /// The site's index objects were listed and applied.
    Listed {
        site: SiteId,
        listed: Listed,
    },
    /// The summary of a site in the object store was applied. Removes the rows that it makes needless.
    Summarised {
        site: SiteId,
        change: SummaryChange,
    },
    /// Deletes the files of those entries that are in the object store ([`super::Archive::delete_freed_files`]).
    Evict {
        ledger: LedgerId,
        seqs: RangeSet,
    },
}

impl From<ArchiveChange> for VaultChange {
    fn from(change: ArchiveChange) -> Self {
        Self::Common(change)
    }
}

/// Metadata for restoring a ledger from the hub. A ledger lists a stream's segments and gaps.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestoredLedger {
    pub site: SiteId,
    /// When its run began.
    pub opened: UnixMicros,
    /// Who wrote it.
    pub by: proto::RecalledKind,
}

/// Describes a ledger that somebody other than its writer sends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopiedLedger {
    pub site: SiteId,
    /// When its run began.
    pub opened: UnixMicros,
    pub writer: proto::RecalledKind,
    /// The machine of the standby or the salvage. Ignored for the site's own recorder.
    pub host: String,
}

/// A waiting change, and the channel for its result.
pub(super) struct Job {
    pub(super) change: VaultChange,
    pub(super) reply: oneshot::Sender<Result<ChangeOutcome>>,
}

impl VaultChange {
    /// Whether the hub tells this again to a site that has lost it in a power cut, so that it isn't worth a sync of its own. A
    /// deletion that rests on it is synced, and with it all that came before.
    pub(super) fn is_told_again(&self) -> bool {
        matches!(self, Self::Common(ArchiveChange::Acked { all: false, .. } | ArchiveChange::Receipts { .. }))
    }

    /// The kind of space that it needs.
    pub(super) fn purpose(&self) -> SpaceReservation {
        use ArchiveChange::*;
        match self {
            Self::Common(
                Free { .. } | Acked { .. } | ExpireEvents(_) | Deleted { .. } | Away { .. } | Back { .. },
            )
            | Self::Common(
                Open { .. } | OpenSalvage { .. } | OpenStandby { .. } | RemoveEmpty { .. } | End { .. },
            )
            | Self::Common(GiveUp { .. } | Append { kind: proto::entry::Kind::Tombstone(_), .. })
            | Self::BeginStore
            | Self::Stored { .. }
            | Self::Applied { .. }
            | Self::Summarised { .. }
            | Self::Evict { .. }
            | Self::OpenHosted { .. }
            | Self::OpenCopy { .. }
            | Self::AtOtherNode { .. } => SpaceReservation::Freeing,
            _ => SpaceReservation::Index,
        }
    }
}

/// The result of a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeOutcome {
    /// An entry was appended.
    Appended {
        seq: Seq,
        /// The hash chain's head after it.
        head: ChainHead,
    },
    /// The change is durable.
    Stored,
}
