//! Passes previews to live viewers, and tells their sources whether anybody is watching.

use std::collections::BTreeMap;
use std::sync::Arc;

use media::preview::FragmentPreview;
use tokio::sync::{broadcast, watch};
use wire::LedgerId;

/// How many ledgers a hub may ask one site for. Viewers of further ones get whole fragments.
pub const PREVIEWED_LEDGERS_MAX: usize = 64;
/// The queue of a viewer: about a second. The oldest previews are dropped.
const QUEUED_MAX: usize = 8;

#[derive(Debug)]
struct Audience {
    viewers: usize,
    channel: broadcast::Sender<Arc<FragmentPreview>>,
}

/// The previews of one site's ledgers. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct SitePreviews(watch::Sender<BTreeMap<LedgerId, Audience>>);

impl SitePreviews {
    pub fn subscribe(&self, ledger: &LedgerId) -> PreviewSubscription {
        let (channel, mut receiver) = broadcast::channel(QUEUED_MAX);
        self.0.send_if_modified(|watched| {
            let audience = watched.entry(ledger.clone()).or_insert(Audience { viewers: 0, channel });
            receiver = audience.channel.subscribe();
            audience.viewers += 1;
            audience.viewers == 1
        });
        PreviewSubscription { site: self.clone(), ledger: ledger.clone(), receiver }
    }

    pub fn is_watched(&self, ledger: &LedgerId) -> bool {
        self.0.borrow().contains_key(ledger)
    }

    pub fn publish(&self, ledger: &LedgerId, preview: FragmentPreview) {
        if let Some(audience) = self.0.borrow().get(ledger) {
            let _ = audience.channel.send(Arc::new(preview)); // an audience always has a receiver
        }
    }

    /// The watched ledgers, as soon as they differ from `known`.
    pub async fn wait_for_watched_change(&self, known: &[LedgerId]) -> Vec<LedgerId> {
        let mut changes = self.0.subscribe();
        let watched = changes.wait_for(|watched| watched.keys().take(PREVIEWED_LEDGERS_MAX).ne(known)).await;
        watched
            .map(|watched| watched.keys().take(PREVIEWED_LEDGERS_MAX).cloned().collect())
            .unwrap_or_default()
    }
}

/// The recorder makes previews of a stream only while a subscription exists.
#[derive(Debug)]
pub struct PreviewSubscription {
    site: SitePreviews,
    ledger: LedgerId,
    receiver: broadcast::Receiver<Arc<FragmentPreview>>,
}

impl PreviewSubscription {
    /// Cancel safe.
    pub async fn recv(&mut self) -> Arc<FragmentPreview> {
        loop {
            // The channel stays open while `self` exists, so an error means that some were missed.
            if let Ok(preview) = self.receiver.recv().await {
                return preview;
            }
        }
    }
}

impl Drop for PreviewSubscription {
    fn drop(&mut self) {
        self.site.0.send_if_modified(|watched| {
            let Some(audience) = watched.get_mut(&self.ledger) else { return false };
            audience.viewers -= 1;
            audience.viewers == 0 && watched.remove(&self.ledger).is_some()
        });
    }
}
