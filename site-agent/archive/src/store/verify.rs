//! Verifies a whole archive offline: every hash chain and every file.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::{Path, PathBuf};

use serde::Serialize;
use wire::chain::ChainHead;
use wire::entry::Entry;
use wire::proto::Segment;
use wire::{LedgerId, RangeSet, SegmentNumber, Seq};

use super::disks::{self, DiskNumber};
use super::encryption::head_of;
use super::index::Index;
use super::query::in_ranges;
use super::records::LedgerRecord;
use super::{ArchiveError, Result, index_damage, layout, recover};
use crate::compare::{FileCheckResult, check};

/// The result of a verification.
#[derive(Clone, Debug, Default, Serialize)]
pub struct VerifyReport {
    /// Segments whose footage should be here.
    pub segments: u64,
    /// Those of them that are encrypted. Their checksums find damage, but no forgery.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub encrypted: Option<u64>,
    /// Bytes read.
    pub bytes: u64,
    pub ledgers: u64,
    pub entries: u64,
    /// Entries that have left the index with their footage. They aren't among `entries`.
    pub pruned: u64,
    /// Segments without footage here, because it hasn't arrived or was deleted.
    pub without_bytes: u64,
    /// Segments without footage here that were written by the hub, which has them.
    pub at_hub: u64,
    /// Segments that are only in the hub's object store. `holdfast store verify` checks those.
    pub in_store: u64,
    /// Segments that are already known to be damaged.
    pub damaged: u64,
    /// Segments on missing disks.
    pub away: u64,
    /// All problems.
    pub bad: Vec<String>,
    /// Files without an entry.
    pub orphans: u64,
    /// Files of unfinished segments. The next start recovers them.
    pub open: u64,
    /// Is everything as the index says?
    pub ok: bool,
}

#[derive(Clone, Copy, Debug)]
pub struct VerifyProgress {
    pub done: u64,
    pub total: u64,
}

/// Verifies the archive in `dir`, which must not be open. Only the lock file is written.
pub fn verify(dir: &Path, progress: impl FnMut(VerifyProgress)) -> Result<VerifyReport> {
    verify_with_disks(dir, &[], progress)
}

/// Like [`verify`], with the folders of additional disks. By default, their last known folders are used.
pub fn verify_with_disks(
    dir: &Path,
    disks: &[PathBuf],
    mut progress: impl FnMut(VerifyProgress),
) -> Result<VerifyReport> {
    if !dir.join("index").is_dir() {
        return Err(ArchiveError::Io {
            what: "open archive",
            path: dir.to_owned(),
            source: std::io::Error::new(std::io::ErrorKind::NotFound, "there is no archive here"),
        });
    }
    let _lock = layout::lock(dir)?;
    let index = match Index::open_read_only(dir) {
        Err(error @ ArchiveError::LogDamaged(_)) => {
            let advice = "start the daemon, which enters the files again, and verify afterwards";
            let bad = vec![format!("{error}, so later entries are lost: {advice}")];
            return Ok(VerifyReport { bad, ..VerifyReport::default() });
        }
        opened => opened?,
    };
    let ledgers = index.ledgers()?;
    let total = ledgers.values().map(|record| record.next.saturating_sub(record.pruned().len())).sum();
    let dirs = disks::folders(&index, dir, disks)?;
    let mut verifier =
        Verifier { dirs, index: &index, report: VerifyReport::default(), files: BTreeSet::new(), done: 0 };
    for (ledger, record) in &ledgers {
        verifier.ledger(ledger, record, &mut |done| progress(VerifyProgress { done, total }))?;
    }
    let mut report = verifier.report;
    for dir in verifier.dirs.values() {
        report.orphans += recover::orphan_files(dir, &verifier.files)?.len() as u64;
        report.open += layout::list_files(&dir.join("open"))?.len() as u64;
    }
    if let Ok(why) = std::fs::read_to_string(Index::damage_note(dir)) {
        report.bad.push(format!("the index is damaged, and the daemon's next start rebuilds it: {why}"));
    }
    if report.orphans > 0 && index_damage::is_lost(dir) {
        let orphans = report.orphans;
        report
            .bad
            .push(format!("the index was damaged, and the daemon has yet to enter {orphans} files again"));
    }
    report.ok = report.bad.is_empty();
    Ok(report)
}

/// The state of a segment's footage according to the index.
#[derive(Clone, Copy)]
enum State {
    Complete,
    Damaged,
    Away,
    Absent,
}

struct Verifier<'a> {
    /// The folders of all available disks.
    dirs: BTreeMap<DiskNumber, PathBuf>,
    index: &'a Index,
    report: VerifyReport,
    files: BTreeSet<PathBuf>,
    done: u64,
}

