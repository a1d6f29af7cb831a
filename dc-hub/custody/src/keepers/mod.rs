//! Which node keeps which site, and what the other nodes have of it. `docs/design/replication.md` gives the reasons.
//!
//! | module | runs on | holds |
//! |---|---|---|
//! | `spread` | the leader, or the node that a new site calls | gives sites a keeper |
//! | `moves` | every node; the leader decides | gives the sites of a failed keeper to other nodes |
//! | `unstored` | every node | with an object store: how far back each node has footage that the store lacks |
//! | `inventory` | the keeper | learns what former keepers have, so that the site doesn't send it again |
//! | `last_words` | every node | without an object store: what the other nodes have, for when one of them is dead |
//! | `held` | every node | what keepers have found out about held footage |
//! | `pull` | every node | gets one segment from another node, for a site that asks for it or while the store fails |
//! | `only_at_site` | the keeper | what would be lost with a site's machine |
//! | `periods` | the other nodes | keeps `SiteRecord::elsewhere` true |
//! | `tails` | the other nodes | forgets or salvages the segments that were unfinished when a site moved |
//! | `silent` | the keeper | salvages the unfinished segments of a recorder that is gone |
//! | `drain` | any node | the progress of emptying a node |
//! | `oldest` | every node | how far back each node's archive goes |
//! | `lost` | every node | notes in the log what is lost with a node, or with the disk of a site or its partner |
//! | `former_vault` | every node | without an object store: what its own vault has, for when that is lost |
//! | [`loss`] | any node | what is lost with a node (pure) |
//!
//! It must not know how footage is forwarded.

mod drain;
mod former_vault;
mod held;
mod inventory;
mod last_words;
pub mod loss;
mod lost;
mod moves;
mod oldest;
mod only_at_site;
mod periods;
mod pull;
mod silent;
mod spread;
mod tails;
mod unstored;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use api::status::HoldFinding;
use cluster::facts::Facts;
use cluster::relay::{NodeReach, Relay};
use cluster::{NodeContext, boot};
use control_log::ControlLog;
use decide::NodeId;
use decide::control::losses::{DiskReport, ForgottenTime};
use decide::control::{ControlCommand, ControlState, FootagePeriod, SiteRecord};
use decide::moves::KeeperWatch;
use parking_lot::Mutex;
use sender::UplinkStatus;
use service::workers::Worker;
use tokio::sync::broadcast;
use vault::Vault;
use wire::SiteId;
use wire::session::disk_contents::DiskContents;

use crate::cases::Cases;
use crate::storage::{Keeping, Storage};
pub use lost::{Holder, losses_of};
pub use oldest::Oldest;

/// For questions that hold up a site or other questions.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
const NOT_COMMITTED: &str = "the control log has not taken a change";
/// The pause after a command that the control log didn't take.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);
/// Sessions that miss one of so many announcements start again, as if it had been about them.
const ANNOUNCEMENTS_MAX: usize = 4096;

/// Whether a site has a session with this node.
type IsConnected = dyn Fn(&SiteId) -> bool + Send + Sync;

/// Clones share everything.
#[derive(Clone)]
pub struct Keepers {
    me: NodeId,
    log: ControlLog,
    relay: Relay,
    vault: Vault,
    storage: Storage,
    cases: Cases,
    is_connected: Arc<IsConnected>,
    /// Sites whose session has told them something that is no longer true.
    outdated_sessions: broadcast::Sender<SiteId>,
    /// For the sites kept here: whether each other node had footage to forward when it last answered.
    forwarding: Arc<Mutex<BTreeMap<SiteId, BTreeMap<NodeId, bool>>>>,
    /// The sessions in which this node sends its copies.
    copying: Arc<Mutex<BTreeMap<SiteId, Arc<UplinkStatus>>>>,
    watch: Arc<Mutex<KeeperWatch>>,
    /// Held while this node looks at its disks, so that one that hangs blocks a single thread.
    checking_disks: Arc<Mutex<()>>,
    unstored: Facts<Arc<unstored::Unstored>>,
    beginnings: Arc<Mutex<unstored::Beginnings>>,
    oldest: Facts<Arc<Oldest>>,
    first_segments: Arc<Mutex<oldest::FirstSegments>>,
    /// The file in which this node writes down what its vault has.
    vault_record: PathBuf,
    former_vault: Option<Arc<former_vault::FormerVault>>,
    /// For the sites kept here: what the last sessions of each and of its partner have found.
    disk_reports: Arc<Mutex<BTreeMap<(SiteId, Holder), DiskReport>>>,
    /// What sites had on their disks when they last connected to this node.
    site_disks: Arc<Mutex<BTreeMap<SiteId, Arc<DiskContents>>>>,
    last_words: Arc<Mutex<last_words::LastWords>>,
    own_hold_findings: Arc<Mutex<Vec<HoldFinding>>>,
    hold_findings: Facts<Arc<Vec<HoldFinding>>>,
    /// See [`lost::times_without_entries`].
    unheard_at_start: Arc<BTreeMap<SiteId, ForgottenTime>>,
    /// Held while a silent recorder's segment is salvaged.
    salvaging: Arc<tokio::sync::Mutex<()>>,
}

