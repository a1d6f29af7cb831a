use std::sync::Arc;
use std::time::Duration;

use super::*;
use crate::access_code::AccessCode;
use crate::caller::Caller;
use crate::grant::{Role, Scope};
use crate::name::LabelName;
use crate::secret::Secret;

const NOW: UnixMicros = UnixMicros(1_700_000_000_000_000);

fn name(text: &str) -> UserName {
    UserName::new(text).unwrap()
}

fn site(text: &str) -> SiteId {
    SiteId::new(text).unwrap()
}

fn password() -> PasswordHash {
    // Hashing takes time, and these tests need no right one.
    serde_json::from_str("\"$argon2id$\"").unwrap()
}

fn viewer_of(scope: Scope) -> Grant {
    Grant { role: Role::Viewer, scope, export: false }
}

/// A hub with the administrator `ada`.
fn with_administrator() -> Accounts {
    let mut accounts = Accounts::default();
    let link = Secret::new("link");
    accounts.apply(NOW, &AccountCommand::SetSessionKey(SessionKey::random())).unwrap();
    let expires = NOW + Duration::from_secs(60);
    accounts
        .apply(NOW, &AccountCommand::OfferAdminLink(AdminSetupLink { hash: link.hash(), expires }))
        .unwrap();
    let used = AccountCommand::UseAdminLink { link: link.hash(), user: name("ada"), password: password() };
    assert!(!accounts.has_administrator());
    accounts.clone().apply(expires, &used).unwrap_err();
    accounts.apply(NOW, &used).unwrap();
    assert_eq!(accounts.apply(NOW, &used), Err(AccountRefusal::InvalidLink), "it works once");
    assert!(accounts.has_administrator());
    accounts
}

#[test]
fn the_last_administrator_cannot_be_removed() {
    let mut accounts = with_administrator();
    let refused = Err(AccountRefusal::LastAdministrator(name("ada")));
    assert_eq!(accounts.apply(NOW, &AccountCommand::RemoveUser { user: name("ada") }), refused);
    let less = AccountCommand::SetGrants { user: name("ada"), grants: vec![viewer_of(Scope::All)] };
    assert_eq!(accounts.apply(NOW, &less), refused);
    let grants = vec![Grant::administrator()];
    accounts
        .apply(NOW, &AccountCommand::CreateUser { user: name("bob"), grants, password: Some(password()) })
        .unwrap();
    accounts.apply(NOW, &less).unwrap();
}

#[test]
fn a_session_ends_on_expiry_sign_out_or_password_change() {
    let mut accounts = with_administrator();
    let key = *accounts.session_key().unwrap();
    let sign_in = |now| {
        let session = Session::new(name("ada"), now);
        (key.seal(&session), session)
    };
    let (token, session) = sign_in(NOW);
    assert_eq!(accounts.session(&token, NOW), Some(session.clone()));
    assert_eq!(accounts.session(&token, session.ends()), None);

    let end = AccountCommand::EndSession { session: session.id, ends: session.ends() };
    accounts.apply(NOW, &end).unwrap();
    assert_eq!(accounts.session(&token, NOW), None);

    let (token, session) = sign_in(NOW);
    assert_eq!(accounts.session(&token, NOW), Some(session));
    let later = NOW + Duration::from_secs(1);
    let change = AccountCommand::SetPassword { user: name("ada"), password: password() };
    accounts.apply(later, &change).unwrap();
    assert_eq!(accounts.session(&token, later), None);
}

#[test]
fn removing_the_session_key_invalidates_all_sessions() {
    let mut accounts = with_administrator();
    let token = accounts.session_key().unwrap().seal(&Session::new(name("ada"), NOW));
    accounts.forget_session_key();
    assert_eq!(accounts.session(&token, NOW), None);
    accounts.apply(NOW, &AccountCommand::SetSessionKey(SessionKey::random())).unwrap();
    assert_eq!(accounts.session(&token, NOW), None, "sessions of the old key have ended");
}

