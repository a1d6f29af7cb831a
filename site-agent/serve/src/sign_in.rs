//! Sign-in code shared by hubs and sites.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use access::{Caller, Grant, Session, UserName};
use axum::http::header;
use axum::response::IntoResponse;
use axum::{Extension, Json};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

use crate::auth::{LOCAL_SESSION_COOKIE, SESSION_COOKIE};
use crate::client::RemoteClient;

#[derive(Deserialize, ToSchema)]
pub struct SignIn {
    #[schema(value_type = String)]
    pub user: UserName,
    /// At a site: the access code.
    pub password: String,
}

/// A new session.
#[derive(Serialize, ToSchema)]
pub struct SignedIn {
    #[schema(value_type = String)]
    user: UserName,
    #[schema(value_type = i64)]
    ends_us: UnixMicros,
}

/// What a sign-in page has to know.
#[derive(Serialize, ToSchema)]
pub struct SignInOptions {
    /// False at a site, where people sign in with access codes.
    pub is_hub: bool,
    /// Whether single sign-on is configured.
    pub has_openid: bool,
    /// Whether the hub still needs its first administrator.
    pub is_new: bool,
    /// The server's clock: Unix time in microseconds.
    #[schema(value_type = i64)]
    pub now_us: UnixMicros,
}

/// The sender of the request.
#[derive(Serialize, ToSchema)]
pub(crate) struct Whoami {
    name: String,
    grants: Vec<Grant>,
}

/// Who you are, and what you may do
#[utoipa::path(get, path = "/session", tag = "accounts", responses((status = 200, body = Whoami)))]
pub(crate) async fn get_session(Extension(caller): Extension<Caller>) -> Json<Whoami> {
    Json(Whoami { name: caller.name().to_owned(), grants: caller.grants().to_vec() })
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
