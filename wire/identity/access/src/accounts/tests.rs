use std::sync::Arc;
use std::time::Duration;

use super::*;
use crate::access_code::AccessCode;
use crate::caller::Caller;
use crate::grant::{Right, Role, Scope};
use crate::name::LabelName;
use crate::second_factor::{RightCode, TotpSecret};
use crate::secret::Secret;

mod approvals;
mod closing;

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
    Grant::new(Role::Viewer, scope, false)
}

/// A hub with the administrator `ada`.
fn with_administrator() -> Accounts {
    let mut accounts = Accounts::default();
    let link = Secret::new("link");
    accounts.apply(NOW, &AccountCommand::SetSessionKey(SessionKey::random())).unwrap();
    let expires = NOW + Duration::from_secs(60);
    accounts
        .apply(NOW, &AccountCommand::OfferAdminLink(AdminSetupLink { hash: link.hash(), expires, by: None }))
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
    let operator = Grant::new(Role::Operator, Scope::Label { name: region, value: "north".to_owned() }, true);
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
    let access = AccessCodeRecord::new(name("vic"), code, vec![viewer_of(Scope::All)], None).unwrap();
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
        let grants = [Grant::new(role, Scope::All, true)];
        Caller::new("bob", &grants, Arc::default()).may(Right::PostEvents, &ours)
    };
    assert_eq!([Role::Viewer, Role::Operator, Role::Administrator].map(posts), [false, true, true]);
}

fn after(seconds: u64) -> UnixMicros {
    NOW + Duration::from_secs(seconds)
}

fn create_user(accounts: &mut Accounts, at: UnixMicros, user: &str) -> Principal {
    let (grants, password) = (vec![viewer_of(Scope::All)], Some(password()));
    accounts.apply(at, &AccountCommand::CreateUser { user: name(user), grants, password }).unwrap();
    accounts.principal(user)
}

fn create_token(accounts: &mut Accounts, at: UnixMicros, token: &str, by: &str) {
    let (hash, expires) = (Secret::new("holdfast").hash(), at + Duration::from_secs(100));
    let new = ApiToken { hash, grants: Vec::new(), expires, created_by: by.to_owned(), posts_events: None };
    accounts.apply(at, &AccountCommand::CreateToken { name: name(token), token: new }).unwrap();
}

#[test]
fn the_next_account_of_a_name_has_made_nothing_of_the_earlier_ones() {
    let (mut accounts, remove) = (with_administrator(), AccountCommand::RemoveUser { user: name("vera") });
    let of_4acab18f = create_user(&mut accounts, NOW, "vera");
    accounts.apply(after(1), &AccountCommand::RecordOrigins).unwrap();
    assert!(accounts.principal("vera").has_made("vera", None, NOW), "an update takes nothing away");
    accounts.apply(after(2), &remove).unwrap();
    let second = create_user(&mut accounts, after(3), "vera");
    let new_password = AccountCommand::SetPassword { user: name("vera"), password: password() };
    accounts.apply(after(4), &new_password).unwrap();
    assert_eq!(accounts.principal("vera"), second);
    accounts.apply(after(5), &remove).unwrap();
    let third = create_user(&mut accounts, after(6), "vera");

    assert!(!second.has_made("vera", of_4acab18f.created, NOW));
    assert!(!third.has_made("vera", second.created, after(1000)), "made by a fast clock");
    assert!(third.has_made("vera", third.created, NOW), "made by a slow clock");
    assert!(third.has_made("vera", None, after(7)), "made at a site of 4acab18f");
    let root = create_user(&mut accounts, after(8), "root");
    assert!(!root.has_made("root", Caller::local().principal().created, after(9)));
}

#[test]
fn tokens_lead_back_to_their_maker_through_removed_and_expired_ones() {
    let mut accounts = with_administrator();
    accounts.apply(NOW, &AccountCommand::RecordOrigins).unwrap();
    let vera = create_user(&mut accounts, NOW, "vera");
    create_token(&mut accounts, after(1), "expires", "vera");
    create_token(&mut accounts, after(50), "removed", "token expires");
    create_token(&mut accounts, after(102), "left", "token removed");
    accounts.apply(after(103), &AccountCommand::RemoveToken { name: name("removed") }).unwrap();
    create_token(&mut accounts, after(104), "removed", "ada");
    create_token(&mut accounts, after(105), "of-ada", "token removed");
    let tokens_of = |accounts: &Accounts, maker: Principal| {
        let all = accounts.with_descendants(&[maker]);
        Vec::from_iter(all.iter().filter_map(|one| Some(accounts.token_of(one)?.0.to_string())))
    };
    assert_eq!(tokens_of(&accounts, vera), ["left"]);
    assert_eq!(tokens_of(&accounts, accounts.principal("ada")), ["removed", "of-ada"]);
    accounts.apply(after(106), &AccountCommand::RemoveUser { user: name("vera") }).unwrap();
    assert_eq!(accounts.check_maker("vera"), Err(AccountRefusal::MakerRemoved("vera".to_owned())));
    let next = create_user(&mut accounts, after(107), "vera");
    assert!(tokens_of(&accounts, next).is_empty());
}

