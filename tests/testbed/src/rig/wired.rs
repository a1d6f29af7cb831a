//! The machines of an [`EmulatedWan`], joined by virtual cables, which have no delay and take almost no CPU time.

use std::net::SocketAddrV4;
use std::time::Duration;

use wan::netns::OwnedNamespace;

use super::emulated::{EmulatedWan, HUB};
use super::net::ip;
use super::network::{Network, NodePlace, SitePlace};
use super::plan::SiteSpec;

/// Hub nodes in one namespace, and sites behind NAT routers. A [`Modem`](super::Modem) can give a line its rate.
pub struct WiredWan(EmulatedWan);

impl WiredWan {
    pub fn new() -> anyhow::Result<Self> {
        EmulatedWan::new(Duration::ZERO).map(Self)
    }
}

impl Network for WiredWan {
    /// The site's router.
    type Line = OwnedNamespace;

    fn node_address(&self, index: usize) -> Option<SocketAddrV4> {
        self.0.node_address(index)
    }

    fn lay_node(&self, index: usize, name: &str) -> anyhow::Result<NodePlace> {
        self.0.lay_node(index, name)
    }

    fn lay_site(&self, index: usize, site: &SiteSpec) -> anyhow::Result<SitePlace<OwnedNamespace>> {
        self.0.lay_site_with(index, site, |router| {
            let hub = &self.0.hub_namespace;
            let device = &router.hub_device;
            ip(
                hub,
                &format!("link add name {device} up type veth peer name wan netns {}", router.namespace),
            )?;
            ip(hub, &format!("address add {HUB} peer {} dev {device}", router.address))?;
            ip(&router.namespace, &format!("address add {} peer {HUB} dev wan", router.address))?;
            ip(&router.namespace, "link set dev wan up")?;
            Ok(router.owned)
        })
    }
}
