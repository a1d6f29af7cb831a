//! The state of a run.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use decide::control::expiry::Marks;
use decide::control::{ControlState, HoldId, HoldSpec};
use decide::moves::KeeperWatch;
use decide::{BootInstant, NodeId};
use wire::clock::guard::ClockGuard;
use wire::session::hub::HubSession;
use wire::session::site::SiteSession;
use wire::{LedgerId, RangeSet, UnixMicros, VaultId};

use super::bucket::Bucket;
use super::event::{Event, JobKind, NodeEvent, Process};
use super::index::SiteIndex;
use super::site::SiteLedger;
use super::wrong_clock::WrongClock;
use crate::chance::Chance;
use crate::indices::HubIx;
use crate::mutant::Mutant;
use crate::queue::Queue;
use crate::reach::StateCoverage;
use crate::state::control::Names;
use crate::time::{Time, ms, secs};
use crate::trace::Trace;
use crate::violation::{Invariant, Violation};

pub(super) const NODES: usize = 3;
pub(super) const SITES: usize = 2;
pub(super) const CAMERAS: usize = 2;
pub(super) const TICK: Duration = ms(500);
/// Recording, faults and deleting end here.
pub(super) const CALM: Time = Time(300_000_000);
/// The longest time for which a request is under way, or an index object is missing from listings.
pub(super) const LATE_MAX: Duration = secs(80);
pub(super) const END: Time = Time(CALM.0 + 150_000_000);
const EPOCH: UnixMicros = UnixMicros(1_750_000_000_000_000);

pub(super) struct Site {
    pub(super) ledgers: BTreeMap<LedgerId, SiteLedger>,
    pub(super) knows_received: bool,
    /// The node that it takes for its keeper.
    pub(super) keeper: usize,
    pub(super) uplink: Option<Uplink>,
    pub(super) holds: BTreeMap<HoldId, PromisedHold>,
}

pub(super) struct Uplink {
    pub(super) connection: u64,
    pub(super) to: Process,
    pub(super) session: SiteSession,
    /// When the last control message arrives.
    pub(super) busy_until: Time,
}

