//! Input from an attacker with a site's certificate must not damage a vault.

use std::fs;
use std::path::PathBuf;

use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::{LedgerId, SegmentNumber, Seq, UnixMicros, proto};

use super::*;
use crate::fixtures::{check, gap, ledger, open_ledger, segment, site};

fn entry(number: u64, of: u64) -> Entry {
    let (_, mut segment) = segment(&ledger(1), of);
    segment.number = number;
    Entry::new(UnixMicros(1), Kind::Segment(segment))
}

fn send(vault: &VaultArchive, ledger: &LedgerId, first: u64, entries: Vec<Entry>) -> Result<ChangeOutcome> {
    let ledger = ledger.clone();
    vault.submit_blocking(VaultChange::Entries {
        site: site(),
        ledger,
        first: Seq(first),
        entries,
        receipts: vec![],
    })
}

/// Puts the bytes of segment `of` together, as if they were those of entry `seq`.
fn bytes(vault: &VaultArchive, seq: u64, of: u64) -> Result<ChangeOutcome> {
    let file = vault.incoming_path(&ledger(1), SegmentNumber(of), 0).unwrap();
    fs::write(&file, segment(&ledger(1), of).0.concat()).unwrap();
    vault.submit_blocking(ArchiveChange::Bytes { ledger: ledger(1), seq: Seq(seq), file })
}

fn path(vault: &VaultArchive, number: u64) -> PathBuf {
    layout::segment_path(vault.dir(), &site(), &ledger(1), SegmentNumber(number))
}

/// A vault that holds segment 0 of ledger 1.
fn vault(dir: &Path) -> VaultArchive {
    let vault = VaultArchive::open(dir).unwrap();
    open_ledger(&vault, &ledger(1));
    send(&vault, &ledger(1), 0, vec![entry(0, 0)]).unwrap();
    bytes(&vault, 0, 0).unwrap();
    vault
}

#[test]
fn a_reused_segment_number_replaces_nothing_and_quarantines_its_ledger() {
    let dir = tempfile::tempdir().unwrap();
    let vault = vault(dir.path());
    let before = fs::read(path(&vault, 0)).unwrap();

    let forged = send(&vault, &ledger(1), 1, vec![entry(5, 5), entry(0, 7)]);
    assert!(matches!(forged, Err(ArchiveError::NumberReused { number: SegmentNumber(0), .. })), "{forged:?}");
    assert!(bytes(&vault, 2, 7).is_err());
    assert_eq!(fs::read(path(&vault, 0)).unwrap(), before);
    assert_eq!(vault.ledger(&ledger(1)).unwrap().next(), Seq(1), "nothing of the message is taken");
    let honest = send(&vault, &ledger(1), 1, vec![entry(1, 1)]);
    assert!(matches!(honest, Err(ArchiveError::Quarantined { .. })), "{honest:?}");
    open_ledger(&vault, &ledger(2));
    send(&vault, &ledger(2), 0, vec![Entry::new(UnixMicros(1), gap(0, 1))]).unwrap();
    drop(vault);

    let vault = VaultArchive::open(dir.path()).unwrap();
    assert!(matches!(send(&vault, &ledger(1), 1, vec![entry(1, 1)]), Err(ArchiveError::Quarantined { .. })));
    assert!(vault.is_present(&ledger(1), Seq(0)));
    drop(vault);
    assert!(check(dir.path()).ok);
}

#[test]
fn a_number_that_is_used_twice_in_one_message_is_noticed() {
    let dir = tempfile::tempdir().unwrap();
    let vault = vault(dir.path());
    let twice = send(&vault, &ledger(1), 1, vec![entry(1, 1), entry(1, 2)]);
    assert!(matches!(twice, Err(ArchiveError::NumberReused { .. })), "{twice:?}");
}

#[test]
fn an_intact_copy_replaces_a_damaged_file() {
    let dir = tempfile::tempdir().unwrap();
    let vault = vault(dir.path());
    let before = fs::read(path(&vault, 0)).unwrap();
    fs::write(path(&vault, 0), b"rot").unwrap();
    vault.submit_blocking(ArchiveChange::Damaged { ledger: ledger(1), seq: Seq(0) }).unwrap();
    bytes(&vault, 0, 0).unwrap();
    assert_eq!(fs::read(path(&vault, 0)).unwrap(), before);
    assert!(!dir.path().join("discarded").exists());
}

#[test]
fn without_its_index_a_vault_still_destroys_no_file() {
    let dir = tempfile::tempdir().unwrap();
    let first = vault(dir.path());
    let before = fs::read(path(&first, 0)).unwrap();
    drop(first);
    fs::remove_dir_all(dir.path().join("index")).unwrap();
    let vault = VaultArchive::open(dir.path()).unwrap();
    open_ledger(&vault, &ledger(1));
    send(&vault, &ledger(1), 0, vec![entry(0, 7)]).unwrap();
    bytes(&vault, 0, 7).unwrap();
    let kept = layout::list_files(&dir.path().join("discarded")).unwrap();
    assert_eq!(kept.iter().map(|file| fs::read(file).unwrap()).collect::<Vec<_>>(), [before]);
}

#[test]
fn impossible_times_are_refused_and_wrong_clocks_are_not() {
    let dir = tempfile::tempdir().unwrap();
    let vault = vault(dir.path());
    let event = |at_us| Entry::new(UnixMicros(1), Kind::Event(proto::Event { at_us, ..Default::default() }));
    open_ledger(&vault, &ledger(2));
    let year_2100 = 130 * 31_556_952 * 1_000_000;
    send(&vault, &ledger(2), 0, vec![event(0), event(year_2100)]).unwrap();
    for at in [i64::MAX, i64::MIN] {
        open_ledger(&vault, &ledger(3));
        assert!(send(&vault, &ledger(3), 0, vec![event(at)]).is_err());
    }
    send(&vault, &ledger(2), 2, vec![event(5)]).unwrap();
    assert!(vault.poisoned().is_none());
}

#[test]
fn a_panic_refuses_the_change_that_it_happened_in() {
    let dir = tempfile::tempdir().unwrap();
    let vault = vault(dir.path());
    let next = ArchiveChange::End { ledger: ledger(1) };
    let done = vault.submit_all_blocking(vec![ArchiveChange::Test(|| panic!("a defect")), next]);
    assert!(
        matches!(&done[..], [Err(ArchiveError::Panicked(why)), Ok(ChangeOutcome::Stored)] if why == "a defect"),
        "{done:?}"
    );
    assert!(vault.poisoned().is_none() && vault.ledger(&ledger(1)).unwrap().ended);
}

#[test]
fn a_dead_writer_thread_poisons_the_archive() {
    struct PanicsWhenDropped;
    impl Drop for PanicsWhenDropped {
        fn drop(&mut self) {
            panic!("outside of any change");
        }
    }
    let dir = tempfile::tempdir().unwrap();
    let vault = vault(dir.path());
    let dies = ArchiveChange::Test(|| std::panic::panic_any(PanicsWhenDropped));
    assert!(vault.submit_blocking(dies).is_err());
    assert!(vault.submit_blocking(ArchiveChange::End { ledger: ledger(1) }).is_err());
    assert!(vault.poisoned().is_some_and(|why| why.contains("writer")), "{:?}", vault.poisoned());
}
