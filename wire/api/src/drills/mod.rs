//! Failure drills and their reports.

mod report;
mod requests;
mod results;

use serde::de::DeserializeOwned;
use serde::de::value::{Error, StrDeserializer};
use serde::{Deserialize, Deserializer, Serialize};

pub use report::*;
pub use requests::*;
pub use results::*;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DrillKind {
    Recorder,
    Wan,
    Site,
}

/// Reads a variant that only a later release knows as `None`.
fn if_known<'de, D: Deserializer<'de>, T: DeserializeOwned>(from: D) -> Result<Option<T>, D::Error> {
    let name = Option::<String>::deserialize(from)?;
    Ok(name.and_then(|name| T::deserialize(StrDeserializer::<Error>::new(&name)).ok()))
}
