use super::*;

fn part(segment: u64, part: u32, data: &'static [u8]) -> NewJournalPart {
    NewJournalPart {
        site: SiteId::new("shop-1").unwrap(),
        ledger: LedgerId { origin: wire::OriginId([1; 16]), stream: "till-1/main".parse().unwrap() },
        segment: SegmentNumber(segment),
        part,
        start: UnixMicros(10),
        end: UnixMicros(20),
        key: true,
        data: Bytes::from_static(data),
    }
}

fn record(part: &NewJournalPart) -> Vec<u8> {
    [file::encode_head(part, [0; 8], 0).0, part.data.to_vec()].concat()
}

fn open(dir: &Path) -> SegmentJournal {
    SegmentJournal::open(dir, 1 << 20, |_, _, _| false).unwrap()
}

#[tokio::test]
async fn appended_parts_survive_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let ledger = part(0, 0, b"").ledger;
    let journal = open(dir.path());
    for n in [0, 1, 3] {
        journal.append(part(7, n, b"bytes")).await.unwrap();
    }
    drop(journal);
    let journal = open(dir.path());
    let parts = journal.parts(&ledger, SegmentNumber(7));
    assert_eq!(parts.values().collect::<Vec<_>>(), [0, 1, 3]);
    assert_eq!(journal.read(&ledger, SegmentNumber(7), 3).unwrap().unwrap(), "bytes");
    assert_eq!(journal.read(&ledger, SegmentNumber(7), 2).unwrap(), None);
}

#[tokio::test]
async fn replay_stops_at_a_torn_record_without_reporting_damage() {
    let dir = tempfile::tempdir().unwrap();
    let journal = open(dir.path());
    journal.append(part(1, 0, b"first")).await.unwrap();
    journal.append(part(1, 1, b"second")).await.unwrap();
    drop(journal);
    let (_, path) = file::list(dir.path()).unwrap().pop().unwrap();
    let bytes = std::fs::read(&path).unwrap();
    for cut in 0..bytes.len() {
        std::fs::write(&path, &bytes[..cut]).unwrap();
        let mut seen = 0;
        let damaged = file::replay(&path, |_, _| seen += 1).unwrap();
        assert_eq!(damaged, 0, "a write that a crash cut short is no damage");
        assert!(seen <= 1, "a torn record was read at {cut}");
        let first = record(&part(1, 0, b"first"));
        assert_eq!(seen == 1, cut >= file::FILE_HEAD_BYTES as usize + first.len());
    }
}

#[tokio::test]
async fn a_flipped_bit_is_noticed() {
    let dir = tempfile::tempdir().unwrap();
    let journal = open(dir.path());
    journal.append(part(1, 0, b"evidence")).await.unwrap();
    let (_, path) = file::list(dir.path()).unwrap().pop().unwrap();
    let mut bytes = std::fs::read(&path).unwrap();
    let last = bytes.len() - 1;
    bytes[last] ^= 1;
    std::fs::write(&path, bytes).unwrap();
    let ledger = part(1, 0, b"").ledger;
    assert!(matches!(journal.read(&ledger, SegmentNumber(1), 0), Err(JournalError::Damaged { .. })));
}

#[tokio::test]
async fn a_damaged_record_does_not_affect_other_records() {
    let dir = tempfile::tempdir().unwrap();
    let journal = open(dir.path());
    for n in 0..5 {
        journal.append(part(1, n, b"evidence")).await.unwrap();
    }
    drop(journal);
    let (_, path) = file::list(dir.path()).unwrap().pop().unwrap();
    let bytes = std::fs::read(&path).unwrap();
    let record = record(&part(1, 2, b"evidence"));
    let end = bytes.windows(8).enumerate().filter(|(_, some)| *some == b"evidence").nth(2).unwrap().0 + 8;
    // Its marker, its length, its checksum, its bytes.
    for back in [record.len(), record.len() - 8, record.len() - 12, 1] {
        let mut bytes = bytes.clone();
        bytes[end - back] ^= 0x40;
        std::fs::write(&path, bytes).unwrap();
        let journal = open(dir.path());
        let parts = journal.parts(&part(1, 0, b"").ledger, SegmentNumber(1));
        assert_eq!(parts.values().collect::<Vec<_>>(), [0, 1, 3, 4], "{back} bytes before its end");
    }
}

#[tokio::test]
async fn a_flipped_bit_in_the_header_of_a_file_is_reported_and_costs_no_record() {
    let dir = tempfile::tempdir().unwrap();
    let journal = open(dir.path());
    for n in 0..3 {
        journal.append(part(1, n, b"evidence")).await.unwrap();
    }
    drop(journal);
    let (_, path) = file::list(dir.path()).unwrap().pop().unwrap();
    let bytes = std::fs::read(&path).unwrap();
    // Up to the end of the first record's marker, which costs that record.
    for at in 0..file::FILE_HEAD_BYTES + 8 {
        let mut bytes = bytes.clone();
        bytes[at as usize] ^= 4;
        std::fs::write(&path, bytes).unwrap();
        let mut seen = 0;
        let damaged = file::replay(&path, |_, _| seen += 1).unwrap();
        assert!(damaged > 0, "byte {at}");
        assert_eq!(seen, if at < file::FILE_HEAD_BYTES { 3 } else { 2 }, "byte {at}");
    }
}

