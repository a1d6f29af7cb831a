//! The hub's retention: the longest of its nodes applies at each, so that footage doesn't expire earlier for having moved.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use api::status::{DifferingRetention, RetentionLimits};
use archive::retention::plan::DeletionRules;
use control_log::ControlLog;
use decide::control::ControlCommand;
use decide::control::storage::{NodeRetention, StorageCommand};
use service::workers::Workers;

use crate::cluster::sharing::{self, ShareError};
use crate::config::RunningConfig;

#[derive(Clone)]
pub struct HubRetention {
    config: RunningConfig,
    /// Nothing is deleted before the log is open and up to date: see `ingest::holds`.
    log: Arc<OnceLock<ControlLog>>,
}

impl HubRetention {
    pub fn new(config: RunningConfig) -> Self {
        Self { config, log: Arc::default() }
    }

    /// Takes the other nodes' retention from the log, and keeps this node's in it.
    pub fn share(&self, log: &ControlLog, workers: &Workers) {
        let (retention, log) = (self.clone(), self.log.get_or_init(|| log.clone()).clone());
        workers.spawn_until_shutdown("sharing of retention", |_| async move {
            sharing::repeat(&log, || retention.tell(&log)).await;
        });
    }

    async fn tell(&self, log: &ControlLog) -> Result<(), ShareError> {
        let (state, node, retention) = (log.state(), self.config.now().control.node, self.own());
        let counts = state.nodes().get(&node).is_some_and(|known| known.can_store_footage());
        if counts && !state.retention_of_nodes().any(|told| told == (node, retention)) {
            sharing::tell(log, ControlCommand::Storage(StorageCommand::SetRetention { node, retention }))
                .await?;
        }
        Ok(())
    }

    fn own(&self) -> NodeRetention {
        let vault = &self.config.now().vault;
        NodeRetention {
            age_max: vault.keep.age_max,
            age_min: vault.keep_min,
            bytes_max: vault.keep.bytes_max,
        }
    }

    /// What applies at this node.
    pub fn applied(&self) -> NodeRetention {
        let Some(state) = self.log.get().map(ControlLog::state) else { return self.own() };
        let me = self.config.now().control.node;
        let others = state.retention_of_nodes().filter(|(node, _)| *node != me);
        others.map(|(_, retention)| retention).fold(self.own(), NodeRetention::lengthened_by)
    }
}

/// `None` if the nodes agree. `rules` are those by which this node deletes.
pub(crate) fn differences(log: &ControlLog, rules: &DeletionRules) -> Option<DifferingRetention> {
    let (state, members) = (log.state(), log.members().borrow().clone());
    let named =
        state.retention_of_nodes().filter_map(|(node, told)| Some((members.get(&node)?.name.clone(), told)));
    let told: BTreeMap<_, _> = named.collect();
    let first = told.values().next().copied()?;
    // Not this node's own times: it may be a witness, whose configuration doesn't count.
    let longest = told.values().copied().fold(first, NodeRetention::lengthened_by);
    told.values().any(|one| *one != first).then(|| DifferingRetention {
        applied: limits(NodeRetention { bytes_max: rules.policy.bytes_max, ..longest }),
        configured: told.into_iter().map(|(name, told)| (name, limits(told))).collect(),
    })
}

fn limits(retention: NodeRetention) -> RetentionLimits {
    let days = |time: Duration| time.as_secs_f64() / 86_400.0;
    RetentionLimits {
        keep_days_max: retention.age_max.map(days),
        keep_days_min: days(retention.age_min),
        keep_gb_max: retention.bytes_max.map(|bytes| bytes as f64 / 1e9),
    }
}
