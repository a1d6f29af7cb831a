//! Segments whose disk fails or hangs while they are recorded.

use std::fs::{self, OpenOptions};

use wire::proto::entry::Kind;
use wire::{LedgerId, SegmentNumber, TimeRange, UnixMicros};

use super::FIRST;
use super::tests::{Scene, checks, on_second, why};
use super::watcher::DiskChecks;
use crate::fixtures::{append, open_ledger, segment, site};
use crate::store::{VaultArchive, layout};

const NUMBER: SegmentNumber = SegmentNumber(0);

fn try_at_once(checks: &mut DiskChecks) {
    checks.trouble.clear();
    checks.run_once().unwrap();
}

/// The segment is whole and on the first disk, and the second disk is back without any file of it.
fn assert_recorded_once(scene: &Scene, archive: &VaultArchive, ledger: &LedgerId) {
    assert_eq!(archive.disks().in_use().len(), 2);
    let entered =
        archive.query(&site(), &ledger.stream, TimeRange::new(UnixMicros(0), UnixMicros::MAX)).unwrap();
    assert!(matches!(entered.as_slice(), [one] if one.present), "{entered:?}");
    assert_eq!(archive.disk_number(ledger, NUMBER).unwrap(), FIRST);
    let file = archive.segment_path(ledger, NUMBER).unwrap();
    assert_eq!(fs::read(file).unwrap(), segment(ledger, 0).0.concat());
    for folder in ["second/open", "second/media", "second/discarded"] {
        let left = layout::list_files(&scene.path(folder)).unwrap();
        assert!(left.is_empty(), "{left:?}");
    }
}

#[test]
fn an_open_segment_moves_to_another_disk_and_is_not_recovered_when_its_first_is_back() {
    let scene = Scene::new();
    let archive = scene.open_at(&["second"]);
    let (ledger, mut checks) = (on_second(&scene, &archive), checks(&archive));
    open_ledger(&archive, &ledger);
    let (parts, entry) = segment(&ledger, 0);
    let mut open = archive.create_segment(&ledger, NUMBER).unwrap();
    parts[..3].iter().for_each(|part| open.append(part).unwrap());
    let earlier = open.last_part();
    scene.mv("second", "unplugged");
    try_at_once(&mut checks);
    parts[3..].iter().for_each(|part| open.append(part).unwrap());
    assert_eq!(earlier.read().unwrap()[..], parts[2][..]);
    scene.mv("unplugged", "second");
    try_at_once(&mut checks);
    open.commit(|file| append(&archive, &ledger, Kind::Segment(entry.clone()), Some(file))).unwrap();
    assert_recorded_once(&scene, &archive, &ledger);
}

/// A named pipe stands for the disk: opening it blocks until the test opens its other end.
#[test]
fn a_disk_that_hangs_in_a_commit_is_left_without_loss_and_taken_back_when_the_call_returns() {
    let scene = Scene::new();
    let (archive, second) = (scene.open_at(&["second"]), scene.path("second"));
    let (ledger, mut checks) = (on_second(&scene, &archive), checks(&archive));
    open_ledger(&archive, &ledger);
    let (parts, entry) = segment(&ledger, 0);
    let mut open = archive.create_segment(&ledger, NUMBER).unwrap();
    parts.iter().for_each(|part| open.append(part).unwrap());
    // The file is where a rename that was answered late would leave it.
    let pipe = layout::open_segment_path(&second, &ledger, NUMBER);
    let renamed = layout::segment_path(&second, &site(), &ledger, NUMBER);
    fs::create_dir_all(renamed.parent().unwrap()).unwrap();
    fs::rename(&pipe, renamed).unwrap();
    assert!(std::process::Command::new("mkfifo").arg(&pipe).status().unwrap().success());

    open.commit(|file| append(&archive, &ledger, Kind::Segment(entry.clone()), Some(file))).unwrap();
    try_at_once(&mut checks);
    try_at_once(&mut checks);
    assert_eq!(why(&archive, &second), "it doesn't answer");

    let _other_end = OpenOptions::new().read(true).write(true).open(&pipe).unwrap();
    while archive.disks().in_use().len() < 2 {
        try_at_once(&mut checks);
    }
    assert_recorded_once(&scene, &archive, &ledger);
}
