//! Tests of an archive whose disk fills up at the worst moment: between the free space check and the index write, or
//! before startup. A sync is blocked until the disk is full, which makes the race deterministic.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use archive::TombstoneDestination;
use archive::verify::verify;
use archive::{Archive, ArchiveChange, ArchiveError, ArchiveEvent, ChangeOutcome, OpenSegment};
use retention::plan::DeletionRules;
use retention::{self, Holds, RetentionSettings};
use vault::journal::{JournalError, NewJournalPart, SegmentJournal};
use wire::proto::GapCause;
use wire::proto::entry::Kind;
use wire::{LedgerId, OriginId, SegmentNumber, SiteId, UnixMicros, proto};

use crate::chance;
use crate::disk::Disk;
use crate::schedules::recorder::{SITE, make};

const MIB: u64 = 1 << 20;
const PATIENCE: Duration = Duration::from_secs(30);
/// A sync count that is never reached.
const NEVER: u32 = u32::MAX;

fn site() -> SiteId {
    SiteId::new(SITE).unwrap()
}

fn ledger() -> LedgerId {
    LedgerId { origin: OriginId([1; 16]), stream: "till-1/main".parse().unwrap() }
}

fn open_ledger(archive: &Archive) {
    let change = ArchiveChange::Open { ledger: ledger(), site: site(), opened: UnixMicros(0) };
    archive.submit_blocking(change).unwrap();
}

/// Writes a segment file and returns the change that commits it.
fn recorded(archive: &Path, number: u64, picture_bytes: usize) -> ArchiveChange {
    let (parts, segment) = make(&ledger(), number, picture_bytes, &mut chance(number)).unwrap();
    let mut open = OpenSegment::create(archive, &ledger(), SegmentNumber(number)).unwrap();
    parts.iter().for_each(|part| open.append(part).unwrap());
    let (ledger, at, kind) = (ledger(), UnixMicros(0), Kind::Segment(segment));
    ArchiveChange::Append { ledger, at, kind, file: Some(open.close()) }
}

fn gap() -> ArchiveChange {
    let gap =
        proto::Gap { start_us: 1, end_us: 2, cause: GapCause::CameraDown.into(), detail: String::new() };
    ArchiveChange::Append { ledger: ledger(), at: UnixMicros(0), kind: Kind::Gap(gap), file: None }
}

