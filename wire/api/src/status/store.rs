//! The object store, as the whole hub and each of its nodes know it.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

use super::protection::{NodeProtection, StoreProtection};
use super::store_job::{StoreFailure, StoreJob};

/// Uploads and listings are late after this many intervals and the slack.
const LATE_INTERVALS: u32 = 3;
const LATE_SLACK: Duration = Duration::from_secs(60);

/// Sums are over the nodes that are up.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct StoreSummary {
    pub state: StoreState,
    pub url: Option<String>,
    /// All that the hub had received by then is stored. 0 if no such time is known.
    #[schema(value_type = i64)]
    pub stored_until_us: UnixMicros,
    /// Nodes that don't report, and may have footage that the store lacks. They keep `stored_until_us` from advancing.
    pub waits_for: Vec<String>,
    /// Footage that nodes have and the store lacks.
    pub pending_bytes: u64,
    /// Of that, what they had before the hub got a store: an estimate.
    pub first_upload_bytes: u64,
    pub stored_bytes: u64,
    /// Stored footage that is also on a node's disks.
    pub cached_bytes: u64,
    /// Until the first node stops accepting footage, if nothing were uploaded from now on. Null while nothing arrives.
    pub hours_left: Option<f64>,
    /// Since the nodes started.
    pub requests: StoreRequests,
    pub backup: StoreJob,
    pub expiry: StoreJob,
    pub verification: StoreJob,
    /// Objects that are missing or damaged, and of which no copy was found.
    pub lost_objects: u64,
    /// Null unless the hub uses its store.
    #[serde(default)]
    pub protection: Option<StoreProtection>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum StoreState {
    #[default]
    NoStore,
    /// A node has `[store]`, but `holdfast store init` wasn't run.
    NotInitialised,
    Working,
    /// No request fails, but footage waits for several intervals.
    Behind,
    /// A node can't write or read it.
    Failing,
    /// No full node reports to the node that answered.
    #[serde(other)]
    Unknown,
}

/// A full node's part in the object store.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct NodeStore {
    /// Null if its configuration has no `[store]`.
    pub url: Option<String>,
    /// Whether it has opened the hub's key.
    pub has_key: bool,
    /// When it began to use the store: at its start, or at `holdfast store init`.
    #[schema(value_type = i64)]
    pub began_us: UnixMicros,
    pub upload_every_s: u64,
    /// All that it had received by then is stored. 0 if there is no such time yet.
    #[schema(value_type = i64)]
    pub stored_until_us: UnixMicros,
    /// Footage that it has and the store lacks.
    pub pending_bytes: u64,
    /// Of that, what it had before the hub got a store: an estimate.
    pub first_upload_bytes: u64,
    /// Footage of all sites in the store, by its index.
    pub stored_bytes: u64,
    /// Stored footage that is also on its disks.
    pub cached_bytes: u64,
    /// When it last read what is new in the index of every site. Null if it hasn't since its start.
    #[schema(value_type = Option<i64>)]
    pub indexed_us: Option<UnixMicros>,
    /// Index objects whose predecessors are missing.
    pub waiting_objects: u64,
    /// Index objects that are damaged.
    pub unreadable_objects: u64,
    /// Why it can't write or read the store.
    pub failure: Option<StoreFailure>,
    /// How much more it accepts from sites while nothing is uploaded.
    pub room_bytes: u64,
    pub received_bytes_per_s: u64,
    /// How long that room lasts. Null while nothing arrives.
    pub hours_left: Option<f64>,
    /// Since its start.
    pub requests: StoreRequests,
    /// Copying the control log, configuration and audit log to the store.
    pub backup: StoreJob,
    /// Deleting footage whose retention has ended.
    pub expiry: StoreJob,
    /// Comparing the store with the index.
    pub verification: StoreJob,
    /// Objects that are missing or damaged, and of which no copy was found.
    pub lost_objects: u64,
    /// It rises whenever the node has learnt that a lost store was replaced. 0 for the hub's first store.
    #[serde(default)]
    pub generation: u32,
    /// After the store was replaced or has gone back: the sites whose index or files this node has yet to upload again.
    #[serde(default)]
    pub refilling_sites: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub protection: Option<NodeProtection>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StoreRequests {
    pub puts: u64,
    pub gets: u64,
    pub lists: u64,
    pub deletes: u64,
    /// Of all four kinds.
    pub failed: u64,
    pub bytes_put: u64,
    pub bytes_got: u64,
}

impl StoreState {
    pub fn description(self) -> &'static str {
        match self {
            Self::NoStore => "none",
            Self::NotInitialised => "not initialised",
            Self::Working => "working",
            Self::Behind => "behind",
            Self::Failing => "failing",
            Self::Unknown => "not known",
        }
    }

    /// Whether the hub acknowledges only what is stored.
    pub fn is_in_use(self) -> bool {
        !matches!(self, Self::NoStore | Self::NotInitialised)
    }
}

impl NodeStore {
    /// The age at which its uploads or its index are late.
    pub fn patience(&self) -> Duration {
        Duration::from_secs(self.upload_every_s).saturating_mul(LATE_INTERVALS).saturating_add(LATE_SLACK)
    }

    /// Only footage that has arrived since `holdfast store init` can be late. The time alone isn't enough, since a long
    /// segment that isn't finished holds it back too.
    pub fn is_behind(&self, now: UnixMicros) -> bool {
        let usual_bytes = self.received_bytes_per_s.saturating_mul(self.patience().as_secs() / 2);
        now.since(self.stored_until_us.max(self.began_us)) > self.patience()
            && self.pending_bytes.saturating_sub(self.first_upload_bytes) > usual_bytes
    }
}

impl std::iter::Sum for StoreRequests {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        all.fold(Self::default(), |sum, one| Self {
            puts: sum.puts.saturating_add(one.puts),
            gets: sum.gets.saturating_add(one.gets),
            lists: sum.lists.saturating_add(one.lists),
            deletes: sum.deletes.saturating_add(one.deletes),
            failed: sum.failed.saturating_add(one.failed),
            bytes_put: sum.bytes_put.saturating_add(one.bytes_put),
            bytes_got: sum.bytes_got.saturating_add(one.bytes_got),
        })
    }
}