impl Keepers {
    pub fn start(
        node: &NodeContext,
        storage: &Storage,
        cases: &Cases,
        is_connected: Arc<IsConnected>,
    ) -> Self {
        let NodeContext { config, log, relay, vault, workers, .. } = node;
        let vault_record = former_vault::file_in(&config.now().control.dir);
        let keepers = Self {
            me: relay.me(),
            log: log.clone(),
            relay: relay.clone(),
            vault: vault.clone(),
            storage: storage.clone(),
            cases: cases.clone(),
            is_connected,
            outdated_sessions: broadcast::Sender::new(ANNOUNCEMENTS_MAX),
            forwarding: Arc::default(),
            copying: Arc::default(),
            watch: Arc::new(Mutex::new(KeeperWatch::new(boot()))),
            checking_disks: Arc::default(),
            unstored: Facts::default(),
            beginnings: Arc::default(),
            oldest: Facts::default(),
            first_segments: Arc::default(),
            former_vault: former_vault::FormerVault::load(&vault_record, vault.archive()).map(Arc::new),
            vault_record,
            disk_reports: Arc::default(),
            site_disks: Arc::default(),
            last_words: Arc::new(Mutex::new(last_words::LastWords::load(vault.archive()))),
            own_hold_findings: Arc::default(),
            hold_findings: Facts::default(),
            unheard_at_start: Arc::new(lost::times_without_entries(vault.archive())),
            salvaging: Arc::default(),
        };
        relay.answer_blocking(spread::FREE_BYTES, &keepers, spread::free_bytes);
        relay
            .answer_blocking(spread::SITES_MAX, storage, |storage, ()| Ok(storage.config().limits.sites_max));
        relay.answer_blocking(inventory::INVENTORY, &keepers, inventory::take);
        relay.answer_blocking(only_at_site::ONLY_AT_SITE, &keepers, only_at_site::survey);
        relay.answer_blocking(last_words::CHANGES, &keepers, last_words::changes);
        relay.answer_blocking(held::HOLD_FINDINGS, &keepers, held::own_findings);
        relay.answer_blocking(tails::COMPLETE, &keepers, tails::which_are_complete);
        relay.answer_blocking(drain::PROGRESS, &keepers, |keepers, ()| Ok(keepers.own_drain_progress()));
        relay.answer_blocking(drain::OWN_CASES, &keepers, drain::own_cases);
        relay.answer_blocking(moves::FITNESS, &keepers, moves::fitness);
        relay.answer_blocking(moves::READ_SITES, storage, |storage, ()| Ok(storage.read_sites()));
        relay.answer_blocking(unstored::UNSTORED, &keepers, unstored::survey);
        relay.answer_blocking(oldest::OLDEST, &keepers, oldest::own);
        relay.answer_blocking(pull::SEGMENT, vault.archive(), |archive, piece| {
            pull::read(archive, piece).map_err(|error| error.to_string())
        });
        workers.keep_running("keepers of sites", keepers.clone(), |all, worker| {
            Box::pin(spread::run(all, worker))
        });
        workers.keep_running("footage at former keepers", keepers.clone(), |all, worker| {
            Box::pin(inventory::run(all, worker))
        });
        workers.keep_running("footage of sites that others keep", keepers.clone(), |all, worker| {
            Box::pin(periods::run(all, worker))
        });
        workers.keep_running("unfinished segments of moved sites", keepers.clone(), |all, worker| {
            Box::pin(tails::run(all, worker))
        });
        workers.keep_running("unfinished segments of lost recorders", keepers.clone(), |all, worker| {
            Box::pin(silent::run(all, worker))
        });
        workers.keep_running("oldest footage of other nodes", keepers.clone(), |all, _| {
            Box::pin(oldest::run(all))
        });
        workers
            .keep_running("held footage at other nodes", keepers.clone(), |all, _| Box::pin(held::run(all)));
        workers.keep_running("lost disks of sites", keepers.clone(), |all, worker| {
            Box::pin(async move {
                former_vault::enter_loss(all, worker).await;
                lost::enter_reports(all, worker).await;
            })
        });
        workers.keep_running("record of the vault", keepers.clone(), |all, worker| {
            Box::pin(former_vault::keep_record(all, worker))
        });
        workers
            .keep_running("moves of sites", keepers.clone(), |all, worker| Box::pin(all.move_sites(worker)));
        keepers
    }

