//! The hub's part in the encryption at sites. See `docs/design/encryption.md`.

pub mod http;
mod hub_keys;
mod observed;
mod release;
mod stamp;

pub use hub_keys::{HubKeys, hold_key};
pub use observed::ObservedSite;
pub use release::{KeyRelease, Recorder};
