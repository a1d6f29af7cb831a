use std::path::Path;

use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::proto::{self, GapCause};
use wire::{RangeSet, SegmentNumber, Seq, SiteId, TimeRange, UnixMicros};

use super::verify::verify;
use super::*;
use crate::fixtures::{append, check, gap, ledger, open_ledger, record, segment, site, store_unchecked};

#[test]
fn committed_entries_survive_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let archive = Archive::open(dir.path()).unwrap();
    let identity = archive.identity();
    let ledger = ledger(1);
    open_ledger(&archive, &ledger);
    let ChangeOutcome::Appended { seq, .. } = record(&archive, &ledger, 0) else { panic!("appended") };
    assert_eq!(seq, Seq(0));
    append(&archive, &ledger, gap(5_000_000, 10_000_000), None).unwrap();
    let ChangeOutcome::Appended { seq, head } = record(&archive, &ledger, 1) else { panic!("appended") };
    assert_eq!(seq, Seq(2), "dense over kinds");
    drop(archive);

    let archive = Archive::open(dir.path()).unwrap();
    assert_eq!(archive.identity(), identity);
    assert_eq!(archive.head_before(&ledger, Seq(3)).unwrap(), Some(head));
    assert_eq!(archive.head_before(&ledger, Seq(4)).unwrap(), None);
    assert_eq!(archive.seq_of(&ledger, SegmentNumber(1)).unwrap(), Some(Seq(2)));
    let found =
        archive.query(&site(), &ledger.stream, TimeRange::new(UnixMicros(0), UnixMicros::MAX)).unwrap();
    assert_eq!(found.iter().map(|one| one.seq.0).collect::<Vec<_>>(), [0, 1, 2]);
    assert!(found.iter().all(|one| one.present));
    let before =
        archive.query(&site(), &ledger.stream, TimeRange::new(UnixMicros(0), found[1].start)).unwrap();
    assert_eq!(before.len(), 1, "the range's end is not in it");
    drop(archive);
    let report = check(dir.path());
    assert!(report.ok, "{:?}", report.bad);
    assert_eq!((report.segments, report.entries, report.orphans, report.open), (2, 3, 0, 0));
}

#[test]
fn an_open_archive_cannot_be_opened_again() {
    let dir = tempfile::tempdir().unwrap();
    let _archive = Archive::open(dir.path()).unwrap();
    assert!(matches!(Archive::open(dir.path()), Err(ArchiveError::Locked(_))));
    assert!(matches!(verify(dir.path(), |_| {}), Err(ArchiveError::Locked(_))));
}

#[test]
fn appending_to_an_ended_or_unknown_ledger_fails() {
    let dir = tempfile::tempdir().unwrap();
    let archive = Archive::open(dir.path()).unwrap();
    assert!(matches!(append(&archive, &ledger(1), gap(0, 1), None), Err(ArchiveError::UnknownLedger(_))));
    open_ledger(&archive, &ledger(1));
    archive.submit_blocking(ArchiveChange::End { ledger: ledger(1) }).unwrap();
    assert!(matches!(append(&archive, &ledger(1), gap(0, 1), None), Err(ArchiveError::Ended(_))));
}

#[test]
fn an_entry_that_is_too_long_is_refused_before_it_is_written() {
    let dir = tempfile::tempdir().unwrap();
    let archive = Archive::open(dir.path()).unwrap();
    open_ledger(&archive, &ledger(1));
    let event =
        |bytes: usize| Kind::Event(proto::Event { body: vec![7; bytes].into(), ..Default::default() });
    let refused = append(&archive, &ledger(1), event(wire::entry::ENTRY_BYTES_MAX), None);
    assert!(matches!(refused, Err(ArchiveError::TooLong(..))), "{refused:?}");
    append(&archive, &ledger(1), event(wire::entry::ENTRY_BYTES_MAX - 100), None).unwrap();
    assert_eq!(archive.ledger(&ledger(1)).unwrap().next(), Seq(1));
}

#[test]
fn an_entry_that_was_written_too_long_can_still_be_read() {
    let dir = tempfile::tempdir().unwrap();
    open_ledger(&Archive::open(dir.path()).unwrap(), &ledger(1));
    let event = proto::Event { body: vec![7; 2 << 20].into(), ..Default::default() };
    store_unchecked(dir.path(), &ledger(1), [Entry::new(UnixMicros(1), Kind::Event(event))]);
    let archive = Archive::open(dir.path()).unwrap();
    record(&archive, &ledger(1), 0);
    // As retention looks for what it may free.
    let present = archive.stored_segments(&ledger(1), &RangeSet::from(0..2), 10).unwrap();
    assert_eq!(present.len(), 1);
}

