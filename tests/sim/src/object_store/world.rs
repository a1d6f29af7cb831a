//! The state of a run, and how it advances: all nodes take a step, one after the other, then the world does.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use futures::FutureExt;
use hub_decide::CameraId;
use hub_decide::control::{ControlState, HoldId};
use store::{HubKey, Keyring};
use tempfile::TempDir;
use tokio::sync::mpsc::UnboundedSender;
use tokio::task::JoinHandle;
use wire::session::site::SiteSession;
use wire::{LedgerId, OriginId, RangeSet, SiteId, UnixMicros};

use super::bucket::Bucket;
use super::client;
use super::event::{Event, Outbox, PromisedHold, Up};
use super::machine::{MachineClocks, Process, TrueTime};
use super::network::{Network, Port, Socket, index_of};
use super::node::{Installed, Parts, Settings, node_name};
use super::site::SiteLedger;
use crate::chance::Chance;
use crate::mutant::Mutant;
use crate::queue::Queue;
use crate::reach::StateCoverage;
use crate::time::{Time, ms, secs};
use crate::trace::Trace;
use crate::violation::{Invariant, Violation};

pub(super) const SITES: usize = 2;
const CAMERAS: usize = 2;
pub(super) const STEP: Duration = ms(100);
pub(super) const TICK: Duration = ms(500);
/// The hub is founded before this, without faults.
pub(super) const BEGINNING: Time = Time(15_000_000);
/// Recording and faults end here.
pub(super) const CALM: Time = Time(BEGINNING.0 + 180_000_000);
/// The longest time for which a request is under way, or an index object is missing from listings.
pub(super) const LATE_MAX: Duration = secs(80);
/// The names of objects begin with their day, so some runs cross this.
const MIDNIGHT: UnixMicros = UnixMicros(1_750_032_000_000_000);
/// In real time, since any number of steps may pass while a task waits for a thread of the vault.
const TASK_MAX: Duration = secs(120);
/// A vault takes nothing on a disk that is nearly full.
const FOLDER_BYTES_MIN: u64 = 4 << 30;

pub(super) struct Site {
    pub(super) name: SiteId,
    pub(super) cameras: Vec<CameraId>,
    pub(super) origin: OriginId,
    pub(super) ledgers: BTreeMap<LedgerId, SiteLedger>,
    /// The node that it takes for its keeper.
    pub(super) keeper: usize,
    pub(super) uplink: Option<Uplink>,
    pub(super) holds: BTreeMap<HoldId, PromisedHold>,
}

pub(super) struct Uplink {
    pub(super) connection: u64,
    pub(super) node: usize,
    pub(super) to: UnboundedSender<Up>,
    pub(super) session: SiteSession,
    /// When the last control message arrives, in each direction.
    pub(super) busy_until: Time,
    pub(super) hub_busy_until: Time,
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
    pub(super) installed: Installed,
    pub(super) clocks: Arc<MachineClocks>,
    /// `None` while it is dead.
    pub(super) running: Option<Running>,
    pub(super) health: Health,
    pub(super) ill_since: Time,
    pub(super) heals_at: Time,
    /// For the checks: what its index has called expired since it was last wiped.
    pub(super) seen_expired: BTreeMap<LedgerId, RangeSet>,
}

pub(super) struct Running {
    pub(super) process: Process,
    pub(super) parts: Parts,
}

pub(super) struct StoreWorld {
    pub(super) now: Time,
    pub(super) time: TrueTime,
    pub(super) queue: Queue<Event>,
    pub(super) chance: Chance,
    /// For what doesn't depend on the nodes, so that a seed always has the same.
    pub(super) fate: Chance,
    pub(super) mutant: Option<Mutant>,
    pub(super) settings: Settings,
    pub(super) sites: Vec<Site>,
    pub(super) nodes: Vec<Node>,
    pub(super) wrong_clock: usize,
    pub(super) bucket: Bucket,
    /// Nothing that is late arrives after this.
    pub(super) late_until: Time,
    /// The newest that any node has had.
    pub(super) log: Arc<ControlState>,
    pub(super) outbox: Outbox,
    pub(super) sent: mpsc::Receiver<Event>,
    pub(super) violations: Vec<Violation>,
    pub(super) reach: StateCoverage,
    pub(super) trace: Trace,
    network: Arc<Network>,
    last_id: u64,
    began: Instant,
    /// Last, since it is removed when it is dropped.
    pub(super) dir: TempDir,
}

