//! Holds: validation, delivery to sites, and confirmation.

use std::collections::BTreeSet;
use std::time::Duration;

use proptest::prelude::*;
use wire::UnixMicros;
use wire::holds::{Digest, HOLDS_MAX};

use super::*;
use crate::control::{CommandRefusal, Hold, HoldChange, HoldId, HoldSpec, HoldState, InvalidHold};
use crate::fixtures::camera;

fn second(at: i64) -> UnixMicros {
    UnixMicros(at * 1_000_000)
}

fn order(reason: &str) -> HoldSpec {
    HoldSpec {
        cameras: BTreeSet::new(),
        from: second(100),
        to: second(200),
        until: second(10_000),
        reason: reason.into(),
        by: "ada".into(),
    }
}

fn place(n: u64, order: HoldSpec) -> ControlCommand {
    ControlCommand::PlaceHold { site: site(n), order }
}

fn release(n: u64, hold: u64) -> ControlCommand {
    ControlCommand::ReleaseHold { site: site(n), hold: HoldId(hold), by: "bob".into() }
}

fn kept(n: u64, digest: Digest) -> ControlCommand {
    ControlCommand::ConfirmHolds { site: site(n), digest: digest.0 }
}

fn digest(log: &Log, n: u64) -> Digest {
    log.state.holds_digest(log.state.site(&site(n)).unwrap())
}

fn holds(log: &Log, n: u64) -> Vec<(u64, HoldState)> {
    let shown = |(id, hold): (&HoldId, &Hold)| (id.0, hold.stage());
    log.state.site(&site(n)).unwrap().holds.iter().map(shown).collect()
}

#[test]
fn placing_and_lifting_a_hold_are_pending_until_the_site_confirms() {
    let mut log = Log::fleet(2);
    log.time = second(7);
    let events = log.must(place(1, order("theft")));
    let id = log.index;
    let change = HoldChange::Placed { by: "ada".into() };
    assert_eq!(events, [ControlEvent::HoldChanged { site: site(1), hold: HoldId(id), change }]);
    assert_eq!(holds(&log, 1), [(id, HoldState::Pending)]);
    assert_eq!(
        log.apply(kept(1, digest(&log, 2))),
        Err(CommandRefusal::HoldsOutdated(site(1))),
        "another site's word"
    );
    log.time = second(8);
    log.must(kept(1, digest(&log, 1)));
    assert_eq!(holds(&log, 1), [(id, HoldState::Confirmed)]);
    let known = &log.state.site(&site(1)).unwrap().holds[&HoldId(id)];
    assert_eq!((known.placed, known.confirmed), (second(7), Some(second(8))));
    assert_eq!(log.apply(kept(1, digest(&log, 1))), Err(CommandRefusal::NoChange));

    let before = digest(&log, 1);
    log.must(release(1, id));
    assert_eq!(holds(&log, 1), [(id, HoldState::Releasing)], "the site may keep it still");
    assert!(log.state.holds_for_site(log.state.site(&site(1)).unwrap()).holds.is_empty());
    assert_eq!(
        log.apply(release(1, id)),
        Err(CommandRefusal::HoldNotFound { site: site(1), hold: HoldId(id) })
    );
    assert_eq!(
        log.apply(kept(1, before)),
        Err(CommandRefusal::HoldsOutdated(site(1))),
        "a beat that was under way"
    );
    log.must(kept(1, digest(&log, 1)));
    assert_eq!(holds(&log, 1), []);
    assert_eq!(holds(&log, 2), []);
}

#[test]
fn invalid_holds_are_refused_with_advice() {
    let mut log = Log::fleet(2);
    let mut refused = |spoil: &dyn Fn(&mut HoldSpec), why: InvalidHold| {
        let mut order = order("theft");
        spoil(&mut order);
        assert_eq!(log.apply(place(1, order)), Err(CommandRefusal::InvalidHold(why)));
    };
    refused(&|order| order.to = order.from, InvalidHold::EmptyRange);
    refused(&|order| order.to = order.from + Duration::from_secs(367 * 86_400), InvalidHold::RangeTooLong);
    refused(&|order| order.until = order.from, InvalidHold::EndsTooEarly);
    refused(&|order| order.until = order.to + Duration::from_secs(3_654 * 86_400), InvalidHold::EndsTooLate);
    refused(&|order| order.until = UnixMicros::MAX, InvalidHold::EndsTooLate);
    refused(&|order| order.reason = " ".into(), InvalidHold::NoReason);
    refused(&|order| order.reason = "x".repeat(201), InvalidHold::ReasonTooLong(201));
    let many: BTreeSet<_> = (0..17).map(|n| camera(&site(1), n)).collect();
    refused(&|order| order.cameras.clone_from(&many), InvalidHold::TooManyCameras(17));
    let foreign = camera(&site(2), 1);
    refused(&|order| order.cameras = [foreign.clone()].into(), InvalidHold::ForeignCamera(foreign.clone()));
    assert_eq!(log.apply(place(9, order("theft"))), Err(CommandRefusal::UnknownSite(site(9))));
    assert_eq!(holds(&log, 1), []);
}

