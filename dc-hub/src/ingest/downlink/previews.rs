//! Asks a site for previews of what is watched live at this node, and passes them on. They are never stored.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use media::preview::FragmentPreview;
use wire::{LedgerId, frame, proto};

use super::site_connection::SiteConnection;

/// Between two requests, however fast viewers come and go.
const REQUEST_INTERVAL: Duration = Duration::from_millis(100);

/// Runs for as long as the connection works. Sends nothing before somebody watches.
pub(super) async fn request(peer: Arc<SiteConnection>) -> anyhow::Result<()> {
    let previews = peer.downlink.live.previews(&peer.site);
    let mut watched = previews.wait_for_watched_change(&[]).await;
    let mut stream = peer.connection.open_uni().await.context("open stream to request previews")?;
    loop {
        let request = proto::Watched { ledgers: watched.iter().map(LedgerId::to_proto).collect() };
        frame::write(&mut stream, &request).await.context("request previews")?;
        tokio::time::sleep(REQUEST_INTERVAL).await;
        watched = previews.wait_for_watched_change(&watched).await;
    }
}

/// The ledger must be one that this connection may send. What nobody watches isn't even parsed.
pub(super) fn publish(peer: &SiteConnection, ledger: &LedgerId, part: &proto::Part) -> anyhow::Result<()> {
    let previews = peer.downlink.live.previews(&peer.site);
    if previews.is_watched(ledger) {
        previews.publish(ledger, FragmentPreview::from_proto(part).context("read preview")?);
    }
    Ok(())
}
