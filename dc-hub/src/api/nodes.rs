//! `GET /nodes` and `GET /store`: what the nodes report.

use std::sync::Arc;

use access::Right;
use api::status::{HubNode, NodeList};
use api::store::StoreStatus;
use axum::Json;
use axum::extract::State;
use serve::{ApiError, Reach, needs};
use tokio::sync::Semaphore;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::node_status::NodeStatus;

pub(super) fn routes() -> OpenApiRouter<Arc<NodeStatus>> {
    OpenApiRouter::default().routes(needs(Right::View, Reach::AllSites, routes!(list_nodes))).routes(needs(
        Right::View,
        Reach::AllSites,
        routes!(store_status),
    ))
}

/// The hub's nodes, with their disks, sites and room for standbys
#[utoipa::path(get, path = "/nodes", tag = "hub", responses((status = 200, body = NodeList)))]
async fn list_nodes(State(node): State<Arc<NodeStatus>>) -> Result<Json<NodeList>, ApiError> {
    from_reports(node, |_, nodes| NodeList { nodes }).await
}

/// Up to when footage is in the object store, and how long the nodes could do without it
#[utoipa::path(get, path = "/store", tag = "hub", responses((status = 200, body = StoreStatus)))]
async fn store_status(State(node): State<Arc<NodeStatus>>) -> Result<Json<StoreStatus>, ApiError> {
    from_reports(node, |node, nodes| node.hub.store(&nodes)).await
}

/// One at a time and off the async runtime: this node's report reads every ledger's record, and asks the disks.
async fn from_reports<T: Send + 'static>(
    node: Arc<NodeStatus>,
    answer: fn(&NodeStatus, Vec<HubNode>) -> T,
) -> Result<Json<T>, ApiError> {
    static LISTING: Semaphore = Semaphore::const_new(1);
    let permit = LISTING.acquire().await.map_err(ApiError::internal)?;
    let list = move || {
        let _permit = permit;
        answer(&node, node.hub.nodes(Some(node.report())))
    };
    tokio::task::spawn_blocking(list).await.map(Json).map_err(ApiError::internal)
}
