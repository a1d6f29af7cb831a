//! What arrives from sites: new machines, their connections, and footage that must be kept.
//!
//! | module | holds | never knows |
//! |---|---|---|
//! | [`downlink`] | sites' connections | HTTP |
//! | [`joining`] | join tokens, and certificates for sites and nodes | footage |

pub mod downlink;
pub mod joining;
