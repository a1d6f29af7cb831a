//! Retention of the copy that a machine keeps as another site's partner.

use std::fs;

use archive::fixtures::{ledger, record};
use archive::segment_files;
use wire::{LedgerId, OriginKind, SiteId, proto};

use super::plan::RetentionPolicy;
use super::tests::{RUN, ack, for_room, new_worker, now, recorded};
use super::*;
use crate::site_holds::PartnerHolds;

fn other_site() -> SiteId {
    SiteId::new("shop-2").unwrap()
}

fn copy() -> LedgerId {
    LedgerId { origin: ledger(5).origin.with_kind(OriginKind::Partner), ..ledger(5) }
}

/// Two segments of its own, and four newer ones of the other site, from 20 s on.
fn with_copy(dir: &std::path::Path) -> Archive {
    let archive = recorded(dir, RUN, 2);
    let open = ArchiveChange::OpenStandby { ledger: copy(), site: other_site(), opened: UnixMicros(0) };
    archive.submit_blocking(open).unwrap();
    for number in 2..6 {
        record(&archive, &copy(), number);
    }
    archive
}

/// The deleted entries of its own and of the copy.
fn gone(archive: &Archive) -> [Vec<u64>; 2] {
    [ledger(RUN), copy()].map(|ledger| archive.ledger(&ledger).unwrap().gone().values().collect())
}

#[test]
fn the_copy_goes_before_unsent_footage_and_is_no_loss() {
    let dir = tempfile::tempdir().unwrap();
    let archive = with_copy(dir.path());
    ack(&archive, RUN, 0..1);
    let mut worker = new_worker(&archive, for_room(1000, 0));
    assert_eq!(worker.step(&now(100), &[(0, 999)].into()).unwrap(), 1);
    assert_eq!(gone(&archive), [vec![0], vec![]], "what the hub has is older");
    for _ in 0..4 {
        worker.step(&now(100), &[(0, 999)].into()).unwrap();
    }
    assert_eq!(gone(&archive), [vec![0], vec![0, 1, 2, 3]]);
    assert_eq!(worker.status.snapshot().lost_segments, 0);
    let of_other = archive.map_site_ledgers(&other_site(), |ledger, record| {
        Some((ledger.origin.kind(), record.is_from_local_standby()))
    });
    assert_eq!(of_other, [(OriginKind::Partner, true); 2], "the deletions travel with the copy");
}

#[test]
fn the_copy_has_the_age_limit_of_its_pair_and_obeys_its_sites_holds() {
    let dir = tempfile::tempdir().unwrap();
    let archive = with_copy(dir.path());
    let limit = RetentionPolicy { age_max: Some(Duration::from_secs(50)), bytes_max: None };
    let rules = DeletionRules { partner_copies: [(other_site(), limit)].into(), ..for_room(0, 0) };
    let mut worker = new_worker(&archive, rules);
    let hold = proto::Hold {
        id: 1,
        from_us: 30_000_000,
        to_us: 31_000_000,
        until_us: 900_000_000,
        ..Default::default()
    };
    let update = proto::Holds { generation: 1, salt: 1, revision: 1, holds: vec![hold] };
    let before = PartnerHolds::load(dir.path(), "hub", Arc::default());
    assert!(before.apply_update(&other_site(), &update).unwrap());

    let restarted = PartnerHolds::load(dir.path(), "hub", worker.settings.holds.clone());
    assert_eq!(restarted.confirmed_digest(&other_site()), Some(wire::holds::Digest::of(&update)));
    worker.settings.holds.set(Vec::new());
    worker.step(&now(100), &[(0, 1000)].into()).unwrap();
    assert_eq!(gone(&archive), [vec![], vec![0, 2]]);
}

#[test]
fn unreadable_holds_keep_the_copy_and_nothing_else() {
    let dir = tempfile::tempdir().unwrap();
    let archive = with_copy(dir.path());
    fs::write(dir.path().join("holds-of-shop-2.json"), "{").unwrap();
    let policy = RetentionPolicy { age_max: Some(Duration::from_secs(1)), bytes_max: None };
    let mut worker = new_worker(&archive, DeletionRules { policy, ..DeletionRules::default() });
    let holds = PartnerHolds::load(dir.path(), "hub", worker.settings.holds.clone());
    worker.step(&now(100), &[(0, 1000)].into()).unwrap();
    assert_eq!(gone(&archive), [vec![0, 1], vec![]]);
    holds.apply_update(&other_site(), &proto::Holds::default()).unwrap();
    worker.step(&now(100), &[(0, 1000)].into()).unwrap();
    assert_eq!(gone(&archive)[1], [0, 1, 2, 3]);
}

#[test]
fn an_emergency_may_take_the_copy_where_unsent_footage_is_kept() {
    let dir = tempfile::tempdir().unwrap();
    drop(with_copy(dir.path()));
    let rules = DeletionRules { unacked: plan::UnackedPolicy::Keep, ..for_room(0, 0) };
    let allowed = [(archive::fixtures::site(), ledger(RUN)), (other_site(), copy())].map(|(site, ledger)| {
        let file =
            segment_files::oldest_files(dir.path(), (&site, &ledger), 1, |_| Ok(true)).unwrap().remove(0);
        let is_allowed = allows_emergency_deletion(&rules, &Holds::default(), &file, false);
        (is_allowed, EmergencyDeletion { file, acked: false }.is_spare())
    });
    assert_eq!(allowed, [(false, false), (true, true)]);
}

#[test]
fn a_pairs_limits_spare_young_footage_and_what_a_standby_recorded() {
    let age = RetentionPolicy { age_max: Some(Duration::from_secs(1)), bytes_max: None };
    for limit in [age, RetentionPolicy { age_max: None, bytes_max: Some(1) }] {
        let dir = tempfile::tempdir().unwrap();
        let archive = with_copy(dir.path());
        let open =
            ArchiveChange::OpenStandby { ledger: ledger(6), site: other_site(), opened: UnixMicros(0) };
        archive.submit_blocking(open).unwrap();
        record(&archive, &ledger(6), 0);
        ack(&archive, 6, 0..1);
        let (partner_copies, copies_spared_for) = ([(other_site(), limit)].into(), Duration::from_secs(60));
        let mut worker =
            new_worker(&archive, DeletionRules { partner_copies, copies_spared_for, ..for_room(0, 0) });
        for _ in 0..3 {
            worker.step(&now(100), &[(0, 1000)].into()).unwrap();
        }
        assert_eq!(gone(&archive), [vec![], vec![0, 1]], "{limit:?}");
        assert!(archive.ledger(&ledger(6)).unwrap().gone().is_empty(), "{limit:?}");
    }
}
