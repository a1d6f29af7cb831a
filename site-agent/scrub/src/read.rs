//! Reads the next segments of each disk, all disks at the same time.

use std::sync::Arc;
use std::time::Duration;

use wire::{LedgerId, SegmentNumber, Seq};

use super::pace::Pace;
use super::status::ScrubStatus;
use archive::compare::{FileCheckResult, check};
use archive::{Archive, ArchiveError, Disk, Result, SegmentEntry};

/// Limits of a step: the segments that are read, and those that are looked up, which may be on other disks.
const READ_MAX: usize = 256;
const LOOKED_UP_MAX: usize = 4096;
/// How often to look whether commits are still waiting.
const YIELD: Duration = Duration::from_millis(20);

pub(crate) struct DiskStep {
    pub(crate) disk: Arc<Disk>,
    pub(crate) after: Option<(LedgerId, Seq)>,
    pub(crate) pace: Pace,
}

pub(crate) struct DiskFindings {
    /// In order. Only the last can be other than intact.
    pub(crate) read: Vec<(SegmentEntry, FileCheckResult)>,
    pub(crate) ending: Ending,
}

pub(crate) enum Ending {
    AtLastRead,
    /// Nothing of this disk is unread up to this segment.
    LookedUp(LedgerId, Seq),
    DiskFinished,
}

/// The threads inherit the caller's priority.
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
    fn read(&self, archive: &Archive, status: &ScrubStatus) -> Result<DiskFindings> {
        let (mut read, mut bytes, mut after) = (Vec::new(), 0, self.after.clone());
        for _ in 0..LOOKED_UP_MAX {
            let Some(placed) = archive.next_stored_segment(after.as_ref())? else {
                return Ok(DiskFindings { read, ending: Ending::DiskFinished });
            };
            after = Some((placed.ledger.clone(), placed.seq));
            let number = SegmentNumber(placed.segment.number);
            if archive.disk_number(&placed.ledger, number)? != self.disk.number() {
                continue;
            }
            let path = archive.segment_path(&placed.ledger, number)?;
            let finding = check(&path, &placed.segment, &mut |bytes, spent| {
                status.rest(self.pace.pause_after_read(bytes, spent))
                    && yield_to_commits(archive, status, self.pace.patience(bytes))
            });
            let is_intact = matches!(finding, FileCheckResult::Intact);
            bytes += placed.segment.bytes;
            read.push((placed, finding));
            if !is_intact || bytes >= self.pace.step_bytes() || read.len() >= READ_MAX {
                return Ok(DiskFindings { read, ending: Ending::AtLastRead });
            }
        }
        let ending = after.map_or(Ending::AtLastRead, |(ledger, seq)| Ending::LookedUp(ledger, seq));
        Ok(DiskFindings { read, ending })
    }
}

/// Pauses while commits are waiting. Returns `false` when the thread has to stop.
fn yield_to_commits(archive: &Archive, status: &ScrubStatus, mut patience: Duration) -> bool {
    while !patience.is_zero() && archive.pending_change_count() > 0 {
        if !status.rest(YIELD.min(patience)) {
            return false;
        }
        patience = patience.saturating_sub(YIELD);
    }
    true
}
