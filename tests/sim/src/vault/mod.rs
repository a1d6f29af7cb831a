//! A site's vault on a hub node, with a real [`wire::session::hub::HubSession`] for each connection.
//!
//! It uses the same durability models as a place ([`crate::model`]). A segment is acked only after its file is synced
//! and renamed, its folder is synced, and finally the index is synced.

pub mod assemble;
pub mod downlink;
mod published;
