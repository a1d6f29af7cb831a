//! What the API needs of a hub's other nodes. A site has none.

use archive::others::OtherArchives;
use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;
use futures::future::BoxFuture;
use playback::live::tile::{Subscription, TileMessage};
use tokio::sync::mpsc;
use wire::SiteId;

pub trait OtherNodes: Send + Sync {
    /// Those that may have footage of a site.
    fn archives(&self, site: &SiteId) -> OtherArchives;

    /// Gets each request whose sender may do what it asks for. `here` answers it at this node.
    fn route(&self, request: Request, here: Next) -> BoxFuture<'_, Response>;

    /// The node that has a site's live pictures. `None` if it is this one, or can't be asked.
    fn live_node(&self, site: &SiteId) -> Option<String>;

    /// Why the node that a site uploads to can't be asked: for example "on hub-1, which is down".
    fn unseen_keeper(&self, site: &SiteId) -> Option<String>;

    /// A camera as `node` sends it. The messages end if that fails.
    fn tile(&self, node: &str, camera: Subscription) -> mpsc::Receiver<TileMessage>;
}
