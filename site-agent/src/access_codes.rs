//! People who sign in at the site while it isn't connected to its hub.
//!
//! The hub gives them codes, and tells the site hashes of these and what each person may do. Sessions end when the agent restarts.
//!
//! The codes of a site whose partner this is only open that site's cameras, for viewing.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use access::{
    ACCESS_CODES_MAX, AccessCode, AccessCodeRecord, Caller, FailedAttempts, Grant, Right, Role, Scope,
    Session, SessionKey, UserName,
};
use api::accounts::{SignIn, SignInOptions, SignedIn};
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serve::{
    ApiError, AuditDetails, Authenticator, Credentials, ErrorKind, Reach, RemoteClient, Token, needs,
};
use service::state_file::{self, StateFile};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;
use wire::{SiteId, UnixMicros, proto};

const FILE: &str = "access-codes.json";

/// The content of the file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Codes {
    people: Vec<AccessCodeRecord>,
}

impl state_file::VersionedState for Codes {}

/// The users who have an access code.
#[derive(Debug)]
pub struct AccessCodes {
    file: StateFile<Codes>,
    codes: Mutex<Codes>,
    /// They are saved with the pairs.
    of_paired: Mutex<BTreeMap<SiteId, Vec<AccessCodeRecord>>>,
}

impl AccessCodes {
    pub fn load(dir: &Path) -> Self {
        let file = StateFile::new(dir.join(FILE));
        let codes = file.load_or_set_aside("nobody can sign in here until the hub is connected again");
        Self { file, codes: Mutex::new(codes.unwrap_or_default()), of_paired: Mutex::default() }
    }

    /// Replaces the codes by what the hub has sent.
    pub(crate) fn update(&self, sent: &[proto::SiteAccess]) {
        let codes = Codes { people: records(sent) };
        let mut known = self.codes.lock();
        if *known == codes {
            return;
        }
        *known = codes.clone();
        drop(known);
        // They arrive with the answers to heartbeats, which must go on while the disk hangs.
        if let Err(error) = self.file.save_in_background(&codes) {
            tracing::warn!(%error, "can't store access codes: the previous ones apply again after a restart");
        }
    }

    /// Replaces the codes of a site whose partner this is.
    pub(crate) fn update_paired(&self, site: &SiteId, people: &[AccessCodeRecord]) {
        let mut of_paired = self.of_paired.lock();
        match people {
            [] => of_paired.remove(site),
            _ => of_paired.insert(site.clone(), people.to_vec()),
        };
    }

    /// The records that paired sites have for this name. Each writes its own list, so equal names prove nothing.
    fn paired_records(&self, user: &UserName) -> BTreeMap<SiteId, AccessCodeRecord> {
        let record = |(site, people): (&SiteId, &Vec<AccessCodeRecord>)| {
            Some((site.clone(), people.iter().find(|record| record.user == *user)?.clone()))
        };
        self.of_paired.lock().iter().filter_map(record).collect()
    }

    fn of(&self, user: &UserName) -> Option<AccessCodeRecord> {
        self.codes.lock().people.iter().find(|access| access.user == *user).cloned()
    }
}

pub(crate) fn records(sent: &[proto::SiteAccess]) -> Vec<AccessCodeRecord> {
    sent.iter().take(ACCESS_CODES_MAX).filter_map(AccessCodeRecord::from_proto).collect()
}

/// Signs people in, and knows who has the daemon's own token.
pub(crate) struct SiteAuthenticator {
    token: Token,
    codes: Arc<AccessCodes>,
    key: SessionKey,
    /// For the sessions of those who have shown a code of a paired site only.
    paired_keys: Mutex<BTreeMap<SiteId, SessionKey>>,
    attempts: Mutex<FailedAttempts>,
    /// When each user last signed out. Sessions that began earlier are invalid.
    signed_out: Mutex<BTreeMap<String, UnixMicros>>,
}

impl SiteAuthenticator {
    pub(crate) fn new(token: Token, codes: Arc<AccessCodes>) -> Self {
        Self {
            token,
            codes,
            key: SessionKey::random(),
            paired_keys: Mutex::default(),
            attempts: Mutex::default(),
            signed_out: Mutex::default(),
        }
    }

