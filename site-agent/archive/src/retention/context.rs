//! Types shared by the surveys of segments with and without entries.

use wire::clock::TrustedTime;
use wire::{OriginId, UnixMicros};

use super::plan::{DeletionRules, Segment};
use crate::store::{ArchiveReader, DiskNumber};

/// The oldest segments of one kind.
#[derive(Default)]
pub(super) struct Window {
    pub(super) segments: Vec<Segment>,
    /// There may be more after these.
    pub(super) more: bool,
}

/// The inputs of a survey.
pub(super) struct SurveyContext<'a> {
    pub(super) archive: &'a ArchiveReader,
    pub(super) rules: &'a DeletionRules,
    pub(super) now: Option<TrustedTime>,
    /// Is this run still active?
    pub(super) current: &'a dyn Fn(OriginId) -> bool,
    /// When the site's current run began. `None` in a vault.
    pub(super) run_began: Option<UnixMicros>,
    /// The hub has an object store: the candidates are the files of stored footage.
    pub(super) evicts: bool,
    /// Disks that are in use.
    pub(super) disks: &'a [DiskNumber],
}
