use std::collections::BTreeSet;

use wire::TimeRange;

use super::*;
use crate::control::expiry::{MARKS_MAX, Marks};
use crate::control::retention::{Limit, RetentionChange, RetentionRule, RetentionScope};
use crate::control::storage::StorageCommand;
use crate::control::{CommandRefusal, HoldId, Membership};
use crate::fixtures::{Log, camera, secs, site};

fn second(at: i64) -> UnixMicros {
    UnixMicros(at * 1_000_000)
}

fn till(n: u64) -> CameraId {
    camera(&site(1), n)
}

fn configure(log: &mut Log, node: u64, age_max: Option<u64>, bytes_max: Option<u64>) {
    let retention = NodeRetention { age_max: age_max.map(secs), age_min: secs(25), bytes_max };
    log.must(ControlCommand::Storage(StorageCommand::SetRetention { node: NodeId(node), retention }));
}

/// At second 100, with a retention of 55 s.
fn kept_by_first() -> Log {
    let mut log = Log { time: second(100), ..Log::fleet(1) };
    log.must(ControlCommand::SetVault { site: site(1), node: NodeId(1) });
    configure(&mut log, 1, Some(55), None);
    log
}

/// Ten packs of ten seconds and ten bytes for each of two cameras. Pack 203 is of camera 2, from second 30 to 40.
fn footage() -> StoredFootage<i64> {
    let pack = |camera: u64, n: i64| StoredPack {
        id: i64::try_from(camera).unwrap() * 100 + n,
        camera: till(camera),
        start: second(n * 10),
        end: second(n * 10 + 10),
        other_time: None,
        bytes: 10,
    };
    let packs = (0..10).rev().flat_map(|n| [pack(1, n), pack(2, n)]).collect();
    StoredFootage { packs, younger_bytes: BTreeMap::new() }
}

fn plan_at(log: &Log, keeper: u64, now: Option<i64>) -> ExpiryPlan<i64> {
    let planner =
        Planner { site: site(1), keeper: NodeId(keeper), now: now.map(second).map(TrustedTime::assumed) };
    ExpiryPlan::new(&log.state, planner, footage())
}

fn plan(log: &Log) -> ExpiryPlan<i64> {
    plan_at(log, 1, Some(100))
}

fn ids(packs: &[StoredPack<i64>]) -> Vec<i64> {
    packs.iter().map(|pack| pack.id).collect::<BTreeSet<_>>().into_iter().collect()
}

fn hold_until(log: &mut Log, cameras: &[u64], (from, to): (i64, i64), until: i64) -> HoldId {
    let order = HoldSpec {
        cameras: cameras.iter().copied().map(till).collect(),
        from: second(from),
        to: second(to),
        until: second(until),
        reason: format!("case {}", log.index),
        by: "ada".into(),
    };
    log.must(ControlCommand::PlaceHold { site: site(1), order });
    HoldId(log.index)
}

fn hold(log: &mut Log, cameras: &[u64], range: (i64, i64)) -> HoldId {
    hold_until(log, cameras, range, 1000)
}

fn change(scope: RetentionScope, age: Option<Limit<u64>>, bytes: Option<Limit<u64>>) -> ControlCommand {
    let age = age.map(|age| age.at_most().map_or(Limit::Unlimited, |age| Limit::AtMost(secs(age))));
    let changes = vec![RetentionChange { scope, rule: RetentionRule { age, bytes } }];
    ControlCommand::ChangeRetention { changes, by: "ada".into() }
}

#[test]
fn only_packs_that_are_wholly_too_old_go_and_only_by_a_trusted_clock() {
    let log = kept_by_first();
    assert_eq!(ids(&plan(&log).packs), [100, 101, 102, 103, 200, 201, 202, 203]);
    assert_eq!(plan(&log).expire.marks, [(till(1), second(40)), (till(2), second(40))].into());
    assert!(plan_at(&log, 1, None).packs.is_empty());
}

#[test]
fn the_size_limit_spares_young_footage_and_does_not_count_held_footage() {
    let mut log = kept_by_first();
    configure(&mut log, 1, None, Some(75));
    hold(&mut log, &[2], (5, 15));
    assert_eq!(ids(&plan(&log).packs), [100, 101, 102, 202]);
    assert!(plan_at(&log, 1, None).packs.is_empty(), "no age is known");

    let flooded = StoredFootage { younger_bytes: [(till(1), 1000)].into(), ..footage() };
    let planner = Planner { site: site(1), keeper: NodeId(1), now: Some(TrustedTime::assumed(second(100))) };
    let packs = ExpiryPlan::new(&log.state, planner, flooded).packs;
    assert_eq!(ids(&packs), [100, 101, 102, 103, 104, 105, 106, 202]);
}

#[test]
fn a_hold_between_plan_and_approval_wins() {
    let mut log = kept_by_first();
    let planned = plan(&log);
    let id = hold(&mut log, &[], (15, 20));
    let events = log.must(planned.command());
    let approved = planned.approved(&events).unwrap();
    assert_eq!(ids(&approved.packs), [100, 102, 103, 200, 202, 203]);
    assert!(approved.site_has_holds);
    assert_eq!(log.state.hold_certain_from(&site(1), id), None);
}

#[test]
fn a_hold_ends_only_by_the_clocks_of_both_keeper_and_leader() {
    for (leader, is_kept) in [(80, true), (100, false)] {
        let mut log = Log { time: second(leader), ..kept_by_first() };
        hold_until(&mut log, &[1], (0, 5), 90);
        let planned = plan(&log);
        let events = log.must(planned.command());
        assert_eq!(ids(&planned.approved(&events).unwrap().packs).contains(&100), !is_kept);
    }
}

