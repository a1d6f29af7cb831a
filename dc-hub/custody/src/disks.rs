//! Looks after the footage on this node's disks: deletes what has expired and isn't held, and scrubs the rest.

use std::sync::Arc;

use archive::TombstoneDestination;
use archive::settings::defaults::FREE_LOW_MB;
use cluster::NodeContext;
use cluster::config::RunningConfig;
use cluster::positions::SitePositions;
use cluster::sites::SiteRegistry;
use cluster::time::NodeClock;
use retention::plan::{DeletionRules, UnackedPolicy, Watermarks};
use retention::{self, DeletionRulesLookup, Holds, RetentionSettings, RetentionStatus};
use scrub::{self, RepairSource, ScrubSettings, ScrubStatus};
use service::workers::{Task, Thread, Workers};
use vault::Vault;

use crate::erasure;
use crate::holds::{self, Freshness};
use crate::retention::HubRetention;

const MB: u64 = 1_000_000;

/// A handle to the retention and the scrub of this node's vault, and to their status. Clones share everything.
#[derive(Clone)]
pub struct DiskUpkeep {
    pub retention: HubRetention,
    pub retention_status: Arc<RetentionStatus>,
    pub scrub_status: Arc<ScrubStatus>,
    vault: Vault,
    holds: Arc<Holds>,
    /// Tracks how long this node's list of holds may have been out of date.
    freshness: Freshness,
}

impl DiskUpkeep {
    /// Starts erasure, retention and the scrub, and returns the threads of the last two. Holds are in the control log, so nothing is
    /// deleted before [`Self::follow_log`].
    pub fn start(
        config: &RunningConfig,
        vault: &Vault,
        workers: &Workers,
    ) -> anyhow::Result<(Self, [Thread; 2])> {
        let upkeep = Self {
            retention: HubRetention::new(config.clone()),
            retention_status: Arc::default(),
            scrub_status: Arc::default(),
            vault: vault.clone(),
            holds: Arc::new(Holds::unknown("the holds are unknown until the control log has been read")),
            freshness: Freshness::default(),
        };
        let config = config.now();
        let archive = vault.archive();
        let settings = RetentionSettings {
            rules: upkeep.rules_for_deleting(),
            holds: upkeep.holds.clone(),
            ballast_bytes: archive::settings::defaults::BALLAST_BYTES,
            writer: TombstoneDestination::Vault(vault.origin()),
        };
        retention::start_erasure(archive, settings.clone(), workers);
        let retention = retention::start(archive, settings, upkeep.retention_status.clone(), workers)?;
        let settings = ScrubSettings {
            period: config.vault.scrub,
            repair_source: RepairSource::Site(TombstoneDestination::Vault(vault.origin())),
        };
        let scrub = scrub::start(archive, settings, upkeep.scrub_status.clone(), workers)?;
        Ok((upkeep, [scrub, retention]))
    }

    /// Starts the workers that follow the control log's holds, and the hub's erasure. New holds are obeyed for as long as the
    /// returned task is kept, which must be until the log stops.
    pub fn follow_log(
        &self,
        node: &NodeContext,
        positions: SitePositions,
        clock: NodeClock,
        sites: Arc<SiteRegistry>,
    ) -> Task {
        let NodeContext { log, workers, .. } = node;
        let (enforcing, enforced) = tokio::sync::watch::channel(None);
        let state = (positions, log.clone(), self.holds.clone(), enforcing);
        let holds =
            workers.keep_running_as_task("holds", state, |(positions, log, obeyed, enforcing), worker| {
                Box::pin(async move {
                    positions.await_sites().await;
                    holds::enforce(log.clone(), obeyed.clone(), enforcing.clone(), worker.clone()).await;
                })
            });
        let state = (self.freshness.clone(), log.clone(), clock, enforced);
        workers.keep_running("freshness of the holds", state, |(freshness, log, clock, enforced), worker| {
            Box::pin(freshness.track(log, clock, enforced, worker))
        });
        erasure::start(node, sites, self.rules_for_deleting());
        holds
    }

    /// Returns the rules by which footage is deleted from this node's disks. Acknowledged footage is only deleted by the hub's own
    /// retention policy, so a full hub stops acknowledging. Copies of footage that other nodes have acknowledged are deleted to make
    /// room.
    pub fn rules(&self) -> DeletionRules {
        DeletionRules {
            marks: Some(Watermarks { low: FREE_LOW_MB * MB, high: 2 * FREE_LOW_MB * MB }),
            unacked: UnackedPolicy::Vaulted,
            ..self.retention.limits(self.vault.archive())
        }
    }

    /// Returns a lookup of [`Self::rules`] that keeps footage for longer while this node may lack a recent hold.
    fn rules_for_deleting(&self) -> Arc<DeletionRulesLookup> {
        let upkeep = self.clone();
        Arc::new(move || upkeep.freshness.postpone(upkeep.rules()))
    }
}
