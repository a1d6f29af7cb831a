//! The operator's command line.
//!
//! | module | holds |
//! |---|---|
//! | [`init`] | certificates and configurations |
//! | [`commands`] | commands for a running hub or site, and for exports |
//! | [`client`] | HTTP client of hub and site |
//! | [`duration`] | durations as people write them |

pub mod client;
pub mod commands;
pub mod duration;
pub mod init;
