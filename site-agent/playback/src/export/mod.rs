//! Exports a time range as one MP4 with a proof of its origin.
//!
//! First a plan determines which fragments to include, and whether the file has to end early. Then the file is written one
//! fragment at a time, so that memory use is small. Damaged fragments are skipped and listed in the proof.
//!
//! The range is extended to whole fragments, and back to a keyframe where a recording starts. The file ends before a change of
//! the video codec or of the audio parameters, since one file supports only one set. What can't be played without
//! footage out of sight is listed as a gap.

mod choice;
mod omissions;
mod plan;
mod receipts;
#[cfg(test)]
mod recorder_tests;
mod seams;
mod selection;
mod true_time;
mod unseen;
mod write;

use std::io;

use archive::ArchiveError;
use wire::TimeRange;

use crate::footage::StreamFootage;
pub use choice::RecorderChoice;
pub(crate) use omissions::omission;
pub use plan::{ExportCutoff, ExportGap, ExportPlan, WITHHELD};
pub use selection::Selection;
pub(crate) use unseen::next_frame;
pub use write::{Export, ExportAuthor, ExportSummary};

/// Why an export fails.
#[derive(Debug, thiserror::Error)]
pub enum ExportError {
    /// The archive can't be read.
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    #[error("there is no footage in this range")]
    Nothing,
    /// The text lists those that there are.
    #[error("{0}")]
    NoSuchRecorder(String),
    /// A fragment's checksum is right, but the fragment differs from the ledger entry.
    #[error("segment {segment} of {ledger}: fragment {fragment} differs from the ledger")]
    Altered { ledger: wire::LedgerId, segment: wire::SegmentNumber, fragment: u32 },
    #[error("can't write the export: {0}")]
    Write(#[from] io::Error),
}

/// Exports a range to a writer, without the latest footage, which isn't in the ledger yet and therefore can't be proven.
pub fn export_range(
    footage: &StreamFootage<'_>,
    range: TimeRange,
    into: &mut impl io::Write,
) -> Result<ExportSummary, ExportError> {
    let plan = ExportPlan::make(footage, range, &footage.timeline(range)?, false)?;
    let mut export = Export::begin(footage.archive, footage.tails, plan);
    for piece in &mut export {
        into.write_all(&piece?)?;
    }
    Ok(export.summary())
}

#[cfg(test)]
mod tests {
    use wire::UnixMicros;

    use std::time::Duration;

    use archive::fixtures::{ledger, open_ledger, record, site};
    use archive::unfinished::NoUnfinishedSegments;
    use archive::{Archive, ArchiveChange};
    use retention::plan::DeletionRules;
    use retention::{OwedLedgers, PruningRules, prune};
    use wire::proto::GapCause;

    use super::*;

    #[test]
    fn an_export_is_the_same_file_after_the_entries_around_its_footage_were_pruned() {
        let dir = tempfile::tempdir().unwrap();
        let (archive, site, own) = (Archive::open(dir.path()).unwrap(), site(), ledger(1));
        open_ledger(&archive, &own);
        (0..6).for_each(|number| _ = record(&archive, &own, number));
        for seqs in [0..2, 3..5] {
            let (ledger, of, at, cause) = (own.clone(), own.clone(), UnixMicros(1), GapCause::Expired);
            archive
                .submit_blocking(ArchiveChange::Free { ledger, at, of, seqs: seqs.into(), cause })
                .unwrap();
        }
        archive.delete_freed_files(usize::MAX).unwrap();
        let export = || {
            let (footage, mut file) =
                (StreamFootage::new(&archive, &NoUnfinishedSegments, &site, &own.stream), Vec::new());
            let summary = export_range(&footage, TimeRange::from_micros(0, 60_000_000), &mut file).unwrap();
            assert!(summary.fragments > 0);
            file
        };
        let before = export();
        let pruning = Some(PruningRules { margin: Duration::ZERO, owed: OwedLedgers::None });
        let rules = DeletionRules { pruning, ..DeletionRules::default() };
        assert_eq!(
            prune(&archive, &rules, wire::clock::TrustedTime::assumed(wire::clock::wall())).unwrap(),
            4
        );
        assert!(export() == before);
    }
}
