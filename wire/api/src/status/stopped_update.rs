//! An update of sites that has stopped at a failure.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

use super::problem::{Problem, ProblemKind};

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct StoppedUpdate {
    pub id: u64,
    pub version: String,
    /// The site that failed.
    pub site: String,
    pub why: String,
    #[schema(value_type = i64)]
    pub since_us: UnixMicros,
}

impl StoppedUpdate {
    pub(super) fn problem(&self) -> Problem {
        let Self { id, version, site, why, since_us } = self;
        let what = format!("update {id} to version {version} has stopped at site {site}");
        Problem::new(ProblemKind::UpdateStopped, &id.to_string(), what, why).at_site(site).since(*since_us)
    }
}
