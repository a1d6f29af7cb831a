//! The order in which changes of an archive become durable, and when they may be acknowledged.
//!
//! Archives at sites and at the hub follow [`COMMIT_ORDER`] on real disks, the simulator on disks that lose what
//! wasn't synced. An acknowledgement is only correct because of this order.

/// A step in committing a group of changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommitStep {
    /// Each new file is synced, then renamed to its final path.
    PlaceFiles,
    /// The folders that received files are synced. Before that, a power failure can remove the files'
    /// names.
    SyncFolders,
    /// The entries are written to the index, which is synced.
    WriteIndex,
    /// Waiting callers are notified; the hub acknowledges.
    Publish,
}

pub const COMMIT_ORDER: [CommitStep; 4] =
    [CommitStep::PlaceFiles, CommitStep::SyncFolders, CommitStep::WriteIndex, CommitStep::Publish];
