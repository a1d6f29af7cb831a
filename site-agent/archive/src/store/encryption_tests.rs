//! An archive whose keys are gone.

use std::fs;
use std::path::Path;

use wire::footage_key::HubSecret;
use wire::proto::entry::Kind;
use wire::{SegmentNumber, Seq};

use super::fixtures::{append, check, ledger, open_ledger, segment, site};
use super::{Archive, ArchiveError, import, layout, recover, segment_files};
use crate::compare::{self, FileCheckResult};
use crate::decrypt::decrypt;

fn hub(digits: &str) -> HubSecret {
    HubSecret::try_from(digits.repeat(32)).unwrap()
}

fn record(archive: &Archive, number: u64) {
    let (parts, entry) = segment(&ledger(1), number);
    let mut open = archive.create_segment(&ledger(1), SegmentNumber(number)).unwrap();
    for part in parts {
        open.append(&part).unwrap();
        assert_eq!(open.last_part().read().unwrap(), part);
    }
    append(archive, &ledger(1), Kind::Segment(entry), Some(open.close())).unwrap();
}

/// Two plain segments, and three for each of two keys. The next one is cut off in its last fragment.
fn after_power_cut(dir: &Path) -> Archive {
    let archive = Archive::open(dir).unwrap();
    open_ledger(&archive, &ledger(1));
    for number in 0..8 {
        if number % 3 == 2 {
            archive.encrypt(hub("11").fingerprint(), site()).unwrap();
        }
        record(&archive, number);
    }
    let mut open = archive.create_segment(&ledger(1), SegmentNumber(8)).unwrap();
    open.append_all(&segment(&ledger(1), 8).0).unwrap();
    let file = fs::File::options().write(true).open(open.close()).unwrap();
    file.set_len(file.metadata().unwrap().len() - 5).unwrap();
    drop(archive);
    Archive::open(dir).unwrap()
}

#[test]
fn without_keys_the_last_seconds_get_the_same_entry_and_all_files_their_times() {
    let dir = tempfile::tempdir().unwrap();
    let (archive, plain) = (after_power_cut(dir.path()), segment(&ledger(1), 8).0.concat());
    let expected = media::read::rebuild_entry(SegmentNumber(0), &plain[..plain.len() - 5]).unwrap().segment;
    assert_eq!(recover(&archive).unwrap().files[0].segment, expected);
    let files = segment_files::oldest_files(dir.path(), (&site(), &ledger(1)), 100, |_| Ok(true)).unwrap();
    let last = segment(&ledger(1), 7).1;
    assert_eq!((files.len(), files[7].start.0, files[7].end.0), (8, last.start_us, last.end_us));
    drop(archive);
    let report = check(dir.path());
    assert!(report.ok && report.encrypted == Some(6), "{report:?}");
}

#[test]
fn without_keys_every_flipped_bit_is_found() {
    let dir = tempfile::tempdir().unwrap();
    let (path, entry) = (
        after_power_cut(dir.path()).segment_path(&ledger(1), SegmentNumber(3)).unwrap(),
        segment(&ledger(1), 3).1,
    );
    let mut bytes = fs::read(&path).unwrap();
    for at in (0..260).chain((260..bytes.len()).step_by(bytes.len() / 50)) {
        bytes[at] ^= 1;
        fs::write(&path, &bytes).unwrap();
        assert!(
            matches!(compare::check(&path, &entry, &mut |_, _| true), FileCheckResult::Damaged),
            "byte {at}"
        );
        bytes[at] ^= 1;
    }
}

#[test]
fn the_survey_finds_what_is_plain_and_which_keys_unlock_the_rest() {
    let dir = tempfile::tempdir().unwrap();
    let (archive, (parts, entry)) = (after_power_cut(dir.path()), segment(&ledger(1), 6));
    archive.survey_keys().unwrap();
    let (keys, reader) = (archive.footage_keys(), archive.reader(&ledger(1), &entry).unwrap());
    assert!((0..8).filter(|seq| keys.is_locked(&ledger(1), Seq(*seq))).eq(2..8));
    assert_eq!((keys.wanted().len(), keys.plain_bytes()), (2, Some(archive.stored_bytes().div_ceil(4))));
    assert!(matches!(reader.part(1), Err(ArchiveError::NoKey)));
    keys.unlock(keys.wanted().iter().map(|sealed| hub("11").open(sealed).unwrap().0).collect());
    assert_eq!(
        (keys.locked_bytes(), &reader.range(5, entry.bytes - 5).unwrap()[..]),
        (0, &parts.concat()[5..])
    );
}

#[test]
fn an_encrypted_archive_stays_locked_while_open_and_has_no_lock_file_for_earlier_releases() {
    let dir = tempfile::tempdir().unwrap();
    let archive = Archive::open(dir.path()).unwrap();
    archive.encrypt(hub("11").fingerprint(), site()).unwrap();
    assert!(
        matches!(Archive::open(dir.path()), Err(ArchiveError::Locked(_)))
            && crate::startup::is_open_in_daemon(dir.path())
    );
    assert!(fs::File::create(dir.path().join("lock")).is_err());
}

#[test]
fn an_import_encrypts_plain_files_and_takes_locked_ones_and_the_recovery_key_opens_all() {
    let dir = tempfile::tempdir().unwrap();
    let [old, new, plain] = ["old", "new", "plain"].map(|name| dir.path().join(name));
    let archive = Archive::open(&new).unwrap();
    archive.encrypt(hub("11").fingerprint(), site()).unwrap();
    assert_eq!(
        import::import_archive(&archive, &after_power_cut(&old), &site(), |_| ()).unwrap().segments,
        8
    );
    assert_eq!(decrypt(&new, hub("22"), &plain).unwrap().other_key, 8);
    assert!(
        decrypt(&new, hub("11"), &new.join("copy")).is_err() && decrypt(&new, hub("11"), &plain).unwrap().ok
    );
    for number in 0..8 {
        let copy =
            fs::read(layout::segment_path(&plain, &site(), &ledger(1), SegmentNumber(number))).unwrap();
        assert!(copy == segment(&ledger(1), number).0.concat());
    }
    let again = decrypt(&old, hub("11"), &plain).unwrap();
    assert_eq!((again.skipped, again.files, again.bad.len()), (8, 1, 1));
}

#[test]
fn a_plain_file_that_looks_encrypted_is_read_as_it_is() {
    let dir = tempfile::tempdir().unwrap();
    let archive = after_power_cut(dir.path());
    let bytes = fs::read(archive.segment_path(&ledger(1), SegmentNumber(3)).unwrap()).unwrap();
    let entry = wire::proto::Segment { bytes: bytes.len() as u64, ..segment(&ledger(1), 3).1 };
    assert!(archive.reader(&ledger(1), &entry).unwrap().whole().unwrap() == bytes);
}
