//! The hub's time at this node. It asks the other nodes for their clocks, runs the clock guard with them as witnesses, and
//! corrects this process's time if the machine's is wrong. `docs/design/time.md` has the rules.

mod judge;
mod reference;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use decide::NodeId;
use futures::future::join_all;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use service::clock::{ClockSyncSample, Estimate, HubClock, LOOK_EVERY};
use service::workers::Worker;
use tokio::sync::{Notify, watch};
use wire::clock::witnesses::{ClockStanding, OtherNode, is_near};
use wire::transport::SiteCertificate;
use wire::{SiteId, UnixMicros, clock};

use super::relay::{Relay, call};
use crate::context::NodeContext;
use judge::Judge;
use reference::Ground;

call!(CLOCK = "clock": () => Testimony, within LOOK_EVERY);
/// For how long a node that has started keeps sites waiting for the first comparison, and how often it tries meanwhile.
const FIRST_COMPARISON_US: u64 = 3_000_000;
const FIRST_ASKING_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct Testimony {
    /// Never corrected, or one clock would count twice.
    machine_us: UnixMicros,
    /// Its clock may count towards the time for deleting.
    is_steady: bool,
    /// With `is_steady`: it has no past, and so ends no doubt of another node.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_new: bool,
    /// Without `is_steady`: the machine was off for long, but its clock wasn't seen to jump.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_unconfirmed: bool,
    /// How far its clock has jumped ahead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    jumped_us: Option<i64>,
    /// What the node goes by.
    time_us: UnixMicros,
    ground: Ground,
}

impl Testimony {
    /// The same for a later reading of the clock, which `expected` continues. A jump that the guard hasn't seen yet must not
    /// pass for a steady clock.
    fn at(self, machine_us: UnixMicros, expected: UnixMicros, time_us: UnixMicros) -> Self {
        match is_near(machine_us, expected) {
            true => Self { machine_us, time_us, ..self },
            false => Self { machine_us, time_us, ground: self.ground, ..Self::default() },
        }
    }
}

#[derive(Clone, Copy)]
struct HeardNode {
    machine: Estimate,
    time: Estimate,
    said: Testimony,
}

impl HeardNode {
    fn witness(&self, boot_us: u64) -> OtherNode {
        let time = self.machine.reached(boot_us);
        let standing = match self.said {
            Testimony { is_steady: true, is_new: false, .. } => ClockStanding::Steady,
            Testimony { is_steady: true, .. } => ClockStanding::New,
            Testimony { jumped_us: Some(jumped), .. } => {
                ClockStanding::Jumped(UnixMicros(time.0.saturating_sub(jumped)).clamp_to_plausible())
            }
            Testimony { .. } => ClockStanding::InDoubt,
        };
        OtherNode { time, standing }
    }
}

#[derive(Default)]
struct State {
    own: Testimony,
    /// When the clock guard read `own.machine_us`, by the clock since boot.
    looked_boot_us: u64,
    nodes: BTreeMap<NodeId, HeardNode>,
    /// With `true` if the clock is earlier than the site's certificate, as after a boot without a battery.
    sites: BTreeMap<SiteId, (Estimate, bool)>,
    store: Option<Estimate>,
    is_alone: bool,
    wrong_clocks_s: BTreeMap<String, f64>,
}

/// Clones share everything. A process has only one.
#[derive(Clone)]
pub struct NodeClock(Arc<Shared>);

struct Shared {
    dir: PathBuf,
    correction: HubClock,
    state: Mutex<State>,
    has_new_witness: Notify,
    is_settled: watch::Sender<bool>,
}

impl NodeClock {
    /// Corrects the time at once by what an earlier run has found since the machine booted.
    pub fn load(vault: &Path) -> Self {
        let (state, has_new_witness, is_settled) = Default::default();
        let correction = HubClock::load(vault);
        Self(Arc::new(Shared { dir: vault.to_owned(), correction, state, has_new_witness, is_settled }))
    }

