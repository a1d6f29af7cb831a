//! What the operations need from the daemon that serves them.

use std::sync::Arc;

use catalog::{CatalogChange, CatalogMirror, Rejection, Revision};
use futures::future::BoxFuture;
use serve::{ApiError, ErrorKind};
use wire::SiteId;

use crate::messages::{Request, Response};

pub type ProvisionFuture<'a, T> = BoxFuture<'a, Result<T, ApiError>>;

pub trait Provisioner: Send + Sync {
    /// Fails if the site is unknown. Every operation calls this first.
    fn cameras<'a>(&'a self, site: &'a SiteId) -> ProvisionFuture<'a, SiteCatalogState>;

    /// For requests that change nothing. Fails if the site isn't connected.
    fn ask<'a>(&'a self, site: &'a SiteId, request: Request) -> ProvisionFuture<'a, Response>;

    /// The change is stored durably when this returns `Ok`.
    fn submit<'a>(&'a self, site: &'a SiteId, change: CatalogChange) -> ProvisionFuture<'a, SubmitOutcome>;
}

pub struct SiteCatalogState {
    /// At the site itself nothing is ever waiting.
    pub mirror: Arc<CatalogMirror>,
    pub connected: bool,
}

pub enum SubmitOutcome {
    /// The site has applied or rejected the change.
    Decided(Revision),
    Waiting(SiteCatalogState),
}

pub fn rejection_error(rejection: Rejection) -> ApiError {
    let kind = match rejection {
        Rejection::Conflict(_) | Rejection::Exists(_) => ErrorKind::Conflict,
        Rejection::UnknownCamera(_) => ErrorKind::UnknownCamera,
        Rejection::UnknownRevision(_) => ErrorKind::NotFound,
        Rejection::Invalid { .. } | Rejection::TooManyEdits(_) => ErrorKind::InvalidRequest,
        _ => ErrorKind::Refused,
    };
    ApiError::new(kind, truncated_message(&rejection))
}

/// A rejection may come from a site, and its text goes into the audit log.
pub(crate) fn truncated_message(rejection: &impl ToString) -> String {
    const CHARS_MAX: usize = 1000;
    rejection.to_string().chars().take(CHARS_MAX).collect()
}