impl StoreWorld {
    /// No node runs yet.
    pub(super) fn new(seed: u64, mutant: Option<Mutant>, trace: bool) -> Result<Self> {
        let (mut fate, dir) = (Chance::of(seed, "fate"), folder()?);
        let count = if seed % 4 == 3 { 1 } else { 3 };
        let time = TrueTime::new(MIDNIGHT - fate.span(Duration::ZERO, secs(600)));
        let settings = Settings {
            upload_every: fate.span(secs(5), secs(15)),
            expire_every: fate.span(secs(8), secs(16)),
            retention: fate.span(secs(20), secs(70)),
        };
        let node = |node| {
            Ok(Node {
                installed: Installed::new(&dir.path().join(node_name(node)), node, settings)?,
                clocks: MachineClocks::new(&time),
                running: None,
                health: Health::Dead,
                ill_since: Time::ZERO,
                heals_at: Time::ZERO,
                seen_expired: BTreeMap::new(),
            })
        };
        let site = |site| {
            let cameras = (0..CAMERAS).map(|camera| CameraId::new(format!("s{site}/c{camera}")));
            Ok(Site {
                name: SiteId::new(format!("s{site}"))?,
                cameras: cameras.collect::<Result<_, _>>()?,
                origin: OriginId([0; 16]),
                ledgers: BTreeMap::new(),
                keeper: site % count,
                uplink: None,
                holds: BTreeMap::new(),
            })
        };
        let (outbox, sent) = mpsc::channel();
        let keyring = Keyring::new(format!("{seed:016x}"), vec![HubKey::random()]).context("no key")?;
        Ok(Self {
            sites: (0..SITES).map(site).collect::<Result<_>>()?,
            nodes: (0..count).map(node).collect::<Result<_>>()?,
            wrong_clock: fate.below(count),
            network: Network::new(seed, count, &time, BEGINNING..CALM),
            now: Time::ZERO,
            time,
            queue: Queue::default(),
            chance: Chance::of(seed, "object store"),
            fate,
            mutant,
            settings,
            bucket: Bucket::new(keyring),
            late_until: CALM,
            log: Arc::default(),
            outbox,
            sent,
            violations: Vec::new(),
            reach: StateCoverage::default(),
            trace: Trace::new(trace),
            last_id: 0,
            began: wire::clock::now(),
            dir,
        })
    }

    /// Starts, kills, pauses, cuts off or heals a node.
    pub(super) fn set_health(&mut self, index: usize, health: Health) -> Result<()> {
        self.log_line(|| format!("h{index} is {health:?}"));
        let node = &mut self.nodes[index];
        match (std::mem::replace(&mut node.health, health), &node.running) {
            (_, Some(running)) if health == Health::Dead => {
                running.parts.relay.stop();
                node.running = None;
            }
            (Health::Paused, Some(running)) => running.process.skip(self.now.since(node.ill_since)),
            (_, None) if health != Health::Dead => {
                let (process, port) =
                    (Process::start(node.clocks.clone())?, Port { network: self.network.clone(), me: index });
                let sites = Vec::from_iter(self.sites.iter().map(|site| site.name.clone()));
                let parts = process.run(Parts::start(
                    &node.installed,
                    port,
                    client::bucket(index, &self.outbox),
                    &sites,
                ))?;
                node.running = Some(Running { process, parts });
            }
            _ => {}
        }
        node.ill_since = self.now;
        let listening = node.running.as_ref().filter(|_| health != Health::CutOff);
        *self.network.sockets[index].lock() = Socket {
            listener: listening.map(|running| running.parts.listener(running.process.handle())),
            silent_since: (health != Health::Well).then_some(self.now),
        };
        Ok(())
    }

    pub(super) fn step(&mut self) -> Result<()> {
        self.now += STEP;
        self.time.set(self.now);
        for index in 0..self.nodes.len() {
            let node = &self.nodes[index];
            if let Some(running) = node.running.as_ref().filter(|_| node.health != Health::Paused) {
                running.process.run_for(STEP);
                self.note_log(running.parts.log.state());
            }
            while let Ok(event) = self.sent.try_recv() {
                self.send(index, event)?;
            }
        }
        while let Some((_, event)) = self.queue.take_until(self.now) {
            self.handle(event)?;
        }
        Ok(())
    }

    /// Takes steps until the task has ended.
    pub(super) fn finish<T>(
        &mut self,
        task: JoinHandle<T>,
        mut step: impl FnMut(&mut Self) -> Result<()>,
    ) -> Result<T> {
        let began = wire::clock::now();
        while !task.is_finished() {
            ensure!(wire::clock::since(began) < TASK_MAX, "a task of the simulator doesn't end");
            step(self)?;
        }
        Ok(task.now_or_never().context("a finished task has no result")??)
    }

    pub(super) fn keeper_of(&self, site: usize) -> Option<usize> {
        self.log.site(&self.sites[site].name)?.vault.map(index_of)
    }

    pub(super) fn has_faults(&self) -> bool {
        (BEGINNING..CALM).contains(&self.now)
    }

    pub(super) fn instant(&self) -> Instant {
        self.began + self.now.since(Time::ZERO)
    }

    /// Greater than all before.
    pub(super) fn new_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    pub(super) fn latency(&mut self) -> Duration {
        self.chance.span(ms(5), ms(400))
    }

    /// Usually `None`.
    pub(super) fn lateness(&mut self, of_thousand: u32, most: Duration) -> Option<Duration> {
        let late = (self.has_faults() && self.chance.permille(of_thousand))
            .then(|| self.chance.span(secs(1), most))?;
        self.late_until = self.late_until.max(self.now + late);
        Some(late)
    }

    pub(super) fn log_line(&mut self, text: impl FnOnce() -> String) {
        self.trace.log(self.now, text);
    }

    pub(super) fn violate(&mut self, invariant: Invariant, what: String) {
        self.log_line(|| format!("BROKEN: {what}"));
        self.violations.push(Violation { invariant, at: self.now, what });
    }
}

impl Drop for StoreWorld {
    /// A node and the network hold each other.
    fn drop(&mut self) {
        (0..self.nodes.len()).for_each(|node| drop(self.set_health(node, Health::Dead)));
    }
}

/// In memory if there is room, since a run syncs thousands of times.
fn folder() -> std::io::Result<TempDir> {
    let memory = Path::new("/dev/shm");
    let has_room =
        archive::DiskSpace::new(memory).recent_free_bytes().is_ok_and(|free| free >= FOLDER_BYTES_MIN);
    has_room.then(|| tempfile::tempdir_in(memory).ok()).flatten().map_or_else(tempfile::tempdir, Ok)
}