#[test]
fn rights_apply_only_within_the_scope_of_their_grant() {
    let mut accounts = with_administrator();
    let region = LabelName::new("region").unwrap();
    let labels = BTreeMap::from([(region.clone(), "north".to_owned())]);
    accounts.apply(NOW, &AccountCommand::SetLabels { site: site("shop-2"), labels }).unwrap();
    let operator = Grant {
        role: Role::Operator,
        scope: Scope::Label { name: region, value: "north".to_owned() },
        export: true,
    };
    let grants = [viewer_of(Scope::Sites([site("shop-1")].into())), operator];
    let caller = Caller::new("bob", &grants, Arc::new(accounts));
    let rights = |site: &SiteId| {
        [Right::View, Right::Export, Right::Operate, Right::Administer].map(|right| caller.may(right, site))
    };
    assert_eq!(rights(&site("shop-1")), [true, false, false, false]);
    assert_eq!(rights(&site("shop-2")), [true, true, true, false]);
    assert_eq!(rights(&site("shop-3")), [false; 4]);
    assert!(!caller.has_right_globally(Right::View) && caller.has_right_at_any_site(Right::Operate));
}

#[test]
fn an_api_token_works_until_it_expires_or_is_removed() {
    let mut accounts = with_administrator();
    let (secret, expires) = (Secret::new("holdfast"), NOW + Duration::from_secs(60));
    let grants = vec![viewer_of(Scope::All)];
    let token =
        ApiToken { hash: secret.hash(), grants, expires, created_by: "ada".to_owned(), posts_events: None };
    accounts.apply(NOW, &AccountCommand::CreateToken { name: name("wall"), token }).unwrap();
    let shared = Arc::new(accounts.clone());
    assert_eq!(shared.caller_of_token(secret.reveal(), NOW).unwrap().name(), "token wall");
    assert!(shared.caller_of_token(secret.reveal(), expires).is_none());
    assert!(shared.caller_of_token("holdfast_", NOW).is_none());
    accounts.apply(NOW, &AccountCommand::RemoveToken { name: name("wall") }).unwrap();
    assert!(Arc::new(accounts).caller_of_token(secret.reveal(), NOW).is_none());
}

#[test]
fn a_site_learns_who_may_sign_in_there_and_nothing_else() {
    let mut accounts = with_administrator();
    let (code, shop) = (AccessCode::random().hash(), site("shop-1"));
    let grants = vec![viewer_of(Scope::Sites([shop.clone()].into()))];
    accounts.apply(NOW, &AccountCommand::CreateUser { user: name("vic"), grants, password: None }).unwrap();
    for site in ["shop-1", "shop-2"] {
        let set = AccountCommand::SetAccessCode { site: self::site(site), user: name("vic"), code };
        accounts.apply(NOW, &set).unwrap();
    }
    let access = AccessCodeRecord { user: name("vic"), hash: code, role: Role::Viewer, export: false };
    assert_eq!(accounts.access_to(&shop), [access]);
    assert_eq!(accounts.access_to(&site("shop-2")), [], "he has no role there");
    accounts.apply(NOW, &AccountCommand::RemoveUser { user: name("vic") }).unwrap();
    assert_eq!(accounts.access_to(&shop), []);
}

#[test]
fn a_token_for_events_posts_at_its_sites_and_does_nothing_else() {
    let [ours, other] = ["shop-1", "shop-2"].map(|site| SiteId::new(site).unwrap());
    let (mut accounts, secret) = (Accounts::default(), Secret::new("holdfast"));
    let token = ApiToken {
        hash: secret.hash(),
        grants: Vec::new(),
        expires: UnixMicros::MAX,
        created_by: "ada".to_owned(),
        posts_events: Some(Scope::Sites([ours.clone()].into())),
    };
    accounts.apply(NOW, &AccountCommand::CreateToken { name: name("till"), token }).unwrap();
    let till = Arc::new(accounts).caller_of_token(secret.reveal(), NOW).unwrap();
    assert!(till.may(Right::PostEvents, &ours) && !till.may(Right::PostEvents, &other));
    for right in [Right::View, Right::Export, Right::Operate, Right::Administer] {
        assert!(!till.may(right, &ours) && !till.has_right_at_any_site(right), "{right:?}");
    }
    let posts = |role| {
        let grants = [Grant { role, scope: Scope::All, export: true }];
        Caller::new("bob", &grants, Arc::default()).may(Right::PostEvents, &ours)
    };
    assert_eq!([Role::Viewer, Role::Operator, Role::Administrator].map(posts), [false, true, true]);
}
