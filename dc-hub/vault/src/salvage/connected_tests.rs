//! A recorder that stays connected while its disk fails.

use archive::fixtures::{ledger, segment, site};
use media::read::rebuild_entry;
use wire::session::hub::AssemblyResult;
use wire::{TimeRange, UnixMicros};

use super::*;
use crate::fixtures::{agent, enter, enter_segment, parts};

fn open(dir: &tempfile::TempDir) -> Vault {
    Vault::open(dir.path(), 1 << 20).unwrap()
}

async fn store(vault: &Vault, number: u64) {
    for part in parts(number) {
        vault.store_part(&part).await.unwrap();
    }
}

fn tail(vault: &Vault, number: u64) -> JournaledSegment {
    vault.journal().segment(&ledger(1), SegmentNumber(number)).unwrap()
}

async fn salvage(vault: &Vault, number: u64, run: u8, has_sent_entries: bool) -> bool {
    let (by, tail) = (agent(), tail(vault, number));
    let sender = ConnectedSender { by: &by, current: ledger(run).origin, has_sent_entries };
    salvage_stalled_segment(vault, sender, &tail).await
}

/// The number of fragments in each salvage.
fn salvaged(vault: &Vault) -> Vec<usize> {
    let found = vault
        .archive()
        .query(&site(), &ledger(1).stream, TimeRange::new(UnixMicros(0), UnixMicros::MAX))
        .unwrap();
    let salvages =
        found.iter().filter(|one| one.present && matches!(one.entry.kind(), Some(Kind::Salvage(_))));
    salvages.map(|one| one.entry.segment().unwrap().fragments.len()).collect()
}

#[tokio::test]
async fn a_stalled_segment_is_salvaged_unless_its_entry_promises_the_rest() {
    let dir = tempfile::tempdir().unwrap();
    let vault = open(&dir);
    enter_segment(&vault, 0).await;
    vault.store_part(&parts(0)[1]).await.unwrap();
    store(&vault, 1).await;
    assert!(!salvage(&vault, 0, 1, true).await);
    assert!(salvage(&vault, 1, 1, false).await);
    assert_eq!((salvaged(&vault), vault.journal().open_segments()), (vec![parts(1).len() - 1], 1));
}

#[tokio::test]
async fn a_stalled_segment_is_salvaged_if_the_journal_leaves_no_room_for_its_rest() {
    let dir = tempfile::tempdir().unwrap();
    let vault = open(&dir);
    vault.archive().submit(archive::VaultChange::BeginStore).await.unwrap();
    enter_segment(&vault, 0).await;
    for part in &parts(0)[..3] {
        vault.store_part(part).await.unwrap();
    }
    assert!(!salvage(&vault, 0, 1, true).await);
    vault.archive().set_cache_limits(archive::CacheLimits { bytes_max: None, standby_room: Some(u64::MAX) });
    assert!(salvage(&vault, 0, 1, true).await);
    assert_eq!((salvaged(&vault), vault.journal().open_segments()), (vec![2], 0));
}

#[tokio::test]
async fn a_stalled_segment_of_an_earlier_run_waits_for_the_entries_that_may_claim_it() {
    let dir = tempfile::tempdir().unwrap();
    let vault = open(&dir);
    store(&vault, 0).await;
    assert!(!salvage(&vault, 0, 2, false).await);
    assert!(salvage(&vault, 0, 2, true).await);
}

#[tokio::test]
async fn a_salvaged_segment_can_still_arrive_whole() {
    let dir = tempfile::tempdir().unwrap();
    let vault = open(&dir);
    store(&vault, 0).await;
    assert!(salvage(&vault, 0, 1, true).await);
    enter_segment(&vault, 0).await;
    store(&vault, 0).await;
    assert_eq!(vault.assemble_segment(&ledger(1), SegmentNumber(0), Seq(0)).await, AssemblyResult::Held);
    assert_eq!((salvaged(&vault).len(), vault.journal().open_segments()), (1, 0));
}

#[tokio::test]
async fn parts_that_arrive_during_a_salvage_stay() {
    let dir = tempfile::tempdir().unwrap();
    let vault = open(&dir);
    for part in &parts(0)[..3] {
        vault.store_part(part).await.unwrap();
    }
    let listed = tail(&vault, 0);
    vault.store_part(&parts(0)[3]).await.unwrap();
    salvage_abandoned_segment(&vault, &listed).await.unwrap();
    assert_eq!((salvaged(&vault), Vec::from_iter(tail(&vault, 0).parts.values())), (vec![2], vec![0, 3]));
}

#[tokio::test]
async fn footage_beyond_the_end_of_an_entry_is_salvaged_once_also_after_a_restart() {
    for restarts in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let mut vault = open(&dir);
        store(&vault, 0).await;
        let written = segment(&ledger(1), 0).0[..3].concat();
        enter(&vault, Kind::Segment(rebuild_entry(SegmentNumber(0), &written).unwrap().segment)).await;
        assert_eq!(vault.assemble_segment(&ledger(1), SegmentNumber(0), Seq(0)).await, AssemblyResult::Held);
        if restarts {
            drop(vault);
            vault = open(&dir);
        }
        assert!(salvage(&vault, 0, 1, true).await);
        assert_eq!(salvaged(&vault), [parts(0).len() - 3]);
        drop(vault);
        assert_eq!(open(&dir).journal().open_segments(), 0);
    }
}

#[tokio::test]
async fn evicted_pieces_borrow_a_header_although_no_segment_is_complete_and_count_towards_the_quota() {
    let dir = tempfile::tempdir().unwrap();
    let vault = open(&dir);
    for (number, sent) in [(0, 1..3), (1, 0..3), (2, 1..3)] {
        enter_segment(&vault, number).await;
        for part in &parts(number)[sent] {
            vault.store_part(part).await.unwrap();
        }
    }
    for number in 0..3 {
        let used = vault.archive().used_by(&site());
        assert!(salvage_evicted_segment(&vault, &tail(&vault, number)).await);
        let footage: usize = parts(number)[..3].iter().map(|part| part.data.len()).sum();
        assert_eq!(vault.archive().used_by(&site()), used + footage as u64);
    }
    assert_eq!((salvaged(&vault), vault.unfinished_bytes(&site())), (vec![2, 2, 2], 0));
}
