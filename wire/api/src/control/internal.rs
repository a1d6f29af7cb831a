//! Parts of the control log that are passed on for people to read.

use serde::{Deserialize, Serialize};

/// A value in the form in which the control log stores it. No program can look inside.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Internal(serde_json::Value);

impl Internal {
    /// Null for a value that JSON can't express.
    pub fn of(value: &impl Serialize) -> Self {
        Self(serde_json::to_value(value).unwrap_or_default())
    }
}
