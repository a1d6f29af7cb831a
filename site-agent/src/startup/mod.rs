//! Checks what the agent needs from its machine; see [`service::startup`].

mod cameras;
mod unusable_files;

use std::path::Path;

use archive::startup::{FOLDERS, is_open_in_daemon};
use service::startup::{StartupProblems, check_identity, http_listen_error, load_identity, why_not_writable};
use wire::SiteId;
use wire::transport::Identity;

use crate::config::SiteConfig;

pub use cameras::{CheckedCameras, check_cameras};
pub use unusable_files::load_for_start;
pub(crate) use unusable_files::watch_unusable_files;

pub fn check_machine(config: &SiteConfig) -> StartupProblems {
    let mut found = StartupProblems::default();
    if config.hub.is_some() && config.has_usable_identity() {
        check_identity(&config.identity, |identity| is_of_site(config, identity), &mut found);
    }
    let dir = &config.archive.dir;
    found.fatal.extend(why_not_writable(dir, FOLDERS).map(|why| ("archive.dir", why)));
    let other = archive::find_other_site_in(dir, &config.site.id);
    found.fatal.extend(other.map(|other| ("archive.dir", wrong_site_message(dir, &other, &config.site.id))));
    // Recording doesn't depend on the HTTP and RTSP servers.
    found.impaired.extend(config.http.tls.as_ref().and_then(|files| files.load().err()));
    if !is_open_in_daemon(dir) {
        found.impaired.extend(http_listen_error(config.http.listen).map(|why| ("http.listen", why)));
        found.impaired.extend(config.rtsp.iter().flat_map(|rtsp| rtsp::listen_problems(rtsp, &config.http)));
    }
    found
}

/// Loads the site's certificate and checks that it belongs to this site.
pub fn site_identity(config: &SiteConfig) -> Result<Identity, String> {
    let identity = load_identity(&config.identity).map_err(|error| error.to_string())?;
    is_of_site(config, &identity)?;
    Ok(identity)
}

fn is_of_site(config: &SiteConfig, identity: &Identity) -> Result<(), String> {
    let (id, site) = (&config.site.id, identity.site().map_err(|error| error.to_string())?);
    if site == id {
        return Ok(());
    }
    let file = config.identity.certificate.display();
    Err(format!(
        "site.id is `{id}`, but the certificate {file} belongs to `{site}`: use the certificate that was issued for this site"
    ))
}

/// The message for an archive of another site.
pub fn wrong_site_message(dir: &Path, other: &SiteId, own: &SiteId) -> String {
    format!(
        "{} contains recordings of site {other}, but site.id is `{own}`: use another directory for this agent; nothing of \
         {other}'s was touched",
        dir.display()
    )
}
