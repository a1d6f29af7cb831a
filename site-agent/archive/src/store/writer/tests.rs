//! A named pipe stands for a disk that hangs: opening it blocks until the test opens its other end.

use std::fs::{self, File, OpenOptions};
use std::path::{Path, PathBuf};

use tokio::sync::oneshot;
use wire::entry::Entry;
use wire::proto::GapCause;
use wire::proto::entry::Kind;
use wire::{LedgerId, SegmentNumber, Seq, UnixMicros};

use crate::fixtures::{ledger, open_ledger, segment, site};
use crate::store::change::Job;
use crate::store::disks::DiskConfig;
use crate::store::{ArchiveChange, ArchiveError, ChangeOutcome, Result, VaultArchive, VaultChange, layout};

type Answer = oneshot::Receiver<Result<ChangeOutcome>>;

struct Scene {
    vault: VaultArchive,
    first: PathBuf,
    second: PathBuf,
    dir: tempfile::TempDir,
}

impl Scene {
    /// Ledgers 1 and 2 have the entries of 40 segments each.
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let (first, second) = (dir.path().join("first"), dir.path().join("second"));
        fs::create_dir(&second).unwrap();
        let vault =
            VaultArchive::open_with(&first, &[DiskConfig { dir: second.clone(), same_file_system: true }])
                .unwrap();
        for ledger in [ledger(1), ledger(2)] {
            open_ledger(&vault, &ledger);
            vault.submit_blocking(entries(&ledger, 0..40)).unwrap();
        }
        Self { vault, first, second, dir }
    }

    fn send(&self, change: impl Into<VaultChange>) -> Answer {
        let (reply, answer) = oneshot::channel();
        assert!(
            self.vault.writer.jobs().unwrap().blocking_send(Job { change: change.into(), reply }).is_ok()
        );
        answer
    }

    /// Sends the first segment of ledger 1 to the second disk, where it hangs after its sync.
    fn send_hanging(&self) -> (Pipe, Answer) {
        let target = layout::segment_path(&self.second, &site(), &ledger(1), SegmentNumber(0));
        fs::create_dir_all(target.parent().unwrap()).unwrap();
        (self.pipe_at(&target), self.send(footage(&self.second, &ledger(1), 0)))
    }

    fn pipe_at(&self, path: &Path) -> Pipe {
        assert!(std::process::Command::new("mkfifo").arg(path).status().unwrap().success());
        let link = self.dir.path().join("pipe");
        fs::hard_link(path, &link).unwrap();
        Pipe(link)
    }
}

struct Pipe(PathBuf);

impl Pipe {
    /// Nothing hangs while the result is kept.
    fn release(&self) -> File {
        OpenOptions::new().read(true).write(true).open(&self.0).unwrap()
    }
}

impl Drop for Pipe {
    /// Otherwise a test that fails would wait for its archive for ever.
    fn drop(&mut self) {
        if std::thread::panicking() {
            std::mem::forget(self.release());
        }
    }
}

fn entries(ledger: &LedgerId, numbers: std::ops::Range<u64>) -> VaultChange {
    let entry = |number| Entry::new(UnixMicros(1), Kind::Segment(segment(ledger, number).1));
    let (first, entries) = (Seq(numbers.start), numbers.map(entry).collect());
    VaultChange::Entries { site: site(), ledger: ledger.clone(), first, entries, receipts: vec![] }
}

fn footage(disk: &Path, ledger: &LedgerId, number: u64) -> VaultChange {
    let file = layout::incoming_path(disk, ledger, SegmentNumber(number));
    fs::write(&file, segment(ledger, number).0.concat()).unwrap();
    ArchiveChange::Bytes { ledger: ledger.clone(), seq: Seq(number), file }.into()
}

fn free_first_segment() -> ArchiveChange {
    let (at, seqs, cause) = (UnixMicros(1), (0..1).into(), GapCause::Expired);
    ArchiveChange::Free { ledger: ledger(9), at, of: ledger(1), seqs, cause }
}

#[test]
fn a_file_that_hangs_stops_neither_another_disk_nor_its_own_nor_entries() {
    let scene = Scene::new();
    let (pipe, mut hanging) = scene.send_hanging();
    let (vault, first, second) = (&scene.vault, &scene.first, &scene.second);
    for change in [footage(first, &ledger(1), 1), footage(second, &ledger(1), 2), entries(&ledger(1), 40..41)]
    {
        vault.submit_blocking(change).unwrap();
    }
    assert!(hanging.try_recv().is_err() && !vault.is_present(&ledger(1), Seq(0)));
    assert!(vault.pending_change_count() > 0, "the scrub must know that something waits");
    let _open = pipe.release();
    hanging.blocking_recv().unwrap().unwrap();
    assert_eq!(vault.ledger(&ledger(1)).unwrap().present(), (0..3).into());
}

