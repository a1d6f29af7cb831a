//! `GET /nodes`.

use std::sync::Arc;

use access::Right;
use api::status::NodeList;
use axum::Json;
use axum::extract::State;
use serve::{ApiError, Reach, needs};
use tokio::sync::Semaphore;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::node_status::NodeStatus;

pub(super) fn routes() -> OpenApiRouter<Arc<NodeStatus>> {
    OpenApiRouter::default().routes(needs(Right::View, Reach::AllSites, routes!(list_nodes)))
}

/// The hub's nodes, with their disks, sites and room for standbys
#[utoipa::path(get, path = "/nodes", tag = "hub", responses((status = 200, body = NodeList)))]
async fn list_nodes(State(node): State<Arc<NodeStatus>>) -> Result<Json<NodeList>, ApiError> {
    // One at a time and off the async runtime: it reads every ledger's record, and asks the disks.
    static LISTING: Semaphore = Semaphore::const_new(1);
    let permit = LISTING.acquire().await.map_err(ApiError::internal)?;
    let list = move || {
        let _permit = permit;
        NodeList { nodes: node.hub.nodes(Some(node.report())) }
    };
    tokio::task::spawn_blocking(list).await.map(Json).map_err(ApiError::internal)
}
