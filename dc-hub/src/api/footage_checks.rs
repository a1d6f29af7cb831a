//! Regularly compares the footage of the sites that this node keeps with their retention and their hours.
//!
//! The findings are part of the node's report, so every node shows them.

use std::sync::Arc;
use std::time::Duration;

use api::status::FootageOutsideHours;
use archive::ArchiveReader;
use cluster::NodeContext;
use control_log::ControlLog;
use custody::disks::DiskUpkeep;
use decide::NodeId;
use parking_lot::Mutex;
use service::workers::Worker;
use wire::clock;

use crate::overview::HubView;

const INTERVAL: Duration = Duration::from_secs(5);
/// The checks take a fiftieth of the time at most.
const PAUSE_FACTOR: u32 = 50;
/// Of each kind, since nodes send their reports every second.
const FINDINGS_MAX: usize = 100;

/// Clones share the findings.
#[derive(Clone)]
pub(crate) struct FootageChecks {
    me: NodeId,
    log: ControlLog,
    archive: ArchiveReader,
    hub: HubView,
    disks: DiskUpkeep,
    outside_hours: Arc<Mutex<Vec<FootageOutsideHours>>>,
}

impl FootageChecks {
    /// What is found about the room goes into the status of the retention in `disks`.
    pub(crate) fn start(node: &NodeContext, hub: &HubView, disks: &DiskUpkeep) -> Self {
        let checks = Self {
            me: node.relay.me(),
            log: node.log.clone(),
            archive: node.vault.archive().read_only(),
            hub: hub.clone(),
            disks: disks.clone(),
            outside_hours: Arc::default(),
        };
        node.workers
            .keep_running("checks of footage", checks.clone(), |checks, worker| Box::pin(checks.run(worker)));
        checks
    }

    pub(crate) fn outside_hours(&self) -> Vec<FootageOutsideHours> {
        self.outside_hours.lock().clone()
    }

    async fn run(&self, worker: &Worker) {
        loop {
            let checks = self.clone();
            let began = clock::now();
            let checked = tokio::task::spawn_blocking(move || checks.check()).await;
            if let Err(error) = checked.map_err(anyhow::Error::from).flatten() {
                worker.retry(error);
            }
            worker.rest(INTERVAL.max(clock::since(began) * PAUSE_FACTOR)).await;
        }
    }

    fn check(&self) -> anyhow::Result<()> {
        let state = self.log.state();
        let mut links = self.hub.links();
        links.retain(|site, _| {
            let known = state.site(site).filter(|known| known.removed.is_none());
            known.is_some_and(|known| known.vault.is_none_or(|keeper| keeper == self.me))
        });

        let reserve = self.disks.rules().marks.map_or(0, |marks| marks.low);
        let held_bytes = self.disks.retention_status.snapshot().kept_bytes.unwrap_or(0);
        let capacity = sender::room::capacity_bytes(&self.archive, reserve, held_bytes);
        let mut unreached = self.disks.retention.unreached(&state, &links, &self.archive, capacity);
        unreached.truncate(FINDINGS_MAX);
        self.disks.retention_status.set_room(None, unreached);

        let found = links.iter().filter_map(|(site, link)| {
            let zone = link.outlook.time_zone.as_deref();
            fleet::outside_hours::find(&state, &self.archive, site, zone, clock::wall()).transpose()
        });
        let found = found.take(FINDINGS_MAX).collect::<archive::Result<_>>()?;
        *self.outside_hours.lock() = found;
        Ok(())
    }
}