#[test]
fn a_disk_whose_threads_all_hang_does_not_stop_another() {
    let scene = Scene::new();
    let (pipe, first) = scene.send_hanging();
    let mut hanging = vec![first];
    for number in 1..40 {
        let target = layout::segment_path(&scene.second, &site(), &ledger(1), SegmentNumber(number));
        fs::hard_link(&pipe.0, target).unwrap();
        hanging.push(scene.send(footage(&scene.second, &ledger(1), number)));
    }
    let others = (0..40).map(|number| footage(&scene.first, &ledger(2), number)).collect();
    assert!(scene.vault.submit_all_blocking(others).iter().all(Result::is_ok));
    assert!(scene.vault.ledger(&ledger(1)).unwrap().present().is_empty());
    let _open = pipe.release();
    assert!(hanging.into_iter().all(|answer| answer.blocking_recv().unwrap().is_ok()));
    for ledger in [ledger(1), ledger(2)] {
        for number in 0..40 {
            let file = scene.vault.segment_path(&ledger, SegmentNumber(number)).unwrap();
            assert_eq!(fs::read(file).unwrap(), segment(&ledger, number).0.concat());
        }
    }
}

#[test]
fn a_deletion_does_not_overtake_footage_that_is_being_placed() {
    let scene = Scene::new();
    open_ledger(&scene.vault, &ledger(9));
    let (pipe, hanging) = scene.send_hanging();
    let mut freed = scene.send(free_first_segment());
    scene.vault.submit_blocking(ArchiveChange::End { ledger: ledger(2) }).unwrap();
    assert!(freed.try_recv().is_err());
    let _open = pipe.release();
    hanging.blocking_recv().unwrap().unwrap();
    freed.blocking_recv().unwrap().unwrap();
    assert_eq!(scene.vault.delete_freed_files(9).unwrap(), 1);
    assert!(!scene.vault.is_present(&ledger(1), Seq(0)));
    assert!(layout::list_files(&scene.second.join("media")).unwrap().is_empty());
}

#[test]
fn footage_right_behind_its_deletion_is_refused_and_stays_where_it_is() {
    let scene = Scene::new();
    open_ledger(&scene.vault, &ledger(9));
    let footage = || footage(&scene.first, &ledger(1), 0);
    let done = scene.vault.submit_all_blocking(vec![footage(), free_first_segment().into(), footage()]);
    assert!(matches!(done[..], [Ok(_), Ok(_), Err(ArchiveError::BeingFreed(..))]), "{done:?}");
    assert_eq!(layout::list_files(&scene.first.join("incoming")).unwrap().len(), 1);
}

#[test]
fn a_file_is_not_committed_if_its_disk_has_failed_meanwhile() {
    let scene = Scene::new();
    let (pipe, hanging) = scene.send_hanging();
    scene.vault.submit_blocking(footage(&scene.second, &ledger(2), 0)).unwrap();
    scene.vault.disks().of_path(&scene.second).fail("it is missing");
    let _open = pipe.release();
    assert!(matches!(hanging.blocking_recv().unwrap(), Err(ArchiveError::Io { .. })));
    assert!(!scene.vault.is_present(&ledger(1), Seq(0)));
}

#[test]
fn a_failed_sync_takes_its_disk_out_of_use_or_poisons_the_archive() {
    let scene = Scene::new();
    let file = layout::incoming_path(&scene.second, &ledger(1), SegmentNumber(0));
    let pipe = scene.pipe_at(&file); // it can't be synced
    let _open = pipe.release();
    let bytes = |file| ArchiveChange::Bytes { ledger: ledger(1), seq: Seq(0), file };
    assert!(scene.vault.submit_blocking(bytes(file)).is_err());
    assert_eq!((scene.vault.disks().in_use().len(), scene.vault.poisoned()), (1, None));
    scene.vault.submit_blocking(footage(&scene.first, &ledger(1), 1)).unwrap();

    let file = layout::incoming_path(&scene.first, &ledger(1), SegmentNumber(0));
    fs::hard_link(&pipe.0, &file).unwrap();
    assert!(scene.vault.submit_blocking(bytes(file)).is_err());
    let refused = scene.vault.submit_blocking(footage(&scene.first, &ledger(1), 2));
    assert!(matches!(refused, Err(ArchiveError::Poisoned(_))), "{refused:?}");
}

#[test]
fn closing_commits_the_files_that_are_on_their_way() {
    let scene = Scene::new();
    let answers: Vec<_> =
        (0..40).map(|number| scene.send(footage(&scene.first, &ledger(1), number))).collect();
    let Scene { vault, first, dir: _dir, .. } = scene;
    drop(vault);
    assert!(answers.into_iter().all(|mut answer| answer.try_recv().unwrap().is_ok()));
    assert_eq!(VaultArchive::open(&first).unwrap().ledger(&ledger(1)).unwrap().present(), (0..40).into());
}