    /// Returns the session, and its token.
    fn sign_in(
        &self,
        user: &UserName,
        typed: &str,
        client: &RemoteClient,
    ) -> Result<(Session, String), ApiError> {
        let keys = [format!("user {user}"), format!("address {}", client.address())];
        let now = Duration::from_micros(wire::clock::boot_us());
        let mut attempts = self.attempts.lock();
        if let Some(wait) = attempts.wait(&keys, now) {
            let minutes = wait.as_secs().div_ceil(60);
            let detail = format!("too many wrong codes: try again in {minutes} minutes");
            return Err(ApiError::new(ErrorKind::TooManyAttempts, detail));
        }
        let code = AccessCode::from_user_input(typed).hash();
        let is_own = self.codes.of(user).is_some_and(|access| access.hash() == code);
        let paired =
            self.codes.paired_records(user).into_iter().find(|(_, record)| !is_own && record.hash() == code);
        if !is_own && paired.is_none() {
            attempts.fail(&keys, now);
            tracing::warn!(%user, address = %client.address(), "failed to sign in: wrong user name or access code");
            let detail = "the user name or the access code is wrong; `holdfast access-code` makes a new one at the hub";
            return Err(ApiError::new(ErrorKind::WrongPassword, detail));
        }
        attempts.succeed(&keys);
        // That time is by the hub's clock, which may be ahead.
        let earliest = self.codes.of(user).and_then(|access| access.created).unwrap_or_default();
        let session = Session::new(user.clone(), wire::clock::wall().max(earliest));
        let token = match paired {
            Some((site, _)) => {
                self.paired_keys.lock().entry(site).or_insert_with(SessionKey::random).seal(&session)
            }
            None => self.key.seal(&session),
        };
        Ok((session, token))
    }

    /// The session, and the paired site whose code has started it.
    fn open(&self, token: &str) -> Option<(Session, Option<SiteId>)> {
        let paired = || {
            self.paired_keys
                .lock()
                .iter()
                .find_map(|(site, key)| Some((key.open(token)?, Some(site.clone()))))
        };
        self.key.open(token).map(|session| (session, None)).or_else(paired)
    }
}

impl Authenticator for SiteAuthenticator {
    fn caller(&self, credentials: &Credentials) -> Option<Caller> {
        let (Credentials::Token(shown) | Credentials::Session(shown)) = credentials;
        if let Some(local) = self.token.caller(credentials) {
            return Some(local);
        }
        let (session, paired) =
            self.open(shown).filter(|(session, _)| wire::clock::wall() < session.ends())?;
        if self.signed_out.lock().get(session.user.as_str()).is_some_and(|at| session.began <= *at) {
            return None;
        }
        let (of_paired, mut grants) = (self.codes.paired_records(&session.user), Vec::new());
        let own = self.codes.of(&session.user);
        let code = match &paired {
            Some(site) => of_paired.get(site)?.hash(),
            None => {
                // An earlier session is that of a removed account with this name.
                let record = own.as_ref().filter(|record| record.created <= Some(session.began))?;
                // `serve` confines this scope to the own site, except for administrators.
                grants = record.grants();
                record.hash()
            }
        };
        for (site, record) in of_paired.iter().filter(|(_, record)| record.hash() == code) {
            let viewer = |Grant { limits, .. }| Grant {
                limits,
                ..Grant::new(Role::Viewer, Scope::Sites([site.clone()].into()), false)
            };
            grants
                .extend(record.grants().into_iter().filter(|grant| grant.role != Role::Auditor).map(viewer));
        }
        let created = own.as_ref().and_then(|record| record.created);
        Some(Caller::new(session.user.as_str(), &grants, Arc::default()).created_at(created))
    }
}

/// Operations for which nobody has to be signed in.
pub(crate) fn open_operations() -> OpenApiRouter<Arc<SiteAuthenticator>> {
    OpenApiRouter::default().routes(routes!(get_about)).routes(routes!(sign_in))
}

pub(crate) fn operations() -> OpenApiRouter<Arc<SiteAuthenticator>> {
    OpenApiRouter::default().routes(needs(Right::View, Reach::AnySite, routes!(sign_out))).routes(needs(
        Right::View,
        Reach::AnySite,
        routes!(renew_session),
    ))
}

/// How to sign in here, and the server's time and version
#[utoipa::path(get, path = "/about", tag = "accounts", responses((status = 200, body = SignInOptions)))]
async fn get_about() -> Json<SignInOptions> {
    Json(SignInOptions {
        is_hub: false,
        has_openid: false,
        is_new: false,
        now_us: wire::clock::wall(),
        version: wire::version::VERSION.to_owned(),
    })
}

/// Stay signed in for another 12 hours. Only for accounts that may do nothing but watch live pictures
#[utoipa::path(post, path = "/session/renewal", tag = "accounts", responses((status = 200, body = api::accounts::SignedIn)))]
async fn renew_session(
    State(authenticator): State<Arc<SiteAuthenticator>>,
    Extension(caller): Extension<Caller>,
    Extension(client): Extension<RemoteClient>,
    headers: header::HeaderMap,
) -> Result<axum::response::Response, ApiError> {
    // The cookie needn't be what has admitted the caller, so it is checked by itself.
    let is_valid = |token: &String| {
        authenticator
            .caller(&Credentials::Session(token.clone()))
            .is_some_and(|own| own.name() == caller.name() && own.is_live_only())
    };
    let opened =
        serve::session_cookie(&headers).filter(is_valid).and_then(|token| authenticator.open(&token));
    let (session, paired) = opened.ok_or_else(|| {
        ApiError::new(
            ErrorKind::Refused,
            "only the session of an account that may do nothing but watch live pictures can be renewed",
        )
    })?;
    let key =
        paired.map_or(Some(authenticator.key), |site| authenticator.paired_keys.lock().get(&site).copied());
    client.renew_session(&caller, session, |session| Some(key?.seal(session)))
}