#[test]
fn complete_fragments_are_recovered_after_a_crash() {
    let dir = tempfile::tempdir().unwrap();
    let archive = Archive::open(dir.path()).unwrap();
    open_ledger(&archive, &ledger(1));
    let (parts, _) = segment(&ledger(1), 3);
    let mut open = OpenSegment::create(dir.path(), &ledger(1), SegmentNumber(3)).unwrap();
    parts[..3].iter().for_each(|part| open.append(part).unwrap());
    open.append(&parts[3][..parts[3].len() / 2]).unwrap(); // torn
    drop(open);
    // And one without a single whole fragment.
    let (parts, _) = segment(&ledger(1), 4);
    let mut torn = OpenSegment::create(dir.path(), &ledger(1), SegmentNumber(4)).unwrap();
    torn.append(&parts[0]).unwrap();
    drop(torn);

    let remains = recover(&archive).unwrap();
    assert_eq!(remains.ledgers, [ledger(1)]);
    assert!(!archive.ledger(&ledger(1)).unwrap().ended, "not before its files are entered");
    let found = remains.files;
    assert_eq!(found.len(), 1);
    assert_eq!((&found[0].ledger, found[0].number), (&ledger(1), SegmentNumber(3)));
    assert_eq!(found[0].segment.fragments.len(), 2);
    let length = std::fs::metadata(&found[0].file).unwrap().len();
    assert_eq!(length, found[0].segment.bytes, "the torn fragment is cut off");
    assert_eq!(layout::list_files(&dir.path().join("discarded")).unwrap().len(), 1, "kept, not deleted");
}

#[test]
fn an_unindexed_file_is_recovered() {
    let dir = tempfile::tempdir().unwrap();
    let archive = Archive::open(dir.path()).unwrap();
    open_ledger(&archive, &ledger(1));
    record(&archive, &ledger(1), 0);
    // As if the power had failed between the rename and the batch.
    let (parts, _) = segment(&ledger(1), 1);
    let path = layout::segment_path(dir.path(), &site(), &ledger(1), SegmentNumber(1));
    std::fs::write(&path, parts.concat()).unwrap();
    let found = recover(&archive).unwrap().files;
    assert_eq!(found.len(), 1);
    assert_eq!(found[0].segment.fragments.len(), parts.len() - 1);
}

#[test]
fn a_vault_takes_entries_in_order_and_refuses_other_bytes() {
    let (source, vault) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (archive, vault) = (Archive::open(source.path()).unwrap(), VaultArchive::open(vault.path()).unwrap());
    let ledger = ledger(1);
    open_ledger(&archive, &ledger);
    open_ledger(&vault, &ledger);
    record(&archive, &ledger, 0);
    append(&archive, &ledger, gap(5_000_000, 10_000_000), None).unwrap();
    record(&archive, &ledger, 1);
    let entries = archive.entries(&ledger, 0..3).unwrap();
    let take = |site: SiteId, first: u64, entries: &[Entry]| {
        let change = VaultChange::Entries {
            site,
            ledger: ledger.clone(),
            first: Seq(first),
            entries: entries.to_vec(),
            receipts: vec![],
        };
        vault.submit_blocking(change)
    };
    assert!(matches!(take(site(), 1, &entries[1..]), Err(ArchiveError::OutOfOrder { .. })));
    let other = SiteId::new("shop-2").unwrap();
    assert!(matches!(take(other, 0, &entries), Err(ArchiveError::NotYours { .. })));
    take(site(), 0, &entries[..2]).unwrap();
    take(site(), 0, &entries).unwrap(); // sent again after a cut
    let forged = [Entry::new(UnixMicros(1), gap(0, 1))];
    assert!(matches!(take(site(), 1, &forged), Err(ArchiveError::Conflict { .. })));

    let known = vault.ledger(&ledger).unwrap();
    assert_eq!(known.head(), archive.ledger(&ledger).unwrap().head(), "one chain on both sides");
    assert_eq!(known.present(), RangeSet::from(1..2), "segments are held when their bytes are");
    let file = vault.dir().join("incoming/x.mp4");
    std::fs::write(&file, segment(&ledger, 1).0.concat()).unwrap();
    vault.submit_blocking(ArchiveChange::Bytes { ledger: ledger.clone(), seq: Seq(2), file }).unwrap();
    assert!(vault.is_present(&ledger, Seq(2)) && !vault.is_present(&ledger, Seq(0)));
    let dir = vault.dir().to_owned();
    drop(vault);
    let report = check(&dir);
    assert!(report.ok, "{:?}", report.bad);
    assert_eq!((report.segments, report.without_bytes), (1, 1));
}