#[test]
fn holds_are_deduplicated_and_limited() {
    let mut log = Log::fleet(1);
    log.must(place(1, order("0")));
    let first = log.index;
    let again = HoldSpec { by: "bob".into(), ..order("0") };
    assert_eq!(
        log.apply(place(1, again)),
        Err(CommandRefusal::DuplicateHold { site: site(1), hold: HoldId(first) })
    );
    for n in 1..HOLDS_MAX {
        log.must(place(1, order(&n.to_string())));
    }
    assert_eq!(log.apply(place(1, order("more"))), Err(CommandRefusal::TooManyHolds(site(1))));
    log.must(release(1, first));
    log.must(place(1, order("more")));
}

#[test]
fn a_hold_expires_only_when_the_log_time_agrees() {
    let mut log = Log::fleet(1);
    log.must(place(1, order("theft")));
    let id = log.index;
    let over = ControlCommand::ExpireHold { site: site(1), hold: HoldId(id) };
    log.time = second(9_999);
    assert_eq!(
        log.apply(over.clone()),
        Err(CommandRefusal::HoldNotExpired { site: site(1), hold: HoldId(id) })
    );
    log.time = second(10_000);
    log.must(over.clone());
    assert_eq!(holds(&log, 1), []);
    assert_eq!(log.apply(over), Err(CommandRefusal::HoldNotFound { site: site(1), hold: HoldId(id) }));
}

/// A revoked site's footage is evidence like any other's; nobody is left to confirm.
#[test]
fn holds_on_a_revoked_site_need_no_confirmation() {
    let mut log = Log::fleet(1);
    log.must(ControlCommand::RevokeSite { site: site(1), until: None });
    log.must(place(1, order("theft")));
    let id = log.index;
    assert!(!log.state.site(&site(1)).unwrap().has_unconfirmed_holds());
    log.must(release(1, id));
    assert_eq!(holds(&log, 1), []);
}

#[test]
fn holds_from_a_restored_log_supersede_earlier_ones() {
    let mut log = Log::fleet(1);
    log.must(place(1, order("theft")));
    let site_holds = |log: &Log| log.state.holds_for_site(log.state.site(&site(1)).unwrap());
    let before = site_holds(&log);
    log.must(ControlCommand::BeginGeneration { seen: Default::default(), salt: 5 });
    let after = site_holds(&log);
    assert_eq!(after.holds, before.holds);
    assert!(wire::holds::version(&after) > wire::holds::version(&before));
}

#[derive(Clone, Debug)]
enum HoldAction {
    Place(u8),
    Release(u8),
    Over(u8),
    /// The site confirms the holds that it received this many updates ago.
    Keep(usize),
}

fn act() -> impl Strategy<Value = HoldAction> {
    prop_oneof![
        4 => (0..40u8).prop_map(HoldAction::Place),
        3 => any::<u8>().prop_map(HoldAction::Release),
        1 => any::<u8>().prop_map(HoldAction::Over),
        4 => (0..3usize).prop_map(HoldAction::Keep),
    ]
}

proptest! {
    /// In any order of events: sites are sent the holds in force, only a confirmation that covers a hold confirms it, every
    /// change raises the revision, and the limits are respected.
    #[test]
    fn a_site_confirms_only_holds_that_it_received(acts in proptest::collection::vec(act(), 1..120)) {
        let mut log = Log::fleet(1);
        let mut sent_digests = vec![digest(&log, 1)];
        let mut revision = 0;
        let mut confirmed_by = BTreeSet::new();
        for act in acts {
            log.time = second(20_000);
            let some = |n: u8| {
                let known = holds(&log, 1);
                known.get(usize::from(n) % known.len().max(1)).map_or(1, |(id, _)| *id)
            };
            let before = digest(&log, 1);
            let done = match act {
                HoldAction::Place(n) => log.apply(place(1, order(&n.to_string()))),
                HoldAction::Release(n) => { let id = some(n); log.apply(release(1, id)) }
                HoldAction::Over(n) => {
                    let hold = HoldId(some(n));
                    log.apply(ControlCommand::ExpireHold { site: site(1), hold })
                }
                HoldAction::Keep(ago) => {
                    let word = sent_digests[sent_digests.len().saturating_sub(1 + ago)];
                    let done = log.apply(kept(1, word));
                    prop_assert!(done.is_err() || word == before, "an old word confirmed something");
                    if done.is_ok() {
                        confirmed_by.extend(holds(&log, 1).into_iter().map(|(id, _)| id));
                    }
                    done
                }
            };
            let known = log.state.site(&site(1)).unwrap();
            let tells = log.state.holds_for_site(known);
            let in_force: Vec<_> = known.holds.iter().filter(|(_, hold)| hold.is_in_force()).map(|(id, _)| id.0).collect();
            prop_assert_eq!(tells.holds.iter().map(|hold| hold.id).collect::<Vec<_>>(), in_force);
            prop_assert!(tells.holds.len() <= HOLDS_MAX && known.holds.len() <= 2 * HOLDS_MAX + 1);
            prop_assert!(wire::holds::check_limits(&tells).is_ok());
            let after = digest(&log, 1);
            if after != before {
                prop_assert!(done.is_ok() && tells.revision > revision);
                revision = tells.revision;
                sent_digests.push(after);
            }
            for (id, stage) in holds(&log, 1) {
                prop_assert!(stage != HoldState::Confirmed || confirmed_by.contains(&id), "hold {id}");
            }
        }
    }
}
