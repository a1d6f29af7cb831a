//! Machines. Each runs one process: a site agent or a hub node.

use crate::event::Event;
use crate::model::clock::Clock;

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
    /// How late an overloaded hub node is.
    pub lag: std::time::Duration,
    /// When it has finished the handshakes that wait.
    pub handshakes_until: crate::time::Time,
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
            lag: std::time::Duration::ZERO,
            handshakes_until: crate::time::Time::ZERO,
        }
    }
}
