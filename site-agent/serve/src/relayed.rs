//! The API as the other nodes of a hub use it, on behalf of their clients.

use std::sync::Arc;

use access::Caller;
use axum::Router;
use axum::extract::Request;
use axum::response::Response;
use playback::feed::FeedItem;
use playback::feed::live::FeedRequest;
use playback::live::tile::{Subscription, TileMessage};
use tokio::sync::mpsc;
use tower::ServiceExt;

use crate::context::app::ApiState;
use crate::guard::relayed::RelayedCaller;
use crate::http::client::RemoteClient;
use crate::timeline::survey::FootageSurvey;
use crate::video::live::tiles;
use crate::viewing;

/// Answers from what this node has, and never passes anything on.
#[derive(Clone)]
pub struct RelayedApi {
    pub(crate) router: Router,
    pub(crate) shared: Arc<ApiState>,
}

impl RelayedApi {
    /// Checks the caller's rights and writes the audit record, as for a request that came directly.
    pub async fn handle(&self, mut request: Request, caller: Caller, client: RemoteClient) -> Response {
        request.extensions_mut().insert(RelayedCaller(caller));
        request.extensions_mut().insert(client);
        let Ok(response) = client.in_share(self.router.clone().oneshot(request)).await;
        response
    }

    /// For work that no request has asked for. Unlike [`Self::handle`], it checks no rights.
    pub fn survey(&self) -> FootageSurvey {
        FootageSurvey(self.shared.clone())
    }

    /// The node with the viewer's WebSocket checks his rights and writes the audit record.
    pub fn tile(&self, camera: Subscription) -> mpsc::Receiver<TileMessage> {
        tiles::own(&self.shared, camera)
    }

    /// Likewise.
    pub fn feed(&self, request: FeedRequest) -> mpsc::Receiver<FeedItem> {
        viewing::live::own(&self.shared, request)
    }
}
