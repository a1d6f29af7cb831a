//! What a session does because a site's footage is, or was, on other nodes.

use std::time::Duration;

use anyhow::bail;
use archive::{ArchiveError, UNKNOWN_HOST};
use custody::keepers::Keepers;
use futures::FutureExt;
use futures::future::BoxFuture;
use vault::VaultError;
use wire::{LedgerId, proto};

use super::site_connection::SiteConnection;

/// Time for a site to learn of its keeper from the answer to a heartbeat, and to leave by itself.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(2);

/// Before a site is told what is here: waits until it has a keeper, and asks its former keepers. Returns a future that ends when
/// their answers are outdated.
pub(super) async fn prepare(peer: &SiteConnection) -> anyhow::Result<BoxFuture<'static, ()>> {
    let Some(keepers) = peer.downlink.keepers.as_ref().filter(|_| peer.sender.host.is_none()) else {
        return Ok(std::future::pending().boxed());
    };
    if let Some(keeper) = keepers.wait_for_keeper(&peer.site).await {
        tokio::time::sleep(LEAVE_TIMEOUT).await;
        bail!("redirected to {keeper}, which stores the site's footage");
    }
    if let Some(storage) = &peer.downlink.storage {
        storage.prepare_site(&peer.site).await?;
    }
    keepers.wait_for_salvage().await;
    keepers.ask_other_nodes(&peer.site).await;
    if let Some(disk) = peer.disk.as_ref().filter(|_| peer.sender.host.is_none()) {
        keepers.recall_expiry(&peer.site, disk).await;
    }
    Ok(keepers.until_session_is_outdated(&peer.site).boxed())
}

/// Before any sender is told what is here: withdraws what was acknowledged in a store that has been replaced. Returns a future that
/// ends at the next replacement.
pub(super) async fn withdraw(peer: &SiteConnection) -> anyhow::Result<BoxFuture<'static, ()>> {
    let Some(storage) = &peer.downlink.storage else { return Ok(std::future::pending().boxed()) };
    let replaced = storage.until_replaced();
    storage.withdraw(&peer.site).await?;
    Ok(replaced.boxed())
}

/// What the sender may do with a ledger that it has offered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Claim {
    Send,
    /// It is told what is here, but what it sends is ignored: a site must not add to what a standby is still writing.
    Compare,
}

pub(super) async fn claim(
    peer: &SiteConnection,
    ledger: &LedgerId,
    state: &proto::LedgerState,
) -> Result<Claim, VaultError> {
    let vault = &peer.downlink.vault;
    if let Some(node) = &peer.copies_of {
        let host = if state.host.is_empty() { node } else { &state.host };
        let host = if host == UNKNOWN_HOST || wire::id::check_slug(host).is_ok() {
            host.as_str()
        } else {
            UNKNOWN_HOST
        };
        return vault.claim_copy(&peer.site, host, ledger, state).await.map(|()| Claim::Send);
    }
    if peer.sender.host.is_some() || state.writer() == proto::RecalledKind::Unspecified {
        return vault.claim(&peer.sender, ledger, state).await.map(|()| Claim::Send);
    }
    if !peer.downlink.keepers.as_ref().is_some_and(Keepers::wants_restored) {
        return Err(ArchiveError::NotTheirs(ledger.clone()).into());
    }
    vault.claim_copy(&peer.site, UNKNOWN_HOST, ledger, state).await?;
    let is_wanted_back = !vault.archive().lost_in_store(ledger)?.is_empty();
    let is_open =
        |record: archive::LedgerRecord| (record.is_written_here() && !is_wanted_back) || !record.ended;
    Ok(if vault.archive().ledger(ledger).is_some_and(is_open) { Claim::Compare } else { Claim::Send })
}
