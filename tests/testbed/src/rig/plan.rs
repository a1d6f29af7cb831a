//! What a rig consists of.

use wire::{ReplicationMode, SiteId};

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
}

impl SiteSpec {
    /// A site whose cameras the hub has a route to.
    pub fn new(id: SiteId, cameras: Vec<CameraPlan>) -> Self {
        Self { id, cameras, gateway: None }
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

/// Settings that tests change.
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
