//! The state of the control plane: the log, hub nodes, gateways and the ids that the cores know.

use std::collections::VecDeque;
use std::sync::Arc;

use decide::control::{ControlCommand, ControlState, Membership};
use decide::quorum::QuorumNode;
use decide::standby::{CameraReachability, StandbyRunner};
use decide::witness::LivenessChallenger;
use decide::{CameraId, HostId, PathId, SiteId};
use wire::UnixMicros;

use crate::fault::Lie;
use crate::indices::{HubIx, NodeIx, SiteIx};
use crate::time::Time;

/// A committed entry.
#[derive(Clone, Debug)]
pub struct Entry {
    pub term: u64,
    /// The leader's wall clock when it appended the entry.
    pub time: UnixMicros,
    /// `None` for the blank entry that starts a term.
    pub command: Option<ControlCommand>,
}

#[derive(Debug, Default)]
pub struct ControlLog {
    /// Committed entries.
    pub entries: Vec<Entry>,
    /// The latest term.
    pub term: u64,
    /// The leader of that term, if it is still leading.
    pub leader: Option<HubIx>,
    /// The last committed membership.
    pub membership: Membership,
    /// Proposals that the leader has accepted but not yet committed.
    pub in_flight: VecDeque<Entry>,
    /// When the last pending proposal is due to commit.
    pub busy_until: Time,
    /// A leader election is in the event queue.
    pub electing: bool,
}

#[derive(Debug)]
pub struct HubNode {
    /// The applied state. It survives crashes, because a real node would replay its log.
    pub state: ControlState,
    /// Number of entries applied.
    pub applied: usize,
    /// Number of entries applied or in flight to this node.
    pub delivered: usize,
    /// The term in which this node believes it is the leader.
    pub leader_term: Option<u64>,
    /// The real core, while the process runs.
    pub core: Option<QuorumNode>,
    /// When the core's timer fires next.
    pub wake: Time,
    /// Standby runners, by site.
    pub runners: Vec<StandbyRunner>,
    /// Camera probers, by site.
    pub probers: Vec<CameraReachability>,
    /// For each site: true while its cameras are probed periodically.
    pub probing: Vec<bool>,
    /// Challenges through gateways, by site.
    pub challengers: Vec<LivenessChallenger<u64>>,
}

#[derive(Clone, Debug, Default)]
pub struct Gateway {
    /// The lies that it tells now.
    pub lies: Vec<Lie>,
    /// When it last kept a proof from the hub.
    pub last_withheld: Option<Time>,
    /// The nonces of the newest proofs that it has seen.
    pub(crate) proofs: Vec<u64>,
}

/// Precomputed ids for the cores.
#[derive(Clone, Debug)]
pub struct Names {
    pub sites: Vec<SiteId>,
    /// Host id of each site's own machine.
    pub homes: Vec<HostId>,
    /// Host id of each hub node.
    pub hosts: Vec<HostId>,
    /// Cameras, by site.
    pub cameras: Vec<Arc<[CameraId]>>,
    /// The network path used for camera probes.
    pub path: PathId,
    /// The name of a line that only a gateway uses.
    pub gateway_line: PathId,
    /// The network path used for heartbeats.
    pub way: PathId,
}

impl Names {
    pub fn new(sites: usize, hubs: usize, cameras: usize) -> Self {
        fn slug<T, E: std::fmt::Debug>(made: Result<T, E>) -> T {
            made.unwrap_or_else(|error| unreachable!("the name is made of letters and digits: {error:?}"))
        }
        let camera = |site: usize, camera: usize| slug(CameraId::new(format!("s{site}/c{camera}")));
        let path: PathId = slug(PathId::new("wan"));
        Self {
            sites: (0..sites).map(|n| slug(SiteId::new(format!("s{n}")))).collect(),
            homes: (0..sites).map(|n| slug(HostId::new(format!("s{n}")))).collect(),
            hosts: (0..hubs).map(|n| slug(HostId::new(format!("h{n}")))).collect(),
            cameras: (0..sites).map(|site| (0..cameras).map(|n| camera(site, n)).collect()).collect(),
            way: path.clone(),
            path,
            gateway_line: slug(PathId::new("lte")),
        }
    }

    pub fn site(&self, id: &SiteId) -> SiteIx {
        SiteIx(u8::try_from(self.sites.iter().position(|site| site == id).unwrap_or(0)).unwrap_or(u8::MAX))
    }

    /// Index of a camera within its site.
    pub fn camera(&self, site: SiteIx, id: &CameraId) -> usize {
        self.cameras[site.index()].iter().position(|camera| camera == id).unwrap_or(0)
    }

    /// Maps a host id to its machine.
    pub fn node(&self, host: &HostId) -> NodeIx {
        let home = self.homes.iter().position(|home| home == host);
        let hub = || self.hosts.iter().position(|hub| hub == host).map(|n| n + self.homes.len());
        NodeIx::at(home.or_else(hub).unwrap_or(0))
    }

    /// Maps a machine to its host id.
    pub fn host(&self, node: NodeIx) -> &HostId {
        match node.index().checked_sub(self.homes.len()) {
            None => &self.homes[node.index()],
            Some(hub) => &self.hosts[hub],
        }
    }
}
