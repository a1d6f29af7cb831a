//! The hub's control plane: the real `holdfast-decide` cores on a model of the control log.
//!
//! - [`log`]: the log model, with lagging followers, leader loss, unknown outcomes and joint consensus.
//! - [`node`]: the driver for one hub node's cores.
//! - [`heartbeats`]: heartbeats from recorders.
//! - [`probes`]: camera probes from candidate hosts.
//! - [`gateway`]: gateways that relay probes and proofs, lie, die and come back.
//! - [`standby`]: execution of standby actions.
//! - [`effects`]: side effects that require authority.
//! - [`stray_proposals`]: premature and duplicate proposals.
//! - [`setup`]: the initial log contents.
//! - [`status`]: camera status as reported to users.

use std::sync::Arc;

use decide::{CameraId, HostId, NodeId, PathId, SiteId};

use crate::node::{NodeIx, SiteIx};

pub mod effects;
pub mod gateway;
pub mod heartbeats;
pub mod log;
pub mod node;
pub mod probes;
pub mod setup;
pub mod standby;
pub mod status;
pub mod stray_proposals;

/// Index of a hub node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct HubIx(pub u8);

impl HubIx {
    pub fn index(self) -> usize {
        usize::from(self.0)
    }

    /// The node's id in the control log.
    pub fn id(self) -> NodeId {
        NodeId(u64::from(self.0) + 1)
    }

    pub fn of(id: NodeId) -> Self {
        Self(u8::try_from(id.0.saturating_sub(1)).unwrap_or(u8::MAX))
    }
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
