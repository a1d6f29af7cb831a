//! Saves the holds that the voters announce.

use std::sync::Arc;
use std::time::Duration;

use retention::site_holds::SiteHolds;
use wire::proto;

use super::HeartbeatSender;

/// Retry interval when holds can't be saved.
const HOLDS_AGAIN: Duration = Duration::from_secs(10);

impl HeartbeatSender {
    /// Stores holds that the hub requests. Never returns.
    pub(super) async fn keep_holds(&self) -> std::convert::Infallible {
        let mut announced = self.announced_holds.subscribe();
        let Some(kept) = self.parts.holds.clone() else { return std::future::pending().await };
        loop {
            let newest = announced.borrow_and_update().clone();
            let failed = match newest {
                Some(newest) => keep(kept.clone(), newest).await,
                None => false,
            };
            tokio::select! {
                _ = announced.changed() => {} // never fails: the sender exists
                () = tokio::time::sleep(HOLDS_AGAIN), if failed => {}
            }
        }
    }
}

/// Saves holds on a blocking thread. Returns `true` if that failed.
async fn keep(kept: Arc<SiteHolds>, announced: proto::Holds) -> bool {
    let revision = announced.revision;
    match tokio::task::spawn_blocking(move || kept.apply_update(&announced)).await {
        Ok(Ok(new)) => {
            if new {
                tracing::info!(revision, "saved the hub's list of holds (footage that must not be deleted)");
            }
            false
        }
        Ok(Err(error)) => {
            tracing::error!(%error, revision, "can't save the hub's list of holds; trying again later");
            true
        }
        Err(error) => {
            tracing::error!(%error, "can't save the hub's list of holds");
            true
        }
    }
}
