//! Errors of the API, as `application/problem+json` (RFC 9457).

pub use api::error::ErrorKind;
use api::error::{ErrorBody, OutOfSight};
use api::footage::Coverage;
use archive::ArchiveError;
use axum::body::Body;
use axum::extract::Request;
use axum::http::{HeaderValue, StatusCode, Uri, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use playback::PlaybackError;
use playback::export::ExportError;
use wire::shares::Refusal;

use crate::http::audit_details::AuditDetails;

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

/// An error response.
#[derive(Debug)]
pub struct ApiError {
    kind: ErrorKind,
    body: Box<ErrorBody>,
    /// The sender of the request, if not signed in.
    by: Option<String>,
}

impl ApiError {
    /// `detail` is a sentence that says what to do.
    pub fn new(kind: ErrorKind, detail: impl Into<String>) -> Self {
        Self { kind, body: Box::new(ErrorBody::new(kind, detail.into())), by: None }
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

    pub fn kind(&self) -> ErrorKind {
        self.kind
    }

    /// The status code of HTTP.
    pub fn status(&self) -> u16 {
        self.body.status
    }

    /// Names the sender of an unauthenticated request for the audit log.
    #[must_use]
    pub fn with_user(mut self, who: &str) -> Self {
        self.by = Some(who.to_owned());
        self
    }

    /// For a limit on what is kept, at which trying again doesn't help.
    pub fn no_room(refusal: &Refusal) -> Self {
        let advice = if refusal.is_own() { "delete some" } else { "an administrator can delete some" };
        Self::new(ErrorKind::Refused, format!("{refusal}: {advice}"))
    }

    #[must_use]
    pub(crate) fn with_known(mut self, streams: Vec<String>) -> Self {
        self.body.known = Some(streams);
        self
    }

    #[must_use]
    pub(crate) fn with_out_of_sight(mut self, footage: OutOfSight) -> Self {
        self.body.out_of_sight = Some(footage);
        self
    }

    /// Names further cameras that an approval of the refused time would have to cover.
    #[must_use]
    pub(crate) fn of_cameras(mut self, cameras: Vec<String>) -> Self {
        if let Some(footage) = &mut self.body.out_of_sight {
            footage.cameras = cameras;
        }
        self
    }

    #[must_use]
    pub(crate) fn with_coverage(mut self, coverage: Coverage) -> Self {
        self.body.coverage = Some(coverage);
        self
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let status = StatusCode::from_u16(self.body.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let note = AuditDetails { who: self.by, detail: self.body.detail.clone(), ..AuditDetails::default() };
        let headers = [(header::CONTENT_TYPE, CONTENT_TYPE)];
        let mut response = (status, headers, Extension(note), Json(self.body)).into_response();
        if status == StatusCode::SERVICE_UNAVAILABLE || self.kind == ErrorKind::TooManyRequests {
            response.headers_mut().insert(header::RETRY_AFTER, RETRY_AFTER);
        }
        response
    }
}

impl std::fmt::Display for ApiError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.body.detail)
    }
}

impl From<Refusal> for ApiError {
    fn from(refusal: Refusal) -> Self {
        let kind = if refusal.is_own() { ErrorKind::TooManyRequests } else { ErrorKind::Busy };
        Self::new(kind, format!("{refusal}; try again when some have ended"))
    }
}

impl From<ArchiveError> for ApiError {
    fn from(error: ArchiveError) -> Self {
        match error {
            ArchiveError::SearchTooWide(_) => Self::new(ErrorKind::InvalidRequest, error.to_string()),
            ArchiveError::NoKey => Self::new(ErrorKind::Locked, error.to_string()),
            ArchiveError::Elsewhere(_) => Self::new(ErrorKind::NodeDown, error.to_string()),
            _ => Self::internal(error),
        }
    }
}

impl From<ExportError> for ApiError {
    fn from(error: ExportError) -> Self {
        match error {
            ExportError::Archive(error) => error.into(),
            ExportError::NoSuchRecorder(_) => Self::new(ErrorKind::NothingRecorded, error.to_string()),
            _ => Self::internal(error),
        }
    }
}

impl From<PlaybackError> for ApiError {
    fn from(error: PlaybackError) -> Self {
        let kind = match error {
            PlaybackError::NotFound(_) => ErrorKind::NotFound,
            PlaybackError::NothingRecorded(_) => ErrorKind::NothingRecorded,
            PlaybackError::TooLarge(_) => ErrorKind::TooLarge,
            PlaybackError::ViewerLimit(_) => ErrorKind::TooManyRequests,
            PlaybackError::OutOfSight(_) => ErrorKind::Forbidden,
            PlaybackError::Busy(_) => ErrorKind::Busy,
            PlaybackError::Archive(error) => return error.into(),
            PlaybackError::Export(error) => return error.into(),
            PlaybackError::Io(_) => return Self::internal(error),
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
    let (new, body) = ApiError::new(kind_of(parts.status), detail).into_response().into_parts();
    parts.status = new.status;
    parts.headers.remove(header::CONTENT_LENGTH);
    parts.headers.extend(new.headers);
    Response::from_parts(parts, Body::new(body))
}

/// For errors of libraries, of which only the status is known.
fn kind_of(status: StatusCode) -> ErrorKind {
    match status {
        StatusCode::NOT_FOUND => ErrorKind::NotFound,
        StatusCode::METHOD_NOT_ALLOWED => ErrorKind::MethodNotAllowed,
        StatusCode::PAYLOAD_TOO_LARGE => ErrorKind::TooLarge,
        status if status.is_client_error() => ErrorKind::InvalidRequest,
        _ => ErrorKind::Internal,
    }
}

pub(crate) async fn no_such_path(uri: Uri) -> ApiError {
    ApiError::not_found(format!("{} is not part of the API; see /api/v1/openapi.json", uri.path()))
}
