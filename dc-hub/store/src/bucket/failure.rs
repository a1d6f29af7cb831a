//! Sorts what `object_store` and the system report into [`StoreError`]s.

use std::error::Error;
use std::io::{self, ErrorKind};
use std::time::Duration;

use object_store::client::HttpError;

use crate::error::StoreError;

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
    StoreError::Unreachable {
        store: store.to_owned(),
        why: format!("no answer within {} s", waited.as_secs()),
    }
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
pub(super) fn of_library(store: &str, name: &str, error: &object_store::Error) -> StoreError {
    let first: &(dyn Error + 'static) = error;
    let causes: Vec<_> = std::iter::successors(Some(first), |error| (*error).source()).collect();
    let last = causes.last().map(ToString::to_string).unwrap_or_default();
    if let Some(StoreError::Settings(why)) = causes.iter().find_map(|cause| cause.downcast_ref()) {
        return StoreError::Settings(why.clone());
    }
    if causes.iter().any(|cause| cause.is::<HttpError>()) {
        return StoreError::Unreachable { store: store.to_owned(), why: shown(&last) };
    }
    // The library keeps the types of a server's answers to itself.
    if let Some(answer) = Answer::read(&last) {
        return answer.sort(store, name);
    }
    if matches!(error, object_store::Error::NotFound { .. }) {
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

    fn sort(&self, store: &str, name: &str) -> StoreError {
        let Self { status, code, message } = *self;
        let (store, why) = (store.to_owned(), shown(format!("HTTP {status} {code} {message}").trim_end()));
        let says = |words: &[&str]| {
            let text = format!("{code} {message}").to_lowercase();
            words.iter().any(|word| text.contains(word))
        };
        // Garage answers `AccessDenied` to unknown keys, wrong signatures and exceeded quotas alike.
        let is_about_key = says(&[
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
            _ if says(&["quota", "storagefull", "storage full", "cap exceeded"]) => {
                StoreError::Full { store, why }
            }
            (429, _) => StoreError::Throttled { store, why },
            (503, _) if says(&["slowdown", "toomanyrequests", "requestlimit"]) => {
                StoreError::Throttled { store, why }
            }
            (_, "RequestTimeTooSkewed") => StoreError::Failed { store, why },
            (403 | 405, _) => StoreError::Denied { store, why },
            (404 | 408 | 502..=504, _) => StoreError::Unreachable { store, why },
            _ => StoreError::Failed { store, why },
        }
    }
}
