//! The hub's retention: rules for sites and cameras from the control log, over a default. That is the longest in the files of
//! the nodes, so that footage doesn't expire earlier for having moved.

pub mod at_sites;
pub mod http;
pub mod kept_longer;
pub mod preview;
pub mod rules;
mod unreached;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use api::status::{CopiedRetention, DifferingRetention, KeptLonger, SiteLink, human};
use archive::ArchiveReader;
use cluster::NodeContext;
use cluster::config::RunningConfig;
use cluster::sharing::{self, ShareError};
use control_log::ControlLog;
use decide::control::storage::{NodeRetention, StorageCommand};
use decide::control::{ControlCommand, ControlState};
use decide::{CameraId, SiteId};
use retention::plan::{CameraKey, DeletionRules, RetentionPolicy};
use retention::{OwedLedgers, PRUNING_MARGIN, PruningRules};

use crate::storage::{Keeping, Storage};

#[derive(Clone)]
pub struct HubRetention {
    config: RunningConfig,
    /// Nothing is deleted before the log is open and up to date: see `holds`.
    log: Arc<OnceLock<ControlLog>>,
    storage: Arc<OnceLock<Storage>>,
}

impl HubRetention {
    pub fn new(config: RunningConfig) -> Self {
        Self { config, log: Arc::default(), storage: Arc::default() }
    }

    /// Takes the other nodes' retention from the log, and keeps this node's in it.
    pub fn share(&self, node: &NodeContext, storage: &Storage) {
        let NodeContext { log, workers, .. } = node;
        self.storage.get_or_init(|| storage.clone());
        self.log.get_or_init(|| log.clone());
        workers.keep_running(
            "sharing of retention",
            (self.clone(), log.clone()),
            |(retention, log), worker| Box::pin(sharing::repeat(worker, || retention.tell(log))),
        );
    }

    async fn tell(&self, log: &ControlLog) -> Result<(), ShareError> {
        let (state, node, retention) = (log.state(), self.config.now().control.node, self.own());
        let counts = state.nodes().get(&node).is_some_and(|known| known.can_store_footage());
        if counts && !self.is_told(&state) {
            sharing::tell(log, ControlCommand::Storage(StorageCommand::SetRetention { node, retention }))
                .await?;
        }
        Ok(())
    }

    /// Whether the log has what this node's file says now.
    pub fn is_told(&self, state: &ControlState) -> bool {
        let own = (self.config.now().control.node, self.own());
        state.retention_of_nodes().any(|told| told == own)
    }

    pub fn kept_longer(&self, state: &ControlState, links: &BTreeMap<SiteId, SiteLink>) -> Vec<KeptLonger> {
        let lock =
            self.config.now().store.as_ref().and_then(|store| store.lock).filter(|lock| lock.past_retention);
        let known = at_sites::Knowledge {
            state,
            links,
            configured: self.configured(state),
            now: wire::clock::wall(),
        };
        kept_longer::kept_longer(&known, lock.map(|lock| lock.length))
    }

    fn own(&self) -> NodeRetention {
        let vault = &self.config.now().vault;
        NodeRetention {
            age_max: vault.keep.age_max,
            age_min: vault.keep_min,
            bytes_max: vault.keep.bytes_max,
        }
    }

    fn has_store(&self) -> bool {
        self.storage.get().is_some_and(|storage| storage.keeping().has_store())
    }

    /// What the nodes' files mean at this node.
    fn configured(&self, state: &ControlState) -> NodeRetention {
        if self.has_store() {
            return state.configured_store_retention();
        }
        let me = self.config.now().control.node;
        let others = state.retention_of_nodes().filter(|(node, _)| *node != me);
        others.map(|(_, retention)| retention).fold(self.own(), NodeRetention::lengthened_by)
    }

