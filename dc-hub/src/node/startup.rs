//! Checks that run before a hub node starts: see [`service::startup`].

use archive::startup::{FOLDERS, is_open_in_daemon};
use cluster::config::HubConfig;
use cluster::config::defaults::NEW_SHORTEN_AFTER_S;
use control_log::{ControlLog, OpenError};
use service::startup::{StartupProblems, check_identity, http_listen_error, load_identity, why_not_writable};
use wire::transport::{Identity, can_listen};

use crate::node::control_log_marker;

/// Subfolders of a vault that must be writable if they exist, in addition to those of an archive.
const VAULT_FOLDERS: &[&str] = &["tails", "cameras", "drills", "replicate"];

/// Checks what a hub node needs.
pub fn check(config: &HubConfig) -> StartupProblems {
    let mut found = StartupProblems::default();
    check_identity(&config.identity, |identity| check_node_identity(config, identity), &mut found);
    let (vault, control) = (&config.vault.dir, &config.control.dir);
    let folders = [FOLDERS, VAULT_FOLDERS].concat();
    found.fatal.extend(why_not_writable(vault, &folders).map(|why| ("vault.dir", why)));
    found.fatal.extend(why_not_writable(control, &[]).map(|why| ("control.dir", why)));
    let lineage = control_log_marker::check(vault, &config.control).map(drop);
    found.fatal.extend(lineage.err().map(|error| ("control.dir", error.to_string())));
    if let Err(error) = ControlLog::check(control, config.control.node) {
        let key = if matches!(error, OpenError::OtherNode { .. }) { "control.node" } else { "control.dir" };
        found.fatal.push((key, error.to_string()));
    }
    found.impaired.extend(config.http.tls.as_ref().and_then(|files| files.load().err()));
    // Standbys must record whatever is wrong with the store.
    found.impaired.extend(config.store.iter().flat_map(store::Bucket::local_problems));
    if config.vault.shorten_after.is_none() {
        let advice = format!(
            "is not set, so one administrator's token can delete all footage at once. Add \
             `shorten_after_s = {NEW_SHORTEN_AFTER_S}` to [vault]: such changes then wait three days, and can be cancelled"
        );
        found.upcoming.push(("vault.shorten_after_s", advice));
    }
    // A running node uses these ports itself.
    if !is_open_in_daemon(vault) {
        let taken = can_listen(config.hub.listen).err();
        found.fatal.extend(taken.map(|error| ("hub.listen", error.to_string())));
        found.fatal.extend(http_listen_error(config.http.listen).map(|why| ("http.listen", why)));
        found.impaired.extend(config.rtsp.iter().flat_map(|rtsp| rtsp::listen_problems(rtsp, &config.http)));
    }
    found
}

/// The node's certificate, if it is this node's.
pub fn node_identity(config: &HubConfig) -> Result<Identity, String> {
    let identity = load_identity(&config.identity).map_err(|error| error.to_string())?;
    check_node_identity(config, &identity)?;
    Ok(identity)
}

pub(crate) fn check_node_identity(config: &HubConfig, identity: &Identity) -> Result<(), String> {
    let (own, name) = (&config.hub.name, identity.node().map_err(|error| error.to_string())?);
    if name == own {
        return Ok(());
    }
    let file = config.identity.certificate.display();
    Err(format!(
        "hub.name is `{own}`, but the certificate {file} belongs to `{name}`: use the certificate of this node"
    ))
}
