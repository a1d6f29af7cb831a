//! What a rig needs to know of the network between its machines.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::Path;

use recorder::recording::camera::AddressRange;
use wan::netns::OwnedNamespace;

use super::lan::Lan;
use super::plan::SiteSpec;

/// A way to join hub nodes and sites. Both are counted from 0.
pub trait Network {
    /// What is a site's own, and lasts as long as the site.
    type Line;

    /// Where sites and other nodes reach a node. `None` if that depends on who asks, which allows only one node.
    fn node_address(&self, index: usize) -> Option<SocketAddrV4>;

    fn lay_node(&self, index: usize, name: &str) -> anyhow::Result<NodePlace>;

    fn lay_site(&self, index: usize, site: &SiteSpec) -> anyhow::Result<SitePlace<Self::Line>>;

    /// Writes into a site's configuration file what `holdfast init` can't know.
    fn configure(&self, _site: &SitePlace<Self::Line>, _config: &Path) -> anyhow::Result<()> {
        Ok(())
    }
}

/// The machine of a daemon.
pub struct Place {
    /// `None` is that of this process.
    pub namespace: Option<String>,
    pub address: Ipv4Addr,
    /// Where its API is asked: on loopback from its own namespace, else from that of this process.
    pub http: SocketAddrV4,
    /// The namespace, if it ends with the daemon.
    pub owned: Option<OwnedNamespace>,
}

impl Place {
    /// With the API on loopback.
    pub fn new(namespace: Option<String>, address: Ipv4Addr, http_port: u16) -> Self {
        Self { namespace, address, http: SocketAddrV4::new(Ipv4Addr::LOCALHOST, http_port), owned: None }
    }
}

pub struct NodePlace {
    pub place: Place,
    /// The port for sites and other nodes, if not the default.
    pub port: Option<u16>,
}

pub struct SitePlace<L> {
    pub recorder: Place,
    /// The only node that it is configured with. It learns about the others from that one.
    pub hub: SocketAddrV4,
    pub cameras_namespace: String,
    pub cameras_address: Ipv4Addr,
    /// Where the hub may connect to its cameras, if it has a route to them.
    pub routed: Option<AddressRange>,
    /// Where its gateway reaches the hub, if not like the recorder.
    pub gateway_hub: Option<SocketAddrV4>,
    pub lan: Option<Lan>,
    pub line: L,
}
