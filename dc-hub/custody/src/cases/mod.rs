//! Keeps the hub's cases. `docs/design/cases.md` gives the reasons.
//!
//! | module | holds |
//! |---|---|
//! | `record` | an export as a record of the control log, and back (pure) |
//! | `placement` | where a case needs copies, and who makes them (pure) |
//! | `folder` | a case's files on this node |
//! | `stored` | the same in the object store |
//! | `copying` | makes the copies |
//! | `checks` | finds copies that are lost or damaged, or are back |
//! | `upkeep` | takes this node's cases over, counts uses, and removes what has ended |
//! | `requests` | what the API asks for |
//!
//! It must not know how footage is exported, or who may have a case.

mod checks;
mod copying;
mod folder;
mod placement;
mod record;
mod requests;
mod stored;
mod upkeep;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use api::footage::JobState;
use api::status::CaseAtRisk;
use archive::ArchiveReader;
use cluster::relay::{NodeReach, Relay, call};
use cluster::sharing::{self, ShareError};
use cluster::{NodeContext, own_wait};
use control_log::ControlLog;
use decide::NodeId;
use decide::control::cases::{CaseCommand, CaseId, LinkUses};
use decide::control::{CommandRefusal, ControlCommand, ControlState};
use parking_lot::Mutex;
use serve::Exports;
use tokio::sync::Notify;
use wire::{SiteId, TimeRange};

use crate::storage::Storage;
use folder::Folder;
use placement::{Node, Nodes, Presence, Risk};

// Whether a node has applied the control log up to an index.
call!(APPLIED = "cases/applied": u64 => bool, within APPLIED_TIMEOUT);
/// How long an answer waits for the other nodes to know what it says.
const APPLIED_TIMEOUT: Duration = Duration::from_secs(1);
/// A node that restarts isn't replaced as a holder.
const LONG_DOWN: Duration = Duration::from_secs(60);
const REPORTED_MAX: usize = 20;

/// Clones share everything.
#[derive(Clone)]
pub struct Cases {
    me: NodeId,
    log: ControlLog,
    relay: Relay,
    storage: Storage,
    archive: ArchiveReader,
    exports: Arc<Exports>,
    shared: Arc<Shared>,
}

#[derive(Default)]
struct Shared {
    /// This node has applied all that was committed before it started.
    has_caught_up: AtomicBool,
    /// Why this node couldn't copy a case, or give it to the hub.
    failures: Mutex<BTreeMap<CaseId, String>>,
    /// Cases that only this node knows, and of which a file is missing.
    incomplete: Mutex<BTreeSet<CaseId>>,
    /// Those that the log may lack.
    uses: Mutex<BTreeMap<(CaseId, u32), LinkUses>>,
    copy_due: Notify,
    check_due: Notify,
}

/// The cases that a node can't leave behind yet.
#[derive(Default)]
pub struct CasesLeft {
    pub count: u64,
    pub waits_for: Option<String>,
}

impl Cases {
    pub fn start(node: &NodeContext, storage: &Storage) -> Self {
        let NodeContext { log, relay, vault, workers, .. } = node;
        let cases = Self {
            me: relay.me(),
            log: log.clone(),
            relay: relay.clone(),
            storage: storage.clone(),
            archive: vault.archive().read_only(),
            exports: Arc::new(Exports::load(vault.archive().dir())),
            shared: Arc::default(),
        };
        relay.answer(APPLIED, log, |log, index| async move {
            let mut entries = log.follow();
            let applied = async { while entries.latest().await.is_some_and(|now| now.index < index) {} };
            Ok(tokio::time::timeout(APPLIED_TIMEOUT, applied).await.is_ok())
        });
        relay.accept(copying::COPY, &cases, copying::accept);
        workers.keep_running("cases", cases.clone(), |cases, worker| {
            Box::pin(upkeep::age_and_sweep(cases, worker))
        });
        workers.keep_running("sharing of cases", cases.clone(), |cases, worker| {
            Box::pin(upkeep::take_over(cases, worker))
        });
        workers.keep_running("uses of links", cases.clone(), |cases, worker| {
            Box::pin(upkeep::count_uses(cases, worker))
        });
        workers.keep_running("copies of cases", cases.clone(), |cases, worker| {
            Box::pin(copying::run(cases, worker))
        });
        workers.keep_running("checks of cases", cases.clone(), |cases, worker| {
            Box::pin(checks::run(cases, worker))
        });
        cases
    }

    /// For the status.
    pub fn at_risk(&self) -> Vec<CaseAtRisk> {
        let (state, failures) = (self.log.state(), self.shared.failures.lock().clone());
        let (nodes, incomplete) = (self.nodes(&state), self.shared.incomplete.lock().clone());
        let mut all = Vec::new();
        let mut add = |id: &str, site: &SiteId, has_copy, why| {
            all.push(CaseAtRisk { export: id.to_owned(), site: site.to_string(), has_copy, why });
        };
        for (id, case) in state.cases().all() {
            match nodes.risk(case) {
                Some(Risk::OneCopy) => {
                    add(id, &case.site, true, failures.get(id).cloned().unwrap_or_default())
                }
                Some(Risk::NoCopy) => {
                    let why = match self.names(&case.holders).join(" and ") {
                        down if down.is_empty() => "its files are lost or damaged".to_owned(),
                        down => format!("it is only on {down}"),
                    };
                    add(id, &case.site, false, why);
                }
                None => {}
            }
        }
        for job in self.exports.own_cases().into_iter().map(|case| case.job) {
            if incomplete.contains(&job.id) {
                add(&job.id, &job.site, false, "a file of it is missing".to_owned());
            } else if let Some(why) = failures.get(&job.id).filter(|_| nodes.can_have_two_copies()) {
                add(&job.id, &job.site, true, why.clone());
            }
        }
        all.sort_by_key(|case| case.has_copy);
        all.truncate(REPORTED_MAX);
        all
    }

