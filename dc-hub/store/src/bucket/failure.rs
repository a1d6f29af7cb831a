//! Sorts what `object_store` and the system report into [`StoreError`]s.

use std::error::Error;
use std::io::{self, ErrorKind};
use std::time::Duration;

use object_store::client::HttpError;
use wire::text::format_error_chain;
use wire::transport::ProxyError;

use crate::error::StoreError;

const SLOW_DOWN: [&str; 3] = ["slowdown", "toomanyrequests", "requestlimit"];

/// Why a request is not repeated any further.
#[derive(Debug, thiserror::Error)]
pub(super) enum GaveUp {
    #[error("HTTP {status}")]
    Refused { status: u16, body: String },
    #[error("{0}")]
    Broken(String),
    #[error("no answer within {} s", .0.as_secs())]
    TimedOut(Duration),
    /// It was never sent.
    #[error("it has asked this node to wait")]
    HeldBack,
    #[error("its answer has more than {0} bytes")]
    TooLong(usize),
}

impl GaveUp {
    /// A connection has failed. If a proxy is the cause, its sentence says all.
    pub(super) fn broken(error: &(dyn Error + 'static)) -> Self {
        let mut causes = std::iter::successors(Some(error), |error| (*error).source());
        let of_proxy = causes.find_map(|cause| cause.downcast_ref::<ProxyError>());
        Self::Broken(of_proxy.map_or_else(|| format_error_chain(error), ToString::to_string))
    }

    fn sort(&self, store: &str, name: &str) -> StoreError {
        let (store, why) = (store.to_owned(), shown(&self.to_string()));
        match self {
            Self::Refused { status, body } => of_answer(&store, name, *status, body),
            Self::Broken(_) | Self::TimedOut(_) => StoreError::Unreachable { store, why },
            Self::HeldBack => StoreError::Throttled { store, why },
            Self::TooLong(_) => StoreError::Failed { store, why },
        }
    }
}

/// A server that has begun its answer with the status 200 reports a failure in the document. Returns the status that fits it.
pub(super) fn late_status(document: &str) -> Option<u16> {
    const FINAL: [&str; 7] =
        ["Denied", "Invalid", "Locked", "Malformed", "NoSuch", "NotAllowed", "NotImplemented"];
    let start = document.find("<Error>").or_else(|| document.find("<Error "))?;
    let answer = Answer::with_status(200, &document[start..]);
    Some(match answer.code {
        _ if answer.says(&SLOW_DOWN) => 503,
        code if FINAL.iter().any(|word| code.contains(word)) => 400,
        _ => 500,
    })
}

/// Whether a refusal only says that the server is still starting.
pub(super) fn is_starting(body: &str) -> bool {
    Answer::with_status(503, body).code.ends_with("NotInitialized")
}

/// Text from the store, fit for one line of a log.
pub(super) fn shown(text: &str) -> String {
    text.chars().take(300).map(|character| if character.is_control() { ' ' } else { character }).collect()
}

pub(super) fn too_short(name: &str) -> StoreError {
    StoreError::Damaged(format!("{name} is shorter than the index says"))
}

pub(super) fn too_large(name: &str, bytes: u64) -> StoreError {
    StoreError::Damaged(format!("{name} has {bytes} bytes, more than a hub ever writes"))
}

pub(super) fn too_many(store: &str, prefix: &str, most: usize) -> StoreError {
    StoreError::Failed { store: store.to_owned(), why: format!("{prefix}/ has more than {most} objects") }
}

pub(super) fn timed_out(store: &str, waited: Duration) -> StoreError {
    GaveUp::TimedOut(waited).sort(store, "")
}

pub(super) fn of_file(store: &str, error: &io::Error) -> StoreError {
    let (store, why) = (store.to_owned(), error.to_string());
    match error.kind() {
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded | ErrorKind::FileTooLarge => {
            StoreError::Full { store, why }
        }
        ErrorKind::ReadOnlyFilesystem | ErrorKind::PermissionDenied => StoreError::Denied { store, why },
        ErrorKind::StaleNetworkFileHandle
        | ErrorKind::TimedOut
        | ErrorKind::NotConnected
        | ErrorKind::HostUnreachable
        | ErrorKind::NetworkUnreachable => StoreError::Unreachable { store, why },
        _ => StoreError::Failed { store, why },
    }
}

/// `name` is the object that was asked for.
pub(super) fn of_library(store: &str, name: &str, error: &(dyn Error + 'static)) -> StoreError {
    let causes: Vec<_> = std::iter::successors(Some(error), |error| (*error).source()).collect();
    let last = causes.last().map(ToString::to_string).unwrap_or_default();
    if let Some(StoreError::Settings(why)) = causes.iter().find_map(|cause| cause.downcast_ref()) {
        return StoreError::Settings(why.clone());
    }
    if let Some(gave_up) = causes.iter().find_map(|cause| cause.downcast_ref::<GaveUp>()) {
        return gave_up.sort(store, name);
    }
    if causes.iter().any(|cause| cause.is::<HttpError>()) {
        return StoreError::Unreachable { store: store.to_owned(), why: shown(&last) };
    }
    // The library keeps the types of a server's answers to itself.
    if let Some(answer) = Answer::read(&last) {
        return answer.sort(store, name);
    }
    if matches!(error.downcast_ref(), Some(object_store::Error::NotFound { .. })) {
        return StoreError::NotFound(name.to_owned());
    }
    match causes.iter().find_map(|cause| cause.downcast_ref::<io::Error>()) {
        Some(error) => of_file(store, error),
        None => StoreError::Failed { store: store.to_owned(), why: shown(&last) },
    }
}

pub(super) fn of_answer(store: &str, name: &str, status: u16, body: &str) -> StoreError {
    Answer::with_status(status, body).sort(store, name)
}

/// An S3 server's refusal. The rest of its body may repeat the request's signature, and is dropped.
struct Answer<'a> {
    status: u16,
    code: &'a str,
    message: &'a str,
}

impl<'a> Answer<'a> {
    fn read(text: &'a str) -> Option<Self> {
        Some(Self::with_status(text.split_once("status code: ")?.1.get(..3)?.parse().ok()?, text))
    }

