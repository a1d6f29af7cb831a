//! Types shared by the surveys of segments with and without entries.

use archive::{ArchiveReader, DiskNumber};
use wire::clock::TrustedTime;
use wire::{OriginId, UnixMicros};

use super::plan::{DeletionRules, Segment};

/// The index of the window with the segments that the hub has acknowledged or doesn't need, in a pair of windows.
pub(crate) const ACKED: usize = 0;
/// The index of the window with the segments that the hub still needs, in a pair of windows.
pub(crate) const UNACKED: usize = 1;

/// The oldest few segments that may be deleted of one ledger on one disk. Either all of them count as acknowledged, or none.
#[derive(Default)]
pub(crate) struct Window {
    pub(crate) segments: Vec<Segment>,
    /// Whether more such segments may follow the last one.
    pub(crate) more: bool,
}

/// The inputs of a survey.
pub(crate) struct SurveyContext<'a> {
    pub(crate) archive: &'a ArchiveReader,
    pub(crate) rules: &'a DeletionRules,
    pub(crate) now: Option<TrustedTime>,
    /// Returns whether an origin is that of the current run.
    pub(crate) is_current_run: &'a dyn Fn(OriginId) -> bool,
    /// When the site's current run began, or `None` in a vault.
    pub(crate) run_began: Option<UnixMicros>,
    /// Whether the hub has an object store. The candidates are then the files of stored footage.
    pub(crate) evicts: bool,
    /// The disks that are in use.
    pub(crate) disks: &'a [DiskNumber],
}
