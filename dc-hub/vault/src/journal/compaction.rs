//! Removes the parts that the journal has forgotten from its files.
//!
//! A file is deleted once nothing in it is needed. At a busy node that takes seconds. But the file that is being written stays until it
//! is full, and one part of a site that never returns keeps a whole file, with the pictures of all other sites.

use std::collections::BTreeMap;
use std::io::{BufWriter, Write};

use archive::{DiskSpace, SpaceReservation};

use super::file::{self, FILE_HEAD_BYTES};
use super::index::{FileContent, MovedPart};
use super::{Checksum, JournalError, NewJournalPart, SegmentJournal, io, writer};

/// A file whose parts go one by one is rewritten after so many steps all the same.
const STEPS_MAX: u32 = 180;

/// Rewrites only files that haven't changed between two steps, so that the parts of segments in progress are rarely copied.
#[derive(Default)]
pub struct JournalCompactor {
    /// By file: the bytes that were needed at the last step, and the number of steps.
    seen: BTreeMap<u64, (u64, u32)>,
}

impl JournalCompactor {
    /// Blocks. If nothing else changes, a forgotten part is off the disk after two steps.
    pub fn step(&mut self, journal: &SegmentJournal) -> Result<(), JournalError> {
        journal.writer.lock().close_file_with_forgotten_parts()?;
        let (before, mut outcome) = (std::mem::take(&mut self.seen), Ok(()));
        let files = journal.inner.index.read().closed_files();
        for (number, FileContent { needed_bytes, .. }) in files {
            let path = file::path(&journal.inner.dir, number);
            // By its length, since damaged and incomplete records have pictures too.
            if !std::fs::metadata(path).is_ok_and(|found| found.len() > FILE_HEAD_BYTES + needed_bytes) {
                continue;
            }
            let (bytes, steps) = before.get(&number).copied().unwrap_or_default();
            self.seen.insert(number, (needed_bytes, steps + 1));
            if bytes == needed_bytes || steps >= STEPS_MAX {
                outcome = outcome.and(rewrite(journal, number, needed_bytes));
            }
        }
        outcome
    }
}

/// After a crash both files may be there. Then the parts of the older count, and the newer is deleted.
fn rewrite(journal: &SegmentJournal, old: u64, bytes: u64) -> Result<(), JournalError> {
    let inner = &journal.inner;
    inner.require_healthy()?;
    if !DiskSpace::new(&inner.dir).admits(bytes, SpaceReservation::Media) {
        return Err(JournalError::Full(inner.dir.clone()));
    }
    let new = inner.take_file_number();
    let moved = copy_needed(journal, old, new).inspect_err(|_| file::delete(&file::path(&inner.dir, new)))?;
    service::failpoint::reached("journal/rewritten");
    let unused = inner.index.write().relocate(old, new, moved);
    journal.delete(unused);
    Ok(())
}

fn copy_needed(journal: &SegmentJournal, old: u64, new: u64) -> Result<Vec<MovedPart>, JournalError> {
    let (inner, path) = (&journal.inner, file::path(&journal.inner.dir, new));
    let failed = |error| io("write journal file", &path, error);
    let (created, marker) =
        writer::create(inner, new).inspect_err(|error| inner.poison_unless_harmless(error))?;
    let (mut output, mut at, mut moved) = (BufWriter::new(&created), FILE_HEAD_BYTES, Vec::new());
    let needed = inner.index.read().parts_in(old);
    for (site, (ledger, segment), part, was) in needed {
        let Some(data) = journal.read_or_forget(&ledger, segment, part, Checksum::Verify)? else { continue };
        let (start, end, key) = (was.start, was.end, was.key);
        let copy = NewJournalPart { site, ledger, segment, part, start, end, key, data };
        let (head, place) = file::encode_head(&copy, marker, at);
        output.write_all(&head).and_then(|()| output.write_all(&copy.data)).map_err(failed)?;
        at = place.offset + u64::from(place.length);
        moved.push(MovedPart { key: (copy.ledger, segment), part, place });
    }
    output.flush().map_err(failed)?;
    created.sync_data().map_err(failed).inspect_err(|error| inner.poison_unless_harmless(error))?;
    Ok(moved)
}
