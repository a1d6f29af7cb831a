//! What arrives from sites: new machines, their connections, and footage that must be kept.
//!
//! | module | holds | never knows |
//! |---|---|---|
//! | [`downlink`] | sites' connections | HTTP |
//! | [`joining`] | join tokens, and certificates for sites and nodes | footage |
//! | [`holds`] | holds: footage that must not be deleted | when a site confirms |

pub mod downlink;
pub mod holds;
pub(crate) mod index_rebuild;
pub mod joining;
