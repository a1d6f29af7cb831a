//! What the API needs of the cases that belong to a hub. A site has none, and keeps its cases like any other export.

use std::io::Read;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use access::SecretHash;
use api::footage::{CaseLink, Job};
use futures::future::BoxFuture;
use wire::permit::DeletionPermit;

use crate::context::export_jobs::{Exports, LinkSecret, OwnCase};
use crate::http::error::ApiError;

/// It may block. If it reads a whole file, it fails before its last byte unless that is the one that was exported.
pub type CaseFileReader = Box<dyn Read + Send>;

/// None of these checks rights or writes an audit record.
pub trait HubCases: Send + Sync {
    /// The exports that only this node knows.
    fn exports(&self) -> Arc<Exports>;

    fn list(&self) -> Vec<Job>;

    fn get(&self, id: &str) -> Option<Job>;

    /// Fails if this node can't know whether the link was withdrawn.
    fn link(&self, hash: SecretHash) -> Result<Option<LinkSecret>, ApiError>;

    /// For how long a deleted case stays.
    fn shorten_after(&self) -> Duration;

    /// For the exports and cases that only this node knows.
    fn deletion_permit(&self) -> Option<DeletionPermit>;

    /// Fails if the hub can take no further case of this caller.
    fn check_room(&self, caller: &str) -> Result<(), ApiError>;

    /// Of the files of each of the hub's cases that this node has made, with who asked for it.
    fn bytes_made_here(&self) -> Vec<(String, u64)>;

    /// Makes a case whose files were just written the hub's. Returns whether it is; if not, the hub takes it later.
    fn adopt(&self, case: OwnCase) -> BoxFuture<'_, bool>;

    /// Returns the link with its number.
    fn add_link(
        &self,
        id: String,
        link: CaseLink,
        hash: SecretHash,
    ) -> BoxFuture<'_, Result<CaseLink, ApiError>>;

    fn withdraw(&self, id: String, link: u32, by: String) -> BoxFuture<'_, Result<(), ApiError>>;

    fn delete(&self, id: String, by: String) -> BoxFuture<'_, Result<(), ApiError>>;

    fn share(&self, id: String, is_shared: bool) -> BoxFuture<'_, Result<(), ApiError>>;

    fn count_use(&self, id: &str, link: u32);

    fn open(
        &self,
        id: String,
        name: String,
        part: Range<u64>,
    ) -> BoxFuture<'_, Result<CaseFileReader, ApiError>>;
}
