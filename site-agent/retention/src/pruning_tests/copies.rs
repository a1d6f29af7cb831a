//! Pruned entries between archives: peers, disks that are imported, and the store.

use archive::{Archive, ArchiveChange, VaultChange};
use timeline::availability;

use super::*;

fn first_pruned(segments: u64) -> PrunedEntries {
    let (archive, _dir) = recorded(segments + 1);
    delete(&archive, 0..segments);
    prune(&archive, &at_once(Vec::new()), TrustedTime::assumed(NOW)).unwrap();
    match archive.next_entries(&ledger(1), 0..1).unwrap() {
        NextEntries::Pruned(pruned) => pruned,
        NextEntries::Entries(_) => unreachable!(),
    }
}

#[test]
fn a_pruned_range_from_a_peer_is_checked_and_never_touches_footage_that_is_here() {
    let good = first_pruned(3);
    let (vault, _dir) = recorded(2);
    let submit =
        |site, pruned| vault.submit_blocking(ArchiveChange::Pruned { site, ledger: ledger(1), pruned });
    assert!(matches!(
        submit(SiteId::new("other").unwrap(), good.clone()),
        Err(ArchiveError::NotYours { .. })
    ));
    let ahead = PrunedEntries { first: Seq(3), next: Seq(4), ..good.clone() };
    assert!(matches!(submit(site(), ahead), Err(ArchiveError::OutOfOrder { .. })));
    let forked = PrunedEntries { head: ChainHead([7; 32]), ..first_pruned(2) };
    assert!(matches!(submit(site(), forked), Err(ArchiveError::Conflict { .. })));
    for _ in 0..2 {
        submit(site(), good.clone()).unwrap();
    }
    let record = vault.ledger(&ledger(1)).unwrap();
    assert_eq!((record.present(), record.gone(), record.head()), ((0..2).into(), (2..3).into(), good.head));
    assert_eq!(pruned(&vault), [(2, 3)]);

    let again = Entry::new(UnixMicros(1), segment(2, 20, 24));
    let entries = VaultChange::Entries {
        site: site(),
        ledger: ledger(1),
        first: Seq(2),
        entries: vec![again],
        receipts: vec![],
    };
    vault.submit_blocking(entries).unwrap();
    assert_eq!(vault.entry(&ledger(1), Seq(2)).unwrap(), None);

    for bad in [
        PrunedEntries { next: Seq(PRUNED_ENTRIES_MAX + 1), ..good.clone() },
        PrunedEntries { next: Seq(0), ..good.clone() },
        PrunedEntries { first: Seq(1), ..good.clone() },
        PrunedEntries { extents: Bytes::from_static(&[0xff; 9]), ..good.clone() },
    ] {
        assert!(matches!(
            submit(site(), bad),
            Err(ArchiveError::Invalid { .. } | ArchiveError::Quarantined { .. })
        ));
    }
}

#[test]
fn a_pruned_disk_is_imported() {
    let (old, _old_dir) = recorded(4);
    delete(&old, 0..2);
    prune(&old, &at_once(Vec::new()), TrustedTime::assumed(NOW)).unwrap();
    old.submit_blocking(ArchiveChange::End { ledger: ledger(1) }).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let new = VaultArchive::open(dir.path()).unwrap();
    let report = archive::import::import_archive(&new, &old, &site(), |_| {}).unwrap();
    assert_eq!((report.segments, report.bad), (2, Vec::new()));
    assert_eq!(spans(&new, period(0, 50)), spans(&old, period(0, 50)));
    drop(new);
    assert!(check(dir.path()).ok);
}

#[test]
fn the_store_brings_back_entries_that_a_site_has_pruned() {
    let (keeper, _keeper_dir) = recorded(5);
    let (node, dir) = archive();
    node.submit_blocking(ArchiveChange::Pruned { site: site(), ledger: ledger(1), pruned: first_pruned(5) })
        .unwrap();
    node.submit_blocking(VaultChange::BeginStore).unwrap();
    for (first, next) in [(0, 2), (2, 5)] {
        let update = archive::LedgerUpdate {
            ledger: Some(ledger(1).to_proto()),
            first,
            head: keeper.head_before(&ledger(1), Seq(first)).unwrap().unwrap().0.to_vec().into(),
            entries: keeper
                .entries(&ledger(1), first..next)
                .unwrap()
                .iter()
                .map(|one| one.bytes().clone())
                .collect(),
            ..Default::default()
        };
        node.submit_blocking(VaultChange::Stored { site: site(), update }).unwrap();
        assert_eq!(node.ledger(&ledger(1)).unwrap().pruned(), (next..5).into());
        assert_eq!(node.entries(&ledger(1), 0..5).unwrap(), keeper.entries(&ledger(1), 0..next).unwrap());
        assert_eq!(overview_of(&node, period(0, 50)), states(&summary(&spans(&node, period(0, 50)))));
    }
    drop(node);
    assert_eq!(check(dir.path()).bad, Vec::<String>::new());
}

