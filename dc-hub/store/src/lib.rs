//! The object store behind a hub.

mod bucket;
mod error;
mod location;
mod settings;

pub use bucket::{Bucket, Listed, MARKER, RequestCounts};
pub use error::StoreError;
pub use location::{Location, LocationError};
pub use settings::{StoreSection, StoreSettings};
