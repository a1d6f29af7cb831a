//! Errors of the API, as `application/problem+json` (RFC 9457).

use archive::ArchiveError;
use axum::Extension;
use axum::body::Body;
use axum::extract::Request;
use axum::http::{HeaderValue, StatusCode, Uri, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use playback::PlaybackError;
use serde::Serialize;
use serde_json::{Map, Value, json};
use utoipa::ToSchema;

use crate::audit_details::AuditDetails;

pub(crate) const CONTENT_TYPE: &str = "application/problem+json";
/// Clients may try again after this many seconds.
const RETRY_AFTER: HeaderValue = HeaderValue::from_static("2");
const LIBRARY_PREFIXES: [&str; 3] = [
    "Failed to deserialize query string: ",
    "Failed to deserialize the JSON body into the target type: ",
    "Failed to parse the request body as JSON: ",
];
/// Longer messages of libraries are cut.
const DETAIL_BYTES_MAX: usize = 4096;

/// A machine-readable error category.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    InvalidRequest,
    WeakPassword,
    NotSignedIn,
    WrongPassword,
    Forbidden,
    CrossSiteRequest,
    NotFound,
    UnknownSite,
    UnknownCamera,
    /// Nothing of the requested range was recorded.
    NothingRecorded,
    MethodNotAllowed,
    /// The request is valid, but not possible in the present state.
    Refused,
    /// Somebody else has changed the same thing.
    Conflict,
    TooLarge,
    TooManyAttempts,
    /// The caller has reached a limit that applies to each caller. Trying again later helps.
    TooManyRequests,
    Internal,
    /// A limit is reached. Trying again helps.
    Busy,
    /// The camera isn't being recorded at the moment.
    NotLive,
    /// The hub nodes couldn't agree, or it is unknown whether they did.
    NotDecided,
    SiteUnavailable,
    SiteTimeout,
}

impl ErrorKind {
    /// The status, the stable name in `type`, and the title.
    fn parts(self) -> (StatusCode, &'static str, &'static str) {
        match self {
            Self::InvalidRequest => (StatusCode::BAD_REQUEST, "invalid-request", "Invalid request"),
            Self::WeakPassword => (StatusCode::BAD_REQUEST, "weak-password", "Weak password"),
            Self::NotSignedIn => (StatusCode::UNAUTHORIZED, "not-signed-in", "Not signed in"),
            Self::WrongPassword => (StatusCode::UNAUTHORIZED, "wrong-password", "Wrong password"),
            Self::Forbidden => (StatusCode::FORBIDDEN, "forbidden", "Not allowed"),
            Self::CrossSiteRequest => (StatusCode::FORBIDDEN, "cross-site-request", "Cross-site request"),
            Self::NotFound => (StatusCode::NOT_FOUND, "not-found", "Not found"),
            Self::UnknownSite => (StatusCode::NOT_FOUND, "unknown-site", "Unknown site"),
            Self::UnknownCamera => (StatusCode::NOT_FOUND, "unknown-camera", "Unknown camera"),
            Self::NothingRecorded => (StatusCode::NOT_FOUND, "nothing-recorded", "Nothing recorded"),
            Self::MethodNotAllowed => {
                (StatusCode::METHOD_NOT_ALLOWED, "method-not-allowed", "Method not allowed")
            }
            Self::Refused => (StatusCode::CONFLICT, "refused", "Refused"),
            Self::Conflict => (StatusCode::CONFLICT, "conflict", "Conflicting change"),
            Self::TooLarge => (StatusCode::PAYLOAD_TOO_LARGE, "too-large", "Request too large"),
            Self::TooManyAttempts => {
                (StatusCode::TOO_MANY_REQUESTS, "too-many-attempts", "Too many attempts")
            }
            Self::TooManyRequests => {
                (StatusCode::TOO_MANY_REQUESTS, "too-many-requests", "Too many requests")
            }
            Self::Internal => (StatusCode::INTERNAL_SERVER_ERROR, "internal", "Internal error"),
            Self::Busy => (StatusCode::SERVICE_UNAVAILABLE, "busy", "Busy"),
            Self::NotLive => (StatusCode::SERVICE_UNAVAILABLE, "not-live", "Not being recorded"),
            Self::NotDecided => (StatusCode::SERVICE_UNAVAILABLE, "not-decided", "Not decided"),
            Self::SiteUnavailable => {
                (StatusCode::SERVICE_UNAVAILABLE, "site-unavailable", "Site not available")
            }
            Self::SiteTimeout => (StatusCode::GATEWAY_TIMEOUT, "site-timeout", "The site doesn't answer"),
        }
    }

    /// For errors of libraries, of which only the status is known.
    fn of_status(status: StatusCode) -> Self {
        match status {
            StatusCode::NOT_FOUND => Self::NotFound,
            StatusCode::METHOD_NOT_ALLOWED => Self::MethodNotAllowed,
            StatusCode::PAYLOAD_TOO_LARGE => Self::TooLarge,
            status if status.is_client_error() => Self::InvalidRequest,
            _ => Self::Internal,
        }
    }
}

