//! Faults and fault schedules.
//!
//! - [`plan`]: generates a schedule from a seed.
//! - [`text`]: a text format for writing and replaying schedules by hand.

use std::time::Duration;

use crate::indices::{NodeIx, SiteIx};
use crate::time::Time;

pub mod plan;
pub mod text;

/// The directions of a link that a fault affects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Directions {
    Both,
    /// From the first to the second only.
    There,
    /// From the second to the first only.
    Back,
}

/// What a dishonest gateway does with the recorder's proofs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lie {
    /// It answers for a dead recorder with old ones, also those of other nodes.
    Replay,
    Delay,
    Withhold,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Nothing gets through between two nodes.
    Cut(NodeIx, NodeIx, Directions),
    /// Extra delay between two nodes.
    Clog(NodeIx, NodeIx, Duration),
    /// Packet loss between two nodes, in permille.
    Loss(NodeIx, NodeIx, u32),
    /// UDP is blocked between two nodes. TCP still works.
    UdpBlock(NodeIx, NodeIx),
    /// A process is killed; it starts again when this ends.
    Kill(NodeIx),
    /// A machine loses power; it boots when this ends.
    Power(NodeIx),
    /// A process is frozen.
    Pause(NodeIx),
    /// A hub node is overloaded: it reads heartbeats only at this interval, and takes half of it for each site that reconnects.
    Slow(NodeIx, Duration),
    /// A site measures that its line carries only so many Mbit/s.
    Thin(SiteIx, u32),
    /// A site measures that its cameras send ten times their rates.
    Rain(SiteIx),
    /// A camera is without power.
    Camera(SiteIx, usize),
    /// A wall clock jumps by this many seconds.
    Wall(NodeIx, i64),
    /// Every sync on a disk takes this much longer.
    Stall(NodeIx, Duration),
    /// A snapshot of a site's disk is taken.
    Snapshot(SiteIx),
    /// A site's disk is rolled back to its snapshot.
    Restore(SiteIx),
    /// A whole site loses power: recorder, cameras and WAN link.
    Dark(SiteIx),
    /// Another node is elected.
    Elect,
    /// A voter is replaced by a node that never voted, over a joint membership.
    Replace,
    /// A bit flips in the journal of a site's vault.
    Rot(SiteIx),
    /// A recorder shuts down gracefully; it starts again when this ends.
    Stop(NodeIx),
    /// A camera hangs: it keeps its sessions, and sends nothing.
    Freeze(SiteIx, usize),
    /// A camera's password or URL changes: it responds, but refuses sessions.
    Refuse(SiteIx, usize),
    /// A disk is full.
    Full(NodeIx),
    /// A site's certificate expires, so hub nodes reject its connections.
    Expire(SiteIx),
    /// A site is configured to have no standby.
    Unprotect(SiteIx),
    /// A site's machine is revoked; it is replaced when this ends.
    Revoke(SiteIx),
    /// A site's gateway is dead; it comes back when this ends.
    GatewayDown(SiteIx),
    /// Nothing gets through between a site's gateway and one hub node.
    GatewayCut(SiteIx, NodeIx),
    GatewayLies(SiteIx, Lie),
}

impl Fault {
    /// Whether the fault has a duration, as opposed to being instantaneous.
    pub fn has_duration(&self) -> bool {
        !matches!(
            self,
            Self::Wall(..)
                | Self::Snapshot(_)
                | Self::Restore(_)
                | Self::Rot(_)
                | Self::Elect
                | Self::Replace
        )
    }
}

/// A scheduled fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScheduledFault {
    pub at: Time,
    pub fault: Fault,
    /// Ignored for instantaneous faults.
    pub lasts: Duration,
}
