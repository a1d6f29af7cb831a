//! Routes for sites, cameras, disks and the daemon itself.

pub(crate) mod audit_query;
pub(crate) mod cameras;
pub(crate) mod changes;
pub(crate) mod disks;
pub mod reconcile;
pub(crate) mod rtsp;
pub(crate) mod scrub;
pub(crate) mod sites;
pub(crate) mod status;
