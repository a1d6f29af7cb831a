//! Machines. Each runs one process: a site agent or a hub node.

use std::fmt;

use crate::event::Event;
use crate::model::clock::Clock;

/// Index of a machine. Sites come first, then hub nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeIx(pub u8);

impl NodeIx {
    pub fn at(index: usize) -> Self {
        Self(u8::try_from(index).unwrap_or(u8::MAX))
    }

    pub fn index(self) -> usize {
        usize::from(self.0)
    }
}

/// Index of a site, equal to that of its machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SiteIx(pub u8);

impl SiteIx {
    pub fn index(self) -> usize {
        usize::from(self.0)
    }

    pub fn node(self) -> NodeIx {
        NodeIx(self.0)
    }
}

impl fmt::Display for SiteIx {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "s{}", self.0)
    }
}

/// A machine's state.
#[derive(Debug)]
pub struct Node {
    /// For example `s0` or `h2`.
    pub name: String,
    pub clock: Clock,
    /// Whether the process exists. It may be paused.
    pub up: bool,
    /// Whether the process is suspended, as by `SIGSTOP`.
    pub paused: bool,
    /// Events that came due while it was paused.
    pub deferred: Vec<Event>,
    /// Number of active faults that keep the process down.
    pub downs: u8,
    /// Number of active faults that pause it.
    pub pauses: u8,
    /// Incremented on every start. Events for earlier incarnations are dropped.
    pub incarnation: u32,
    /// Ground truth: the spans in which the process was up and not paused.
    pub ran: Vec<(crate::time::Time, crate::time::Time)>,
    /// Extra latency of each sync.
    pub disk_stall: std::time::Duration,
    /// Number of active faults that fill the disk.
    pub disk_full: u8,
}

impl Node {
    pub fn new(name: String, clock: Clock) -> Self {
        Self {
            name,
            clock,
            up: true,
            paused: false,
            deferred: Vec::new(),
            downs: 0,
            pauses: 0,
            incarnation: 0,
            ran: Vec::new(),
            disk_stall: std::time::Duration::ZERO,
            disk_full: 0,
        }
    }
}
