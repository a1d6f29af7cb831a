//! What can go wrong in an archive.

use std::path::{Path, PathBuf};

use wire::entry::EntryError;
use wire::{LedgerId, SegmentNumber, Seq, SiteId};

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
    #[error("{}", crate::footage_files::Locked)]
    NoKey,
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
    TooLong(LedgerId, EntryError),
    #[error(
        "this search would read more than {0} rows of the index; choose a shorter range, fewer cameras or a longer text"
    )]
    SearchTooWide(u64),
    #[error("the archive is closed")]
    Closed,
}

impl ArchiveError {
    pub fn io(what: &'static str, path: &Path) -> impl FnOnce(std::io::Error) -> Self {
        move |source| Self::Io { what, path: path.to_owned(), source }
    }

    /// The ledger that has to be quarantined after this error.
    pub(super) fn quarantines(&self) -> Option<&LedgerId> {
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
        match self {
            Self::Io { source, .. } => means_no_space(source),
            Self::Full(_) => true,
            Self::Index { source, .. } => {
                ["No space left", "quota exceeded"].iter().any(|text| source.as_ref().contains(text))
            }
            _ => false,
        }
    }
}

/// Whether a disk or a quota is out of bytes or inodes.
pub(super) fn means_no_space(error: &std::io::Error) -> bool {
    matches!(error.kind(), std::io::ErrorKind::StorageFull | std::io::ErrorKind::QuotaExceeded)
}

pub type Result<T, E = ArchiveError> = std::result::Result<T, E>;
