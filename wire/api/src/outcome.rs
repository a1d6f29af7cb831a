//! The answer to an action that has a dry run.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The result of an action. Its message also goes into the audit log.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct Outcome<T> {
    #[serde(flatten)]
    pub result: T,
    /// What happened, or would happen.
    #[serde(default)]
    #[schema(required = true)]
    pub message: String,
}
