//! Requests for footage that is still at its site.

use std::ops::AddAssign;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::{SiteId, UnixMicros};

/// Which footage to fetch.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct NewFetch {
    /// By default `main`.
    #[serde(default = "main")]
    pub stream: String,
    #[schema(value_type = i64)]
    pub from_us: UnixMicros,
    #[schema(value_type = i64)]
    pub to_us: UnixMicros,
}

fn main() -> String {
    "main".to_owned()
}

/// A request to a site for footage.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct FetchView {
    /// 0 for a dry run.
    pub id: u64,
    #[schema(value_type = String)]
    pub site: SiteId,
    pub camera: String,
    pub stream: String,
    #[schema(value_type = i64)]
    pub from_us: UnixMicros,
    #[schema(value_type = i64)]
    pub to_us: UnixMicros,
    #[schema(value_type = i64)]
    pub asked_us: UnixMicros,
    pub done: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct FetchList {
    pub fetches: Vec<FetchView>,
}

/// How far a fetch is.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct FetchProgress {
    #[serde(flatten)]
    pub fetch: FetchView,
    pub connected: bool,
    /// Why the site is late.
    pub late: Option<String>,
    /// Whether it isn't known yet what the site has recorded.
    pub pending: bool,
    pub held: Amount,
    pub left: Amount,
    /// What was only on a disk that the site no longer has. The fetch is done without it, and goes on if that disk comes back.
    #[serde(default)]
    pub lost: Amount,
    /// The part of `held` that isn't in the hub's object store yet. The fetch is done only after that.
    #[serde(default)]
    pub unstored: Amount,
    /// What the site can't send again, while the object store that has it fails. The fetch is done without it.
    #[serde(default)]
    pub unreadable: Amount,
    pub recorded_s: f64,
    pub gaps_s: f64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Amount {
    pub segments: u64,
    pub bytes: u64,
}

/// Counts a segment of so many bytes.
impl AddAssign<u64> for Amount {
    fn add_assign(&mut self, bytes: u64) {
        self.segments += 1;
        self.bytes += bytes;
    }
}