    async fn move_sites(&self, worker: &Worker) {
        tokio::select! {
            () = last_words::run(self, worker) => {}
            () = moves::without_store(self, worker) => return,
        }
        // No node could have an index so far.
        *self.watch.lock() = KeeperWatch::new(boot());
        tokio::join!(
            moves::watch(self),
            moves::watch_loading(self),
            moves::propose(self, worker),
            unstored::run(self),
            pull::back_the_store(self)
        );
    }

    /// Returns whether it was committed. It may have been refused: then the next look at the state tells what to do.
    async fn propose(&self, command: ControlCommand) -> bool {
        match self.log.propose(command).await {
            Ok(proposed) => {
                // The next decision must see this one.
                let mut follow = self.log.follow();
                let applied =
                    async { while follow.latest().await.is_some_and(|now| now.index < proposed.index) {} };
                tokio::time::timeout(RETRY_INTERVAL, applied).await.is_ok()
            }
            Err(error) => {
                tracing::debug!(%error, "can't record where a site's footage is; trying again");
                false
            }
        }
    }

    /// The sites that have another keeper, or have lost theirs.
    fn kept_by_others<'a>(
        &self,
        state: &'a ControlState,
    ) -> impl Iterator<Item = (&'a SiteId, &'a SiteRecord)> + use<'a> {
        let me = self.me;
        let sites = state.sites().iter().map(|(name, site)| (name, site.as_ref()));
        sites.filter(move |(_, site)| site.vault.is_some_and(|keeper| keeper != me))
    }

    pub fn keeping(&self) -> Keeping {
        self.storage.keeping()
    }

    pub(crate) fn cases(&self) -> &Cases {
        &self.cases
    }

    pub fn is_down(&self, node: NodeId) -> bool {
        matches!(self.relay.reach(node), NodeReach::Down { .. })
    }

    pub fn name_of(&self, node: NodeId) -> String {
        self.relay.label(node)
    }

    /// Whether sites should offer what they have restored from the hub.
    pub fn wants_restored(&self) -> bool {
        let state = self.log.state();
        state.has_removed_nodes() || state.store().is_some_and(|store| store.replaced.is_some())
    }

    /// Why the hub's store may lack footage that was acknowledged. `None` also without a store.
    pub async fn why_store_is_unsound(&self) -> Option<String> {
        self.log.state().store()?;
        self.storage.why_unsound().await
    }

    /// The times of which other nodes that are up have footage of a site.
    pub fn periods_elsewhere(&self, site: &SiteId) -> Vec<FootagePeriod> {
        let state = self.log.state();
        let periods = state.site(site).into_iter().flat_map(|site| &site.elsewhere);
        periods
            .filter(|(node, _)| **node != self.me && !self.is_down(**node))
            .map(|(_, period)| *period)
            .collect()
    }

    /// Checks that this node keeps the site, and that the sender of its copies is a node of this hub.
    pub fn check_may_send_copies(&self, site: &SiteId, sender: &str) -> anyhow::Result<()> {
        let state = self.log.state();
        let keeper = state.site(site).and_then(|known| known.vault);
        anyhow::ensure!(keeper == Some(self.me), "this node doesn't keep site {site}");
        let is_sender = |node| self.relay.name_of(node).is_some_and(|name| name == sender);
        anyhow::ensure!(
            state.full_voters().any(is_sender),
            "{sender} is not a node of this hub that stores footage"
        );
        Ok(())
    }
}
