//! How one of the jobs that work on the object store is doing.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StoreFailure {
    #[schema(value_type = i64)]
    pub since_us: UnixMicros,
    pub why: String,
}

/// Something that is done with the store at intervals.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StoreJob {
    /// When it last succeeded. Null if no running node knows.
    #[schema(value_type = Option<i64>)]
    pub done_us: Option<UnixMicros>,
    /// Set from a failed attempt until the next success.
    pub failure: Option<StoreFailure>,
}

impl StoreJob {
    /// The latest success and the earliest failure of several nodes.
    pub fn of_all<'a>(jobs: impl Iterator<Item = &'a Self> + Clone) -> Self {
        Self {
            done_us: jobs.clone().filter_map(|job| job.done_us).max(),
            failure: jobs.filter_map(|job| job.failure.clone()).min_by_key(|one| one.since_us),
        }
    }

    /// A failure that goes on keeps its first time.
    pub fn note(&mut self, outcome: Result<(), String>, now: UnixMicros) {
        let since_us = self.failure.as_ref().map_or(now, |failure| failure.since_us);
        self.failure = outcome.err().map(|why| StoreFailure { since_us, why });
        if self.failure.is_none() {
            self.done_us = Some(now);
        }
    }
}
