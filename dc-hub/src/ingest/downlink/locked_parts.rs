//! Opens the parts that a site sends encrypted, because it lacks their key.

use std::sync::Arc;

use bytes::Bytes;
use wire::{SiteId, proto};

use super::site_connection::SiteConnection;

/// `None` if this node can't open it. It then stays unacknowledged at the site.
pub(super) async fn open(peer: &SiteConnection, locked: proto::Locked, data: Bytes) -> Option<Bytes> {
    let (keys, site) = (peer.downlink.key_release.as_ref()?.keys.clone(), peer.site.clone());
    let machine: SiteId = wire::transport::peer_site(&peer.connection).ok()?.site;
    let count = keys.count();
    let opened =
        tokio::task::spawn_blocking(move || keys.open_part(&machine, &site, &locked, data)).await.ok()?;
    if opened.is_none() && peer.keys_when_dropped.set(count).is_ok() {
        tracing::warn!(site = %peer.sender, "can't open locked footage, so it stays at the site: run `holdfast encryption init`");
    }
    opened
}

/// Ends the session once a dropped part may open. The next one sends it again.
pub(super) async fn end_with_new_key(peer: Arc<SiteConnection>) -> anyhow::Result<()> {
    let count = *peer.keys_when_dropped.wait().await;
    if let Some(release) = &peer.downlink.key_release {
        release.keys.until_more_than(count).await;
    }
    anyhow::bail!("the hub has a further key; reconnecting for the locked footage")
}
