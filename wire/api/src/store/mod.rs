//! The object store behind a hub. What a hub's status says of it is in [`crate::status`].

mod status;

pub use status::*;
