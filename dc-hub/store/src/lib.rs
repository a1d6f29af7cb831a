//! The object store behind a hub.

mod bucket;
mod error;
mod follow;
mod index_encoding;
pub mod key_object;
mod keys;
mod listing_start;
mod loading;
mod location;
mod locks;
mod name_times;
mod objects;
mod pending_summary;
mod read;
mod replacement;
mod round;
mod second_look;
mod settings;
mod skipping;
mod source;
mod state;
mod store;
mod summary;
#[cfg(test)]
mod tests;
mod upload;
mod upload_memory;
mod upload_window;

pub use bucket::{
    Backend, Bucket, Histories, History, Listed, MARKER, PROBES, RequestCounts, Undone, Version, patiently,
};
pub use error::StoreError;
pub use follow::{Followed, Listing};
pub use keys::{HubKey, Keyring};
pub use location::{Location, LocationError};
pub use locks::LockSettings;
pub use objects::{INDEX, IndexObject, PACKS};
pub use round::PACK_BYTES_MAX;
pub use settings::{StoreSection, StoreSettings};
pub use store::{OtherCopies, Store};
pub use summary::Summarised;
pub use upload::Uploaded;
