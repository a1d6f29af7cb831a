//! Saves the holds that the voters announce.

use std::sync::Arc;

use retention::site_holds::SiteHolds;
use service::workers::Worker;
use wire::proto;

use super::HeartbeatSender;

impl HeartbeatSender {
    /// Stores holds that the hub requests. Never returns.
    pub(super) async fn keep_holds(&self, worker: &Worker) -> std::convert::Infallible {
        let mut announced = self.announced_holds.subscribe();
        let Some(holds) = self.parts.holds.clone() else { return std::future::pending().await };
        let mut is_failing = false;
        loop {
            let newest = announced.borrow_and_update().clone();
            if let Some(newest) = newest {
                let revision = newest.revision;
                let saved = save(holds.clone(), newest, worker).await;
                if let Err(error) = &saved {
                    if !is_failing {
                        tracing::error!(%error, revision, "can't save the hub's list of holds; trying again later");
                    }
                    // The status of the holds names this failure.
                    worker.postpone(error);
                }
                is_failing = saved.is_err();
            }
            worker.rest_until(announced.changed()).await;
        }
    }
}

async fn save(holds: Arc<SiteHolds>, announced: proto::Holds, worker: &Worker) -> std::io::Result<()> {
    let revision = announced.revision;
    if worker.blocking(move || holds.apply_update(&announced)).await? {
        tracing::info!(revision, "saved the hub's list of holds (footage that must not be deleted)");
    }
    Ok(())
}
