use std::time::Duration;

use wire::{SiteId, UnixMicros};

use super::*;
use crate::{AccessCode, AccountRefusal, Role, Scope, Session, SessionKey};

const ISSUER: &str = "https://login.example.com";
const BEFORE: UnixMicros = UnixMicros(1_700_000_000_000_000);
const NOW: UnixMicros = UnixMicros(1_700_000_060_000_000);

fn name(text: &str) -> UserName {
    UserName::new(text).unwrap()
}

fn identity(subject: &str) -> ProviderIdentity {
    ProviderIdentity::new(ISSUER, subject).unwrap()
}

fn role(role: Role) -> Vec<Grant> {
    vec![Grant::new(role, Scope::All, false)]
}

fn person(subject: &str, address: &str, is_verified: bool, groups: GroupGrants) -> ProviderUser {
    let verified_address = is_verified.then(|| name(address));
    ProviderUser { identity: identity(subject), name: Ok(name(address)), verified_address, groups }
}

fn verified(subject: &str, address: &str) -> ProviderUser {
    person(subject, address, true, GroupGrants::NotUsed)
}

/// The administrator `ada@x` has a password, the operator `bob@x` has none. Neither is bound.
fn hub() -> Accounts {
    let mut accounts = Accounts::default();
    let password = serde_json::from_str("\"$argon2id$\"").ok();
    for command in [
        AccountCommand::SetSessionKey(SessionKey::random()),
        AccountCommand::CreateUser { user: name("ada@x"), grants: role(Role::Administrator), password },
        AccountCommand::CreateUser { user: name("bob@x"), grants: role(Role::Operator), password: None },
    ] {
        accounts.apply(BEFORE, &command).unwrap();
    }
    accounts
}

fn sign_on(accounts: &mut Accounts, person: &ProviderUser) -> Result<UserName, SignOnRefusal> {
    let SignOn { user, change, is_admitted } = accounts.sign_on(person)?;
    if let Some(change) = change {
        accounts.apply(NOW, &change).unwrap();
    }
    if is_admitted { Ok(user) } else { Err(SignOnRefusal::NoRole(user)) }
}

fn bind(accounts: &mut Accounts, user: &str, subject: &str) -> Result<(), AccountRefusal> {
    accounts.apply(NOW, &AccountCommand::BindUser { user: name(user), identity: identity(subject) })
}

#[test]
fn an_account_with_a_password_is_entered_only_after_it_was_linked() {
    let mut accounts = hub();
    for groups in [GroupGrants::NotUsed, GroupGrants::Known(role(Role::Administrator))] {
        let refusal = sign_on(&mut accounts, &person("1", "ada@x", true, groups));
        assert_eq!(refusal, Err(SignOnRefusal::NotLinked(name("ada@x"))));
    }
    bind(&mut accounts, "ada@x", "1").unwrap();
    let in_no_group = person("1", "other@x", false, GroupGrants::Known(Vec::new()));
    assert_eq!(sign_on(&mut accounts, &in_no_group), Ok(name("ada@x")));
    assert_eq!(accounts.users()[&name("ada@x")].grants, role(Role::Administrator));
}

#[test]
fn an_account_follows_its_subject_and_not_its_address() {
    let mut accounts = hub();
    assert_eq!(sign_on(&mut accounts, &verified("1", "bob@x")), Ok(name("bob@x")));
    assert_eq!(
        sign_on(&mut accounts, &verified("2", "bob@x")),
        Err(SignOnRefusal::OtherSubject(name("bob@x")))
    );
    assert_eq!(sign_on(&mut accounts, &verified("1", "ada@x")), Ok(name("bob@x")));
    let nameless = ProviderUser { name: Err("no claim".to_owned()), ..verified("1", "bob@x") };
    assert_eq!(accounts.sign_on(&nameless).unwrap().change, None, "it needs no majority");
}

