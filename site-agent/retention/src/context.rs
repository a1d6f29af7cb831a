//! Types shared by the surveys of segments with and without entries.

use wire::clock::TrustedTime;
use wire::{OriginId, UnixMicros};

use super::plan::{DeletionRules, Segment};
use archive::{ArchiveReader, DiskNumber};

/// The oldest segments of one kind.
#[derive(Default)]
pub(crate) struct Window {
    pub(crate) segments: Vec<Segment>,
    /// There may be more after these.
    pub(crate) more: bool,
}

/// The inputs of a survey.
pub(crate) struct SurveyContext<'a> {
    pub(crate) archive: &'a ArchiveReader,
    pub(crate) rules: &'a DeletionRules,
    pub(crate) now: Option<TrustedTime>,
    /// Is this run still active?
    pub(crate) current: &'a dyn Fn(OriginId) -> bool,
    /// When the site's current run began. `None` in a vault.
    pub(crate) run_began: Option<UnixMicros>,
    /// The hub has an object store: the candidates are the files of stored footage.
    pub(crate) evicts: bool,
    /// Disks that are in use.
    pub(crate) disks: &'a [DiskNumber],
}
