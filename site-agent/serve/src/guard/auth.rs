//! Authenticates and authorizes requests.

use std::sync::Arc;

use access::{ApprovalRequired, Caller, Right};
use axum::RequestExt;
use axum::extract::{MatchedPath, RawPathParams, Request, State};
use axum::http::{HeaderMap, Method, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use wire::SiteId;
use wire::shares::on_behalf_of;

use crate::guard::audit_trail::{Auditor, is_posted_event};
use crate::guard::relayed::RelayedCaller;
use crate::guard::revocation;
use crate::guard::rights::{Reach, RouteRights};
use crate::guard::token::Token;
use crate::http::error::{ApiError, ErrorKind};

/// The name of a session's cookie. Browsers send a cookie with this prefix only if it was set over HTTPS for this host alone.
pub const SESSION_COOKIE: &str = "__Host-holdfast";
/// The name of a session's cookie over plain HTTP, which is possible on this machine only.
pub const LOCAL_SESSION_COOKIE: &str = "holdfast";

/// The only routes that are open to an account that must set up a second factor.
const ENROLMENT_ROUTES: [&str; 2] = ["/api/v1/session", "/api/v1/session/second-factor"];
/// The routes with endless answers, which check their receiver's rights themselves and then end in good order.
const SELF_CHECKING_ROUTES: [&str; 2] = ["/api/v1/changes", "/api/v1/sites/{site}/cameras/{camera}/live.mp4"];

/// The credentials presented with a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Credentials {
    /// A token from the `Authorization` header, or from `?token=` for players that can't send headers.
    Token(String),
    /// A session's token from the cookie of a browser.
    Session(String),
}

/// Knows who may use the API.
pub trait Authenticator: Send + Sync {
    /// Returns the caller whom the credentials identify, or `None` if they are invalid.
    fn caller(&self, credentials: &Credentials) -> Option<Caller>;

    /// Returns the error with which to answer refused credentials while this authenticator can't tell whether they are valid. With
    /// `None`, they are answered as invalid.
    fn doubt(&self) -> Option<ApiError> {
        None
    }
}

impl Authenticator for Token {
    fn caller(&self, credentials: &Credentials) -> Option<Caller> {
        match credentials {
            Credentials::Token(token) if self.is(token) => Some(Caller::local()),
            _ => None,
        }
    }
}

/// A request's credentials, kept so that a long-lived connection can notice that its session has ended or its rights have changed.
#[derive(Clone)]
pub(crate) struct Identity {
    authenticator: Arc<dyn Authenticator>,
    credentials: Option<Credentials>,
    /// The sender has the own token of the hub node that passed the request on. This node doesn't know that token.
    has_other_nodes_token: bool,
}

impl Identity {
    pub(crate) fn of_token(authenticator: Arc<dyn Authenticator>, token: &str) -> Self {
        let credentials = Some(Credentials::Token(token.to_owned()));
        Self { authenticator, credentials, has_other_nodes_token: false }
    }

    /// Authenticates the credentials again, and returns the caller with their current rights, or `None` if they are no longer
    /// valid.
    pub(crate) fn caller(&self) -> Option<Caller> {
        if self.has_other_nodes_token {
            return Some(Caller::local());
        }
        self.authenticator.caller(self.credentials.as_ref()?)
    }
}

/// Lets a request pass if its sender has the right that its route needs. Handlers find the sender as an `Extension<Caller>`. A
/// download is aborted when the sender loses that right.
pub(crate) async fn require(
    State((authenticator, rights)): State<(Arc<dyn Authenticator>, Arc<RouteRights>)>,
    mut request: Request,
    next: Next,
) -> Response {
    let credentials = credentials(&request);
    let relayed = request.extensions_mut().remove::<RelayedCaller>().map(|relayed| relayed.0);
    let has_other_nodes_token = relayed.as_ref().is_some_and(Caller::is_local);
    let Some(caller) = relayed.or_else(|| authenticator.caller(credentials.as_ref()?)) else {
        return match credentials.as_ref().and_then(|_| authenticator.doubt()) {
            Some(doubt) => doubt.into_response(),
            None => unauthorized(credentials.is_some()),
        };
    };
    let mut response = match permit(&caller, credentials.as_ref(), &rights, &mut request).await {
        Ok(lasting_right) => {
            let identity = Identity { authenticator, credentials, has_other_nodes_token };
            request.extensions_mut().insert(caller.clone());
            request.extensions_mut().insert(identity.clone());
            let response = on_behalf_of(caller.name().into(), next.run(request)).await;
            match lasting_right {
                Some(required) => revocation::only_while(response, move || {
                    identity.caller().is_some_and(|caller| required.check(&caller).is_ok())
                }),
                None => response,
            }
        }
        Err(refusal) => refusal.into_response(),
    };
    // A browser's cache would go on showing what its user may no longer see.
    if let Some(caching) =
        response.headers_mut().get_mut(header::CACHE_CONTROL).filter(|_| caller.is_limited())
    {
        *caching = header::HeaderValue::from_static("no-store");
    }
    response.extensions_mut().insert(caller); // for the audit log
    response
}

