#![allow(clippy::unwrap_used, reason = "a test's helpers panic like the test itself")]

use std::path::Path;

use archive::fixtures::{check, ledger, segment, site};
use archive::unfinished::NoUnfinishedSegments;
use archive::{VaultChange, layout};
use media::proof::{FootageRole, Report, verify_export};
use playback::StreamFootage;
use playback::export::{Export, Selection, export_range};
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::signing::testing::Installation;
use wire::{SegmentNumber, TimeRange, proto};

use super::*;
use crate::fixtures::{agent, enter, enter_segment, parts};
use crate::salvage::salvage_abandoned_segment;

const SEGMENTS: u64 = 4;

fn open(dir: &Path) -> Vault {
    Vault::open_signed(dir, &[], 1 << 20, Installation::new().node("hub-1").signer).unwrap()
}

/// A vault whose index has gone back to the time of the first segment, and whose journal still has the parts of all.
async fn damaged(dir: &Path) -> Vault {
    let vault = open(dir);
    enter_segment(&vault, 0).await;
    for number in 0..SEGMENTS {
        let file = layout::segment_path(dir, &site(), &ledger(1), SegmentNumber(number));
        std::fs::create_dir_all(file.parent().unwrap()).unwrap();
        std::fs::write(file, segment(&ledger(1), number).0.concat()).unwrap();
        for part in parts(number).iter().filter(|_| number > 0) {
            vault.store_part(part).await.unwrap();
        }
    }
    drop(vault);
    std::fs::write(dir.join("index-lost"), "a flipped bit").unwrap();
    open(dir)
}

async fn rescued(dir: &Path) -> Vault {
    let vault = damaged(dir).await;
    vault.adopt_files_of_absent_sites(|_| true).await.unwrap();
    vault
}

fn export(vault: &Vault) -> Report {
    let (site, stream, mut file) = (site(), ledger(1).stream, Vec::new());
    let footage = StreamFootage::new(vault.archive(), &NoUnfinishedSegments, &site, &stream);
    export_range(&footage, TimeRange::from_micros(0, 40_000_000), &mut file).unwrap();
    let report = verify_export(file.as_slice());
    assert!(report.ok && report.frames as u64 == 5 * SEGMENTS, "{report:?}");
    report
}

fn salvaged(vault: &Vault) -> usize {
    export(vault).footage.iter().filter(|part| part.role == FootageRole::Salvage && part.recovered).count()
}

fn is_single(dir: &Path, vault: Vault) {
    drop(vault);
    let report = check(dir);
    assert_eq!((report.ok, report.segments, report.orphans), (true, SEGMENTS, 0), "{report:?}");
}

#[tokio::test]
async fn the_files_of_an_absent_site_export_as_what_only_the_hub_has_signed() {
    let dir = tempfile::tempdir().unwrap();
    let vault = damaged(dir.path()).await;
    for tail in vault.journal().all() {
        salvage_abandoned_segment(&vault, &tail).await.unwrap();
    }
    vault.adopt_files_of_absent_sites(|_| true).await.unwrap();
    assert_eq!(salvaged(&vault), 3);
    assert!(!vault.archive().is_index_lost() && vault.journal().all().is_empty());
    is_single(dir.path(), vault);
}

#[tokio::test]
async fn the_entries_of_a_site_that_returns_get_their_files_back() {
    let dir = tempfile::tempdir().unwrap();
    drop(rescued(dir.path()).await);
    let vault = open(dir.path());
    for number in 1..SEGMENTS {
        enter_segment(&vault, number).await;
        assert!(vault.archive().is_present(&ledger(1), Seq(number)));
    }
    assert_eq!(salvaged(&vault), 0);
    is_single(dir.path(), vault);
}

#[tokio::test]
async fn an_interrupted_return_is_completed_when_the_site_has_sent_all_entries() {
    let dir = tempfile::tempdir().unwrap();
    let vault = rescued(dir.path()).await;
    vault.claim(&agent(), &ledger(1), &proto::LedgerState::default()).await.unwrap();
    let entry = |number| Entry::new(UnixMicros(9), Kind::Segment(segment(&ledger(1), number).1));
    let (entries, receipts) = ((1..SEGMENTS).map(entry).collect(), Vec::new());
    let change = VaultChange::Entries { site: site(), ledger: ledger(1), first: Seq(1), entries, receipts };
    vault.archive().submit(change).await.unwrap();
    assert_eq!(salvaged(&vault), 3);
    vault.adopt_unindexed_files(&site()).await.unwrap();
    assert_eq!(salvaged(&vault), 0);
    is_single(dir.path(), vault);
}

#[tokio::test]
async fn while_both_are_here_an_export_takes_the_original() {
    let dir = tempfile::tempdir().unwrap();
    let vault = rescued(dir.path()).await;
    let (archive, stream) = (vault.archive().clone(), ledger(1).stream);
    let original = segment(&ledger(1), 1).1;
    let (start, entries) =
        (UnixMicros(original.start_us), vec![Entry::new(UnixMicros(9), Kind::Segment(original))]);
    let change =
        VaultChange::Entries { site: site(), ledger: ledger(1), first: Seq(1), entries, receipts: vec![] };
    archive.submit(change).await.unwrap();
    let needless =
        vault.blocking(move |_| archive.return_rescued_files((&site(), &stream), start)).await.unwrap();
    assert!(matches!(&needless[..], [(copy, seq)] if vault.archive().is_present(copy, *seq)));
    assert_eq!(salvaged(&vault), 2);
}

#[tokio::test]
async fn an_entry_with_other_times_or_frames_takes_no_file_from_the_hub() {
    let dir = tempfile::tempdir().unwrap();
    let vault = rescued(dir.path()).await;
    let [mut shorter, mut other_frames] = [1, 2].map(|number| segment(&ledger(1), number).1);
    shorter.end_us -= 1;
    other_frames.fragments[0].frames_hash = vec![0; 32].into();
    for forged in [shorter, other_frames] {
        enter(&vault, Kind::Segment(forged)).await;
    }
    vault.adopt_unindexed_files(&site()).await.unwrap();
    assert_eq!(salvaged(&vault), 3);
    is_single(dir.path(), vault);
}

#[tokio::test]
async fn an_export_that_is_under_way_when_the_site_returns_lacks_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let (vault, site, stream) = (rescued(dir.path()).await, site(), ledger(1).stream);
    let footage = StreamFootage::new(vault.archive(), &NoUnfinishedSegments, &site, &stream);
    let selection = Selection::make(&footage, TimeRange::from_micros(0, 40_000_000), None).unwrap();
    let plan = selection.plan(&footage, false).unwrap();
    for number in 1..SEGMENTS {
        enter_segment(&vault, number).await;
    }
    let pieces = Export::begin(footage.archive, &NoUnfinishedSegments, plan);
    let file = pieces.collect::<Result<Vec<_>, _>>().unwrap().concat();
    assert_eq!(verify_export(file.as_slice()).frames as u64, 5 * SEGMENTS);
}
