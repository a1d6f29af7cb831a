//! Sign-in code shared by hubs and sites.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use access::{Caller, Session};
use api::accounts::{SignedIn, Whoami};
use axum::http::header;
use axum::response::IntoResponse;
use axum::{Extension, Json};

use crate::guard::auth::{LOCAL_SESSION_COOKIE, SESSION_COOKIE};
use crate::http::client::RemoteClient;

/// Who you are, and what you may do
#[utoipa::path(get, path = "/session", tag = "accounts", responses((status = 200, body = Whoami)))]
pub(crate) async fn get_session(Extension(caller): Extension<Caller>) -> Json<Whoami> {
    Json(Whoami {
        name: caller.name().to_owned(),
        grants: caller.grants().to_vec(),
        must_enrol: caller.must_enrol(),
        approval_required_for: caller.has_approvers().then(|| caller.approval_required()),
    })
}

impl RemoteClient {
    /// Tests without a network have no address.
    pub fn address(&self) -> IpAddr {
        self.address.unwrap_or(Ipv4Addr::UNSPECIFIED.into())
    }

    /// The header that sets or, with an empty token, deletes the session's cookie.
    pub fn session_cookie(&self, token: &str, length: Duration) -> String {
        let (name, secure) = match self.is_https {
            true => (SESSION_COOKIE, "; Secure"),
            false => (LOCAL_SESSION_COOKIE, ""),
        };
        format!("{name}={token}; Path=/; HttpOnly; SameSite=Strict; Max-Age={}{secure}", length.as_secs())
    }

    /// The answer to somebody who has signed in.
    pub fn start_session(&self, session: &Session, token: &str) -> impl IntoResponse + use<> {
        let cookie = self.session_cookie(token, session.ends().since(session.began));
        let answer = SignedIn { user: session.user.clone(), ends_us: session.ends() };
        ([(header::SET_COOKIE, cookie)], Json(answer))
    }
}
