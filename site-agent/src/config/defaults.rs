//! All defaults and allowed ranges of a site's configuration.
//!
//! `holdfast init` writes these values into new configurations; a test ensures that they are equal.

use std::time::Duration;

pub use api::defaults::*;
pub use archive::settings::defaults::*;
pub use recorder::settings::defaults::*;
pub use sender::settings::defaults::*;
pub use service::config::identity::CA;

/// `identity.certificate` at a site
pub const SITE_CERTIFICATE: &str = "site.pem";
/// `identity.key` at a site
pub const SITE_KEY: &str = "site-key.pem";

/// How often a heartbeat is sent: a hub decides within seconds of the last one.
pub const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(500);
