//! What a request for approval keeps, and for how long.

use std::time::Duration;

use access::{
    AccountCommand, ApprovalCommand, ApprovalRequest, ApprovalRequired, ApprovalRule, Grant, Role, Scope,
    UserName,
};
use wire::UnixMicros;
use wire::holds::{HOLDS_MAX, check_limits};

use super::waits::{WAIT, waiting_hub};
use super::*;
use crate::control::expiry::Expire;
use crate::control::{HoldId, HoldSpec, LogFormat};
use crate::fixtures::secs;
use crate::{CameraId, NodeId};

const WEEK: Duration = Duration::from_hours(7 * 24);
const LASTS_S: u32 = 5000;

fn name(user: &str) -> UserName {
    UserName::new(user).unwrap()
}

fn change(log: &mut Log, command: ApprovalCommand) {
    log.must(ControlCommand::Accounts(AccountCommand::Approvals(command)));
}

/// `gus` and `ida` ask, and `wim` approves.
fn hub_of_format(format: LogFormat) -> Log {
    let mut log = waiting_hub();
    log.must(ControlCommand::RaiseFormat { format });
    for user in ["gus", "ida", "wim"].map(name) {
        let grants = vec![Grant::new(Role::Viewer, Scope::All, false)];
        log.must(ControlCommand::Accounts(AccountCommand::CreateUser { user, grants, password: None }));
    }
    let rule = ApprovalRule { required_for: ApprovalRequired::Recordings, approvers: [name("wim")].into() };
    change(&mut log, ApprovalCommand::SetRule { node: 1, rule });
    change(&mut log, ApprovalCommand::ConfirmApprover { user: name("wim") });
    log
}

/// Returns whether its footage is kept.
fn ask(log: &mut Log, id: &str, user: &str, cameras: usize, hours: u64) -> bool {
    let request = ApprovalRequest {
        site: site(1),
        cameras: (0..cameras).map(|number| format!("till-{number}")).collect(),
        from_us: UnixMicros(0),
        to_us: UnixMicros(0) + Duration::from_hours(hours),
        reason: "theft".into(),
        export: false,
        lasts_s: LASTS_S,
    };
    change(log, ApprovalCommand::Ask { id: id.into(), user: name(user), request });
    log.state.keeps_requested(&site(1), id)
}

fn sent(log: &Log) -> wire::proto::Holds {
    log.state.holds_for_site(log.state.site(&site(1)).unwrap())
}

/// The ends of the holds, which must be the same for the hub and for the site.
fn ends(log: &Log) -> Vec<UnixMicros> {
    let at_hub = Vec::from_iter(log.state.holds_in_force(&site(1)).iter().map(|(_, order)| order.until));
    assert_eq!(Vec::from_iter(sent(log).holds.iter().map(|hold| UnixMicros(hold.until_us))), at_hub);
    at_hub
}

#[test]
fn footage_is_kept_while_a_request_waits_and_while_its_approval_lasts() {
    let mut log = hub_of_format(LogFormat::REQUEST_HOLDS);
    assert!(ask(&mut log, "1", "gus", 2, 1));
    assert_eq!(ends(&log), [log.time + WEEK]);
    assert_eq!(sent(&log).holds[0].cameras, ["till-0", "till-1"]);
    log.time = log.time + WEEK - secs(1);
    change(&mut log, ApprovalCommand::Approve { id: "1".into(), by: name("wim") });
    assert_eq!(ends(&log), [log.time + secs(LASTS_S.into())]);
    assert_eq!(sent(&log).revision, log.index);
    log.time = log.time + secs(LASTS_S.into());
    change(&mut log, ApprovalCommand::KeepFootage);
    assert_eq!(ends(&log), []);
}

#[test]
fn ending_a_request_in_any_way_deletes_nothing_before_the_wait_is_over() {
    let decline = AccountCommand::Approvals(ApprovalCommand::End { id: "1".into() });
    for ending in [decline, AccountCommand::RemoveUser { user: name("gus") }] {
        let mut log = hub_of_format(LogFormat::REQUEST_HOLDS);
        ask(&mut log, "1", "gus", 1, 1);
        log.must(ControlCommand::Accounts(ending));
        let due = log.time + secs(WAIT);
        log.time = due - secs(1);
        change(&mut log, ApprovalCommand::KeepFootage);
        assert_eq!(ends(&log), [due]);
    }
}

#[test]
fn one_account_keeps_only_so_much_until_somebody_approves() {
    let mut log = hub_of_format(LogFormat::REQUEST_HOLDS);
    assert!(!ask(&mut log, "1", "gus", 8, 31));
    assert!(ask(&mut log, "2", "gus", 8, 30));
    change(&mut log, ApprovalCommand::End { id: "2".into() });
    assert!(!ask(&mut log, "3", "gus", 1, 1), "what was withdrawn is still kept, so it still counts");
    assert!(ask(&mut log, "4", "ida", 1, 1));
    change(&mut log, ApprovalCommand::Approve { id: "1".into(), by: name("wim") });
    assert!(log.state.keeps_requested(&site(1), "1"));
}

#[test]
fn requests_neither_pile_up_nor_take_the_room_of_holds() {
    let mut log = hub_of_format(LogFormat::REQUEST_HOLDS);
    for number in 0..100 {
        ask(&mut log, &number.to_string(), "gus", 1, 1);
        change(&mut log, ApprovalCommand::End { id: number.to_string() });
    }
    assert_eq!(log.state.holds_in_force(&site(1)).len(), HOLDS_MAX, "none has pushed another off the site");
    let order = HoldSpec { reason: "a case".into(), ..log.state.holds_in_force(&site(1))[0].1.clone() };
    log.must(ControlCommand::PlaceHold { site: site(1), order });
    assert_eq!(sent(&log).holds.len(), HOLDS_MAX);
    assert_eq!(sent(&log).holds[0].reason, "a case");
}

#[test]
fn a_site_keeps_more_cameras_than_a_hold_can_name_only_with_an_approval() {
    let mut log = hub_of_format(LogFormat::REQUEST_HOLDS);
    assert!(!ask(&mut log, "1", "gus", 64, 1));
    change(&mut log, ApprovalCommand::Approve { id: "1".into(), by: name("wim") });
    assert_eq!(sent(&log).holds.len(), 1);
    assert_eq!(check_limits(&sent(&log)), Ok(()));
}

#[test]
fn a_request_that_came_too_late_makes_no_later_hold_certain() {
    let mut log = hub_of_format(LogFormat::REQUEST_HOLDS);
    log.must(ControlCommand::SetVault { site: site(1), node: NodeId(1) });
    let till = CameraId::new(format!("{}/till-0", site(1))).unwrap();
    log.must(ControlCommand::Expire(Box::new(Expire {
        site: site(1),
        keeper: NodeId(1),
        marks: [(till, UnixMicros(0) + secs(60))].into(),
        planned_under: log.state.store_retention(&site(1)),
        now: None,
    })));
    assert!(!ask(&mut log, "1", "gus", 1, 1));
    let order = HoldSpec { reason: "a case".into(), ..log.state.holds_in_force(&site(1))[0].1.clone() };
    log.must(ControlCommand::PlaceHold { site: site(1), order });
    assert!(log.state.hold_certain_from(&site(1), HoldId(log.index)).is_some());
}

#[test]
fn a_log_that_is_shared_with_0_5_0_computes_what_that_release_does() {
    let mut log = hub_of_format(LogFormat::SITE_WAITS);
    let before = sent(&log);
    assert!(!ask(&mut log, "1", "gus", 1, 1));
    assert_eq!(sent(&log), before);
}
