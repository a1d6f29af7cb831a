//! What every node has to know about storing footage, whichever node keeps a site: retention, replication policies and
//! fetches.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use wire::{ReplicationMode, StreamId, UnixMicros};

use crate::ids::{NodeId, SiteId};

/// Beyond it, the oldest fetch that is done is forgotten.
pub const HUB_FETCHES_MAX: usize = 512;

/// Streams that are missing are `live`.
pub type ReplicationModes = BTreeMap<StreamId, ReplicationMode>;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StorageRules {
    /// As configured at each node.
    pub(super) retention: BTreeMap<NodeId, NodeRetention>,
    /// As each site has last told its keeper.
    pub policies: BTreeMap<SiteId, Arc<ReplicationModes>>,
    pub fetches: BTreeMap<u64, Fetch>,
    /// The highest id that a fetch has had.
    pub last_fetch: u64,
}

/// A node's limits for each camera. `None` is no limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeRetention {
    pub age_max: Option<Duration>,
    /// The size limit deletes nothing younger.
    pub age_min: Duration,
    pub bytes_max: Option<u64>,
}

/// A request to a site for footage that stays there otherwise.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fetch {
    pub site: SiteId,
    pub stream: StreamId,
    pub from: UnixMicros,
    pub to: UnixMicros,
    pub asked: UnixMicros,
    /// The node that has got it all. It counts only while that node is a member.
    pub done_at: Option<NodeId>,
    /// It was finished while the hub had an object store, so it stays done without that node.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stored: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StorageCommand {
    SetRetention {
        node: NodeId,
        retention: NodeRetention,
    },
    /// Refused unless `keeper` keeps the site: a former keeper may know older policies.
    SetPolicies {
        site: SiteId,
        keeper: NodeId,
        modes: ReplicationModes,
    },
    /// The fetch gets `id` unless another has it.
    AddFetch {
        id: u64,
        fetch: Fetch,
    },
    FinishFetch {
        id: u64,
        node: NodeId,
    },
    CancelFetch {
        id: u64,
    },
    /// Stored logs have it. It has no effect.
    BeginPruning,
    /// Stored logs have it. It has no effect.
    BeginCompression,
}

impl StorageRules {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// The id of the same request, whether it is done or not.
    pub fn id_of(&self, fetch: &Fetch) -> Option<u64> {
        let is_same =
            |known: &Fetch| Fetch { done_at: known.done_at, stored: known.stored, ..fetch.clone() } == *known;
        self.fetches.iter().find(|(_, known)| is_same(known)).map(|(id, _)| *id)
    }
}

impl NodeRetention {
    /// The longer times of both. The size limit stays, since it protects one node's disks.
    #[must_use]
    pub fn lengthened_by(self, other: Self) -> Self {
        let age_max = self.age_max.zip(other.age_max).map(|(own, other)| own.max(other));
        Self { age_max, age_min: self.age_min.max(other.age_min), ..self }
    }

    /// The longer times and the larger size of both.
    #[must_use]
    pub fn widened_by(self, other: Self) -> Self {
        let bytes_max = self.bytes_max.zip(other.bytes_max).map(|(own, other)| own.max(other));
        Self { bytes_max, ..self.lengthened_by(other) }
    }
}