#[tokio::test]
async fn reading_a_corrupted_part_forgets_only_that_part() {
    let dir = tempfile::tempdir().unwrap();
    let journal = open(dir.path());
    for n in 0..3 {
        journal.append(part(1, n, b"evidence")).await.unwrap();
    }
    let (_, path) = file::list(dir.path()).unwrap().pop().unwrap();
    let mut bytes = std::fs::read(&path).unwrap();
    *bytes.last_mut().unwrap() ^= 1;
    std::fs::write(&path, bytes).unwrap();
    let (ledger, segment) = (part(1, 0, b"").ledger, SegmentNumber(1));
    assert_eq!(journal.read_intact(&ledger, segment, 2).unwrap(), None);
    assert_eq!(journal.parts(&ledger, segment), RangeSet::from(0..2));
    assert_eq!(journal.read_intact(&ledger, segment, 1).unwrap().unwrap(), "evidence");
}

#[tokio::test]
async fn the_previous_journal_format_is_readable() {
    let dir = tempfile::tempdir().unwrap();
    let record = record(&part(1, 0, b"evidence"));
    std::fs::write(file::path(dir.path(), 1), &record[8..]).unwrap(); // it had no markers
    let journal = open(dir.path());
    assert_eq!(journal.read(&part(1, 0, b"").ledger, SegmentNumber(1), 0).unwrap().unwrap(), "evidence");
}

#[tokio::test]
async fn unused_journal_files_are_deleted() {
    let dir = tempfile::tempdir().unwrap();
    let journal = SegmentJournal::open(dir.path(), 1, |_, _, _| false).unwrap(); // a file per group
    let ledger = part(0, 0, b"").ledger;
    for segment in 0..4 {
        journal.append(part(segment, 0, b"x")).await.unwrap();
    }
    let count = || file::list(dir.path()).unwrap().len();
    assert_eq!(count(), 4, "the last is full, and another is begun with the next part");
    for segment in 0..4 {
        journal.forget(&ledger, SegmentNumber(segment));
    }
    assert_eq!(count(), 1);
    assert_eq!(journal.site_bytes(&part(0, 0, b"").site), 0);
}

#[tokio::test]
async fn replay_skips_segments_that_are_already_archived() {
    let dir = tempfile::tempdir().unwrap();
    let journal = open(dir.path());
    journal.append(part(1, 0, b"x")).await.unwrap();
    drop(journal);
    let journal = SegmentJournal::open(dir.path(), 1 << 20, |_, _, _| true).unwrap();
    assert!(journal.all().is_empty());
    assert_eq!(file::list(dir.path()).unwrap().len(), 1, "the old file is deleted");
}

/// A file that can't be read, here since it names itself, must not keep the hub from starting.
#[tokio::test]
async fn an_unreadable_file_is_set_aside_and_the_others_are_read() {
    let dir = tempfile::tempdir().unwrap();
    let journal = SegmentJournal::open(dir.path(), 1, |_, _, _| false).unwrap(); // a file per group
    for segment in 0..3 {
        journal.append(part(segment, 0, b"x")).await.unwrap();
    }
    drop(journal);
    let (_, second) = file::list(dir.path()).unwrap().remove(1);
    std::fs::remove_file(&second).unwrap();
    std::os::unix::fs::symlink(&second, &second).unwrap();
    let journal = open(dir.path());
    let segments: Vec<_> = journal.all().into_iter().map(|tail| tail.segment.0).collect();
    assert_eq!(segments, [0, 2]);
    assert!(
        !file::list(dir.path()).unwrap().iter().any(|(_, path)| *path == second),
        "no later start meets it"
    );
}

#[tokio::test]
async fn a_record_of_release_1928378e_is_readable() {
    let dir = tempfile::tempdir().unwrap();
    // There, the keyframe mark follows the data.
    let head = record(&NewJournalPart { key: false, ..part(1, 1, b"evidence") });
    let payload = [&head[16..], &[8 << 3, 1]].concat();
    let (length, checksum) = ((payload.len() as u32).to_le_bytes(), crc32c::crc32c(&payload).to_le_bytes());
    let bytes = [&b"HFTAILS2"[..], &[7; 16], &length, &checksum, &payload].concat();
    std::fs::write(file::path(dir.path(), 1), bytes).unwrap();
    let journal = open(dir.path());
    assert!(journal.all()[0].fragments[0].key);
    assert_eq!(journal.read(&part(1, 0, b"").ledger, SegmentNumber(1), 1).unwrap().unwrap(), "evidence");
}