/// An error response.
#[derive(Debug)]
pub struct ApiError {
    kind: ErrorKind,
    detail: String,
    more: Map<String, Value>,
    /// The sender of the request, if not signed in.
    by: Option<String>,
}

/// Why a request failed.
#[derive(Serialize, ToSchema)]
pub(crate) struct Problem<'a> {
    /// The kind of error, for programs. It never changes.
    #[serde(rename = "type")]
    #[schema(example = "urn:holdfast:error:unknown-camera")]
    kind: String,
    title: &'a str,
    status: u16,
    /// What is wrong with this request, and what to do.
    detail: &'a str,
    #[serde(flatten)]
    #[schema(ignore)]
    more: &'a Map<String, Value>,
}

impl ApiError {
    /// `detail` is a sentence that says what to do.
    pub fn new(kind: ErrorKind, detail: impl Into<String>) -> Self {
        Self { kind, detail: detail.into(), more: Map::new(), by: None }
    }

    pub fn invalid(parameter: &str, detail: impl std::fmt::Display) -> Self {
        Self::new(ErrorKind::InvalidRequest, format!("{parameter}: {detail}"))
    }

    pub fn not_found(detail: impl Into<String>) -> Self {
        Self::new(ErrorKind::NotFound, detail)
    }

    pub fn internal(detail: impl std::fmt::Display) -> Self {
        let detail = detail.to_string();
        tracing::error!(%detail, "can't handle an HTTP request");
        Self::new(ErrorKind::Internal, detail)
    }

    pub(crate) fn kind(&self) -> ErrorKind {
        self.kind
    }

    /// Names the sender of an unauthenticated request for the audit log.
    #[must_use]
    pub fn with_user(mut self, who: &str) -> Self {
        self.by = Some(who.to_owned());
        self
    }

    /// Adds a member to the JSON object.
    #[must_use]
    pub fn with(mut self, key: &str, value: impl Into<Value>) -> Self {
        self.more.insert(key.to_owned(), value.into());
        self
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let (status, name, title) = self.kind.parts();
        let problem = Problem {
            kind: format!("urn:holdfast:error:{name}"),
            title,
            status: status.as_u16(),
            detail: &self.detail,
            more: &self.more,
        };
        let body = json!(problem).to_string();
        let note = AuditDetails { who: self.by, detail: self.detail, ..AuditDetails::default() };
        let headers = [(header::CONTENT_TYPE, CONTENT_TYPE)];
        let mut response = (status, headers, Extension(note), body).into_response();
        if status == StatusCode::SERVICE_UNAVAILABLE || self.kind == ErrorKind::TooManyRequests {
            response.headers_mut().insert(header::RETRY_AFTER, RETRY_AFTER);
        }
        response
    }
}

impl std::fmt::Display for ApiError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.detail)
    }
}

impl From<ArchiveError> for ApiError {
    fn from(error: ArchiveError) -> Self {
        Self::internal(error)
    }
}

impl From<PlaybackError> for ApiError {
    fn from(error: PlaybackError) -> Self {
        let kind = match error {
            PlaybackError::NotFound(_) => ErrorKind::NotFound,
            PlaybackError::NothingRecorded(_) => ErrorKind::NothingRecorded,
            PlaybackError::TooLarge(_) => ErrorKind::TooLarge,
            PlaybackError::ViewerLimit(_) => ErrorKind::TooManyRequests,
            PlaybackError::Busy(_) => ErrorKind::Busy,
            PlaybackError::Archive(_) | PlaybackError::Export(_) | PlaybackError::Io(_) => {
                return Self::internal(error);
            }
        };
        Self::new(kind, error.to_string())
    }
}

/// Gives errors that the HTTP library answers by itself the same form as all others.
pub(crate) async fn normalize_errors(request: Request, next: Next) -> Response {
    let response = next.run(request).await;
    let is_problem = response.headers().get(header::CONTENT_TYPE).is_some_and(|kind| kind == CONTENT_TYPE);
    if is_problem || !(response.status().is_client_error() || response.status().is_server_error()) {
        return response;
    }
    let (mut parts, body) = response.into_parts();
    let text = axum::body::to_bytes(body, DETAIL_BYTES_MAX).await.unwrap_or_default();
    let mut detail = String::from_utf8_lossy(&text).into_owned();
    // The library's own words for what went wrong, of which the rest says more.
    for prefix in LIBRARY_PREFIXES {
        detail = detail.strip_prefix(prefix).map(str::to_owned).unwrap_or(detail);
    }
    if detail.is_empty() {
        detail = parts.status.canonical_reason().unwrap_or_default().to_owned();
    }
    let (new, body) = ApiError::new(ErrorKind::of_status(parts.status), detail).into_response().into_parts();
    parts.status = new.status;
    parts.headers.remove(header::CONTENT_LENGTH);
    parts.headers.extend(new.headers);
    Response::from_parts(parts, Body::new(body))
}

pub(crate) async fn no_such_path(uri: Uri) -> ApiError {
    ApiError::not_found(format!("{} is not part of the API; see /api/v1/openapi.json", uri.path()))
}
