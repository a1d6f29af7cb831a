//! Problems that somebody knows about. They stay problems, but no alert begins for them.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

use crate::status::{ProblemKind, Silence};

/// Names either `problem`, or at least one of `site` and `kind`.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct NewSilence {
    /// The id of a present problem.
    pub problem: Option<String>,
    pub site: Option<String>,
    /// Needs `site`.
    pub camera: Option<String>,
    pub kind: Option<ProblemKind>,
    /// At most 90 days ahead. Null acknowledges `problem`: it is silent until it is over.
    #[schema(value_type = Option<i64>)]
    pub until_us: Option<UnixMicros>,
    #[schema(max_length = 500)]
    pub note: String,
    /// The operator's name. Only whoever has the daemon's own token may choose it.
    pub by: String,
    /// Only say what would happen.
    pub dry_run: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct SilenceList {
    pub silences: Vec<Silence>,
}
