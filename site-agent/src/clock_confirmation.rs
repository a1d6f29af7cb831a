//! Writes down that the hub has confirmed the time, which dates what was recorded before that.

use std::sync::Arc;
use std::time::Duration;

use archive::{Archive, ArchiveChange};
use recorder::recording::virtual_server::StreamStatuses;
use service::clock::{HubClock, LOOK_EVERY};
use service::workers::{Worker, Workers};
use wire::proto::ClockSetting;
use wire::proto::entry::Kind;
use wire::{LedgerId, OriginId, SiteId};

/// Short, so that the confirmation reaches the hub together with the footage that it dates.
const WAIT: Duration = Duration::from_millis(200);
/// With a confirmed time. By then every segment that was open at the confirmation has been entered.
const LOOKS_MAX: u32 = 600;

#[derive(Clone)]
pub(crate) struct Confirmer {
    pub(crate) archive: Archive,
    pub(crate) site: SiteId,
    pub(crate) run: OriginId,
    pub(crate) streams: Arc<StreamStatuses>,
    pub(crate) hub: Arc<HubClock>,
}

impl Confirmer {
    pub(crate) fn start(self, workers: &Workers) {
        workers.keep_running("clock confirmation", self, |confirmer, worker| Box::pin(confirmer.run(worker)));
    }

    async fn run(&self, worker: &Worker) {
        let mut looks = 0;
        while looks < LOOKS_MAX {
            let Some(setting) = self.confirmed() else {
                worker.rest(WAIT).await;
                continue;
            };
            let confirmer = self.clone();
            match worker.blocking(move || confirmer.write_if_due(setting)).await {
                Outcome::NotDue => looks += 1,
                Outcome::Written => break,
                Outcome::Failed => {}
            }
            worker.rest(LOOK_EVERY).await;
        }
        // A worker that ends counts as failed.
        std::future::pending::<()>().await;
    }

    fn confirmed(&self) -> Option<ClockSetting> {
        let booted = self.hub.confirmed_boot_time()?;
        Some(ClockSetting { booted_us: booted.0, ..wire::clock::setting::present()? })
    }

    /// Into the ledger of every stream, so that it reaches the hub even if that refuses one of them.
    fn write_if_due(&self, setting: ClockSetting) -> Outcome {
        let at = wire::clock::wall();
        let Some(confirmation) = self.archive.due_confirmation(&self.site, setting, at) else {
            return Outcome::NotDue;
        };
        let append = |stream| ArchiveChange::Append {
            ledger: LedgerId { origin: self.run, stream },
            at,
            kind: Kind::Event(confirmation.to_event()),
            file: None,
        };
        let outcomes =
            self.archive.submit_all_blocking(self.streams.snapshot().into_keys().map(append).collect());
        if outcomes.iter().any(Result::is_ok) { Outcome::Written } else { Outcome::Failed }
    }
}

enum Outcome {
    NotDue,
    Written,
    /// No stream is recorded, or the disk refuses entries, which is reported elsewhere.
    Failed,
}