/// With the entries of a run that is going on, as far as `site_archive` still has them, and no footage.
fn vault_of(site_archive: &Archive) -> (VaultArchive, tempfile::TempDir) {
    let (vault, dir) = archive();
    let (next, end) =
        (|| vault.ledger(&ledger(1)).unwrap().next, site_archive.ledger(&ledger(1)).unwrap().next);
    while next() < end {
        let change = match site_archive.next_entries(&ledger(1), next()..end).unwrap() {
            NextEntries::Entries(entries) => VaultChange::Entries {
                site: site(),
                ledger: ledger(1),
                first: Seq(next()),
                entries,
                receipts: vec![],
            },
            NextEntries::Pruned(pruned) => {
                ArchiveChange::Pruned { site: site(), ledger: ledger(1), pruned }.into()
            }
        };
        vault.submit_blocking(change).unwrap();
    }
    (vault, dir)
}

#[test]
fn a_vault_that_has_lost_its_index_keeps_the_files_whose_entries_the_site_has_pruned() {
    let (site_archive, _site_dir) = recorded(3);
    delete(&site_archive, 0..2);
    prune(&site_archive, &at_once(Vec::new()), TrustedTime::assumed(NOW)).unwrap();
    let (vault, dir) = vault_of(&site_archive);
    for number in [0, 1, 3] {
        let path =
            archive::layout::segment_path(dir.path(), &site(), &ledger(1), wire::SegmentNumber(number));
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, archive::fixtures::segment(&ledger(1), number).0.concat()).unwrap();
    }
    assert_eq!(
        vault.recover_unindexed_files(&site(), true).unwrap(),
        2,
        "the entry of the last may still come"
    );
    assert_eq!(proofs(&vault, period(0, 20)).len(), 2);
}

#[test]
fn what_is_available_of_a_time_is_the_same_after_pruning() {
    let (site_archive, _site_dir) = recorded(3);
    delete(&site_archive, 0..3);
    let (vault, _dir) = archive();
    let receive = |seqs: std::ops::Range<u64>| {
        let (first, entries) = (Seq(seqs.start), site_archive.entries(&ledger(1), seqs).unwrap());
        vault
            .submit_blocking(VaultChange::Entries {
                site: site(),
                ledger: ledger(1),
                first,
                entries,
                receipts: vec![],
            })
            .unwrap();
    };
    receive(0..3);
    let file = vault.incoming_path(&ledger(1), wire::SegmentNumber(0), 0).unwrap();
    fs::write(&file, []).unwrap();
    vault.submit_blocking(ArchiveChange::Bytes { ledger: ledger(1), seq: Seq(0), file }).unwrap();
    receive(3..4);
    let available =
        || availability(&vault, (&site(), &ledger(1).stream), period(0, 30), &Default::default()).unwrap();
    let before = available();
    assert_eq!([before.at_hub, before.at_site, before.gone].map(|amount| amount.segments), [1, 0, 2]);
    prune(&vault, &at_once(Vec::new()), TrustedTime::assumed(NOW)).unwrap();
    assert_eq!(pruned(&vault), [(1, 4)]);
    assert_eq!(available(), before);
}

#[test]
fn a_vault_prunes_the_events_of_a_stream_whose_footage_stays_at_its_site() {
    let (site_archive, _site_dir) = recorded(1);
    let connected = proto::Event { at_us: 5 * S, kind: "camera.connected".into(), ..Default::default() };
    append(&site_archive, &ledger(1), Kind::Event(connected), None).unwrap();
    record(&site_archive, &ledger(1), 1);
    delete(&site_archive, 0..3);
    let (vault, _dir) = vault_of(&site_archive);
    prune(&vault, &at_once(Vec::new()), TrustedTime::assumed(NOW)).unwrap();
    assert_eq!(pruned(&vault), [(0, 4)]);
}

#[test]
fn another_node_brings_back_pruned_entries_and_then_their_footage() {
    let (keeper, _keeper_dir) = recorded(5);
    let (node, _dir) = archive();
    node.submit_blocking(ArchiveChange::Pruned { site: site(), ledger: ledger(1), pruned: first_pruned(5) })
        .unwrap();
    let give = |site, first, head_before| {
        let entries = keeper.entries(&ledger(1), first..5).unwrap();
        node.submit_blocking(VaultChange::Returned {
            site,
            ledger: ledger(1),
            first: Seq(first),
            head_before,
            entries,
        })
    };
    let head = |seq| keeper.head_before(&ledger(1), Seq(seq)).unwrap().unwrap();
    assert!(matches!(give(SiteId::new("other").unwrap(), 2, head(2)), Err(ArchiveError::NotYours { .. })));
    assert!(matches!(give(site(), 2, head(1)), Err(ArchiveError::Conflict { .. })));
    give(site(), 2, head(2)).unwrap();
    assert_eq!(pruned(&node), [(0, 2)]);
    give(site(), 0, head(0)).unwrap();
    feed_footage(&keeper, &node);
    assert_eq!(proofs(&node, period(0, 50)), proofs(&keeper, period(0, 50)));
}