#[test]
fn a_later_hold_is_certain_only_after_the_mark_or_for_what_was_held() {
    let mut log = kept_by_first();
    let early = hold(&mut log, &[1], (10, 22));
    log.must(plan(&log).command());
    let certain_from = |log: &mut Log, cameras: &[u64], range| {
        let id = hold(log, cameras, range);
        let marks = log.state.hold_certain_from(&site(1), id).cloned().unwrap_or_default();
        [1, 2].map(|n| marks.cameras.get(&till(n)).map(|from| from.0 / 1_000_000))
    };
    assert_eq!(certain_from(&mut log, &[], (40, 90)), [None, None]);
    assert_eq!(certain_from(&mut log, &[], (30, 90)), [Some(40), Some(40)]);
    assert_eq!(certain_from(&mut log, &[2], (32, 35)), [None, Some(35)], "the late hold adds no certainty");
    assert_eq!(certain_from(&mut log, &[], (12, 20)), [None, Some(20)]);
    log.must(ControlCommand::ReleaseHold { site: site(1), hold: early, by: "ada".into() });
    assert_eq!(certain_from(&mut log, &[1], (5, 18)), [Some(12), None], "certainty is handed on");
}

#[test]
fn no_approval_while_suspended_for_a_former_keeper_or_under_other_limits() {
    let mut log = kept_by_first();
    let planned = plan(&log).command();
    log.must(change(RetentionScope::Camera(till(1)), Some(Limit::Unlimited), None));
    assert_eq!(log.apply(planned), Err(CommandRefusal::RetentionChanged(site(1))));

    log.must(ControlCommand::MoveVault { site: site(1), from: NodeId(1), to: NodeId(2) });
    assert_eq!(log.apply(plan(&log).command()), Err(CommandRefusal::KeeperChanged(site(1))));

    log.must(ControlCommand::BeginGeneration { seen: Default::default(), salt: 1 });
    let planned = plan_at(&log, 2, Some(100)).command();
    assert_eq!(log.apply(planned.clone()), Err(CommandRefusal::DeletionSuspended));
    assert_eq!(log.state.expiry(&site(1)), None);
    log.must(ControlCommand::ConfirmDeletion { by: "ada".into() });
    assert!(planned.check_proposer(NodeId(1)).is_err());
    log.must(planned);
}

#[test]
fn a_removed_site_whose_keeper_is_gone_expires_at_any_node() {
    let mut log = kept_by_first();
    let (until, by, reason) = (UnixMicros(1), "ada".to_owned(), "closed".to_owned());
    log.must(ControlCommand::RemoveSite { site: site(1), until, by, reason });
    log.must(ControlCommand::Membership(Membership::of([NodeId(2), NodeId(3)])));
    assert!(log.apply(plan(&log).command()).is_err());
    log.must(plan_at(&log, 3, Some(100)).command());
}

#[test]
fn the_narrowest_rule_applies_to_each_limit() {
    let mut log = kept_by_first();
    log.must(change(RetentionScope::Site(site(1)), Some(Limit::AtMost(85)), Some(Limit::AtMost(80))));
    log.must(change(RetentionScope::Camera(till(2)), None, Some(Limit::Unlimited)));
    assert_eq!(ids(&plan(&log).packs), [100, 101, 200]);
    log.must(change(RetentionScope::Site(site(1)), None, None));
    log.must(change(RetentionScope::Camera(till(2)), None, None));
    assert!(log.state.retention_rules().is_empty());
    assert_eq!(log.apply(change(RetentionScope::Default, None, None)), Err(CommandRefusal::NoChange));
    let unknown = change(RetentionScope::Site(site(9)), Some(Limit::Unlimited), None);
    assert_eq!(log.apply(unknown), Err(CommandRefusal::UnknownSite(site(9))));
}

#[test]
fn a_removed_nodes_longer_retention_stays_until_an_operator_changes_the_default() {
    let mut log = kept_by_first();
    configure(&mut log, 3, Some(85), None);
    log.must(ControlCommand::Membership(Membership::of([NodeId(1), NodeId(2)])));
    assert_eq!(ids(&plan(&log).packs), [100, 200]);
    log.must(change(RetentionScope::Default, None, None));
    assert_eq!(plan(&log).packs.len(), 8);
}

#[test]
fn marks_never_go_back_however_many_cameras_there_are() {
    let mut log = kept_by_first();
    let mut advance = |marks: BTreeMap<CameraId, UnixMicros>| -> Marks {
        log.must(ControlCommand::Expire(Box::new(Expire { marks, ..plan(&log).expire })));
        log.state.expiry(&site(1)).unwrap().marks.clone()
    };
    let many = (1..=MARKS_MAX as u64 + 2).map(|n| (till(n), second(n.try_into().unwrap())));
    let marks = advance(many.collect());
    assert_eq!((marks.cameras.len(), marks.other_cameras), (MARKS_MAX, Some(second(2))));
    assert_eq!(advance([(till(1), second(0)), (till(9), second(0))].into()), marks);
}

#[test]
fn a_pack_with_a_wrong_clock_expires_by_its_true_time() {
    let mut footage = footage();
    footage.packs.retain(|pack| [100, 101].contains(&pack.id));
    for pack in footage.packs.iter_mut().filter(|pack| pack.id == 100) {
        pack.other_time = Some(TimeRange::new(second(500), second(510)));
    }
    let age = std::time::Duration::from_secs(100);
    let limits = NodeRetention { age_max: Some(age), age_min: age, bytes_max: None };
    let due_at = |now| {
        let due = due(footage.clone(), &[], Some(TrustedTime::assumed(second(now))), |_| limits);
        Vec::from_iter(due.iter().map(|pack| pack.id))
    };
    assert_eq!((due_at(609), due_at(611)), (vec![101], vec![101, 100]));
}