/// Checks that the caller may make this request. Returns the right that the caller must keep for as long as the answer lasts, if
/// that is to be watched here.
async fn permit(
    caller: &Caller,
    credentials: Option<&Credentials>,
    rights: &RouteRights,
    request: &mut Request,
) -> Result<Option<RequiredRight>, ApiError> {
    if let Some(auditor) = request.extensions().get::<Arc<Auditor>>().cloned()
        && !is_posted_event(request)
    {
        let method = request.method().clone();
        auditor.admit_request(caller, &method).await?;
    }
    if matches!(credentials, Some(Credentials::Session(_))) && !is_same_origin(request) {
        let detail = "cross-origin requests can't use your session";
        return Err(ApiError::new(ErrorKind::CrossSiteRequest, detail));
    }
    // An unknown path has no route: the answer is 404.
    let Ok(path) = request.extract_parts::<MatchedPath>().await else { return Ok(None) };
    let parameters = request.extract_parts::<RawPathParams>().await;
    let parameters = parameters.map_err(|error| ApiError::invalid("path", error))?;
    if caller.must_enrol() {
        let detail = "this hub requires a second factor: sign in with a browser, and set one up";
        return match ENROLMENT_ROUTES.contains(&path.as_str()) {
            true => Ok(None),
            false => Err(ApiError::new(ErrorKind::SecondFactorRequired, detail)),
        };
    }
    let (right, reach) = rights.of(request.method().as_str(), path.as_str());
    let parameter =
        |wanted| parameters.iter().find(|(name, _)| *name == wanted).map(|(_, value)| value.to_owned());
    let required = RequiredRight {
        right,
        reach,
        site: parameter("site").unwrap_or_default(),
        camera: parameter("camera"),
    };
    required.check(caller)?;
    Ok((request.method().is_safe() && !SELF_CHECKING_ROUTES.contains(&path.as_str())).then_some(required))
}

/// The right that a request needs, and where it needs it.
struct RequiredRight {
    right: Right,
    reach: Reach,
    /// The site as the path spells it. It is empty if the path names none.
    site: String,
    /// The camera as the path spells it.
    camera: Option<String>,
}

impl RequiredRight {
    fn check(&self, caller: &Caller) -> Result<(), ApiError> {
        let right = self.right;
        let site = self.site.as_str();
        let (may, place) = match self.reach {
            Reach::Site => {
                let may = SiteId::new(site)
                    .map_or_else(|_| caller.has_right_at_any_site(right), |id| caller.may(right, &id));
                (may, format!("site {site}"))
            }
            Reach::AnySite => (caller.has_right_at_any_site(right), "any site".to_owned()),
            Reach::AllSites => (caller.has_right_globally(right), "all sites".to_owned()),
        };
        if !may {
            return Err(forbidden(caller, &format!("{} {place}", right.verb())));
        }
        match self.camera.as_ref().zip(SiteId::new(site).ok()) {
            Some((camera, site)) if !caller.may_at_camera(right, &site, camera) => {
                Err(forbidden(caller, &format!("{} camera {site}/{camera}", right.verb())))
            }
            _ => Ok(()),
        }
    }
}

/// Returns the error for a caller who lacks a right. `what` is the refused action, and follows "may not" in the message.
pub fn forbidden(caller: &Caller, what: &str) -> ApiError {
    let detail = format!("{} may not {what}; an administrator can change that", caller.name());
    ApiError::new(ErrorKind::Forbidden, detail)
}

/// Refuses everybody but the holder of a node's own token while anything requires an approval.
///
/// It guards whatever lets a machine get at recordings, since root on that machine needs no approval. `what` is the refused action,
/// and follows "may not" in the message.
pub fn only_root_under_four_eyes(caller: &Caller, what: &str) -> Result<(), ApiError> {
    // No approval is required of whoever has a node's own token.
    if caller.approval_required() == ApprovalRequired::Nothing {
        return Ok(());
    }
    let detail = format!(
        "{} may not {what} while [approvals] requires a second person, since root on that machine would need none: run \
         this as root on a hub node, without being signed in",
        caller.name()
    );
    Err(ApiError::new(ErrorKind::Forbidden, detail))
}

fn unauthorized(has_credentials: bool) -> Response {
    let detail = match has_credentials {
        true => "the session has ended, or the token is invalid or has expired: sign in again",
        false => "sign in, or send `Authorization: Bearer TOKEN` or `?token=TOKEN`",
    };
    ([(header::WWW_AUTHENTICATE, "Bearer")], ApiError::new(ErrorKind::NotSignedIn, detail)).into_response()
}