/// The secret of RFC 6238, appendix B. Its code at 1111111109 s is 081804, and in the next period 050471.
fn enrol(
    accounts: &mut Accounts,
    recovery_code: &AccessCode,
    replaces: Option<UnixMicros>,
) -> Result<(), AccountRefusal> {
    let secret = TotpSecret::from_text("GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ").unwrap();
    let (user, recovery_codes) = (name("ada"), [recovery_code.hash()].into());
    accounts
        .apply(NOW, &AccountCommand::EnrolSecondFactor { user, secret, step: 1, recovery_codes, replaces })
}

fn check(accounts: &Accounts, typed: &str, seconds: i64) -> Option<RightCode> {
    accounts.users()[&name("ada")].second_factor.as_ref()?.check(typed, UnixMicros(seconds * 1_000_000))
}

#[test]
fn a_code_works_once_and_only_around_its_time() {
    let (mut accounts, recovery_code) = (with_administrator(), AccessCode::random());
    enrol(&mut accounts, &recovery_code, None).unwrap();
    let works = |seconds: i64| check(&accounts, " 081 804\n", 1_111_111_109 + seconds).is_some();
    assert_eq!([-60, -30, 0, 30, 60].map(works), [false, true, true, true, false]);
    for wrong in ["", "81804", "081805", "0818040", "08180é"] {
        assert_eq!(check(&accounts, wrong, 1_111_111_109), None, "{wrong}");
    }
    let [earlier, later, recovery] = ["081804", "050471", &recovery_code.reveal().to_lowercase()]
        .map(|typed| check(&accounts, typed, 1_111_111_109).unwrap());
    let mut use_up =
        |code, enrolled| accounts.apply(NOW, &AccountCommand::UseCode { user: name("ada"), enrolled, code });
    assert_eq!(use_up(later, after(1)), Err(AccountRefusal::SecondFactorChanged(name("ada"))));
    assert_eq!((use_up(later, NOW), use_up(recovery, NOW)), (Ok(()), Ok(())));
    for code in [later, earlier, recovery] {
        assert_eq!(use_up(code, NOW), Err(AccountRefusal::CodeUsed));
    }
}

#[test]
fn nothing_but_a_reset_gets_around_a_second_factor() {
    let (mut accounts, recovery_code) = (with_administrator(), AccessCode::random());
    let (user, code, shop) = (name("ada"), AccessCode::random().hash(), site("shop-1"));
    accounts.apply(NOW, &AccountCommand::SetAccessCode { site: shop.clone(), user, code }).unwrap();
    for is_required in [true, false] {
        accounts.apply(NOW, &AccountCommand::RequireSecondFactor { node: 1, is_required }).unwrap();
        assert_eq!(accounts.access_to(&shop).is_empty(), is_required);
    }
    enrol(&mut accounts, &recovery_code, None).unwrap();
    assert_eq!(accounts.access_to(&shop), []);
    assert!(enrol(&mut accounts, &AccessCode::random(), None).is_err(), "by a node that lags");

    let link = AdminSetupLink { hash: code, expires: after(9), by: None };
    for command in [
        AccountCommand::SetPassword { user: name("ada"), password: password() },
        AccountCommand::OfferAdminLink(link),
        AccountCommand::UseAdminLink { link: code, user: name("ada"), password: password() },
    ] {
        accounts.apply(NOW, &command).unwrap();
    }
    accounts.forget_totp_secrets();
    assert_eq!(check(&accounts, "081804", 1_111_111_109), None);
    assert!(check(&accounts, &recovery_code.reveal(), 0).is_some());
    let opens = |accounts: &Accounts, began| {
        [Proof::Password, Proof::PasswordAndCode, Proof::Provider].map(|proof| {
            let token =
                accounts.session_key().unwrap().seal(&Session::new(name("ada"), began).proven_by(proof));
            accounts.session(&token, after(9)).is_some()
        })
    };
    assert_eq!(opens(&accounts, after(1)), [false, true, true]);
    accounts.apply(after(2), &AccountCommand::ResetSecondFactor { user: name("ada") }).unwrap();
    assert_eq!((opens(&accounts, after(1)), opens(&accounts, after(3))), ([false; 3], [true; 3]));
}
