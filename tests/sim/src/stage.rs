//! State shared by all models: time, event queue, network, machines and observers.

use std::time::{Duration, Instant};

use wire::commit::CommitStep;

use crate::chance::Chance;
use crate::event::Event;
use crate::indices::{ConnIx, NodeIx};
use crate::model::net::Net;
use crate::mutant::Mutant;
use crate::node::Node;
use crate::oracle::Oracle;
use crate::params::Params;
use crate::queue::Queue;
use crate::reach::StateCoverage;
use crate::state::conn::Conn;
use crate::time::Time;
use crate::trace::Trace;
use crate::violation::{Invariant, Violation};

/// Generators, one per component.
#[derive(Debug)]
pub struct Chances {
    /// Delays and losses.
    pub net: Chance,
    /// Sync latency and power cut damage.
    pub disk: Chance,
    /// Recorders: connecting, origins.
    pub record: Chance,
    /// Hub nodes.
    pub hub: Chance,
    /// The control log.
    pub log: Chance,
}

#[derive(Debug)]
pub struct Stage {
    pub params: Params,
    /// The rule that is switched off, if any.
    pub mutant: Option<Mutant>,
    pub now: Time,
    /// The instant of [`Time::ZERO`], for cores that count in `Instant`.
    pub zero: Instant,
    pub queue: Queue<Event>,
    pub net: Net,
    pub nodes: Vec<Node>,
    /// All connections, including closed ones.
    pub conns: Vec<Conn>,
    /// Connections with at least one open end.
    pub open_conns: Vec<ConnIx>,
    pub chance: Chances,
    pub oracle: Oracle,
    /// Rare states that were reached.
    pub reach: StateCoverage,
    pub trace: Trace,
    pub violations: Vec<Violation>,
}

impl Stage {
    /// Schedules `event` after `delay`.
    pub fn after(&mut self, delay: Duration, event: Event) {
        self.queue.put(self.now + delay, event);
    }

    /// The order in which archives at sites and hosts commit.
    pub fn place_commit_order(&self) -> [CommitStep; 4] {
        Mutant::order_at_places(self.mutant)
    }

    pub fn node(&self, ix: NodeIx) -> &Node {
        &self.nodes[ix.index()]
    }

    pub fn node_mut(&mut self, ix: NodeIx) -> &mut Node {
        &mut self.nodes[ix.index()]
    }

    /// Whether this incarnation of the machine's process is still up.
    pub fn is_alive(&self, ix: NodeIx, incarnation: u32) -> bool {
        let node = self.node(ix);
        node.up && node.incarnation == incarnation
    }

    /// The monotonic clock of a machine, for cores that take an `Instant`.
    pub fn instant(&self, ix: NodeIx) -> Instant {
        self.zero + self.node(ix).clock.boot(self.now)
    }

    /// How long a sync takes on a machine's disk now.
    pub fn sync_time(&mut self, ix: NodeIx) -> Duration {
        let stall = self.node(ix).disk_stall;
        let longest = self.params.sync_max;
        self.chance.disk.span(longest / 20, longest) + stall
    }

    /// Adds a line to the timeline, if tracing is enabled.
    pub fn log(&mut self, text: impl FnOnce() -> String) {
        self.trace.log(self.now, text);
    }

    /// Adds a key event to the timeline and the story, if tracing is enabled.
    pub fn log_key_event(&mut self, text: impl FnOnce() -> String) {
        self.trace.log_key_event(self.now, text);
    }

    /// Records a violation, which ends the run.
    pub fn violate(&mut self, invariant: Invariant, what: String) {
        self.trace.log(self.now, || format!("VIOLATION of {invariant}: {what}"));
        self.violations.push(Violation { invariant, at: self.now, what });
    }
}