/// A hold, as its operator was answered.
pub(super) struct PromisedHold {
    pub(super) spec: HoldSpec,
    pub(super) certain_from: Marks,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Health {
    Well,
    Dead,
    Paused,
    /// From the other nodes. It still reaches sites and the store.
    CutOff,
}

pub(super) struct Node {
    pub(super) disks: Disks,
    pub(super) health: Health,
    pub(super) heals_at: Time,
    pub(super) run: u64,
    /// What has happened to it while it is paused.
    pub(super) deferred: Vec<NodeEvent>,
    /// As far as it has applied the log.
    pub(super) state: Arc<ControlState>,
    pub(super) watch: KeeperWatch,
    pub(super) downlinks: BTreeMap<usize, Downlink>,
    pub(super) jobs: BTreeSet<(usize, JobKind)>,
}

/// What outlasts a node's process.
pub(super) struct Disks {
    pub(super) vault: VaultId,
    pub(super) sites: [SiteIndex; SITES],
    pub(super) applied: BTreeSet<u64>,
    pub(super) has_listed: bool,
    pub(super) clock_guard: Option<ClockGuard>,
    /// For the checks: what the applied index objects call expired.
    pub(super) told_expired: BTreeMap<LedgerId, RangeSet>,
}

pub(super) struct Downlink {
    pub(super) connection: u64,
    pub(super) session: HubSession,
    /// When the last message arrives.
    pub(super) busy_until: Time,
}

pub(super) struct StoreWorld {
    pub(super) now: Time,
    pub(super) queue: Queue<Event>,
    pub(super) chance: Chance,
    pub(super) mutant: Option<Mutant>,
    pub(super) names: Names,
    pub(super) upload_ticks: u64,
    pub(super) retention: Duration,
    pub(super) sites: Vec<Site>,
    pub(super) nodes: Vec<Node>,
    pub(super) bucket: Bucket,
    pub(super) wrong_clock: WrongClock,
    pub(super) store_heals_at: Time,
    /// After the last committed entry.
    pub(super) log: Arc<ControlState>,
    pub(super) violations: Vec<Violation>,
    pub(super) reach: StateCoverage,
    pub(super) trace: Trace,
    last_id: u64,
    began: Instant,
}

impl Disks {
    pub(super) fn new(vault: VaultId) -> Self {
        let (applied, told_expired) = Default::default();
        Self { vault, sites: Default::default(), applied, has_listed: false, clock_guard: None, told_expired }
    }
}

impl Node {
    pub(super) fn is_running(&self) -> bool {
        matches!(self.health, Health::Well | Health::CutOff)
    }
}

impl StoreWorld {
    pub(super) fn new(seed: u64, mutant: Option<Mutant>, trace: bool) -> Self {
        let mut chance = Chance::of(seed, "object store");
        let node = |_| Node {
            disks: Disks::new(VaultId(chance.id())),
            health: Health::Well,
            heals_at: Time::ZERO,
            run: 0,
            deferred: Vec::new(),
            state: Arc::default(),
            watch: KeeperWatch::new(BootInstant(0)),
            downlinks: BTreeMap::new(),
            jobs: BTreeSet::new(),
        };
        let nodes = (0..NODES).map(node).collect();
        let site = |site| Site {
            ledgers: BTreeMap::new(),
            knows_received: site == 0 || chance.coin(),
            keeper: site,
            uplink: None,
            holds: BTreeMap::new(),
        };
        Self {
            sites: (0..SITES).map(site).collect(),
            nodes,
            now: Time::ZERO,
            queue: Queue::default(),
            mutant,
            names: Names::new(SITES, NODES, CAMERAS),
            upload_ticks: chance.between(10, 30),
            retention: chance.span(secs(20), secs(70)),
            chance,
            bucket: Bucket::default(),
            wrong_clock: WrongClock::new(seed, NODES),
            store_heals_at: Time::ZERO,
            log: Arc::default(),
            violations: Vec::new(),
            reach: StateCoverage::default(),
            trace: Trace::new(trace),
            last_id: 0,
            began: wire::clock::now(),
        }
    }

    pub(super) fn is_calm(&self) -> bool {
        self.now >= CALM
    }

    /// The true time.
    pub(super) fn wall(&self) -> UnixMicros {
        EPOCH + self.now.since(Time::ZERO)
    }

    pub(super) fn instant(&self) -> Instant {
        self.began + self.now.since(Time::ZERO)
    }

    /// Greater than all before.
    pub(super) fn new_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    pub(super) fn process(&self, node: usize) -> Process {
        Process { node, run: self.nodes[node].run }
    }

    pub(super) fn latency(&mut self) -> Duration {
        self.chance.span(ms(5), ms(400))
    }

    /// Usually a [`Self::latency`].
    pub(super) fn delay(&mut self, late_of_thousand: u32, late_max: Duration) -> Duration {
        let is_late = !self.is_calm() && self.chance.permille(late_of_thousand);
        if is_late { self.chance.span(secs(1), late_max) } else { self.latency() }
    }

    pub(super) fn after(&mut self, wait: Duration, event: Event) {
        self.queue.put(self.now + wait, event);
    }

    /// After a latency.
    pub(super) fn tell(&mut self, to: Process, event: NodeEvent) {
        let wait = self.latency();
        self.after(wait, Event::Node { to, event });
    }

    pub(super) fn log_line(&mut self, text: impl FnOnce() -> String) {
        self.trace.log(self.now, || format!("store: {}", text()));
    }

    pub(super) fn violate(&mut self, invariant: Invariant, what: String) {
        self.log_line(|| format!("BROKEN: {what}"));
        self.violations.push(Violation { invariant, at: self.now, what });
    }
}

pub(super) fn node_id(node: usize) -> NodeId {
    HubIx(node as u8).id()
}

pub(super) fn keeper_in(state: &ControlState, site: &wire::SiteId) -> Option<usize> {
    (0..NODES).find(|node| state.site(site).and_then(|site| site.vault) == Some(node_id(*node)))
}