/// Commits one segment, fills the disk during the commit of a second, and calls `then`. The archive must recover.
fn filled_during_a_commit(
    disk: &Disk,
    ballast_bytes: u64,
    then: impl FnOnce(&Archive, std::thread::ScopedJoinHandle<'_, Result<ChangeOutcome, ArchiveError>>),
) {
    let archive = Archive::open(disk.at()).unwrap();
    archive.disk_space().ensure_ballast_file(ballast_bytes).unwrap();
    open_ledger(&archive);
    archive.submit_blocking(recorded(disk.at(), 0, 6000)).unwrap();
    let change = recorded(disk.at(), 1, 6000);
    disk.hold_sync(0);
    std::thread::scope(|scope| {
        let submitted = scope.spawn(|| archive.submit_blocking(change));
        assert!(disk.await_held(PATIENCE));
        disk.set_free(0);
        disk.release_syncs(NEVER);
        then(&archive, submitted);
    });
    assert_eq!(archive.poisoned(), None);
    archive.submit_blocking(recorded(disk.at(), 2, 6000)).unwrap();
    let entries = archive.entries(&ledger(), 0..99).unwrap();
    let numbers = entries.iter().filter_map(|entry| Some(entry.segment()?.number));
    assert_eq!(numbers.collect::<Vec<_>>(), [0, 1, 2], "each segment is committed exactly once");
    drop(archive);
    drop(Archive::open(disk.at()).unwrap());
    let report = verify(disk.at(), |_| {}).unwrap();
    assert!(report.ok && report.segments == 3, "{:?}", report.bad);
}

/// This disk can't allocate. A byte for each block would leave zeros, and keep a daemon from stopping for as long as it takes.
#[test]
fn a_disk_that_cannot_allocate_gets_its_ballast_in_whole_writes() {
    let dir = tempfile::tempdir().unwrap();
    let disk = Disk::mount(&dir.path().join("disk"), 1 << 30).unwrap();
    let archive = Archive::open(disk.at()).unwrap();
    archive.disk_space().ensure_ballast_file(MIB).unwrap();
    let ballast = std::fs::read(disk.at().join("ballast")).unwrap();
    assert_eq!(ballast.len() as u64, MIB);
    assert!(ballast.chunks(4096).all(|block| block.iter().any(|byte| *byte != 0)));
}

#[test]
fn a_full_disk_during_an_index_write_releases_the_ballast() {
    let dir = tempfile::tempdir().unwrap();
    let disk = Disk::mount(&dir.path().join("disk"), 1 << 30).unwrap();
    filled_during_a_commit(&disk, 16 * MIB, |archive, submitted| {
        assert!(matches!(submitted.join().unwrap(), Ok(ChangeOutcome::Appended { .. })));
        assert_eq!(archive.disk_space().ballast_bytes(), 0);
    });
}

#[test]
fn without_a_ballast_later_changes_are_refused_until_there_is_room() {
    let dir = tempfile::tempdir().unwrap();
    let disk = Disk::mount(&dir.path().join("disk"), 1 << 30).unwrap();
    filled_during_a_commit(&disk, 0, |archive, submitted| {
        let refused = archive.submit_blocking(gap());
        assert!(matches!(refused, Err(ArchiveError::Full(_))), "{refused:?}");
        assert!(!submitted.is_finished(), "the commit must stay pending");
        disk.set_free(64 * MIB);
        assert!(matches!(submitted.join().unwrap(), Ok(ChangeOutcome::Appended { .. })));
    });
}

#[test]
fn a_full_disk_without_a_ballast_does_not_keep_an_archive_from_opening() {
    let dir = tempfile::tempdir().unwrap();
    let disk = Disk::mount(&dir.path().join("disk"), 1 << 30).unwrap();
    let archive = Archive::open(disk.at()).unwrap();
    open_ledger(&archive);
    for number in 0..20 {
        archive.submit_blocking(recorded(disk.at(), number, 2_000_000)).unwrap();
    }
    // The acked segments are deliberately not the oldest.
    archive
        .submit_blocking(ArchiveChange::Acked { ledger: ledger(), seqs: (5..8).into(), all: false })
        .unwrap();
    drop(archive);
    disk.set_free(0);
    let opened = Archive::open(disk.at());
    assert!(opened.is_err_and(|error| error.is_out_of_space()), "there is no room to open it");

    let archive = Archive::open_with_emergency_deletion(disk.at(), &[], &|_, _| true).unwrap();
    let mut events = archive.events();
    let settings = RetentionSettings {
        rules: Arc::new(|| DeletionRules { acked_by_hub: true, ..DeletionRules::default() }),
        holds: Holds::default().into(),
        ballast_bytes: 0,
        writer: TombstoneDestination::Run(ledger().origin),
    };
    let retention = retention::start(&archive, settings, Default::default(), &Default::default()).unwrap();
    let is_there = |number: &u64| archive.segment_path(&ledger(), SegmentNumber(*number)).unwrap().exists();
    let mut unreported: Vec<_> = (0..20).filter(|number| !is_there(number)).collect();
    let acked = unreported.iter().filter(|number| (5..8).contains(*number)).count();
    assert!(
        acked == unreported.len().min(3) && acked > 0,
        "acked segments are deleted first: {unreported:?}"
    );
    while !unreported.is_empty() {
        if let ArchiveEvent::Freed { seqs, .. } = events.blocking_recv().unwrap() {
            unreported.retain(|number| !seqs.contains(*number));
        }
    }
    drop(retention);
    drop(archive);
    let report = verify(disk.at(), |_| {}).unwrap();
    assert!(report.ok, "deleted segments must not count as missing: {:?}", report.bad);
}

/// A part that the hub's segment journal rejects for lack of space can be appended again later.
#[tokio::test(flavor = "multi_thread")]
async fn the_tail_journal_recovers_from_a_full_disk() {
    let dir = tempfile::tempdir().unwrap();
    let disk = Disk::mount(&dir.path().join("disk"), 1 << 30).unwrap();
    // Each group gets a new file, whose directory entry is synced before the write.
    let journal = SegmentJournal::open(&disk.at().join("tails"), 1, |_, _, _| false).unwrap();
    let part = |part| NewJournalPart {
        site: site(),
        ledger: ledger(),
        segment: SegmentNumber(7),
        part,
        start: UnixMicros(10),
        end: UnixMicros(20),
        key: true,
        data: vec![7; 100_000].into(),
    };
    journal.append(part(0)).await.unwrap();
    disk.hold_sync(0);
    let (writing, second) = (journal.clone(), part(1));
    let appended = tokio::spawn(async move { writing.append(second).await });
    assert!(tokio::task::block_in_place(|| disk.await_held(PATIENCE)));
    disk.set_free(0);
    disk.release_syncs(NEVER);
    assert!(matches!(appended.await.unwrap(), Err(JournalError::Full(_))));
    disk.set_free(64 * MIB);
    journal.append(part(1)).await.unwrap();
    assert_eq!(journal.poisoned(), None);
    drop(journal);
    let journal = SegmentJournal::open(&disk.at().join("tails"), 1, |_, _, _| false).unwrap();
    assert_eq!(journal.parts(&ledger(), SegmentNumber(7)).len(), 2);
}
