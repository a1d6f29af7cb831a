//! Reads the next segments of each disk, all disks at the same time.

use std::sync::Arc;
use std::time::Duration;

use archive::compare::{FileCheckResult, check};
use archive::{Archive, ArchiveError, Disk, Result, SegmentEntry};
use wire::{LedgerId, SegmentNumber, Seq};

use super::pace::Pace;
use super::status::ScrubStatus;

/// The highest number of segments that a step reads from one disk.
const READ_MAX: usize = 256;
/// The highest number of segments that a step looks up in the index for one disk, including those that are on other disks.
const LOOKED_UP_MAX: usize = 4096;
/// How often to look whether commits are still waiting.
const COMMIT_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// What one disk has to read in a step.
pub(crate) struct DiskStep {
    pub(crate) disk: Arc<Disk>,
    /// The segment after which the disk continues. With `None`, it begins at the first.
    pub(crate) after: Option<(LedgerId, Seq)>,
    pub(crate) pace: Pace,
}

/// What a step has found on one disk.
pub(crate) struct DiskFindings {
    /// The segments that were read, in order, with their results. Only the last can be other than intact.
    pub(crate) read: Vec<(SegmentEntry, FileCheckResult)>,
    pub(crate) ending: Ending,
}

/// Where a step has ended on a disk, and so where the next one continues.
pub(crate) enum Ending {
    /// The disk continues after the last segment that was read.
    AtLastRead,
    /// The step has reached [`LOOKED_UP_MAX`] at this segment, which may be on another disk. Nothing of this disk is unread up to it.
    LookedUp(LedgerId, Seq),
    /// The disk has no further segment in this pass.
    DiskFinished,
}

/// Runs the steps at the same time, and returns their findings in the same order. The first runs on the caller's thread, and each
/// other on a new thread, which inherits the caller's priority.
pub(crate) fn read_disks(
    archive: &Archive,
    status: &ScrubStatus,
    steps: &[DiskStep],
) -> Vec<Result<DiskFindings>> {
    let Some((own, others)) = steps.split_first() else { return Vec::new() };
    std::thread::scope(|scope| {
        let mut started = Vec::new();
        for step in others {
            let thread = std::thread::Builder::new().name("scrub-disk".into());
            started.push(
                thread
                    .spawn_scoped(scope, move || step.read(archive, status))
                    .map_err(ArchiveError::io("start a thread to scrub disk", step.disk.dir())),
            );
        }
        let mut findings = vec![own.read(archive, status)];
        for thread in started {
            findings.push(
                thread.and_then(|thread| {
                    thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
                }),
            );
        }
        findings
    })
}

impl DiskStep {
    /// Checks segments of the disk until one is not intact, or a limit of the step is reached.
    fn read(&self, archive: &Archive, status: &ScrubStatus) -> Result<DiskFindings> {
        let mut read = Vec::new();
        let mut bytes = 0;
        let mut after = self.after.clone();
        for _ in 0..LOOKED_UP_MAX {
            let Some(entry) = archive.next_stored_segment(after.as_ref())? else {
                return Ok(DiskFindings { read, ending: Ending::DiskFinished });
            };
            after = Some((entry.ledger.clone(), entry.seq));
            let number = SegmentNumber(entry.segment.number);
            if archive.disk_number(&entry.ledger, number)? != self.disk.number() {
                continue;
            }
            let path = archive.segment_path(&entry.ledger, number)?;
            let finding = check(&path, &entry.segment, &mut |bytes, spent| {
                status.sleep(self.pace.pause_after_read(bytes, spent))
                    && yield_to_commits(archive, status, self.pace.commit_wait_max(bytes))
            });
            let is_intact = matches!(finding, FileCheckResult::Intact);
            bytes += entry.segment.bytes;
            read.push((entry, finding));
            if !is_intact || bytes >= self.pace.step_bytes() || read.len() >= READ_MAX {
                return Ok(DiskFindings { read, ending: Ending::AtLastRead });
            }
        }
        let ending = after.map_or(Ending::AtLastRead, |(ledger, seq)| Ending::LookedUp(ledger, seq));
        Ok(DiskFindings { read, ending })
    }
}

/// Pauses while commits are waiting, for at most `time_left`. Returns `false` when the thread has to stop.
fn yield_to_commits(archive: &Archive, status: &ScrubStatus, mut time_left: Duration) -> bool {
    while !time_left.is_zero() && archive.pending_change_count() > 0 {
        if !status.sleep(COMMIT_POLL_INTERVAL.min(time_left)) {
            return false;
        }
        time_left = time_left.saturating_sub(COMMIT_POLL_INTERVAL);
    }
    true
}
