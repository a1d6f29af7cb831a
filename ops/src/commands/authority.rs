//! Finds the authority against which an export is verified.

use std::path::Path;
use std::time::Duration;

use anyhow::anyhow;
use api::joining::AuthorityFile;
use input::pem::Pem;
use wire::signing::Authority;

use super::local_daemon::{self, LocalDaemon};
use super::token::TokenArgs;
use crate::client::Client;

/// How long a verification waits for the hub node on its own machine.
const LOCAL_PATIENCE: Duration = Duration::from_secs(3);

pub(super) fn read(path: &Path) -> anyhow::Result<Authority> {
    let authority = Pem::read(path).map_err(Into::into).and_then(|pem| Authority::from_pem(&pem));
    authority.map_err(|error| anyhow!("{} {error}", path.display()))
}

/// Returns the authority of the installation that this machine belongs to, if this user may read its configuration. A hub node is
/// asked first, because the file on its disk lists no revocations.
pub(super) fn of_this_machine() -> Option<Authority> {
    let daemon = local_daemon::find()?;
    client_of(&daemon).as_ref().and_then(of_hub).or_else(|| read(&daemon.authority).ok())
}

fn client_of(daemon: &LocalDaemon) -> Option<Client> {
    let token = TokenArgs::default().find(&daemon.url).ok()?;
    Client::with_authority(daemon.url.clone(), token, LOCAL_PATIENCE, Some(&daemon.authority)).ok()
}

/// Returns the roots with the present revocations. A site doesn't hand them out, and neither does a node without a majority.
pub(super) fn of_hub(daemon: &Client) -> Option<Authority> {
    let file = daemon.fetch::<AuthorityFile>("/ca").ok()?.value;
    Authority::from_pem(&Pem::parse(file.pem.as_bytes())).ok()
}
