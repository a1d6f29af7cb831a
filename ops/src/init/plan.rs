//! What to create, and the result.

use std::path::PathBuf;

use api::defaults;
use enroll::address::HUB_PORT;
use input::address_range::AddressRange;
use service::config::Secret;
use wire::discover::HubAddress;
use wire::transport::HUB_NAME;
use wire::{ReplicationMode, SiteId, UnixMicros};

/// What to create. `None` means the default everywhere.
#[derive(Clone, Debug)]
pub struct InstallationPlan {
    /// The folder to create. If it exists, its certificate authority is used.
    pub dir: PathBuf,
    pub hub: Option<HubPlan>,
    pub sites: Vec<SitePlan>,
    /// The hub address for sites.
    pub hub_address: HubAddress,
    pub now: UnixMicros,
}

impl InstallationPlan {
    /// An empty plan for `dir`.
    pub fn new(dir: impl Into<PathBuf>) -> Self {
        // Every hub certificate has this name; operators can add it to the sites' DNS.
        let hub_address = HubAddress::Fixed { host: HUB_NAME.to_owned(), port: HUB_PORT };
        Self { dir: dir.into(), hub: None, sites: Vec::new(), hub_address, now: wire::clock::wall() }
    }
}

#[derive(Clone, Debug, Default)]
pub struct HubPlan {
    pub name: String,
    /// The UDP address that sites connect to.
    pub listen: Option<String>,
    /// Where its HTTP interface listens.
    pub http_listen: Option<String>,
    /// Its folder in the plan's folder. The default is `hub`.
    pub folder: Option<String>,
    /// All nodes that start the control log together, including this one. Empty for a single node. A node's
    /// id is its position in the list, from 1.
    pub members: Vec<NodePlan>,
    pub vault_dir: Option<String>,
    pub control_dir: Option<String>,
    /// How long a recorder has to be stable before it gets its authority back, in seconds.
    pub stable_min_s: Option<u64>,
    /// The address ranges of the cameras that the hub may record.
    pub cameras: Vec<(SiteId, AddressRange)>,
}

#[derive(Clone, Debug)]
pub struct NodePlan {
    pub name: String,
    /// Its address for sites and other nodes: `HOST:PORT`.
    pub address: String,
}

impl HubPlan {
    pub fn new(name: impl Into<String>) -> Self {
        Self { name: name.into(), ..Self::default() }
    }
}

#[derive(Clone, Debug)]
pub struct SitePlan {
    pub id: SiteId,
    pub name: Option<String>,
    /// Its own hub address, if it differs from that of the other sites.
    pub hub_address: Option<HubAddress>,
    pub archive_dir: Option<String>,
    pub segment_s: Option<u64>,
    pub fragment_ms: Option<u64>,
    /// Free space below which old footage is deleted, in MB.
    pub free_low_mb: Option<u64>,
    /// Where its HTTP interface listens.
    pub http_listen: Option<String>,
    /// The kind of standby.
    pub tier: Option<String>,
    pub cameras: Vec<PlannedCamera>,
}

impl SitePlan {
    pub fn new(id: SiteId) -> Self {
        Self {
            id,
            name: None,
            hub_address: None,
            archive_dir: None,
            segment_s: None,
            fragment_ms: None,
            free_low_mb: None,
            http_listen: None,
            tier: None,
            cameras: Vec::new(),
        }
    }
}

#[derive(Clone, Debug)]
pub struct PlannedCamera {
    pub id: String,
    pub name: Option<String>,
    pub audio: bool,
    /// Whether ONVIF metadata is recorded.
    pub metadata: bool,
    /// The ONVIF address for keyframe requests.
    pub onvif: Option<String>,
    pub streams: Vec<PlannedStream>,
}

impl PlannedCamera {
    /// A camera with one stream, `main`, without a password.
    pub fn new(id: impl Into<String>, url: impl Into<String>) -> Self {
        let stream = PlannedStream {
            name: "main".to_owned(),
            url: url.into(),
            credentials: None,
            replicate: ReplicationMode::default(),
        };
        let (audio, metadata) = (defaults::AUDIO, defaults::METADATA);
        Self { id: id.into(), name: None, audio, metadata, onvif: None, streams: vec![stream] }
    }
}

#[derive(Clone, Debug)]
pub struct PlannedStream {
    pub name: String,
    /// The URL without credentials.
    pub url: String,
    pub credentials: Option<(String, Secret)>,
    /// The replication policy.
    pub replicate: ReplicationMode,
}

#[derive(Clone, Debug)]
pub struct CreatedInstallation {
    /// The certificate authority's folder, and whether it is new.
    pub ca: (PathBuf, bool),
    /// The hub's configuration, if a hub was created.
    pub hub: Option<PathBuf>,
    /// The sites' configurations, in the order of the plan.
    pub sites: Vec<(SiteId, PathBuf)>,
}
