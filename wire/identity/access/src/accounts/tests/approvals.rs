//! What limited roles show, and what an approval adds.

use wire::TimeRange;

use super::*;
use crate::{ApprovalCommand, ApprovalRequest, ApprovalRequired, ApprovalRule};

const FOOTAGE: TimeRange = TimeRange::from_micros(NOW.0 - 9_000_000_000, NOW.0 - 8_000_000_000);

fn limited(limits: &str) -> Grant {
    Grant { limits: serde_json::from_str(limits).unwrap(), export: true, ..viewer_of(Scope::All) }
}

fn apply(accounts: &mut Accounts, command: ApprovalCommand) -> Result<(), AccountRefusal> {
    accounts.apply(NOW, &AccountCommand::Approvals(command))
}

fn approve(accounts: &mut Accounts, by: &str) -> Result<(), AccountRefusal> {
    apply(accounts, ApprovalCommand::Approve { id: "1".into(), by: name(by) })
}

/// `gus` may see the tills, and has asked for a till and the office. `gus` and `wim` are confirmed approvers.
fn with_request() -> Accounts {
    let mut accounts = with_administrator();
    let rule = ApprovalRule {
        required_for: ApprovalRequired::Recordings,
        approvers: ["ada", "gus", "wim"].map(name).into(),
    };
    apply(&mut accounts, ApprovalCommand::SetRule { node: 1, rule }).unwrap();
    for user in ["gus", "wim"].map(name) {
        let grants = vec![limited(r#"{"cameras":["till-*"]}"#)];
        accounts
            .apply(
                NOW,
                &AccountCommand::CreateUser { user: user.clone(), grants, password: Some(password()) },
            )
            .unwrap();
        apply(&mut accounts, ApprovalCommand::ConfirmApprover { user }).unwrap();
    }
    let (cameras, TimeRange { start: from_us, end: to_us }) =
        (["till-1".into(), "office".into()].into(), FOOTAGE);
    let request = ApprovalRequest {
        site: site("shop"),
        cameras,
        from_us,
        to_us,
        reason: "theft".into(),
        export: false,
        lasts_s: 60,
    };
    apply(&mut accounts, ApprovalCommand::Ask { id: "1".into(), user: name("gus"), request }).unwrap();
    accounts
}

fn sees(accounts: &Accounts, user: &str, (right, camera): (Right, &str), after_s: u64) -> bool {
    let caller = Caller::new(user, &accounts.users[&name(user)].grants, Arc::new(accounts.clone()));
    caller
        .sight(right, &site("shop"), camera, NOW + Duration::from_secs(after_s))
        .is_some_and(|sight| sight.covers(FOOTAGE))
}

#[test]
fn the_minutes_of_one_role_do_not_apply_to_the_cameras_of_another() {
    let grants = [
        limited(r#"{"cameras":["Till-*"],"last_minutes":5}"#),
        limited(r#"{"cameras":["door"],"last_minutes":0}"#),
    ];
    let caller = Caller::new("gus", &grants, Arc::default());
    let sees = |camera, ago_s| {
        caller
            .sight(Right::View, &site("shop"), camera, NOW)
            .map(|sight| sight.covers(TimeRange::new(NOW - Duration::from_secs(ago_s), NOW)))
    };
    assert_eq!(
        [sees("till-2", 300), sees("till-2", 301), sees("door", 1), sees("door-2", 1)],
        [Some(true), Some(false), Some(false), None]
    );
}

#[test]
fn an_approval_gives_one_person_what_was_asked_for_until_it_ends() {
    let (mut accounts, till) = (with_request(), (Right::View, "till-1"));
    approve(&mut accounts, "gus").unwrap_err();
    apply(&mut accounts, ApprovalCommand::ConfirmApprover { user: name("ada") }).unwrap_err();
    assert!(!sees(&accounts, "gus", till, 0));
    approve(&mut accounts, "wim").unwrap();
    assert!(sees(&accounts, "gus", till, 59) && !sees(&accounts, "gus", till, 60));
    assert!(!sees(&accounts, "wim", till, 0) && !sees(&accounts, "ada", till, 0));
    for other in [(Right::Export, "till-1"), (Right::View, "till-2"), (Right::View, "office")] {
        assert!(!sees(&accounts, "gus", other, 0), "{other:?}");
    }
}

#[test]
fn an_administrator_gains_nothing_by_entering_either_account() {
    let known = || serde_json::from_str::<PasswordHash>("\"$argon2id$known\"").unwrap();
    let entered = |user| AccountCommand::SetPassword { user: name(user), password: known() };
    let anew = AccountCommand::CreateUser {
        user: name("wim"),
        grants: vec![limited("{}")],
        password: Some(known()),
    };
    for changes in [vec![entered("wim")], vec![AccountCommand::RemoveUser { user: name("wim") }, anew]] {
        let mut accounts = with_request();
        changes.iter().for_each(|change| accounts.apply(NOW, change).unwrap());
        assert_eq!(approve(&mut accounts, "wim"), Err(AccountRefusal::ApproverUnconfirmed(name("wim"))));
    }
    let mut accounts = with_request();
    accounts.apply(NOW, &AccountCommand::ChangeOwnPassword { user: name("wim"), password: known() }).unwrap();
    approve(&mut accounts, "wim").unwrap();
    accounts.apply(NOW, &entered("gus")).unwrap();
    assert!(!sees(&accounts, "gus", (Right::View, "till-1"), 0));
}
