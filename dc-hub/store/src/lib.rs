//! The object store behind a hub.
