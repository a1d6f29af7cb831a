//! Scheduler events.
//!
//! Events for a process carry its `incarnation`, so that they can be dropped if it has died since.

use std::sync::Arc;

use decide::Epoch;
use decide::control::ControlCommand;
use decide::evidence::CameraProbeResults;
use wire::SegmentNumber;

use crate::indices::{ConnIx, HubIx, NodeIx, PlaceIx, SiteIx, VaultIx};
use crate::message::BeatMessage;
use crate::model::disk::Sync;
use crate::state::conn::End;
use crate::state::vault::Assembly;
use crate::time::Time;

#[derive(Debug)]
pub enum Event {
    /// A scheduled fault begins.
    Fault(usize),
    /// A scheduled fault ends.
    Heal(usize),
    /// All faults end, and the system must converge.
    Quiet,
    /// Recorders stop so that replication can drain.
    StopRecorders,
    /// The run ends.
    Finish,
    /// A process starts, unless a fault keeps it down.
    Start(NodeIx),
    /// A recorder asks its camera for a stream.
    Connect { place: PlaceIx, incarnation: u32, stream: u16 },
    /// A fragment is complete.
    Fragment { place: PlaceIx, incarnation: u32, stream: u16, session: u32 },
    /// A sync of a stream's open file completes.
    Synced { place: PlaceIx, incarnation: u32, stream: u16, sync: Box<(SegmentNumber, Sync)> },
    /// The archive's writer does its next step.
    Commit { place: PlaceIx, incarnation: u32 },
    /// An uplink dials.
    Dial { place: PlaceIx, incarnation: u32 },
    /// The handshake is done.
    Connected { place: PlaceIx, incarnation: u32, hub_incarnation: u32 },
    /// A message arrives at a vault.
    ToHub { conn: ConnIx, lane: u8 },
    /// A message arrives at a site.
    ToSite { conn: ConnIx },
    /// One end of a connection checks its idle timeout.
    Idle { conn: ConnIx, end: End },
    /// The vault's segment journal has synced.
    Journal { vault: VaultIx, incarnation: u32 },
    /// The vault's index has synced.
    Index { vault: VaultIx, incarnation: u32 },
    /// An assembled segment file has been synced.
    Assembled { vault: VaultIx, incarnation: u32, assembly: Box<Assembly> },
    /// A place sends a heartbeat.
    Beat { place: PlaceIx, incarnation: u32 },
    /// A heartbeat arrives at a hub node.
    BeatArrives { hub: HubIx, message: Arc<BeatMessage> },
    /// A place learns the current epoch, and whether it has authority.
    EpochAnnounced { place: PlaceIx, incarnation: u32, announcement: Box<(Epoch, bool)> },
    /// A camera probe completes or times out.
    ProbeDone { hub: HubIx, incarnation: u32, site: SiteIx, reached: bool },
    /// A probe report arrives at a hub node.
    AnswersArrive { hub: HubIx, answers: Arc<CameraProbeResults> },
    /// A gateway sends its own heartbeat.
    GatewayBeat(SiteIx),
    /// It arrives at a hub node.
    GatewayBeatArrives { hub: HubIx, site: SiteIx },
    /// A hub node may challenge a recorder through its gateway.
    Challenge { hub: HubIx, incarnation: u32, site: SiteIx },
    /// A hub node's challenge arrives at a gateway.
    ChallengeArrives { hub: HubIx, site: SiteIx, nonce: u64 },
    /// The recorder's signature of a nonce arrives at a hub node.
    ProofArrives { hub: HubIx, site: SiteIx, nonce: u64 },
    /// A runner may take its next step.
    Step { hub: HubIx, incarnation: u32, site: SiteIx },
    /// A hub node's timer fires.
    Wake { hub: HubIx, incarnation: u32 },
    /// A hint for the leader arrives.
    Hint { to: HubIx, from: HubIx, hint: Box<decide::quorum::LeaderHint> },
    /// Heartbeat gossip arrives from another node.
    Gossip { to: HubIx, from: HubIx, gossip: Box<decide::quorum::HeartbeatGossip> },
    /// A proposal arrives at the leader.
    Proposed { proposal: Box<(HubIx, ControlCommand)> },
    /// A duplicate proposal arrives.
    ProposedAgain { command: Box<ControlCommand> },
    /// A verdict is proposed without waiting for the round's outcome.
    Hasty { site: SiteIx },
    /// The leader's oldest pending proposal commits.
    Commitment { term: u64 },
    /// Committed entries arrive at a node.
    Apply { hub: HubIx, incarnation: u32, end: usize },
    /// An election; a forced one happens although there is a leader.
    Elect { forced: bool },
    /// A node learns that another leads.
    Depose { hub: HubIx, term: u64 },
    /// A leader may notice that it reaches no majority.
    QuorumLost { hub: HubIx },
    /// Joint consensus ends, leaving only the new voter set.
    LeaveJoint,
    /// A host acts with authority.
    Effect { node: NodeIx, incarnation: u32, site: SiteIx },
    /// An effect reaches the epoch fence.
    EffectArrives { node: NodeIx, site: SiteIx, epoch: Box<Epoch> },
    /// Cameras time out the sessions of a paused recorder.
    CamerasGiveUp { node: NodeIx, incarnation: u32 },
    /// Every hub node refreshes its camera status.
    Status,
    /// The deadline for taking over a dead recorder expires.
    TakeoverDue { site: SiteIx, died: Time },
    /// Even late nodes must be recording the site of a dead recorder by now.
    RecordingDue(SiteIx),
}

// Keep events small, because they are moved often.
const _: () = assert!(size_of::<Event>() <= 32);