    /// What keeps this node from being drained.
    pub fn left(&self) -> CasesLeft {
        // In this order, since a case is the hub's before it stops being this node's.
        let (own, state) = (self.exports.own_cases(), self.log.state());
        let (nodes, failures) = (self.nodes(&state), self.shared.failures.lock());
        let own = own.iter().map(|case| match case.job.state {
            JobState::Done => (&case.job.id, "the hub to take over"),
            _ => (&case.job.id, "the files of"),
        });
        let needed = state.cases().all().iter().filter(|(_, case)| nodes.needs(case, self.me));
        let left: Vec<_> = own.chain(needed.map(|(id, _)| (id, "a copy of"))).collect();
        let waits_for = left.first().map(|(id, what)| {
            let why = failures.get(*id).map(|why| format!(": {why}")).unwrap_or_default();
            format!("{what} the case of export {id}{why}")
        });
        CasesLeft { count: left.len() as u64, waits_for }
    }

    /// The hub's cases that have no copy elsewhere.
    pub fn only_on(&self, node: NodeId) -> Vec<CaseId> {
        let state = self.log.state();
        let (nodes, all) = (self.nodes(&state), state.cases().all());
        all.iter().filter(|(_, case)| nodes.is_only_on(case, node)).map(|(id, _)| id.clone()).collect()
    }

    /// The cameras and times of a site that the hub's cases have.
    pub(crate) fn footage_of(&self, site: &SiteId) -> Vec<(String, TimeRange)> {
        let state = self.log.state();
        let cases = state.cases().all().values().filter(|case| case.site == *site && !case.is_deleted);
        cases.flat_map(|case| record::footage(case)).collect()
    }

    /// The nodes to ask for the files of one of the hub's cases before this one tries.
    pub async fn servers(&self, id: &str) -> Vec<NodeId> {
        let state = self.log.state();
        match state.cases().get(id) {
            Some(case) if !self.folder(id).has_all(&case.files).await => {
                self.nodes(&state).servers(case, self.me, self.storage.keeping().is_store_open())
            }
            _ => Vec::new(),
        }
    }

    /// The hub's case that a link gives.
    pub fn of_link(&self, secret: &str) -> Option<CaseId> {
        Some(self.log.state().cases().link(access::SecretHash::of(secret))?.0.clone())
    }

    fn folder(&self, id: &str) -> Folder {
        Folder::new(self.exports.folder(id))
    }

    /// Of those that are still members.
    fn names(&self, nodes: &BTreeSet<NodeId>) -> Vec<String> {
        nodes.iter().filter_map(|node| self.relay.name_of(*node)).collect()
    }

    fn nodes(&self, state: &ControlState) -> Nodes {
        let full: BTreeSet<_> = state.full_voters().collect();
        let node = |id| {
            let presence = match self.relay.reach(id) {
                NodeReach::Up => Presence::Up,
                NodeReach::Down { since } if wire::clock::wall().since(since) >= LONG_DOWN => {
                    Presence::LongDown
                }
                NodeReach::Down { .. } => Presence::Down,
            };
            (id, Node { is_full: full.contains(&id), is_draining: state.is_draining(id), presence })
        };
        let members = self.relay.members().into_keys().chain([self.me]);
        let domains =
            full.iter().filter_map(|id| Some((*id, state.host_of_node(*id)?.1.spec.domain.clone())));
        Nodes {
            all: members.map(node).collect(),
            domains: domains.collect(),
            has_store: self.storage.keeping().has_store(),
        }
    }

    /// Returns a state with the change, once the nodes that are up have it too: a client's next request may go to any of them.
    async fn commit(&self, command: CaseCommand) -> Result<Arc<ControlState>, ShareError> {
        if matches!(command, CaseCommand::Delete { .. } | CaseCommand::Withdraw { .. }) {
            own_wait::tell_before_change(&self.log, &self.storage.config()).await?;
        }
        let state = match sharing::commit(&self.log, ControlCommand::Cases(Box::new(command))).await {
            Err(ShareError::Refused(CommandRefusal::NoChange)) => self.log.state(),
            other => other?,
        };
        let index = state.at().map_or(0, |at| at.index);
        self.relay.ask_all(self.relay.others(), APPLIED, &index).await; // who fails learns it a little later
        self.shared.copy_due.notify_one();
        Ok(state)
    }

    /// For what is tried again as long as the state lacks it.
    async fn tell(&self, command: CaseCommand) {
        if let Err(error) = self.commit(command).await {
            tracing::debug!(%error, "can't tell the other nodes about a case yet");
        }
    }

    fn note_failure(&self, id: &str, why: Option<String>) {
        let mut failures = self.shared.failures.lock();
        match why {
            Some(why) => {
                if failures.insert(id.to_owned(), why.clone()).is_none() {
                    tracing::warn!(export = id, why, "a case lacks a copy; trying again");
                }
            }
            None => drop(failures.remove(id)),
        }
    }
}
