//! How far the object store is, for the whole hub.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

use crate::status::{NodeState, NodeStore, Problem, StoreSummary};

/// The same at every node.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct StoreStatus {
    #[serde(flatten)]
    pub summary: StoreSummary,
    /// The full nodes, by id.
    pub nodes: Vec<StoreNode>,
    /// By site.
    pub sites: BTreeMap<String, SiteStore>,
    /// Those problems of the hub that are about the store.
    pub problems: Vec<Problem>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct StoreNode {
    pub name: String,
    pub state: NodeState,
    /// All that it had received by then is stored, by itself or by the nodes to which its sites have moved. 0 if no such time
    /// is known.
    #[schema(value_type = i64)]
    pub stored_until_us: UnixMicros,
    /// Null unless it is `up`.
    pub report: Option<NodeStore>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SiteStore {
    /// All that the hub had received of it by then is stored. 0 if no such time is known.
    #[schema(value_type = i64)]
    pub stored_until_us: UnixMicros,
    pub pending_bytes: u64,
    pub stored_bytes: u64,
}
