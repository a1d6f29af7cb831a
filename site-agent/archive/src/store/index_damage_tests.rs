//! Flipped bits and unfinished writes in the files of a real index.

use std::fs;
use std::path::{Path, PathBuf};

use api::status::IndexRepair;
use service::startup::database_log::{Flaw, FlawKind, first_flaw};
use wire::entry::Entry;
use wire::proto::{GapCause, RecalledKind};
use wire::{RangeSet, SegmentNumber, Seq, UnixMicros};

use super::disks::DiskConfig;
use super::fixtures::{append, check, gap, ledger, open_ledger, record, segment, site};
use super::{Archive, ArchiveChange, RestoredLedger, layout, recover};

fn index_file(dir: &Path, part_of_name: &str) -> PathBuf {
    let files = layout::list_files(&dir.join("index")).unwrap();
    files
        .into_iter()
        .rfind(|file| file.file_name().unwrap().to_string_lossy().contains(part_of_name))
        .unwrap()
}

/// Where the next write begins.
fn log_length(dir: &Path) -> usize {
    fs::metadata(index_file(dir, ".log")).unwrap().len() as usize
}

fn flip(file: &Path, at: usize, bit: u8) {
    let mut bytes = fs::read(file).unwrap();
    bytes[at] ^= 1 << bit;
    fs::write(file, bytes).unwrap();
}

/// A run of five segments. Returns their entries, and where the log's record of the third begins.
fn recorded(dir: &Path) -> (Vec<Entry>, usize) {
    let archive = Archive::open(dir).unwrap();
    open_ledger(&archive, &ledger(1));
    [0, 1].into_iter().for_each(|number| _ = record(&archive, &ledger(1), number));
    let third = log_length(dir);
    [2, 3, 4].into_iter().for_each(|number| _ = record(&archive, &ledger(1), number));
    (archive.entries(&ledger(1), 0..5).unwrap(), third)
}

#[test]
fn every_flipped_bit_in_a_log_is_found_and_no_unfinished_write_is_taken_for_one() {
    let dir = tempfile::tempdir().unwrap();
    let archive = Archive::open(dir.path()).unwrap();
    open_ledger(&archive, &ledger(1));
    record(&archive, &ledger(1), 0);
    let last = log_length(dir.path());
    record(&archive, &ledger(1), 1);
    let log = fs::read(index_file(dir.path(), ".log")).unwrap();
    assert_eq!(first_flaw(&log), None);
    for (at, bit) in (0..log.len()).flat_map(|at| (0..8).map(move |bit| (at, bit))) {
        let mut flipped = log.clone();
        flipped[at] ^= 1 << bit;
        let flaw = first_flaw(&flipped);
        assert!(flaw.is_some_and(|flaw| flaw.offset <= at), "bit {bit} of byte {at}: {flaw:?}");
    }
    for length in 0..log.len() {
        assert_eq!(first_flaw(&log[..length]), None, "cut at {length}");
    }
    for sector in last / 512..log.len().div_ceil(512) {
        let mut torn = log.clone();
        torn[last.max(sector * 512)..log.len().min((sector + 1) * 512)].fill(0);
        assert_eq!(first_flaw(&torn), None, "without sector {sector}");
    }
    let mut hole = log;
    hole[..512].fill(0);
    assert_eq!(first_flaw(&hole), Some(Flaw { kind: FlawKind::Hole, offset: 0 }));
}

#[test]
fn a_log_of_several_blocks_is_read_to_its_end() {
    let dir = tempfile::tempdir().unwrap();
    let archive = Archive::open(dir.path()).unwrap();
    // The first of these leaves too little of its block for the next head; the second spans blocks.
    let write = |bytes| archive.submit_blocking(ArchiveChange::Scrubbed { note: vec![7; bytes] }).unwrap();
    let before = log_length(dir.path());
    write(20_000);
    let overhead = log_length(dir.path()) - before - 20_000;
    write((64 << 10) - 3 - log_length(dir.path()) - overhead - 7);
    assert_eq!(log_length(dir.path()), (64 << 10) - 3);
    write(100_000);
    let mut log = fs::read(index_file(dir.path(), ".log")).unwrap();
    assert_eq!(first_flaw(&log), None);
    *log.last_mut().unwrap() ^= 1;
    assert_eq!(first_flaw(&log), Some(Flaw { kind: FlawKind::Altered, offset: 160 << 10 }));
}