#[tokio::test]
async fn a_group_of_more_parts_than_one_write_takes_is_stored_whole() {
    let dir = tempfile::tempdir().unwrap();
    let (journal, mut appending) = (open(dir.path()), tokio::task::JoinSet::new());
    let data = |number: u32| &b"evidence"[..number as usize % 9];
    for number in 0..2000 {
        let journal = journal.clone();
        appending.spawn(async move { journal.enqueue(part(1, number, data(number)), true).await });
    }
    appending.join_all().await.into_iter().for_each(Result::unwrap);
    let NewJournalPart { site, ledger, segment, .. } = part(1, 0, b"");
    for journal in [journal, open(dir.path())] {
        for number in 0..2000 {
            assert_eq!(journal.read(&ledger, segment, number).unwrap().unwrap(), data(number));
        }
        assert_eq!(journal.of_site(&site), journal.all());
    }
}

fn is_on_disk(dir: &Path, data: &[u8]) -> bool {
    let has_it = |path| std::fs::read(path).unwrap().windows(data.len()).any(|bytes| bytes == data);
    file::list(dir).unwrap().into_iter().any(|(_, path)| has_it(path))
}

#[tokio::test]
async fn forgotten_parts_leave_the_disk_and_needed_ones_beside_them_stay() {
    let (dir, ledger) = (tempfile::tempdir().unwrap(), part(0, 0, b"").ledger);
    let (journal, mut compactor) = (open(dir.path()), JournalCompactor::default());
    for (segment, data) in [(1, &b"finished"[..]), (2, b"stolen site"), (3, b"later")] {
        journal.append(part(segment, 1, data)).await.unwrap();
    }
    let before = journal.of_ledger(&ledger).remove(1);
    for (segment, data) in [(1, &b"finished"[..]), (3, b"later")] {
        journal.forget(&ledger, SegmentNumber(segment));
        assert!(is_on_disk(dir.path(), data));
        (0..2).for_each(|_| compactor.step(&journal).unwrap());
        assert!(!is_on_disk(dir.path(), data));
    }
    let files = file::list(dir.path()).unwrap();
    (0..2).for_each(|_| compactor.step(&journal).unwrap());
    assert_eq!(file::list(dir.path()).unwrap(), files, "nothing is copied in vain");
    assert_eq!(journal.read(&ledger, SegmentNumber(2), 1).unwrap().unwrap(), "stolen site");
    journal.append(part(4, 1, b"new")).await.unwrap();
    drop(journal);

    let journal = open(dir.path());
    assert_eq!((journal.open_segments(), &journal.of_ledger(&ledger)[0]), (2, &before));
    journal.forget(&ledger, SegmentNumber(2));
    assert!(!is_on_disk(dir.path(), b"stolen site"));
}

#[tokio::test]
async fn a_part_can_be_read_at_any_moment_while_its_file_is_rewritten() {
    let (dir, ledger) = (tempfile::tempdir().unwrap(), part(0, 0, b"").ledger);
    let (journal, mut compactor) = (open(dir.path()), JournalCompactor::default());
    for segment in 0..=40 {
        journal.append(part(segment, 1, b"picture")).await.unwrap();
    }
    std::thread::scope(|scope| {
        let rewriting = scope.spawn(|| {
            for segment in 1..=40 {
                journal.forget(&ledger, SegmentNumber(segment));
                (0..2).for_each(|_| compactor.step(&journal).unwrap());
            }
        });
        while !rewriting.is_finished() {
            assert_eq!(journal.read_intact(&ledger, SegmentNumber(0), 1).unwrap().unwrap(), "picture");
        }
    });
    assert_eq!(file::list(dir.path()).unwrap().len(), 2);
}

#[tokio::test]
async fn a_crash_after_the_copy_loses_nothing_and_leaves_one_file() {
    let (dir, ledger) = (tempfile::tempdir().unwrap(), part(0, 0, b"").ledger);
    let (journal, mut compactor) = (open(dir.path()), JournalCompactor::default());
    for segment in [1, 2] {
        journal.append(part(segment, 1, b"picture")).await.unwrap();
    }
    let (_, old) = file::list(dir.path()).unwrap().remove(0);
    let bytes = std::fs::read(&old).unwrap();
    journal.forget(&ledger, SegmentNumber(1));
    (0..2).for_each(|_| compactor.step(&journal).unwrap());
    drop(journal);
    std::fs::write(&old, bytes).unwrap();
    let journal = SegmentJournal::open(dir.path(), 1 << 20, |_, segment, _| segment.0 == 1).unwrap();
    assert_eq!(journal.read(&ledger, SegmentNumber(2), 1).unwrap().unwrap(), "picture");
    journal.forget(&ledger, SegmentNumber(2));
    assert!(!is_on_disk(dir.path(), b"picture"));
}
