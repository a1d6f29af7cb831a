//! A *place* is a site's virtual server on one host: the site's own recorder, or its standby on a hub node.
//! Its state is in [`crate::state::place`] and [`crate::state::archive`].
//!
//! - [`recorder`]: cameras → fragments → files.
//! - [`writer`]: files → entries, with group commit.
//! - [`recovery`]: startup and crashes.
//! - [`uplink`]: the driver for the real [`wire::session::site::SiteSession`].

pub mod recorder;
pub mod recovery;
pub mod uplink;
pub mod writer;