#[test]
fn verify_finds_flipped_bits_missing_files_and_orphans() {
    let dir = tempfile::tempdir().unwrap();
    let archive = Archive::open(dir.path()).unwrap();
    let ledger = ledger(1);
    open_ledger(&archive, &ledger);
    for number in 0..3 {
        record(&archive, &ledger, number);
    }
    let path = |number| layout::segment_path(dir.path(), &site(), &ledger, SegmentNumber(number));
    drop(archive);
    let mut bytes = std::fs::read(path(0)).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    std::fs::write(path(0), bytes).unwrap();
    std::fs::rename(path(1), path(9)).unwrap();
    let report = check(dir.path());
    assert!(!report.ok);
    assert_eq!(report.bad.len(), 2, "{:?}", report.bad);
    assert_eq!(report.orphans, 1);
}

#[test]
fn a_failed_sync_stops_the_archive_for_good() {
    let dir = tempfile::tempdir().unwrap();
    let archive = Archive::open(dir.path()).unwrap();
    let ledger = ledger(1);
    open_ledger(&archive, &ledger);
    let (_, entry) = segment(&ledger, 0);
    let missing = dir.path().join("open/nowhere.mp4");
    assert!(append(&archive, &ledger, Kind::Segment(entry.clone()), Some(missing)).is_err());
    assert!(archive.poisoned().is_none(), "a file that is not there says nothing about the disk");
    // The kernel refuses to sync a character device.
    assert!(append(&archive, &ledger, Kind::Segment(entry), Some("/dev/null".into())).is_err());
    assert!(archive.poisoned().is_some());
    assert!(matches!(append(&archive, &ledger, gap(0, 1), None), Err(ArchiveError::Poisoned(_))));
    drop(archive);
    assert_eq!(
        Archive::open(dir.path()).unwrap().ledger(&ledger).unwrap().next(),
        Seq(0),
        "nothing half done"
    );
}

#[test]
fn acks_are_remembered_and_replaced() {
    let dir = tempfile::tempdir().unwrap();
    let archive = Archive::open(dir.path()).unwrap();
    let ledger = ledger(1);
    open_ledger(&archive, &ledger);
    let ack = |range: std::ops::Range<u64>, all| {
        let change = ArchiveChange::Acked { ledger: ledger.clone(), seqs: range.into(), all };
        archive.submit_blocking(change).unwrap();
        archive.acked(&ledger)
    };
    assert_eq!(ack(0..2, false), RangeSet::from(0..2));
    assert_eq!(ack(2..5, false), RangeSet::from(0..5));
    assert_eq!(ack(1..2, true), RangeSet::from(1..2), "a vault that lost something says so");
}

/// The hub's description of a ledger that it wrote itself.
fn by_standby() -> RestoredLedger {
    RestoredLedger { site: site(), opened: UnixMicros(0), by: proto::RecalledKind::Standby }
}

