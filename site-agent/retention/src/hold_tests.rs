//! What holds keep from retention, and for how long.

use std::time::Duration;

use archive::fixtures::{ledger, record_rare_keyframes};
use wire::RangeSet;

use super::Now;
use super::plan::{DeletionRules, RetentionPolicy};
use super::tests::{RUN, ack, files, for_room, hold, new_worker, now, recorded, second, segment_bytes};

#[test]
fn a_hold_prevents_deletion_until_it_expires() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path(), RUN, 30);
    let rules = DeletionRules { holds: vec![hold(0, 201)], acked_by_hub: false, ..for_room(u64::MAX - 1, 1) };
    let mut worker = new_worker(&archive, rules);
    while worker.step(&now(4000), &[(0, 0)].into()).unwrap() > 0 {}
    assert_eq!(archive.ledger(&ledger(RUN)).unwrap().gone(), RangeSet::from(21..30), "all that is not held");
    assert!(worker.status.snapshot().stuck);
    while worker.step(&now(5001), &[(0, 0)].into()).unwrap() > 0 {}
    assert_eq!(files(dir.path()), 0);
}

#[test]
fn a_hold_keeps_the_keyframe_that_its_footage_needs() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path(), RUN, 0);
    record_rare_keyframes(&archive, &ledger(RUN));
    let rules =
        DeletionRules { holds: vec![hold(160, 165)], acked_by_hub: false, ..for_room(u64::MAX - 1, 1) };
    let mut worker = new_worker(&archive, rules);
    while worker.step(&now(4000), &[(0, 0)].into()).unwrap() > 0 {}
    assert_eq!(archive.ledger(&ledger(RUN)).unwrap().gone(), RangeSet::from(0..3));
}

#[test]
fn held_footage_does_not_count_towards_the_camera_limit() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path(), RUN, 10);
    let most = (7..10).map(|seq| segment_bytes(&archive, seq)).sum();
    let held = (0..4).map(|seq| segment_bytes(&archive, seq)).sum();
    let policy = RetentionPolicy { bytes_max: Some(most), age_max: None };
    let mut worker =
        new_worker(&archive, DeletionRules { policy, holds: vec![hold(0, 31)], ..DeletionRules::default() });
    // How much is held is measured beside; till then nothing goes.
    let deadline = wire::clock::now() + Duration::from_secs(60);
    loop {
        let freed = worker.step(&now(4000), &[(0, u64::MAX)].into()).unwrap();
        if worker.status.snapshot().kept_bytes.is_some() {
            break;
        }
        assert_eq!(freed, 0);
        assert!(wire::clock::now() < deadline, "it is never measured");
        std::thread::yield_now();
    }
    assert_eq!(worker.status.snapshot().kept_bytes, Some(held));
    while worker.step(&now(4000), &[(0, u64::MAX)].into()).unwrap() > 0 {}
    assert_eq!(archive.ledger(&ledger(RUN)).unwrap().gone(), RangeSet::from(4..7));
}

#[test]
fn nothing_is_deleted_until_the_holds_are_known() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path(), RUN, 4);
    let policy = RetentionPolicy { age_max: Some(Duration::from_secs(60)), bytes_max: None };
    let mut worker = new_worker(&archive, DeletionRules { policy, ..DeletionRules::default() });
    worker.settings.holds.suspend("nobody has told".into());
    assert_eq!(worker.step(&now(4000), &[(0, 0)].into()).unwrap(), 0);
    assert!(worker.status.snapshot().detail.contains("nobody has told"));
    worker.settings.holds.set_suspended(vec![hold(0, 11)], "a person is to look".into());
    assert_eq!(worker.step(&now(4000), &[(0, 0)].into()).unwrap(), 0, "known, and suspended");
    assert!(worker.status.snapshot().suspended);
    worker.settings.holds.set(vec![hold(0, 11)]);
    assert_eq!(worker.step(&now(4000), &[(0, 0)].into()).unwrap(), 2);
    assert!(!worker.status.snapshot().suspended);
    assert_eq!(archive.ledger(&ledger(RUN)).unwrap().gone(), RangeSet::from(2..4));
}

/// A clock that jumps past the end of a hold ends nothing; nor does what is acked meanwhile make it look away.
#[test]
fn a_jump_of_the_clock_ends_no_hold() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path(), RUN, 12);
    let rules = DeletionRules { holds: vec![hold(0, 91)], ..for_room(1000, u64::MAX - 2000) };
    let mut worker = new_worker(&archive, rules);
    let jumped = Now { wall: second(9000), trusted: None };
    ack(&archive, RUN, 0..5);
    while worker.step(&jumped, &[(0, 0)].into()).unwrap() > 0 {}
    ack(&archive, RUN, 0..12);
    while worker.step(&jumped, &[(0, 0)].into()).unwrap() > 0 {}
    assert_eq!(archive.ledger(&ledger(RUN)).unwrap().gone(), RangeSet::from(10..12));
    while worker.step(&now(5001), &[(0, 0)].into()).unwrap() > 0 {}
    assert_eq!(files(dir.path()), 0, "it was, by a clock that goes on as it should");
}

/// A hold can be confirmed as soon as it is set: not even a step in progress frees its footage.
#[test]
fn a_hold_is_obeyed_once_it_is_set() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path(), RUN, 200);
    let policy = RetentionPolicy { age_max: Some(Duration::from_secs(60)), bytes_max: None };
    let mut worker = new_worker(&archive, DeletionRules { policy, ..DeletionRules::default() });
    let holds = worker.settings.holds.clone();
    let stepping =
        std::thread::spawn(move || while worker.step(&now(4000), &[(0, 0)].into()).unwrap() > 0 {});
    holds.set(vec![hold(0, 100_000)]);
    let present = archive.ledger(&ledger(RUN)).unwrap().present();
    stepping.join().unwrap();
    assert_eq!(archive.ledger(&ledger(RUN)).unwrap().present(), present);
}