/// Sign out. All your sessions at this site end
#[utoipa::path(delete, path = "/session", tag = "accounts", responses((status = 204, description = "Signed out")))]
async fn sign_out(
    State(authenticator): State<Arc<SiteAuthenticator>>,
    Extension(caller): Extension<Caller>,
    Extension(client): Extension<RemoteClient>,
) -> impl IntoResponse {
    authenticator.signed_out.lock().insert(caller.name().to_owned(), wire::clock::wall());
    (StatusCode::NO_CONTENT, [(header::SET_COOKIE, client.session_cookie("", Duration::ZERO))])
}

/// Sign in at a site with an access code
#[utoipa::path(
    post,
    path = "/sign-in",
    tag = "accounts",
    request_body = SignIn,
    responses((status = 200, body = SignedIn)),
)]
async fn sign_in(
    State(authenticator): State<Arc<SiteAuthenticator>>,
    Extension(client): Extension<RemoteClient>,
    Json(body): Json<SignIn>,
) -> Result<Response, ApiError> {
    let session = authenticator.sign_in(&body.user, &body.password, &client);
    let (session, token) = session.map_err(|error| error.with_user(body.user.as_str()))?;
    let note = AuditDetails { who: Some(body.user.to_string()), ..AuditDetails::default() };
    Ok((Extension(note), client.start_session(&session, &token)).into_response())
}

#[cfg(test)]
mod tests {
    use access::Right;

    use super::*;

    #[test]
    fn a_code_works_without_the_hub_until_the_hub_withdraws_it() {
        let dir = tempfile::tempdir().unwrap();
        let (code, site) = (AccessCode::random(), SiteId::new("shop-1").unwrap());
        let sent = proto::SiteAccess {
            limited: Vec::new(),
            user: "vic".to_owned(),
            code_hash: code.hash().to_bytes().into(),
            role: "operator".to_owned(),
            export: false,
            created_us: 7,
        };
        AccessCodes::load(dir.path()).update(std::slice::from_ref(&sent));

        let codes = Arc::new(AccessCodes::load(dir.path()));
        let site_access = SiteAuthenticator::new(Token::new(&"t".repeat(32)).unwrap(), codes.clone());
        let (vic, client) = (UserName::new("vic").unwrap(), RemoteClient::default());
        assert!(site_access.sign_in(&vic, "wrong", &client).is_err());
        let credentials = Credentials::Session(site_access.sign_in(&vic, &code.reveal(), &client).unwrap().1);
        let caller = site_access.caller(&credentials).unwrap();
        assert!(caller.may(Right::Operate, &site) && !caller.may(Right::Export, &site));
        assert_eq!(caller.principal().created, Some(UnixMicros(7)));
        codes.update(&[]);
        assert!(site_access.caller(&credentials).is_none());
        codes.update(&[proto::SiteAccess { created_us: wire::clock::wall().0 + 1, ..sent }]);
        assert!(site_access.caller(&credentials).is_none(), "the name is another account's now");
    }

    #[test]
    fn a_paired_sites_code_only_views_that_site_even_under_an_administrators_name() {
        let dir = tempfile::tempdir().unwrap();
        let [own, paired] = ["shop-b", "shop-a"].map(|id| SiteId::new(id).unwrap());
        let [own_code, paired_code] = [(); 2].map(|()| AccessCode::random());
        let administrator = |code: &AccessCode| proto::SiteAccess {
            limited: Vec::new(),
            user: "vic".to_owned(),
            code_hash: code.hash().to_bytes().into(),
            role: "administrator".to_owned(),
            export: true,
            created_us: 0,
        };
        let codes = Arc::new(AccessCodes::load(dir.path()));
        codes.update(&[administrator(&own_code)]);
        codes.update_paired(&paired, &records(&[administrator(&paired_code)]));
        let site_access = SiteAuthenticator::new(Token::new(&"t".repeat(32)).unwrap(), codes.clone());
        let (vic, client) = (UserName::new("vic").unwrap(), RemoteClient::default());
        let credentials =
            Credentials::Session(site_access.sign_in(&vic, &paired_code.reveal(), &client).unwrap().1);
        let caller = site_access.caller(&credentials).unwrap();
        assert!(caller.may(Right::View, &paired));
        assert!(!caller.may(Right::View, &own) && !caller.may(Right::Export, &paired));
        assert!(!caller.may(Right::Operate, &paired));

        codes.update_paired(&paired, &records(&[administrator(&own_code)]));
        assert!(!site_access.caller(&credentials).unwrap().may(Right::View, &own), "it has copied the hash");
        codes.update_paired(&paired, &[]);
        assert!(site_access.caller(&credentials).is_none(), "the pair has ended");
    }
}
