//! An archive whose keys are gone.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use wire::footage_key::HubSecret;
use wire::proto::entry::Kind;
use wire::{SegmentNumber, Seq, TimeRange, UnixMicros};

use super::fixtures::{append, check, ledger, open_ledger, segment, site};
use super::{Archive, ArchiveError, import, layout, recover, segment_files};
use crate::compare::{self, FileCheckResult};
use crate::decrypt::{self, CopiedPeriod, DecryptReport, Names, Selection};

fn hub(digits: &str) -> HubSecret {
    HubSecret::try_from(digits.repeat(32)).unwrap()
}

fn decrypt(dir: &Path, hub: HubSecret, to: &Path) -> anyhow::Result<DecryptReport> {
    decrypt::decrypt(dir, hub, to, &Selection::default(), Names::AsInArchive)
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
    let is_plain_at = |at_s: i64| {
        keys.has_plain(&site(), |camera, TimeRange { start: from, end: to }| {
            camera == "till-1" && (from.0..to.0).contains(&(at_s * 1_000_000))
        })
    };
    assert!(is_plain_at(12) && !is_plain_at(22));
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
        let copy = layout::segment_path(&plain, &site(), &ledger(1), SegmentNumber(number));
        assert!(fs::read(&copy).unwrap() == segment(&ledger(1), number).0.concat());
        assert_eq!(fs::metadata(&copy).unwrap().mtime().unsigned_abs(), 10 * number);
    }
    let again = decrypt(&old, hub("11"), &plain).unwrap();
    assert_eq!((again.skipped, again.files, again.bad.len()), (8, 1, 1));
}

#[test]
fn a_camera_and_a_period_choose_the_files_that_are_decrypted_and_names_can_have_their_times() {
    let dir = tempfile::tempdir().unwrap();
    let disk = dir.path().join("disk");
    drop(after_power_cut(&disk));
    let other = wire::LedgerId { stream: "door/main".parse().unwrap(), ..ledger(2) };
    let door = layout::segment_path(&disk, &site(), &other, SegmentNumber(1));
    fs::create_dir_all(door.parent().unwrap()).unwrap();
    fs::write(&door, segment(&other, 1).0.concat()).unwrap();
    let copy = |camera: &str, from_s: i64, until_s: i64| {
        let to = tempfile::tempdir().unwrap();
        let selection = Selection {
            cameras: camera.split_whitespace().map(str::to_owned).collect(),
            from: Some(UnixMicros(from_s * 1_000_000)),
            until: Some(UnixMicros(until_s * 1_000_000)),
        };
        let report = decrypt::decrypt(&disk, hub("11"), to.path(), &selection, Names::Dated)?;
        let files = layout::list_files(to.path())?;
        let names = files.iter().map(|file| file.strip_prefix(&to).unwrap().to_str().unwrap());
        anyhow::Ok((Vec::from_iter(names.map(|name| name.split('_').next().unwrap().to_owned())), report))
    };

    let (names, report) = copy("till-1", 12, 30).unwrap();
    assert_eq!(names, ["shop-1/till-1/main/1970-01-01T00-00-10Z", "shop-1/till-1/main/1970-01-01T00-00-20Z"]);
    let end = UnixMicros(segment(&ledger(1), 2).1.end_us);
    assert_eq!(report.streams["till-1/main"], CopiedPeriod { from_us: UnixMicros(10_000_000), to_us: end });
    assert_eq!(copy("door/main", 0, 100).unwrap().0, ["shop-1/door/main/1970-01-01T00-00-10Z"]);
    assert_eq!(copy("", 11, 12).unwrap().1.files, 2);
    assert_eq!(copy("", 81, 100).unwrap().1.files, 1, "the last seconds before the power cut");
    assert!(copy("", 200, 300).unwrap_err().to_string().contains("no footage of that period"));
    let unknown = copy("till-1 till", 0, 100).unwrap_err().to_string();
    assert!(unknown.ends_with("no footage of `till`. Its streams are: door/main, till-1/main"), "{unknown}");

    fs::write(&door, "damaged").unwrap();
    assert_eq!([copy("door", 0, 100), copy("till-1", 0, 1)].map(|done| done.unwrap().1.undated), [1, 0]);
}

#[test]
fn a_plain_file_that_looks_encrypted_is_read_as_it_is() {
    let dir = tempfile::tempdir().unwrap();
    let archive = after_power_cut(dir.path());
    let bytes = fs::read(archive.segment_path(&ledger(1), SegmentNumber(3)).unwrap()).unwrap();
    let entry = wire::proto::Segment { bytes: bytes.len() as u64, ..segment(&ledger(1), 3).1 };
    assert!(archive.reader(&ledger(1), &entry).unwrap().whole().unwrap() == bytes);
}
