//! The answer to a request that has failed: `application/problem+json` (RFC 9457).

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

use crate::footage::Coverage;

const TYPE_PREFIX: &str = "urn:holdfast:error:";

/// Why a request failed.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Problem)]
pub struct ErrorBody {
    /// The kind of error, for programs. It never changes.
    #[serde(rename = "type")]
    #[schema(example = "urn:holdfast:error:unknown-camera")]
    kind: String,
    title: String,
    pub status: u16,
    /// What is wrong with this request, and what to do.
    pub detail: String,
    /// With an unknown camera: the streams that exist.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(ignore)]
    pub known: Option<Vec<String>>,
    /// If nothing was recorded: why not.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(ignore)]
    pub coverage: Option<Coverage>,
    /// If the caller may see these cameras, but not at this time: what an approval would have to cover.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub out_of_sight: Option<OutOfSight>,
}

/// Footage that was refused because of its time.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct OutOfSight {
    pub site: String,
    pub cameras: Vec<String>,
    #[schema(value_type = i64)]
    pub from_us: UnixMicros,
    #[schema(value_type = i64)]
    pub to_us: UnixMicros,
    /// It was to be exported.
    pub export: bool,
}

impl ErrorBody {
    pub fn new(kind: ErrorKind, detail: String) -> Self {
        let (status, name, title) = kind.parts();
        Self {
            kind: format!("{TYPE_PREFIX}{name}"),
            title: title.to_owned(),
            status,
            detail,
            known: None,
            coverage: None,
            out_of_sight: None,
        }
    }

    /// Other servers use this format too.
    pub fn is_from_holdfast(&self) -> bool {
        self.kind.starts_with(TYPE_PREFIX)
    }

    pub fn is(&self, kind: ErrorKind) -> bool {
        self.kind.strip_prefix(TYPE_PREFIX) == Some(kind.parts().1)
    }
}

/// A machine-readable error category.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    InvalidRequest,
    WeakPassword,
    NotSignedIn,
    WrongPassword,
    /// The password is right, and the account has a second factor.
    CodeNeeded,
    WrongCode,
    /// The account must set up a second factor before it can do anything else.
    SecondFactorRequired,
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
    /// The footage is encrypted, and this machine lacks its key.
    Locked,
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
    /// The hub node that has what was asked for is down, or can't be asked.
    NodeDown,
    SiteUnavailable,
    SiteTimeout,
}

impl ErrorKind {
    /// The status, the stable name in `type`, and the title.
    fn parts(self) -> (u16, &'static str, &'static str) {
        match self {
            Self::InvalidRequest => (400, "invalid-request", "Invalid request"),
            Self::WeakPassword => (400, "weak-password", "Weak password"),
            Self::NotSignedIn => (401, "not-signed-in", "Not signed in"),
            Self::WrongPassword => (401, "wrong-password", "Wrong password"),
            Self::CodeNeeded => (401, "code-needed", "A code is needed"),
            Self::WrongCode => (401, "wrong-code", "Wrong code"),
            Self::SecondFactorRequired => (403, "second-factor-required", "A second factor is required"),
            Self::Forbidden => (403, "forbidden", "Not allowed"),
            Self::CrossSiteRequest => (403, "cross-site-request", "Cross-site request"),
            Self::NotFound => (404, "not-found", "Not found"),
            Self::UnknownSite => (404, "unknown-site", "Unknown site"),
            Self::UnknownCamera => (404, "unknown-camera", "Unknown camera"),
            Self::NothingRecorded => (404, "nothing-recorded", "Nothing recorded"),
            Self::MethodNotAllowed => (405, "method-not-allowed", "Method not allowed"),
            Self::Refused => (409, "refused", "Refused"),
            Self::Conflict => (409, "conflict", "Conflicting change"),
            Self::TooLarge => (413, "too-large", "Request too large"),
            Self::Locked => (423, "locked", "The footage is locked"),
            Self::TooManyAttempts => (429, "too-many-attempts", "Too many attempts"),
            Self::TooManyRequests => (429, "too-many-requests", "Too many requests"),
            Self::Internal => (500, "internal", "Internal error"),
            Self::Busy => (503, "busy", "Busy"),
            Self::NotLive => (503, "not-live", "Not being recorded"),
            Self::NotDecided => (503, "not-decided", "Not decided"),
            Self::NodeDown => (503, "node-down", "A hub node is down"),
            Self::SiteUnavailable => (503, "site-unavailable", "Site not available"),
            Self::SiteTimeout => (504, "site-timeout", "The site doesn't answer"),
        }
    }
}
