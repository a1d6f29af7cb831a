//! Removes what is left of expired footage and events in the files that only a hub node has: its journal and its control log.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use cluster::NodeContext;
use cluster::sites::SiteRegistry;
use control_log::ControlLog;
use retention::plan::CameraKey;
use retention::{DailySchedule, DeletionRulesLookup};
use service::workers::Worker;
use vault::Vault;
use vault::journal::{JournalCompactor, JournaledSegment};
use vault::salvage::salvage_abandoned_segment;
use wire::clock::TrustedTime;
use wire::{LedgerId, SegmentNumber};

const EVERY: Duration = Duration::from_secs(10);
/// A site that is connected may still send the rest of an old segment.
const CONNECTED_IDLE: Duration = Duration::from_secs(3600);
/// In the vault: when the control log was last compacted.
const COMPACTED: &str = "control-log-compacted";

struct Erasure {
    vault: Vault,
    sites: Arc<SiteRegistry>,
    rules: Arc<DeletionRulesLookup>,
}

/// For each old unfinished segment: how many parts it has, and since when.
type Idle = BTreeMap<(LedgerId, SegmentNumber), (usize, Instant)>;

pub(crate) fn start(node: &NodeContext, sites: Arc<SiteRegistry>, rules: Arc<DeletionRulesLookup>) {
    let NodeContext { log, vault, workers, .. } = node;
    let daily = DailySchedule::open(vault.archive().dir().join(COMPACTED), wire::clock::wall());
    workers.keep_running("compaction of the control log", (log.clone(), daily), |(log, daily), worker| {
        Box::pin(compact_log(log, daily, worker))
    });
    let erasure = Erasure { vault: vault.clone(), sites, rules };
    workers.keep_running("compaction of the journal", erasure, |erasure, worker| {
        Box::pin(erasure.clear_journal(worker))
    });
}

impl Erasure {
    async fn clear_journal(&self, worker: &Worker) {
        let (mut compactor, mut idle) = (JournalCompactor::default(), Idle::new());
        loop {
            worker.rest(EVERY).await;
            if let Some(now) = wire::clock::trusted() {
                idle = self.salvage_old_segments(now, &idle, worker).await;
            }
            let journal = self.vault.journal().clone();
            let stepping = tokio::task::spawn_blocking(move || (compactor.step(&journal), compactor));
            let Ok((outcome, stepped)) = stepping.await else { return };
            compactor = stepped;
            outcome.unwrap_or_else(|error| worker.retry(error));
        }
    }

    /// No unfinished segment outlives the age limit, whoever has sent it. It then becomes ordinary footage, which retention deletes
    /// unless it is held.
    async fn salvage_old_segments(&self, now: TrustedTime, before: &Idle, worker: &Worker) -> Idle {
        let (rules, mut idle) = ((self.rules)(), Idle::new());
        let is_old = |tail: &JournaledSegment| {
            let age_max = rules.longest_age(&CameraKey::of(&tail.site, &tail.ledger));
            // A header has no time, and no picture.
            tail.start <= tail.end && age_max.is_some_and(|age| now.is_older(tail.end, age))
        };
        for tail in self.vault.journal().all().into_iter().filter(is_old) {
            let (name, parts) = ((tail.ledger.clone(), tail.segment), tail.fragments.len());
            let unchanged = before.get(&name).filter(|(known, _)| *known == parts).map(|(_, since)| *since);
            idle.insert(name, (parts, unchanged.unwrap_or_else(wire::clock::now)));
            let is_connected = self.sites.state(&tail.site).is_some_and(|site| site.connected);
            if unchanged.is_some_and(|since| !is_connected || since.elapsed() >= CONNECTED_IDLE)
                && let Err(error) = salvage_abandoned_segment(&self.vault, &tail).await
            {
                worker.record_error(error);
            }
        }
        idle
    }
}

async fn compact_log(log: &ControlLog, daily: &mut DailySchedule, worker: &Worker) {
    loop {
        worker.rest(EVERY).await;
        let now = wire::clock::wall();
        if daily.is_due(now) {
            match log.erase_past_alerts().await {
                Ok(()) => daily.done(now),
                Err(error) => worker.retry(error),
            }
        }
    }
}
