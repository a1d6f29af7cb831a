//! What a rig consists of.

use std::time::Duration;

use wire::{ReplicationMode, SiteId};

pub struct RigPlan {
    pub nodes: usize,
    pub sites: Vec<SiteSpec>,
    pub settings: Settings,
    pub timeouts: Timeouts,
    /// `archive.free_low_mb`, if not the default.
    pub free_low_mb: Option<u64>,
    /// Further cameras in each recorder's configuration. Each is a session with its first camera, which saves encoders.
    pub copies: usize,
    /// All sites record the first site's cameras, which makes twenty sites cheap.
    pub shared_cameras: bool,
}

impl RigPlan {
    pub fn new(nodes: usize, sites: Vec<SiteSpec>, settings: Settings) -> Self {
        let timeouts = Timeouts::default();
        Self { nodes, sites, settings, timeouts, free_low_mb: None, copies: 0, shared_cameras: false }
    }

    /// The site whose cameras `site` records.
    pub(super) fn cameras_of(&self, site: usize) -> usize {
        if self.shared_cameras || self.sites[site].is_beside_first { 0 } else { site }
    }
}

#[derive(Clone, Copy, Debug)]
pub struct Timeouts {
    /// For a daemon or a camera server to be ready.
    pub start: Duration,
    /// For HTTP requests.
    pub silence: Duration,
}

impl Default for Timeouts {
    fn default() -> Self {
        Self { start: Duration::from_secs(20), silence: Duration::from_secs(10) }
    }
}

#[derive(Clone, Debug)]
pub struct CameraPlan {
    pub id: String,
    /// The camera server's settings; see `tests/testbed/camera/README.md`.
    pub spec: String,
    /// Whether its sound is recorded.
    pub audio: bool,
    /// User and password for the site.
    pub credentials: Option<(String, String)>,
    /// The replication policy.
    pub replicate: ReplicationMode,
}

impl CameraPlan {
    /// A camera without sound and password.
    pub fn new(id: impl Into<String>, spec: impl Into<String>) -> Self {
        let replicate = ReplicationMode::default();
        Self { id: id.into(), spec: spec.into(), audio: false, credentials: None, replicate }
    }
}

#[derive(Clone, Debug)]
pub struct SiteSpec {
    pub id: SiteId,
    pub cameras: Vec<CameraPlan>,
    pub gateway: Option<GatewayLine>,
    pub is_beside_first: bool,
}

impl SiteSpec {
    /// A site whose cameras the hub has a route to.
    pub fn new(id: SiteId, cameras: Vec<CameraPlan>) -> Self {
        Self { id, cameras, gateway: None, is_beside_first: false }
    }

    /// Puts the site into the building of the first one, on [`Cables`](super::Cables) only. It shares that site's line
    /// and camera server, so its own cameras, if it has any, must be some of that site's.
    pub fn beside_first(self) -> Self {
        Self { is_beside_first: true, ..self }
    }

    /// Puts the site behind NAT, where the hub reaches its cameras only through a gateway.
    pub fn with_gateway(self, line: GatewayLine) -> Self {
        Self { gateway: Some(line), ..self }
    }
}

/// How a gateway reaches the hub.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GatewayLine {
    /// Through the site's router, like the recorder.
    Wan,
    /// Over a line of its own.
    Lte,
}

/// Settings that tests change. The defaults are those of the product.
#[derive(Clone, Debug)]
pub struct Settings {
    pub segment_s: u64,
    pub fragment_ms: u64,
    /// `failback.stable_min_s`
    pub failback_s: u64,
    /// The kind of standby: `hot`, `warm`, `cold` or `none`.
    pub tier: &'static str,
}

impl Default for Settings {
    fn default() -> Self {
        Self { segment_s: 10, fragment_ms: 1000, failback_s: 600, tier: "warm" }
    }
}
