//! A connection between an uplink and its vault, and the messages in flight on it.

use std::collections::VecDeque;

use wire::proto;

use crate::indices::{NodeIx, PlaceIx, VaultIx};
use crate::message::Up;
use crate::time::Time;

/// One end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    Site,
    Hub,
}

/// Number of lanes towards the hub: control, then live, then backlog.
pub const LANES: usize = 16;
/// The first lane for live parts.
pub const LIVE_LANE: u8 = 1;
/// The first lane for backlog.
pub const BACKLOG_LANE: u8 = 12;
pub const BACKLOG_LANES: u8 = 4;

#[derive(Debug)]
pub struct Conn {
    pub place: PlaceIx,
    pub vault: VaultIx,
    pub site_node: NodeIx,
    pub hub_node: NodeIx,
    /// False once the site has closed the connection or noticed its loss.
    pub site_open: bool,
    /// False once the hub has closed the connection or noticed its loss.
    pub hub_open: bool,
    pub(crate) lanes: [Lane<Up>; LANES],
    pub(crate) down: Lane<proto::HubMessage>,
}

/// An ordered queue of messages in flight.
#[derive(Debug)]
pub(crate) struct Lane<T> {
    messages: VecDeque<T>,
    /// Arrival time of the last message.
    pub(crate) last: Time,
    /// Number of messages that came due during an outage and are waiting for it to end.
    pub(crate) stalled: usize,
}

impl<T> Default for Lane<T> {
    fn default() -> Self {
        Self { messages: VecDeque::new(), last: Time::ZERO, stalled: 0 }
    }
}

impl<T> Lane<T> {
    /// Enqueues a message and returns its arrival time.
    pub(crate) fn put(&mut self, message: T, at: Time) -> Time {
        self.messages.push_back(message);
        self.last = self.last.max(at);
        self.last
    }

    /// Delivers the next message, unless the lane is stalled.
    pub(crate) fn arrive(&mut self, stopped: bool) -> Option<T> {
        if stopped || self.stalled > 0 {
            self.stalled += 1;
            return None;
        }
        self.messages.pop_front()
    }
}

impl Conn {
    /// Creates a connection that is open at both ends.
    pub fn new(place: PlaceIx, vault: VaultIx, site_node: NodeIx, hub_node: NodeIx) -> Self {
        Self {
            place,
            vault,
            site_node,
            hub_node,
            site_open: true,
            hub_open: true,
            lanes: Default::default(),
            down: Lane::default(),
        }
    }

    /// Each end notices a lost connection separately, so the two ends can disagree.
    pub fn is_open(&self, end: End) -> bool {
        match end {
            End::Site => self.site_open,
            End::Hub => self.hub_open,
        }
    }
}
