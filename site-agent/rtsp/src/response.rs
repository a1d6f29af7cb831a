//! Answers to requests.

use rtsp_types::headers::{self, HeaderName};
use rtsp_types::{Response, ResponseBuilder, StatusCode, Version};
use serve::{ApiError, ErrorKind};

pub(crate) const METHODS: &str =
    "OPTIONS, DESCRIBE, SETUP, PLAY, PAUSE, TEARDOWN, GET_PARAMETER, SET_PARAMETER";

/// Why a request isn't carried out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    pub status: StatusCode,
    /// For people.
    pub reason: String,
    /// What the request required in vain.
    pub(crate) unsupported: Option<String>,
}

impl Refusal {
    pub(crate) fn new(status: StatusCode, reason: impl Into<String>) -> Self {
        Self { status, reason: reason.into(), unsupported: None }
    }

    pub(crate) fn bad_request(reason: impl Into<String>) -> Self {
        Self::new(StatusCode::BadRequest, reason)
    }

    pub(crate) fn unavailable(reason: impl Into<String>) -> Self {
        Self::new(StatusCode::ServiceUnavailable, reason)
    }
}

impl From<ApiError> for Refusal {
    fn from(error: ApiError) -> Self {
        let status = match error.kind() {
            ErrorKind::InvalidRequest | ErrorKind::TooLarge => StatusCode::BadRequest,
            ErrorKind::NotSignedIn | ErrorKind::WrongPassword => StatusCode::Unauthorized,
            ErrorKind::Forbidden => StatusCode::Forbidden,
            ErrorKind::NotFound | ErrorKind::UnknownSite | ErrorKind::UnknownCamera => StatusCode::NotFound,
            ErrorKind::NothingRecorded => StatusCode::InvalidRange,
            ErrorKind::Internal => StatusCode::InternalServerError,
            _ => StatusCode::ServiceUnavailable,
        };
        Self::new(status, error.to_string())
    }
}

pub(crate) struct Answer {
    head: ResponseBuilder,
    body: String,
}

impl Answer {
    pub(crate) fn ok() -> Self {
        Self {
            head: Response::builder(Version::V1_0, StatusCode::Ok).reason_phrase("OK"),
            body: String::new(),
        }
    }

    #[must_use]
    pub(crate) fn with(self, name: HeaderName, value: impl Into<String>) -> Self {
        Self { head: self.head.header(name, value.into()), ..self }
    }

    #[must_use]
    pub(crate) fn with_body(self, content_type: &str, body: String) -> Self {
        Self { body, ..self.with(headers::CONTENT_TYPE, content_type) }
    }

    pub(crate) fn encode(self, sequence: Option<u32>) -> Vec<u8> {
        let mut head = self.head.header(headers::SERVER, "Holdfast");
        if let Some(sequence) = sequence {
            head = head.header(headers::CSEQ, sequence.to_string());
        }
        let mut bytes = Vec::new();
        // Writing to memory can't fail.
        let _ = head.build(self.body).write(&mut bytes);
        bytes
    }
}

impl From<Refusal> for Answer {
    fn from(refusal: Refusal) -> Self {
        // Players show the status line and hardly ever the body.
        let phrase = ascii_line(&format!("{}: {}", refusal.status, refusal.reason));
        let head = Response::builder(Version::V1_0, refusal.status).reason_phrase(phrase);
        let answer = Self { head, body: String::new() };
        let answer = answer.with_body("text/plain; charset=utf-8", refusal.reason + "\r\n");
        match (refusal.status, refusal.unsupported) {
            (_, Some(option)) => answer.with(headers::UNSUPPORTED, ascii_line(&option)),
            (StatusCode::Unauthorized, _) => {
                answer.with(headers::WWW_AUTHENTICATE, "Basic realm=\"Holdfast\"")
            }
            (StatusCode::MethodNotAllowed, _) => answer.with(headers::ALLOW, METHODS),
            _ => answer,
        }
    }
}

/// MediaMTX reads no reason phrase beyond 255 bytes.
fn ascii_line(text: &str) -> String {
    text.chars().take(200).map(|letter| if matches!(letter, ' '..='~') { letter } else { '?' }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reason_adds_no_header() {
        let refusal = Refusal::bad_request(format!("a\r\nLocation: b{}", "ä".repeat(300)));
        let text = String::from_utf8(Answer::from(refusal).encode(Some(7))).unwrap();
        let head: Vec<_> = text.split("\r\n\r\n").next().unwrap().lines().collect();
        assert!(head[0].starts_with("RTSP/1.0 400 Bad Request: a??Location: b?") && head[0].len() < 255);
        assert!(head.contains(&"CSeq: 7") && !head.iter().any(|line| line.starts_with("Location")));
    }
}
