//! Exports a time range as one MP4 with a proof of its origin.
//!
//! First a plan determines which fragments to include, and whether the file has to end early. Then the file is written one
//! fragment at a time, so that memory use is small. Damaged fragments are skipped and listed in the proof.
//!
//! The range is extended to whole fragments, and back to a keyframe where a recording starts. The file ends before a change of
//! the video codec or of the audio parameters, since one file supports only one set.

mod plan;
mod seams;
mod write;

use std::io;

use archive::ArchiveError;
use wire::UnixMicros;

use crate::footage::StreamFootage;
pub use plan::{ExportCutoff, ExportGap, ExportPlan};
pub use write::{Export, ExportSummary};

/// Why an export fails.
#[derive(Debug, thiserror::Error)]
pub enum ExportError {
    /// The archive can't be read.
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    #[error("there is no footage in this range")]
    Nothing,
    /// A fragment's checksum is right, but the fragment differs from the ledger entry.
    #[error("segment {segment} of {ledger}: fragment {fragment} differs from the ledger")]
    Altered { ledger: wire::LedgerId, segment: wire::SegmentNumber, fragment: u32 },
    #[error("can't write the export: {0}")]
    Write(#[from] io::Error),
}

/// Exports a range to a writer, without the latest footage, which isn't in the ledger yet and therefore can't be proven.
pub fn export_range(
    footage: &StreamFootage<'_>,
    range: (UnixMicros, UnixMicros),
    into: &mut impl io::Write,
) -> Result<ExportSummary, ExportError> {
    let plan = ExportPlan::make(footage, range, &footage.timeline(range)?, false)?;
    let mut export = Export::begin(footage.archive, footage.tails, plan);
    for piece in &mut export {
        into.write_all(&piece?)?;
    }
    Ok(export.summary())
}