#[test]
fn an_unverified_address_needs_a_group_of_that_account() {
    let mut accounts = hub();
    let others = [Vec::new(), role(Role::Viewer)].map(GroupGrants::Known);
    for groups in others.into_iter().chain([GroupGrants::NotUsed]) {
        let refusal = sign_on(&mut accounts, &person("1", "bob@x", false, groups));
        assert_eq!(refusal, Err(SignOnRefusal::Unproven(name("bob@x"))));
    }
    let other_address = ProviderUser { name: Ok(name("bob@x")), ..verified("1", "eve@x") };
    assert_eq!(sign_on(&mut accounts, &other_address), Err(SignOnRefusal::Unproven(name("bob@x"))));
    let operator = || GroupGrants::Known(role(Role::Operator));
    assert_eq!(sign_on(&mut accounts, &person("1", "bob@x", false, operator())), Ok(name("bob@x")));
    assert_eq!(sign_on(&mut accounts, &person("2", "new@x", false, operator())), Ok(name("new@x")));
    assert_eq!(accounts.bound_to(&identity("2")), Some(&name("new@x")));
}

#[test]
fn no_groups_take_the_roles_away_but_unknown_groups_do_not() {
    let mut accounts = hub();
    let unknown = person("1", "bob@x", true, GroupGrants::Unknown("absent".to_owned()));
    assert_eq!(sign_on(&mut accounts, &unknown), Err(SignOnRefusal::GroupsUnknown("absent".to_owned())));
    let in_none = person("1", "bob@x", true, GroupGrants::Known(Vec::new()));
    assert_eq!(sign_on(&mut accounts, &in_none), Err(SignOnRefusal::NoRole(name("bob@x"))));
    assert_eq!(accounts.users()[&name("bob@x")].grants, []);
}

#[test]
fn of_two_sign_ins_at_different_nodes_only_the_first_gets_the_account() {
    let mut accounts = hub();
    let changes =
        ["1", "2"].map(|subject| accounts.sign_on(&verified(subject, "bob@x")).unwrap().change.unwrap());
    accounts.apply(NOW, &changes[0]).unwrap();
    accounts.apply(NOW, &changes[0]).unwrap();
    assert_eq!(accounts.apply(NOW, &changes[1]), Err(AccountRefusal::NotClaimable(name("bob@x"))));
    assert_eq!(bind(&mut accounts, "ada@x", "1"), Err(AccountRefusal::AlreadyBound(name("bob@x"))));
}

#[test]
fn the_former_holder_of_an_account_keeps_no_session_and_no_access_code() {
    let (mut accounts, site) = (hub(), SiteId::new("shop-1").unwrap());
    let key = *accounts.session_key().unwrap();
    let [of_ada, of_bob] = ["ada@x", "bob@x"].map(|user| key.seal(&Session::new(name(user), BEFORE)));
    bind(&mut accounts, "ada@x", "1").unwrap();
    sign_on(&mut accounts, &verified("2", "bob@x")).unwrap();
    assert!(accounts.session(&of_ada, NOW).is_some() && accounts.session(&of_bob, NOW).is_none());

    let code = AccessCode::random().hash();
    accounts
        .apply(NOW, &AccountCommand::SetAccessCode { site: site.clone(), user: name("bob@x"), code })
        .unwrap();
    let (token, later) = (key.seal(&Session::new(name("bob@x"), NOW)), NOW + Duration::from_secs(1));
    for command in [
        AccountCommand::UnbindUser { user: name("bob@x") },
        AccountCommand::BindUser { user: name("bob@x"), identity: identity("3") },
    ] {
        let mut accounts = accounts.clone();
        accounts.apply(later, &command).unwrap();
        assert_eq!((accounts.session(&token, later), accounts.access_to(&site)), (None, Vec::new()));
        assert_eq!(accounts.bound_to(&identity("2")), None);
    }
}

#[test]
fn the_same_subject_of_another_issuer_is_somebody_else_until_the_issuer_is_moved() {
    let mut accounts = hub();
    sign_on(&mut accounts, &verified("1", "bob@x")).unwrap();
    let to = "https://id.example.com".to_owned();
    let moved = ProviderUser { identity: ProviderIdentity::new(&to, "1").unwrap(), ..verified("1", "bob@x") };
    assert_eq!(sign_on(&mut accounts, &moved), Err(SignOnRefusal::OtherIssuer(name("bob@x"))));
    let command = AccountCommand::MoveIssuer { from: ISSUER.to_owned(), to };
    accounts.apply(NOW, &command).unwrap();
    assert_eq!(sign_on(&mut accounts, &moved), Ok(name("bob@x")));
    assert_eq!(accounts.apply(NOW, &command), Err(AccountRefusal::UnknownIssuer(ISSUER.to_owned())));
}
