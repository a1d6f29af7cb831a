//! A backup's accounts get what was closed after it.

use super::*;

const LATER: UnixMicros = UnixMicros(NOW.0 + 1);

fn after(
    accounts: &Accounts,
    now: UnixMicros,
    commands: impl IntoIterator<Item = AccountCommand>,
) -> Accounts {
    let mut changed = accounts.clone();
    commands.into_iter().for_each(|command| changed.apply(now, &command).unwrap());
    changed
}

fn create(user: &str, grants: Vec<Grant>) -> AccountCommand {
    AccountCommand::CreateUser { user: name(user), grants, password: Some(password()) }
}

fn token(named: &str, secret: &str) -> AccountCommand {
    let (hash, grants, created_by) =
        (SecretHash::of(secret), vec![Grant::administrator()], "root".to_owned());
    let token = ApiToken { hash, grants, expires: UnixMicros::MAX, created_by, posts_events: None };
    AccountCommand::CreateToken { name: name(named), token }
}

fn sites(names: &[&str]) -> Scope {
    Scope::Sites(names.iter().map(|one| site(one)).collect())
}

fn enrol(codes: &[&str], replaces: Option<UnixMicros>) -> AccountCommand {
    let recovery_codes = codes.iter().map(|code| SecretHash::of(code)).collect();
    AccountCommand::EnrolSecondFactor {
        user: name("ada"),
        secret: TotpSecret::random(),
        step: 1,
        recovery_codes,
        replaces,
    }
}

#[test]
fn removed_accounts_and_tokens_go_also_if_their_names_are_in_use_again_and_later_ones_do_not_come() {
    let made = [create("bob", vec![]), create("eve", vec![]), token("wall", "1"), token("till", "2")];
    let mut backup =
        after(&with_administrator(), NOW, [AccountCommand::RecordOrigins].into_iter().chain(made));
    let remove = |user| AccountCommand::RemoveUser { user: name(user) };
    let changes = [
        remove("bob"),
        remove("eve"),
        create("eve", vec![]),
        AccountCommand::RemoveToken { name: name("wall") },
        token("wall", "3"),
        create("thief", vec![Grant::administrator()]),
    ];
    let newer = after(&backup, LATER, changes);
    assert_eq!(
        backup.close_like(&newer),
        ["account bob is removed", "account eve is removed", "token wall is removed"]
    );
    assert!(backup.users().keys().eq([&name("ada")]) && backup.tokens().keys().eq([&name("till")]));
    assert_eq!(backup.lacking_of(&newer), ["eve", "thief", "token wall"]);
    assert_eq!(backup.close_like(&newer), [""; 0]);
}

#[test]
fn an_account_keeps_only_the_rights_that_it_has_in_both_states() {
    let operator = |scope, export| Grant::new(Role::Operator, scope, export);
    let (was, more) = (vec![operator(sites(&["a", "b"]), true)], vec![Grant::administrator()]);
    let backup = after(&with_administrator(), NOW, [create("bob", was.clone())]);
    for (later, left) in [
        (more, was.clone()),
        (vec![viewer_of(Scope::All)], vec![viewer_of(sites(&["a", "b"]))]),
        (vec![operator(sites(&["b", "c"]), true)], vec![operator(sites(&["b"]), true)]),
        (vec![operator(sites(&["c"]), true)], vec![]),
    ] {
        let newer = after(&backup, LATER, [AccountCommand::SetGrants { user: name("bob"), grants: later }]);
        let mut restored = backup.clone();
        assert_eq!(restored.close_like(&newer).is_empty(), left == was);
        assert_eq!(restored.users()[&name("bob")].grants, left);
    }
}

#[test]
fn a_changed_password_a_removed_access_code_and_a_lost_label_open_nothing() {
    let (region, zone) = (LabelName::new("region").unwrap(), LabelName::new("zone").unwrap());
    let labels = |value: &str| AccountCommand::SetLabels {
        site: site("a"),
        labels: [(region.clone(), value.to_owned()), (zone.clone(), value.to_owned())].into(),
    };
    let of_north = viewer_of(Scope::Label { name: region.clone(), value: "north".to_owned() });
    let code =
        AccountCommand::SetAccessCode { site: site("a"), user: name("ada"), code: SecretHash::of("1") };
    let mut backup =
        after(&with_administrator(), NOW, [create("bob", vec![of_north]), labels("north"), code]);
    let password: PasswordHash = serde_json::from_str("\"$argon2id$other\"").unwrap();
    let changes = [
        AccountCommand::SetPassword { user: name("ada"), password: password.clone() },
        AccountCommand::RemoveAccessCode { site: site("a"), user: name("ada") },
        labels("south"),
    ];
    let newer = after(&backup, LATER, changes);
    assert_eq!(backup.close_like(&newer).len(), 3);
    let ada = &backup.users()[&name("ada")];
    assert_eq!((&ada.password, ada.sessions_from), (&Some(password), LATER));
    assert!(backup.access_to(&site("a")).is_empty());
    assert!(backup.labels(&site("a")).unwrap().keys().eq([&zone]), "a label that gives no role stays");
}

#[test]
fn a_later_factor_and_used_codes_count_but_a_reset_takes_no_factor_away() {
    let factor = |accounts: &Accounts| accounts.users()[&name("ada")].second_factor.clone();
    let restored = |backup: &Accounts, change| {
        let (mut newer, mut restored) = (after(backup, LATER, [change]), backup.clone());
        newer.forget_totp_secrets();
        restored.close_like(&newer);
        factor(&restored).unwrap()
    };
    assert_eq!(restored(&with_administrator(), enrol(&["a"], None)).enrolled, LATER);
    let backup = after(&with_administrator(), NOW, [enrol(&["a", "b"], None)]);
    let code = RightCode::Recovery(SecretHash::of("a"));
    let used = restored(&backup, AccountCommand::UseCode { user: name("ada"), enrolled: NOW, code });
    assert!(used.recovery_codes_left() == 1 && !used.takes_only_recovery_codes());
    let replaced = restored(&backup, enrol(&["c"], Some(NOW)));
    assert!(replaced.enrolled == LATER && replaced.takes_only_recovery_codes(), "the old app must not work");
    assert_eq!(
        Some(restored(&backup, AccountCommand::ResetSecondFactor { user: name("ada") })),
        factor(&backup)
    );
}
