use archive::ArchiveChange;
use archive::TombstoneDestination;
use archive::fixtures::{ledger, segment, site};
use retention::plan::DeletionRules;
use retention::{OwedLedgers, PruningRules, prune};
use wire::session::hub::AssemblyResult;
use wire::{OriginId, SegmentNumber};

use super::*;
use crate::Vault;
use crate::fixtures::{agent, enter, enter_segment, parts};
use crate::salvage::{salvage_abandoned_segment, salvage_unfinished_segments};

async fn store(vault: &Vault, number: u64, count: usize) {
    for part in parts(number).iter().take(count) {
        vault.store_part(part).await.unwrap();
    }
}

async fn store_whole(vault: &Vault, number: u64) {
    enter_segment(vault, number).await;
    store(vault, number, usize::MAX).await;
    let assembled = vault.assemble_segment(&ledger(1), SegmentNumber(number), Seq(number)).await;
    assert_eq!(assembled, AssemblyResult::Held);
}

/// Deletes the first entry's footage as retention does, and prunes all that is gone.
async fn expire_and_prune(vault: &Vault, of: LedgerId) {
    let (archive, at) = (vault.archive().clone(), wire::clock::wall());
    let destination = TombstoneDestination::Vault(vault.origin());
    let work = move || {
        let ledger = destination.ledger(&archive, &site(), &of.stream, at).unwrap();
        let (seqs, cause) = (RangeSet::from(0..1), GapCause::Expired);
        archive.submit_blocking(ArchiveChange::Free { ledger, at, of: of.clone(), seqs, cause }).unwrap();
        archive.delete_freed_files(9).unwrap();
        let pruning = Some(PruningRules { margin: Duration::ZERO, owed: OwedLedgers::None });
        prune(
            &archive,
            &DeletionRules { pruning, ..Default::default() },
            wire::clock::TrustedTime::assumed(wire::clock::wall()),
        )
        .unwrap();
        assert!(archive.is_pruned(&of, Seq(0)));
    };
    tokio::task::spawn_blocking(work).await.unwrap();
}

fn unfinished_after_a_restart(vault: Vault) -> Vec<u64> {
    let dir = vault.archive().dir().to_owned();
    drop(vault);
    Vault::open(&dir, 1 << 20).unwrap().journal().all().iter().map(|tail| tail.segment.0).collect()
}

#[tokio::test]
async fn a_pruned_segment_does_not_come_back_and_the_unfinished_one_after_it_stays() {
    let dir = tempfile::tempdir().unwrap();
    let vault = Vault::open(dir.path(), 1 << 20).unwrap();
    store_whole(&vault, 0).await;
    store(&vault, 1, 3).await;
    expire_and_prune(&vault, ledger(1)).await;
    assert_eq!(unfinished_after_a_restart(vault), [1]);
}

#[tokio::test]
async fn a_segment_without_an_entry_stays_although_a_later_one_is_pruned() {
    let dir = tempfile::tempdir().unwrap();
    let vault = Vault::open(dir.path(), 1 << 20).unwrap();
    store(&vault, 0, 3).await;
    enter_segment(&vault, 1).await;
    store(&vault, 1, usize::MAX).await;
    assert_eq!(vault.assemble_segment(&ledger(1), SegmentNumber(1), Seq(0)).await, AssemblyResult::Held);
    expire_and_prune(&vault, ledger(1)).await;
    assert_eq!(unfinished_after_a_restart(vault), [0]);
}

#[tokio::test]
async fn a_salvaged_segment_does_not_come_back_once_it_is_pruned() {
    let dir = tempfile::tempdir().unwrap();
    let vault = Vault::open(dir.path(), 1 << 20).unwrap();
    store(&vault, 0, 3).await;
    assert_eq!(salvage_unfinished_segments(&vault, &agent(), OriginId([2; 16])).await.unwrap(), 1);
    let (salvage, _) = vault.archive().ledgers().pop().unwrap();
    expire_and_prune(&vault, salvage).await;
    assert!(unfinished_after_a_restart(vault).is_empty());
}

#[tokio::test]
async fn what_only_the_site_has_deleted_stays_until_it_is_salvaged() {
    let dir = tempfile::tempdir().unwrap();
    let vault = Vault::open(dir.path(), 1 << 20).unwrap();
    enter_segment(&vault, 0).await;
    store(&vault, 0, 3).await;
    let proto::Segment { start_us, end_us, .. } = segment(&ledger(1), 0).1;
    let (of, seqs) = (Some(ledger(1).to_proto()), RangeSet::from(0..1).to_proto());
    let gone = proto::Tombstone { ledger: of, seqs, cause: GapCause::Expired.into(), start_us, end_us };
    enter(&vault, Kind::Tombstone(gone)).await;
    assert_eq!(unfinished_after_a_restart(vault), [0]);
    let vault = Vault::open(dir.path(), 1 << 20).unwrap();
    assert_eq!(salvage_unfinished_segments(&vault, &agent(), ledger(1).origin).await.unwrap(), 1);
    assert!(unfinished_after_a_restart(vault).is_empty());
}

#[tokio::test]
async fn parts_that_arrive_after_their_segment_was_salvaged_stay() {
    let dir = tempfile::tempdir().unwrap();
    let vault = Vault::open(dir.path(), 1 << 20).unwrap();
    store(&vault, 0, 3).await;
    salvage_abandoned_segment(&vault, &vault.journal().all()[0]).await.unwrap();
    store(&vault, 0, 4).await;
    drop(vault);
    let vault = Vault::open(dir.path(), 1 << 20).unwrap();
    assert_eq!(vault.journal().parts(&ledger(1), SegmentNumber(0)).values().collect::<Vec<_>>(), [0, 3]);
}

#[tokio::test]
async fn segments_of_a_site_that_has_used_up_its_time_stay() {
    let dir = tempfile::tempdir().unwrap();
    let vault = Vault::open(dir.path(), 1 << 20).unwrap();
    store(&vault, 0, 3).await;
    salvage_abandoned_segment(&vault, &vault.journal().all()[0]).await.unwrap();
    store(&vault, 0, 3).await;
    for (patience, left) in [(Duration::ZERO, 1), (PATIENCE_PER_SITE, 0)] {
        forget_finished(vault.archive(), vault.journal(), patience);
        assert_eq!(vault.journal().open_segments(), left);
    }
}