#[test]
fn restored_entries_are_acked_and_missing_until_fetched_or_unwanted() {
    let (theirs, ours) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (hub, archive) = (Archive::open(theirs.path()).unwrap(), Archive::open(ours.path()).unwrap());
    open_ledger(&hub, &ledger(1));
    for number in 0..3 {
        record(&hub, &ledger(1), number);
    }
    let entries = hub.entries(&ledger(1), 0..3).unwrap();
    let change = || ArchiveChange::Restored {
        ledger: ledger(1),
        about: by_standby(),
        first: Seq(0),
        entries: entries.clone(),
        acked: RangeSet::from(0..3),
    };
    archive.submit_blocking(change()).unwrap();
    archive.submit_blocking(change()).unwrap();
    let known = archive.ledger(&ledger(1)).unwrap();
    assert_eq!(
        (known.head(), known.restored, known.ended),
        (hub.ledger(&ledger(1)).unwrap().head(), true, true)
    );
    assert_eq!(known.acked(), RangeSet::from(0..3));
    assert_eq!(archive.missing(), [(ledger(1), 3)]);
    assert!(archive.open_ledgers().is_empty(), "recovery would take it for a run that died here");

    let file = layout::incoming_path(archive.dir(), &ledger(1), SegmentNumber(1));
    std::fs::copy(hub.segment_path(&ledger(1), SegmentNumber(1)).unwrap(), &file).unwrap();
    archive.submit_blocking(ArchiveChange::Bytes { ledger: ledger(1), seq: Seq(1), file }).unwrap();
    archive
        .submit_blocking(ArchiveChange::Unwanted { ledger: ledger(1), seqs: RangeSet::from(0..2) })
        .unwrap();
    let left = archive.missing_in(&ledger(1), Seq(0), 10).unwrap();
    assert_eq!(left.iter().map(|placed| placed.seq).collect::<Vec<_>>(), [Seq(2)]);
    assert!(archive.is_present(&ledger(1), Seq(1)), "what is held is not given up");

    // Nobody has the last one after all: that is said, and then it is missing no more.
    open_ledger(&archive, &ledger(2));
    let cause = GapCause::LostBeforeReplication;
    let (of, seqs) = (ledger(1), RangeSet::from(2..3));
    let free = ArchiveChange::Free { ledger: ledger(2), at: UnixMicros(9), of, seqs, cause };
    assert!(matches!(archive.submit_blocking(free).unwrap(), ChangeOutcome::Appended { .. }));
    assert!(archive.missing().is_empty());
    drop(archive);
    let report = verify(ours.path(), |_| {}).unwrap();
    assert!(report.ok && report.orphans == 0, "{report:?}");
    assert_eq!((report.segments, report.at_hub, report.without_bytes), (1, 2, 0));
}

#[test]
fn a_hub_cannot_append_to_a_running_local_ledger() {
    let dir = tempfile::tempdir().unwrap();
    let archive = Archive::open(dir.path()).unwrap();
    open_ledger(&archive, &ledger(1));
    record(&archive, &ledger(1), 0);
    let (_, segment) = segment(&ledger(1), 1);
    let entries = vec![Entry::new(UnixMicros(5), Kind::Segment(segment))];
    let change = ArchiveChange::Restored {
        ledger: ledger(1),
        about: by_standby(),
        first: Seq(1),
        entries,
        acked: RangeSet::new(),
    };
    assert!(matches!(archive.submit_blocking(change), Err(ArchiveError::WrittenHere(_))));
    assert_eq!(archive.ledger(&ledger(1)).unwrap().next(), Seq(1));
}

/// An archive with three recorded segments whose index is lost as `how` does it.
fn without_index(dir: &Path, how: impl FnOnce(&Path)) -> (Vec<Entry>, Archive) {
    let archive = Archive::open(dir).unwrap();
    open_ledger(&archive, &ledger(1));
    for number in 0..3 {
        record(&archive, &ledger(1), number);
    }
    let entries = archive.entries(&ledger(1), 0..3).unwrap();
    drop(archive);
    how(&dir.join("index"));
    (entries, Archive::open(dir).unwrap())
}

