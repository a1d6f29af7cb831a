//! Imports the archive of a replaced machine from its disk: the original entries, acknowledgements,
//! deletions and footage. What the hub has never received becomes normal backlog.
//!
//! Every file is compared with its entry. If the import is interrupted, it can be repeated and continues
//! where it was.

use std::fs;
use std::path::Path;

use serde::Serialize;
use service::disk_calls::DiskFile;
use wire::entry::part_lengths;
use wire::proto::Segment;
use wire::{LedgerId, Seq, SiteId};

use super::change::{ArchiveChange, RestoredLedger};
use super::damage::SegmentEntry;
use super::encryption::head_of;
use super::pruning::NextEntries;
use super::records::LedgerRecord;
use super::{Archive, ArchiveError, Result};
use crate::compare::{FileCheckResult, check};
use crate::footage_files::SegmentEncoder;

/// Entries per change.
const ENTRIES: u64 = 512;
/// Segments examined at a time.
const SEGMENTS: usize = 256;

/// The result of an import.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ImportReport {
    /// Ledgers from which anything was imported.
    pub ledgers: u64,
    /// Imported entries.
    pub entries: u64,
    /// Segments whose footage was imported.
    pub segments: u64,
    pub bytes: u64,
    /// Imported segments that the hub hasn't acknowledged.
    pub unacked: u64,
    /// Files that don't match their entry or can't be read. They are requested from the hub.
    pub bad: Vec<String>,
}

/// Imports everything that `from` contains of this site. Both archives must have been recovered, so that no
/// ledger is still open. `from` isn't changed.
pub fn import_archive(
    archive: &Archive,
    from: &Archive,
    site: &SiteId,
    mut progress: impl FnMut(&ImportReport),
) -> Result<ImportReport> {
    let mut adopted = ImportReport::default();
    if from.has_encrypted() {
        archive.mark_encrypted()?;
    }
    for (ledger, theirs) in from.ledgers() {
        if theirs.site != site.as_str() {
            return Err(ArchiveError::NotYours { ledger, owner: theirs.site()? });
        }
        let before = adopted.clone();
        take_entries(archive, from, (&ledger, &theirs), &mut adopted)?;
        archive.submit_blocking(ArchiveChange::Unwanted { ledger: ledger.clone(), seqs: theirs.gone() })?;
        take_bytes(archive, from, (&ledger, &theirs), &mut adopted, &mut progress)?;
        adopted.ledgers += u64::from(adopted != before);
    }
    Ok(adopted)
}

fn take_entries(
    archive: &Archive,
    from: &Archive,
    (ledger, theirs): (&LedgerId, &LedgerRecord),
    adopted: &mut ImportReport,
) -> Result<()> {
    let about = RestoredLedger::of(theirs)?;
    let mut next = archive.ledger(ledger).map_or(0, |ours| ours.next);
    loop {
        let (entries, pruned) = match from.next_entries(ledger, next..theirs.next.min(next + ENTRIES))? {
            NextEntries::Entries(entries) => (entries, None),
            NextEntries::Pruned(pruned) => (Vec::new(), Some(pruned)),
        };
        let (first, count) = (Seq(next), entries.len() as u64);
        let (about, acked) = (about.clone(), theirs.acked());
        archive.submit_blocking(ArchiveChange::Restored {
            ledger: ledger.clone(),
            about,
            first,
            entries,
            acked,
        })?;
        adopted.entries += count;
        next += count;
        if let Some(pruned) = pruned {
            next = pruned.next.0;
            archive.submit_blocking(ArchiveChange::Pruned {
                site: theirs.site()?,
                ledger: ledger.clone(),
                pruned,
            })?;
        }
        if next == first.0 || next >= theirs.next {
            return Ok(());
        }
    }
}

fn take_bytes(
    archive: &Archive,
    from: &Archive,
    (ledger, theirs): (&LedgerId, &LedgerRecord),
    adopted: &mut ImportReport,
    progress: &mut impl FnMut(&ImportReport),
) -> Result<()> {
    let (present, acked) = (theirs.present(), theirs.acked());
    let pruned = archive.ledger(ledger).map(|ours| ours.pruned()).unwrap_or_default();
    for seqs in pruned.intersection(&present).iter() {
        let why = "the hub has deleted this footage and pruned its entries; it is only on the old disk";
        if !from.stored_segments(ledger, &seqs.clone().into(), 1)?.is_empty() {
            adopted.bad.push(format!("{ledger} entries {} to {}: {why}", seqs.start, seqs.end - 1));
        }
    }
    let mut next = Seq(0);
    loop {
        let step = archive.missing_in(ledger, next, SEGMENTS)?;
        let Some(last) = step.last() else { return Ok(()) };
        next = Seq(last.seq.0 + 1);
        for placed in step.iter().filter(|placed| present.contains(placed.seq.0)) {
            match take_file(archive, from, placed)? {
                Ok(()) => {
                    adopted.segments += 1;
                    adopted.bytes += placed.segment.bytes;
                    adopted.unacked += u64::from(!acked.contains(placed.seq.0));
                }
                Err(why) => adopted.bad.push(format!("{ledger} entry {}: {why}", placed.seq)),
            }
            progress(adopted);
        }
    }
}

/// Imports one segment's file. The inner error only affects this file.
fn take_file(
    archive: &Archive,
    from: &Archive,
    placed: &SegmentEntry,
) -> Result<std::result::Result<(), String>> {
    let SegmentEntry { ledger, seq, segment } = placed;
    let number = wire::SegmentNumber(segment.number);
    let (theirs, file) =
        (from.segment_path(ledger, number)?, archive.incoming_path(ledger, number, segment.bytes)?);
    let encoder = archive.encoder(ledger)?;
    let copied = match encoder.key().is_some() && matches!(head_of(&theirs), Ok(None)) {
        true => copy_encrypted(&theirs, segment, encoder, &file),
        false => link_or_copy(&theirs, &file),
    };
    if let Err(error) = copied {
        let _ = fs::remove_file(&file); // leftovers are deleted at the next start
        return Ok(Err(format!("{}: {error}", theirs.display())));
    }
    if !matches!(check(&file, segment, &mut |_, _| true), FileCheckResult::Intact) {
        let _ = fs::remove_file(&file); // leftovers are deleted at the next start
        return Ok(Err(format!("{} doesn't match its entry", theirs.display())));
    }
    archive.submit_blocking(ArchiveChange::Bytes { ledger: ledger.clone(), seq: *seq, file }).map(|_| Ok(()))
}

fn copy_encrypted(
    from: &Path,
    segment: &Segment,
    mut encoder: SegmentEncoder,
    to: &Path,
) -> std::io::Result<()> {
    let (from, to, mut offset) = (DiskFile::open(from)?, DiskFile::create(to)?, 0);
    for length in part_lengths(segment) {
        to.write_all(&encoder.encode(&from.read_at(offset, length)?.into()))?;
        offset += length;
    }
    Ok(())
}

/// On the same disk a hard link is enough, since files of closed segments are never modified.
pub(super) fn link_or_copy(from: &Path, to: &Path) -> std::io::Result<()> {
    let from = from.to_owned();
    service::disk_calls::while_disk_answers(to, move |to| match fs::hard_link(&from, to) {
        Ok(()) => Ok(()),
        Err(_) => fs::copy(&from, to).map(drop),
    })
}