    /// Call it before this run has written to the log, whose last time stands in for a new disk's. `configured` is the
    /// number of nodes until the log has voters.
    pub fn start(&self, node: &NodeContext, configured: usize) {
        let NodeContext { log, relay, workers, .. } = node;
        let mut judge = Judge::new(self, log, relay, configured);
        judge.look();
        relay.answer(CLOCK, self, |clock, ()| async move {
            let state = clock.0.state.lock();
            let passed = Duration::from_micros(clock::boot_us().saturating_sub(state.looked_boot_us));
            Ok(state.own.at(clock::uncorrected_wall_time(), state.own.machine_us + passed, clock::wall()))
        });
        let state = (self.clone(), relay.clone(), Arc::new(Mutex::new(judge)));
        workers.keep_running("clock guard", state, |(clock, relay, judge), worker| {
            Box::pin(clock.keep_judging(relay, judge, worker))
        });
    }

    async fn keep_judging(&self, relay: &Relay, judge: &Arc<Mutex<Judge>>, worker: &Worker) {
        loop {
            let is_settled = *self.0.is_settled.borrow();
            let pause = if is_settled { LOOK_EVERY } else { FIRST_ASKING_INTERVAL };
            worker.rest_until(tokio::time::timeout(pause, self.0.has_new_witness.notified())).await;
            join_all(relay.others().into_iter().map(|node| self.ask(relay, node))).await;
            let judge = judge.clone();
            let Ok(()) = tokio::task::spawn_blocking(move || judge.lock().look()).await else { return };
        }
    }

    /// Waits for a few seconds at most, so that a site's first footage gets receipts.
    pub async fn settled(&self) {
        let mut is_settled = self.0.is_settled.subscribe();
        let _ =
            tokio::time::timeout(Duration::from_micros(FIRST_COMPARISON_US), is_settled.wait_for(|is| *is))
                .await;
    }

    /// `machine` is the site's uncorrected clock. How long the heartbeat took doesn't matter here.
    pub fn note_site(&self, shown: &SiteCertificate, machine: UnixMicros) {
        let heard = (Estimate::exact(machine.clamp_to_plausible(), clock::boot_us()), machine < shown.issued);
        let sites = &mut self.0.state.lock().sites;
        match sites.get_mut(&shown.site) {
            Some(known) => *known = heard,
            None => {
                sites.insert(shown.site.clone(), heard);
                if clock::vouched().is_none() {
                    self.0.has_new_witness.notify_one();
                }
            }
        }
    }

    pub fn note_store(&self, written: UnixMicros) {
        self.0.state.lock().store = Some(Estimate::exact(written.clamp_to_plausible(), clock::boot_us()));
    }

    /// Only then the store and the sites are witnesses.
    pub fn is_alone(&self) -> bool {
        self.0.state.lock().is_alone
    }

    /// When another node last answered, by the clock since boot.
    pub fn answered_at(&self, node: NodeId) -> Option<u64> {
        let state = self.0.state.lock();
        let now = clock::boot_us();
        state.nodes.get(&node).map(|heard| now - heard.machine.age_us(now))
    }

    pub fn wrong_clocks_s(&self) -> BTreeMap<String, f64> {
        self.0.state.lock().wrong_clocks_s.clone()
    }

    async fn ask(&self, relay: &Relay, node: NodeId) {
        let asked_boot_us = clock::boot_us();
        let Ok(said) = relay.ask(node, CLOCK, &()).await else { return };
        let answered_boot_us = clock::boot_us();
        let mut state = self.0.state.lock();
        let before = state.nodes.get(&node).copied();
        let estimate = |time: UnixMicros, before| {
            let hub = time.clamp_to_plausible();
            Estimate::new(&ClockSyncSample { asked_boot_us, answered_boot_us, hub }, before)
        };
        let machine = estimate(said.machine_us, before.map(|before| before.machine));
        let time = estimate(said.time_us, before.map(|before| before.time));
        state.nodes.insert(node, HeardNode { machine, time, said });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_that_has_jumped_since_the_last_look_is_not_called_steady() {
        let (now, steady) = (clock::wall(), Testimony { is_steady: true, ..Testimony::default() });
        assert!(steady.at(now, now, now).is_steady);
        assert!(!steady.at(now + Duration::from_secs(7200), now, now).is_steady);
    }
}