    /// The limits at this node, for the cameras of this archive.
    pub fn limits(&self, archive: &ArchiveReader) -> DeletionRules {
        let state = self.log.get().map(ControlLog::state).unwrap_or_default();
        let (default, sites) = state.all_kept_retention(self.configured(&state));
        let policy =
            |keep: NodeRetention| RetentionPolicy { age_max: keep.age_max, bytes_max: keep.bytes_max };
        let mut cameras = BTreeMap::new();
        for (site, retention) in sites {
            let key = |camera: &CameraId| CameraKey { site: site.clone(), id: camera.local().to_owned() };
            let recorded = archive.map_site_ledgers(site, |ledger, _| Some(CameraKey::of(site, ledger)));
            let present = state.site(site).into_iter().flat_map(|known| known.cameras.keys()).map(key);
            cameras.extend(present.chain(recorded).map(|camera| (camera, policy(retention.other_cameras))));
            cameras.extend(retention.cameras.iter().map(|(camera, keep)| (key(camera), policy(*keep))));
        }
        let policy = policy(default);
        let pruning = self.log.get().map(|_| self.pruning(&state));
        DeletionRules { policy, cameras, spared_for: default.age_min, pruning, ..DeletionRules::default() }
    }

    fn pruning(&self, state: &ControlState) -> PruningRules {
        let (me, has_store) = (self.config.now().control.node, self.has_store());
        // With a store, no keeper acknowledges what this node writes: its entries wait for the store instead.
        let kept_by_others = state
            .sites()
            .iter()
            .filter(|(_, site)| !has_store && site.vault.is_some_and(|keeper| keeper != me));
        let owed = OwedLedgers::WrittenFor(kept_by_others.map(|(name, _)| name.clone()).collect());
        PruningRules { margin: PRUNING_MARGIN, owed }
    }
}

/// The end of a message about a change that may delete. Empty at a hub that doesn't wait.
pub fn after_the_wait(state: &ControlState) -> String {
    match state.shorten_after() {
        Duration::ZERO => String::new(),
        wait => format!(
            ", after a wait of {} in which `holdfast deletions cancel` undoes it",
            human::duration(wait)
        ),
    }
}

/// `None` unless the hub has a default, and sites have a copy of another one that wins over it.
pub fn copied(state: &ControlState) -> Option<CopiedRetention> {
    let default = state.retention_rules().default.age?;
    let copied = state.fleet().copied_default_age().filter(|copied| *copied != default)?;
    let sites = state
        .sites_with_copied_default()
        .into_iter()
        .filter(|site| state.site_rule(site).age == Some(copied));
    let sites = Vec::from_iter(sites.map(String::from));
    (!sites.is_empty()).then(|| CopiedRetention {
        default_days: default.at_most().map(rules::days),
        copied_days: copied.at_most().map(rules::days),
        sites,
    })
}

/// `None` if the nodes agree, or a stated default takes the place of what they disagree on. `rules` are those by which this node
/// deletes.
pub fn differences(log: &ControlLog, keeping: Keeping, rules: &DeletionRules) -> Option<DifferingRetention> {
    let (state, members) = (log.state(), log.members().borrow().clone());
    let has_store = keeping.has_store();
    let named =
        state.retention_of_nodes().filter_map(|(node, told)| Some((members.get(&node)?.name.clone(), told)));
    let removed = state.retention_of_removed_nodes().filter(|_| has_store);
    let removed = removed.map(|(node, told)| (format!("removed {node}"), told));
    let stated = state.retention_rules().default;
    let told: BTreeMap<_, _> = named.chain(removed).map(|(name, told)| (name, stated.over(told))).collect();
    let first = told.values().next().copied()?;
    // Not this node's own times: it may be a witness, whose configuration doesn't count.
    let longest = told.values().copied().fold(first, NodeRetention::lengthened_by);
    told.values().any(|one| *one != first).then(|| DifferingRetention {
        applied: rules::limits(NodeRetention { bytes_max: rules.policy.bytes_max, ..longest }),
        configured: told.into_iter().map(|(name, told)| (name, rules::limits(told))).collect(),
        has_store,
    })
}