/// Returns a request's credentials. A token in the header comes before one in the query, and both before a session's cookie.
fn credentials(request: &Request) -> Option<Credentials> {
    let headers = request.headers();
    let token = bearer_token(headers).map(str::to_owned).or_else(|| query_token(request.uri().query()));
    token.map(Credentials::Token).or_else(|| session_cookie(headers).map(Credentials::Session))
}

/// The token in the `Authorization` header.
pub fn bearer_token(headers: &HeaderMap) -> Option<&str> {
    let (scheme, token) = headers.get(header::AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
}

/// The token in the query of a URL.
pub(crate) fn query_token(query: Option<&str>) -> Option<String> {
    let mut pairs = url::form_urlencoded::parse(query?.as_bytes());
    pairs.find(|(name, value)| name == "token" && !value.is_empty()).map(|(_, token)| token.into_owned())
}

/// The session's token in the cookies of a request.
pub fn session_cookie(headers: &HeaderMap) -> Option<String> {
    find_cookie(headers, &[SESSION_COOKIE, LOCAL_SESSION_COOKIE])
}

/// Returns the value of the first cookie with one of these names.
pub fn find_cookie(headers: &HeaderMap, names: &[&str]) -> Option<String> {
    let cookies = headers.get_all(header::COOKIE).iter().filter_map(|value| value.to_str().ok());
    let mut pairs = cookies.flat_map(|value| value.split(';')).filter_map(|pair| pair.trim().split_once('='));
    pairs.find(|(name, _)| names.contains(name)).map(|(_, value)| value.to_owned())
}

/// Returns whether a page of this server sent the request. Browsers attach the cookie also to requests of other pages, which must
/// neither change nor start anything. Browsers since 2023 send `Sec-Fetch-Site`; without it, only GET, HEAD and WebSockets can
/// pass.
fn is_same_origin(request: &Request) -> bool {
    let fetched = request.headers().get("sec-fetch-site").map(|value| value.as_bytes());
    match *request.method() {
        _ if request.headers().contains_key(header::SEC_WEBSOCKET_KEY) => origin_is_host(request.headers()),
        // `none`: typed into the address bar, or opened by a player.
        Method::GET | Method::HEAD => !matches!(fetched, Some(b"cross-site" | b"same-site")),
        _ => fetched == Some(b"same-origin"),
    }
}

/// Returns whether the `Origin` header names the host that the request was sent to.
///
/// WebSockets need this check: any page can open one and read from it, and not all browsers send `Sec-Fetch-Site` then. A page can
/// set none of the headers that are compared.
fn origin_is_host(headers: &HeaderMap) -> bool {
    let text = |name: &str| headers.get(name)?.to_str().ok();
    let Some((_, origin)) = text("origin").and_then(|origin| origin.split_once("://")) else { return false };
    ["host", "x-forwarded-host"].into_iter().filter_map(text).any(|host| host.eq_ignore_ascii_case(origin))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(method: Method, headers: &[(&str, &str)]) -> Request {
        let mut request = axum::http::Request::builder().method(method).uri("/api/v1/status");
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        request.body(axum::body::Body::empty()).unwrap()
    }

    #[test]
    fn a_token_takes_precedence_over_a_cookie() {
        let get = |headers: &[(&str, &str)]| credentials(&request(Method::GET, headers));
        assert_eq!(get(&[]), None);
        let cookie = ("cookie", "theme=dark; holdfast=abc");
        assert_eq!(get(&[cookie]), Some(Credentials::Session("abc".to_owned())));
        let header = ("authorization", "bearer  xyz");
        assert_eq!(get(&[cookie, header]), Some(Credentials::Token("xyz".to_owned())));
        assert_eq!(query_token(Some("from=1&token=a%2Bb")), Some("a+b".to_owned()));
    }

    #[test]
    fn a_websocket_must_come_from_our_own_origin() {
        let passes = |origin: &str| {
            let headers = [("sec-websocket-key", "x"), ("host", "hub.example:8443"), ("origin", origin)];
            is_same_origin(&request(Method::GET, &headers))
        };
        assert!(passes("https://hub.example:8443"));
        for origin in ["https://hub.example", "https://other.example:8443", "null", ""] {
            assert!(!passes(origin), "{origin}");
        }
    }

    #[test]
    fn cross_origin_requests_cannot_use_a_session() {
        let passes =
            |method: Method, site: &str| is_same_origin(&request(method, &[("sec-fetch-site", site)]));
        assert!(passes(Method::POST, "same-origin") && passes(Method::GET, "none"));
        for site in ["cross-site", "same-site"] {
            assert!(!passes(Method::POST, site) && !passes(Method::GET, site), "{site}");
        }
        assert!(!is_same_origin(&request(Method::POST, &[])));
    }
}
