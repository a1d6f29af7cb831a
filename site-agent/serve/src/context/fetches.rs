//! What a case needs of a hub's fetches.

use api::fetches::FetchProgress;
use futures::future::BoxFuture;
use wire::{SiteId, StreamId, TimeRange};

use crate::http::error::ApiError;

pub struct WantedFootage {
    /// Whose share of the fetches it takes.
    pub by: String,
    pub site: SiteId,
    pub stream: StreamId,
    pub range: TimeRange,
}

/// Neither checks rights or writes an audit record.
pub trait FootageFetcher: Send + Sync {
    /// Returns the id of the fetch.
    fn begin(&self, wanted: WantedFootage) -> BoxFuture<'_, Result<u64, ApiError>>;

    fn progress(&self, id: u64) -> BoxFuture<'_, Result<FetchProgress, ApiError>>;
}
