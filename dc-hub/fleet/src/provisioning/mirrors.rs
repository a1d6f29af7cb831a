//! The sites' camera catalogs in the control log.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use catalog::{CatalogMirror, MirrorCommand};
use control_log::{ControlLog, ProposeError};
use decide::control::{CommandRefusal, ControlCommand};
use parking_lot::Mutex;
use service::workers::Workers;
use tokio::sync::watch;
use wire::{SiteId, clock};

/// How long a follower waits to apply an entry that the leader has committed.
const APPLY_TIMEOUT: Duration = Duration::from_secs(5);
/// What a site may write into the control log on its own initiative, since it may have been stolen.
const REPORT_BYTES_PER_S: f64 = 16_384.0;
const REPORT_INTERVAL_MIN: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(super) struct CatalogMirrors {
    pub(super) log: ControlLog,
    /// Unlike the log itself, this wakes the sessions only when cameras have changed.
    changes: watch::Sender<()>,
    next_report: Arc<Mutex<BTreeMap<SiteId, Instant>>>,
}

impl CatalogMirrors {
    pub(super) fn follow(log: &ControlLog, workers: &Workers) -> Self {
        let mirrors =
            Self { log: log.clone(), changes: watch::Sender::default(), next_report: Arc::default() };
        workers.keep_running("camera settings", mirrors.clone(), |mirrors, _| {
            Box::pin(mirrors.announce_changes())
        });
        mirrors
    }

    async fn announce_changes(&self) {
        let mut entries = self.log.follow();
        let mut known = Arc::default();
        while let Some(applied) = entries.next().await {
            if !Arc::ptr_eq(&known, applied.state.camera_catalogs()) {
                known = applied.state.camera_catalogs().clone();
                self.changes.send_replace(());
            }
        }
    }

    /// `None` until the site has reported its catalog.
    pub(super) fn get(&self, site: &SiteId) -> Option<Arc<CatalogMirror>> {
        self.log.state().camera_catalogs().get(site).cloned()
    }

    pub(super) async fn wait_for(
        &self,
        site: &SiteId,
        holds: impl Fn(&Arc<CatalogMirror>) -> bool,
    ) -> Arc<CatalogMirror> {
        let mut changes = self.changes.subscribe();
        loop {
            if let Some(mirror) = self.get(site).filter(&holds) {
                return mirror;
            }
            let _ = changes.changed().await; // never fails: the sender exists
        }
    }

    /// Also waits until [`Self::get`] shows the result, unless this node lags far behind.
    pub(super) async fn propose(
        &self,
        site: &SiteId,
        command: MirrorCommand,
    ) -> Result<Result<(), CommandRefusal>, ProposeError> {
        let proposed = self
            .log
            .propose(ControlCommand::Cameras { site: site.clone(), command: Box::new(command) })
            .await?;
        let mut entries = self.log.follow();
        let applied =
            async { while entries.next().await.is_some_and(|applied| applied.index < proposed.index) {} };
        let _ = tokio::time::timeout(APPLY_TIMEOUT, applied).await;
        Ok(proposed.outcome.map(drop))
    }

    /// Waits until the site may make a report of this size. Reconnecting doesn't shorten the wait.
    pub(super) async fn throttle(&self, site: &SiteId, bytes: usize) {
        let next_report = || self.next_report.lock();
        let due = next_report().get(site).copied();
        if let Some(due) = due {
            tokio::time::sleep_until(due.into()).await;
        }
        let pause = Duration::from_secs_f64(bytes as f64 / REPORT_BYTES_PER_S).max(REPORT_INTERVAL_MIN);
        next_report().insert(site.clone(), clock::now() + pause);
    }
}
