//! What a case needs of a hub's holds.

use api::holds::{NewHold, PlacedHold};
use futures::future::BoxFuture;
use wire::SiteId;

use crate::http::error::ApiError;

pub trait HoldPlacer: Send + Sync {
    /// Checks no rights, writes no audit record, and leaves `found` empty.
    fn place(&self, site: SiteId, hold: NewHold) -> BoxFuture<'_, Result<PlacedHold, ApiError>>;
}
