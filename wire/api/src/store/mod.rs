//! The object store behind a hub. What a hub's status says of it is in [`crate::status`].

mod keys;
mod status;
mod verify;

pub use keys::*;
pub use status::*;
pub use verify::*;