#[test]
fn without_a_hub_the_files_after_a_flipped_bit_are_entered_again() {
    // In a record's checksum, length, type and content.
    for (at, bit) in [(0, 0), (5, 6), (6, 2), (40, 3)] {
        let dir = tempfile::tempdir().unwrap();
        let (entries, third) = recorded(dir.path());
        flip(&index_file(dir.path(), ".log"), third + at, bit);
        let report = check(dir.path());
        assert!(!report.ok && report.bad[0].contains(&format!("damaged at byte {third}")), "{report:?}");

        let archive = Archive::open(dir.path()).unwrap();
        assert_eq!(archive.index_damage().unwrap().state, IndexRepair::Rebuilding);
        assert_eq!(archive.entries(&ledger(1), 0..5).unwrap(), entries[..2], "what came before is kept");
        assert_eq!(layout::list_files(&dir.path().join("index-damaged-1")).unwrap().len(), 1);
        drop(archive);
        assert!(!check(dir.path()).ok, "three files have no entry yet");

        let archive = Archive::open(dir.path()).unwrap();
        archive.rebuild_index_alone(&site()).unwrap();
        assert_eq!(archive.index_damage().unwrap().state, IndexRepair::Rebuilt);
        assert_eq!(archive.ledger(&ledger(1)).unwrap().next(), Seq(2), "the old chain gets no other entries");
        drop(archive);
        let report = check(dir.path());
        assert_eq!((report.ok, report.segments, report.orphans), (true, 5, 0), "{report:?}");
    }
}

#[test]
fn entries_that_the_hub_has_continue_their_own_chain() {
    let dir = tempfile::tempdir().unwrap();
    let (entries, third) = recorded(dir.path());
    flip(&index_file(dir.path(), ".log"), third + 40, 0);
    let archive = Archive::open(dir.path()).unwrap();
    let left = recover(&archive).unwrap();
    assert!(left.files.is_empty(), "they would get new names, and be sent again");
    archive.submit_blocking(ArchiveChange::End { ledger: ledger(1) }).unwrap();
    let about = RestoredLedger { site: site(), opened: UnixMicros(0), by: RecalledKind::Unspecified };
    let (of_hub, acked) = (entries[2..4].to_vec(), RangeSet::from(0..4));
    let restored =
        ArchiveChange::Restored { ledger: ledger(1), about, first: Seq(2), entries: of_hub, acked };
    archive.submit_blocking(restored).unwrap();
    assert_eq!(archive.recover_unindexed_files(&site(), false).unwrap(), 1, "the hub never had the last");
    assert_eq!(archive.ledger(&ledger(1)).unwrap().present(), RangeSet::from(0..4));
    drop(archive);
    let report = check(dir.path());
    assert_eq!((report.ok, report.segments, report.orphans), (true, 5, 0), "{report:?}");
}

#[test]
fn footage_whose_deletion_was_forgotten_does_not_count_as_present() {
    let dir = tempfile::tempdir().unwrap();
    let archive = Archive::open(dir.path()).unwrap();
    open_ledger(&archive, &ledger(1));
    [0, 1].into_iter().for_each(|number| _ = record(&archive, &ledger(1), number));
    let deletion = log_length(dir.path());
    let (at, seqs, cause) = (UnixMicros(1), RangeSet::from(0..1), GapCause::Expired);
    archive
        .submit_blocking(ArchiveChange::Free { ledger: ledger(1), at, of: ledger(1), seqs, cause })
        .unwrap();
    archive.delete_freed_files(9).unwrap();
    drop(archive);
    flip(&index_file(dir.path(), ".log"), deletion + 40, 0);
    let archive = Archive::open(dir.path()).unwrap();
    archive.rebuild_index_alone(&site()).unwrap();
    assert_eq!(archive.ledger(&ledger(1)).unwrap().present(), RangeSet::from(1..2));
}