impl Verifier<'_> {
    fn ledger(
        &mut self,
        ledger: &LedgerId,
        record: &LedgerRecord,
        progress: &mut dyn FnMut(u64),
    ) -> Result<()> {
        self.report.ledgers += 1;
        let present = record.local();
        let (damaged, away, index, pruned) = (record.damaged(), record.away(), self.index, record.pruned());
        if let Some(seq) = pruned.intersection(&record.present().union(&damaged)).first() {
            self.bad(format!("{ledger} entry {seq}: it was pruned, but its footage should be here"));
        }
        let mut head = ChainHead::genesis(ledger);
        let mut next = 0;
        index.walk(ledger, 0..record.next, |seq, stored, entry| {
            self.pass_pruned(ledger, &pruned, &mut next, &mut head)?;
            if seq.0 < next {
                self.bad(format!("{ledger} entry {seq}: it is said to be pruned, but is here"));
                return Ok(());
            }
            if seq.0 != next {
                self.bad(format!("{ledger}: entries {next} to {seq} are missing"));
            }
            next = seq.0 + 1;
            head = head.after(entry.bytes());
            if head != stored {
                self.bad(format!("{ledger} entry {seq}: the hash chain is broken"));
                head = stored;
            }
            let state = match (present.contains(seq.0), damaged.contains(seq.0)) {
                (true, _) => State::Complete,
                (_, true) if away.contains(seq.0) => State::Away,
                (_, true) => State::Damaged,
                _ => State::Absent,
            };
            self.entry(ledger, record, (seq, &entry), state)?;
            self.done += 1;
            progress(self.done);
            Ok(())
        })?;
        self.pass_pruned(ledger, &pruned, &mut next, &mut head)?;
        if next != record.next || head != record.head() {
            self.bad(format!(
                "{ledger}: the hash chain ends at {next}, but the ledger's record says {}",
                record.next
            ));
        }
        Ok(())
    }

    /// Goes on with the head that was kept after the pruned entries at `next`, if there are any.
    fn pass_pruned(
        &mut self,
        ledger: &LedgerId,
        pruned: &RangeSet,
        next: &mut u64,
        head: &mut ChainHead,
    ) -> Result<()> {
        while let Some(end) = pruned.end_of(*next) {
            let piece = self
                .index
                .piece(ledger, Seq(*next))?
                .filter(|piece| piece.first == *next && piece.next <= end);
            let Some((until, kept)) = piece.and_then(|piece| Some((piece.next, piece.head()?))) else {
                self.bad(format!("{ledger}: nothing stands for the pruned entries {next} to {end}"));
                *next = end;
                break;
            };
            self.report.pruned += until - *next;
            (*next, *head) = (until, kept);
        }
        Ok(())
    }

    fn entry(
        &mut self,
        ledger: &LedgerId,
        record: &LedgerRecord,
        (seq, entry): (Seq, &Entry),
        state: State,
    ) -> Result<()> {
        self.report.entries += 1;
        let Some(segment) = entry.segment() else { return Ok(()) };
        if in_ranges(&record.in_store.evicted_ranges, seq) {
            self.report.in_store += 1;
            return Ok(());
        }
        let number = SegmentNumber(segment.number);
        let disk = self.index.disk_of(ledger, number)?;
        let Some(dir) = self.dirs.get(&disk) else {
            match state {
                State::Complete => {
                    self.report.segments += 1;
                    self.bad(format!("{ledger} entry {seq}: disk {disk} is missing"));
                }
                State::Absent => self.report.without_bytes += 1,
                State::Damaged | State::Away => self.report.away += 1,
            }
            return Ok(());
        };
        let path = layout::segment_path(dir, &record.site()?, ledger, number);
        match state {
            State::Absent if record.restored => self.report.at_hub += 1,
            State::Absent => self.report.without_bytes += 1,
            State::Damaged | State::Away => {
                self.report.damaged += u64::from(matches!(state, State::Damaged));
                self.report.away += u64::from(matches!(state, State::Away));
                self.files.insert(path);
            }
            State::Complete => self.present(ledger, seq, segment, path),
        }
        Ok(())
    }

    fn present(&mut self, ledger: &LedgerId, seq: Seq, segment: &Segment, path: PathBuf) {
        self.report.segments += 1;
        let found = match head_of(&path) {
            Ok(Some(_)) => {
                *self.report.encrypted.get_or_insert(0) += 1;
                Ok((
                    matches!(check(&path, segment, &mut |_, _| true), FileCheckResult::Intact),
                    segment.bytes,
                ))
            }
            _ => hash_file(&path).map(|(hash, bytes)| (hash.as_bytes().as_slice() == segment.hash, bytes)),
        };
        match found {
            Err(error) => self.bad(format!("{ledger} entry {seq}: can't read {}: {error}", path.display())),
            Ok((matches, bytes)) => {
                self.report.bytes += bytes;
                if !matches || bytes != segment.bytes {
                    self.bad(format!("{ledger} entry {seq}: {} doesn't match its entry", path.display()));
                }
            }
        }
        self.files.insert(path);
    }

    fn bad(&mut self, what: String) {
        self.report.bad.push(what);
    }
}

/// BLAKE3 and length of a file.
fn hash_file(path: &Path) -> std::io::Result<(blake3::Hash, u64)> {
    let mut hasher = blake3::Hasher::new();
    hasher.update_reader(File::open(path)?)?;
    Ok((hasher.finalize(), hasher.count()))
}