    fn with_status(status: u16, text: &'a str) -> Self {
        let element = |name: &str| {
            let rest = text.split_once(&format!("<{name}>"))?.1;
            Some(rest.split_once('<')?.0)
        };
        Self {
            status,
            code: element("Code").unwrap_or_default(),
            message: element("Message").unwrap_or_default(),
        }
    }

    fn says(&self, words: &[&str]) -> bool {
        let text = format!("{} {}", self.code, self.message).to_lowercase();
        words.iter().any(|word| text.contains(word))
    }

    fn sort(&self, store: &str, name: &str) -> StoreError {
        let Self { status, code, message } = *self;
        let (store, why) = (store.to_owned(), shown(format!("HTTP {status} {code} {message}").trim_end()));
        // Garage answers `AccessDenied` to unknown keys, wrong signatures and exceeded quotas alike.
        let is_about_key = self.says(&[
            "invalidaccesskeyid",
            "signaturedoesnotmatch",
            "authorizationheadermalformed",
            "expiredtoken",
            "invalidtoken",
            "no such key:",
            "invalid signature",
        ]);
        match (status, code) {
            (_, "NoSuchBucket") => StoreError::NoBucket { store },
            // Another 404 may come from a proxy whose store is gone, and says nothing about the object.
            (404, "NoSuchKey" | "NoSuchVersion") => StoreError::NotFound(name.to_owned()),
            (416, _) => too_short(name),
            (401, _) => StoreError::Credentials { store, why },
            (400 | 403, _) if is_about_key => StoreError::Credentials { store, why },
            (507, _) => StoreError::Full { store, why },
            // These may speak of a quota too, but of one for requests.
            (429, _) => StoreError::Throttled { store, why },
            (503, _) if self.says(&SLOW_DOWN) => StoreError::Throttled { store, why },
            _ if self.says(&["quota", "storagefull", "storage full", "cap exceeded"]) => {
                StoreError::Full { store, why }
            }
            (_, "RequestTimeTooSkewed") => StoreError::Failed { store, why },
            (403 | 405, _) => StoreError::Denied { store, why },
            (404 | 408 | 502..=504, _) => StoreError::Unreachable { store, why },
            _ => StoreError::Failed { store, why },
        }
    }
}
