//! Sign-in code shared by hubs and sites.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use access::{Caller, Proof, Session};
use api::accounts::{SignedIn, Whoami};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};

use crate::guard::auth::{LOCAL_SESSION_COOKIE, SESSION_COOKIE};
use crate::http::client::RemoteClient;
use crate::http::error::{ApiError, ErrorKind};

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

    /// The answer to a wall that wants to stay signed in. `seal` makes the token of the renewed session.
    pub fn renew_session(
        &self,
        caller: &Caller,
        session: Session,
        seal: impl FnOnce(&Session) -> Option<String>,
    ) -> Result<Response, ApiError> {
        let refuse = |why: &str| {
            ApiError::new(
                ErrorKind::Refused,
                format!("{why}, so this session ends 12 hours after the sign-in"),
            )
        };
        if !caller.is_live_only() {
            return Err(refuse("this account may do more than watch live pictures"));
        }
        if session.proof() == Proof::Provider {
            return Err(refuse("only its provider knows whether this account still exists"));
        }
        let session = session.renewed(wire::clock::wall());
        let token = seal(&session).ok_or_else(|| refuse("the key of the session is gone"))?;
        Ok(self.start_session(&session, &token).into_response())
    }

    /// The answer to somebody who has signed in.
    pub fn start_session(&self, session: &Session, token: &str) -> impl IntoResponse + use<> {
        let cookie = self.session_cookie(token, session.ends().since(session.began));
        let answer = SignedIn { user: session.user.clone(), ends_us: session.ends() };
        ([(header::SET_COOKIE, cookie)], Json(answer))
    }
}