#[test]
fn a_missing_or_damaged_index_is_rebuilt_from_the_files() {
    let garble = |index: &Path| {
        let manifest = std::fs::read_dir(index).unwrap().flatten().map(|entry| entry.path());
        let mut manifest = manifest.filter(|path| path.to_string_lossy().contains("MANIFEST"));
        std::fs::write(manifest.next().unwrap(), [7; 300]).unwrap();
    };
    let delete = |index: &Path| std::fs::remove_dir_all(index).unwrap();
    let pointer = |index: &Path| std::fs::remove_file(index.join("CURRENT")).unwrap();
    let astray = |index: &Path| std::fs::write(index.join("CURRENT"), "MANIFEST-999999\n").unwrap();
    let ways: [&dyn Fn(&Path); 4] = [&garble, &delete, &pointer, &astray];
    for how in ways {
        let dir = tempfile::tempdir().unwrap();
        let (entries, archive) = without_index(dir.path(), how);
        assert!(archive.is_index_lost() && archive.ledgers().is_empty());

        // The hub knows two of the three entries; of one of these the file rotted too.
        let rotten =
            dir.path().join(format!("media/shop-1/till-1/main/{}/000000/000000001.mp4", ledger(1).origin));
        std::fs::write(&rotten, b"rot").unwrap();
        let change = ArchiveChange::Restored {
            ledger: ledger(1),
            about: RestoredLedger { by: proto::RecalledKind::Unspecified, ..by_standby() },
            first: Seq(0),
            entries: entries[..2].to_vec(),
            acked: RangeSet::from(0..2),
        };
        archive.submit_blocking(change).unwrap();
        let missing = archive.missing_in(&ledger(1), Seq(0), 10).unwrap();
        let found: Vec<_> =
            missing.iter().map(|placed| archive.find_existing_file(placed).unwrap()).collect();
        assert!(found[0].is_some() && found[1].is_none());
        let file = found[0].clone().unwrap();
        archive.submit_blocking(ArchiveChange::Bytes { ledger: ledger(1), seq: Seq(0), file }).unwrap();

        // Of the third nobody knows.
        assert_eq!(archive.recover_unindexed_files(&site(), false).unwrap(), 1);
        archive.finish_index_rebuild(1).unwrap();
        assert!(!archive.is_index_lost());
        let (other, record) = archive
            .ledgers()
            .into_iter()
            .find(|(id, _)| *id != ledger(1))
            .expect("a ledger for what was found");
        assert!(record.ended && record.present() == RangeSet::from(0..1));
        let entered = archive.entry(&other, Seq(0)).unwrap().unwrap();
        let before = entered.segment().unwrap().recovered_from.clone().unwrap();
        assert_eq!((before.number, &before.origin[..]), (2, &ledger(1).origin.0[..]));
        drop(archive);
        let report = verify(dir.path(), |_| {}).unwrap();
        assert!(report.ok, "{report:?}");
        assert_eq!((report.segments, report.without_bytes, report.orphans), (2, 1, 1));
    }
}

#[test]
fn a_new_archive_does_not_report_a_lost_index() {
    let dir = tempfile::tempdir().unwrap();
    assert!(!Archive::open(dir.path()).unwrap().is_index_lost());
    assert!(!Archive::open(dir.path()).unwrap().is_index_lost());
}

/// A file that can't be read, here since it names itself, must not keep the others, nor the site from recording.
#[test]
fn an_unreadable_open_file_is_set_aside_and_the_others_are_recovered() {
    let dir = tempfile::tempdir().unwrap();
    let archive = Archive::open(dir.path()).unwrap();
    open_ledger(&archive, &ledger(1));
    for number in [3, 5] {
        let mut open = OpenSegment::create(dir.path(), &ledger(1), SegmentNumber(number)).unwrap();
        segment(&ledger(1), number).0.iter().for_each(|part| open.append(part).unwrap());
    }
    let unreadable = layout::open_segment_path(dir.path(), &ledger(1), SegmentNumber(4));
    std::os::unix::fs::symlink(&unreadable, &unreadable).unwrap();
    let found = recover(&archive).unwrap();
    assert_eq!(found.files.iter().map(|file| file.number.0).collect::<Vec<_>>(), [3, 5]);
    assert_eq!(layout::list_names(&dir.path().join("discarded")).unwrap().len(), 1);
    assert!(unreadable.symlink_metadata().is_err());
}

/// Files that were moved into place and not entered are the newest: a start lists their folder, not all of a long run.
#[test]
fn recovery_lists_the_last_folder_of_a_run_and_not_all_its_files() {
    let dir = tempfile::tempdir().unwrap();
    let archive = Archive::open(dir.path()).unwrap();
    open_ledger(&archive, &ledger(1));
    record(&archive, &ledger(1), 0);
    let before = layout::ledger_media_dir(dir.path(), &site(), &ledger(1));
    for folder in 1..=5 {
        let folder = before.join(format!("{folder:06}"));
        std::fs::create_dir(&folder).unwrap();
        (0..200).for_each(|number| std::fs::write(folder.join(format!("{number:09}.mp4")), b"").unwrap());
    }
    let lost = layout::segment_path(dir.path(), &site(), &ledger(1), SegmentNumber(6000));
    std::fs::create_dir(lost.parent().unwrap()).unwrap();
    std::fs::write(&lost, segment(&ledger(1), 60).0.concat()).unwrap();
    let (found, work) = read_counts::measure(|| recover(&archive).unwrap());
    assert_eq!(found.files.iter().map(|found| &found.file).collect::<Vec<_>>(), [&lost]);
    assert!(work.names < 20, "{work:?}");
}