#[test]
fn a_disk_whose_latest_mark_was_forgotten_is_still_used() {
    let dir = tempfile::tempdir().unwrap();
    let (first, second) = (dir.path().join("first"), dir.path().join("second"));
    fs::create_dir(&second).unwrap();
    let open = || Archive::open_with(&first, &[DiskConfig { dir: second.clone(), same_file_system: true }]);
    drop(open().unwrap());
    drop(open().unwrap());
    flip(&index_file(&first, ".log"), 20, 0);
    let archive = open().unwrap();
    assert!(archive.is_index_lost());
    assert_eq!(archive.disks().in_use().len(), 2, "{:?}", archive.disk_status());
}

#[test]
fn a_standby_gets_back_the_files_of_all_its_folders() {
    let dir = tempfile::tempdir().unwrap();
    let archive = Archive::open(dir.path()).unwrap();
    let opened = UnixMicros(0);
    archive.submit_blocking(ArchiveChange::OpenStandby { ledger: ledger(1), site: site(), opened }).unwrap();
    let first = log_length(dir.path());
    record(&archive, &ledger(1), 0);
    drop(archive);
    let later = layout::segment_path(dir.path(), &site(), &ledger(1), SegmentNumber(1000));
    fs::create_dir(later.parent().unwrap()).unwrap();
    fs::write(&later, segment(&ledger(1), 1).0.concat()).unwrap();
    flip(&index_file(dir.path(), ".log"), first + 40, 0);
    let archive = Archive::open(dir.path()).unwrap();
    assert_eq!(super::recover_standby_runs(&archive).unwrap().files.len(), 2);
}

#[test]
fn a_flipped_length_in_the_manifest_sets_the_index_aside() {
    let dir = tempfile::tempdir().unwrap();
    recorded(dir.path());
    drop(Archive::open(dir.path()).unwrap());
    let manifest = index_file(dir.path(), "MANIFEST");
    let bytes = fs::read(&manifest).unwrap();
    let next = |at: &usize| Some(at + 7 + usize::from(u16::from_le_bytes([bytes[at + 4], bytes[at + 5]])));
    let last =
        std::iter::successors(Some(0), |at| next(at).filter(|next| *next < bytes.len())).last().unwrap();
    flip(&manifest, last + 5, 6);
    assert!(!check(dir.path()).ok);
    let archive = Archive::open(dir.path()).unwrap();
    assert!(archive.is_index_lost() && archive.ledgers().is_empty());
}

#[test]
fn a_damaged_table_is_reported_when_it_is_read_and_rebuilt_at_the_next_start() {
    let dir = tempfile::tempdir().unwrap();
    let (entries, _) = recorded(dir.path());
    let archive = Archive::open(dir.path()).unwrap();
    append(&archive, &ledger(1), gap(1, 2), None).unwrap();
    drop(archive);
    let hash = &entries[0].segment().unwrap().hash;
    let in_table = |file: PathBuf| {
        let at = fs::read(&file).unwrap().windows(hash.len()).position(|bytes| bytes == hash)?;
        Some((file, at))
    };
    let (table, at) =
        layout::list_files(&dir.path().join("index")).unwrap().into_iter().find_map(in_table).unwrap();
    flip(&table, at, 0);
    let archive = Archive::open(dir.path()).unwrap();
    assert!(archive.entry(&ledger(1), Seq(0)).is_err());
    assert_eq!(archive.index_damage().unwrap().state, IndexRepair::NeedsRestart);
    drop(archive);
    assert_eq!(Archive::open(dir.path()).unwrap().index_damage().unwrap().state, IndexRepair::Rebuilding);
}
