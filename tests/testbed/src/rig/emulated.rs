//! Hub nodes in one namespace, and sites behind NAT routers, each at the end of an emulated WAN.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;

use anyhow::{Context, ensure};
use wan::netns::{self, OwnedNamespace};
use wan::{End, PathSettings, Queue, Settings, Wan};

use super::lan::{COMMON_SUBNET, Lan};
use super::net::ip;
use super::network::{Network, NodePlace, Place, SitePlace};
use super::plan::{GatewayLine, SiteSpec};

pub(super) const HUB: Ipv4Addr = Ipv4Addr::new(198, 19, 0, 2);
const FIRST_PORT: u16 = 7443;
const FIRST_HTTP_PORT: u16 = 8080;
const SITE_HTTP_PORT: u16 = 8090;

/// Sites with a gateway all use 192.168.1.0/24. The others have a network each, to which the hub has a route.
pub struct EmulatedWan {
    pub hub_namespace: String,
    rtt: Duration,
    _owned: OwnedNamespace,
}

/// A site's line of 100 Mbit/s.
pub struct EmulatedLine {
    /// The uplink is from A to B.
    pub wan: Wan,
    hub_device: String,
    // Declared after `wan`: devices must be dropped before their namespaces.
    _router: OwnedNamespace,
}

/// A site's router that has no line yet.
pub(super) struct Router {
    pub(super) namespace: String,
    pub(super) owned: OwnedNamespace,
    /// The address that its device `wan` is to have.
    pub(super) address: Ipv4Addr,
    /// The name that the line's other end is to have.
    pub(super) hub_device: String,
}

impl EmulatedWan {
    pub fn new(rtt: Duration) -> anyhow::Result<Self> {
        netns::sweep()?;
        let hub_namespace = format!("hfw-{}-hub", std::process::id());
        Ok(Self { _owned: OwnedNamespace::new(&hub_namespace)?, hub_namespace, rtt })
    }

    /// Lets the hub connect into a site's LAN.
    pub fn add_route(&self, lan: &Lan, line: &EmulatedLine) -> anyhow::Result<()> {
        ip(&self.hub_namespace, &format!("route add {} dev {}", lan.range, line.hub_device))
    }

    /// Makes a site's machines, and lets `connect` lay the line between its router and the hub.
    pub(super) fn lay_site_with<L>(
        &self,
        index: usize,
        site: &SiteSpec,
        connect: impl FnOnce(Router) -> anyhow::Result<L>,
    ) -> anyhow::Result<SitePlace<L>> {
        ensure!(site.gateway != Some(GatewayLine::Lte), "a site on an emulated WAN has only one line");
        ensure!(!site.is_beside_first, "a site on an emulated WAN has a line of its own");
        let number = u8::try_from(index + 1).context("too many sites")?;
        let is_routed = site.gateway.is_none();
        let router = format!("hfw-{}-{}", std::process::id(), site.id);
        let address = Ipv4Addr::new(198, 19, number, 1);
        let device = format!("wan{number}");
        let owned = OwnedNamespace::new(&router)?;
        let line = connect(Router { namespace: router.clone(), owned, address, hub_device: device.clone() })?;
        let lan = Lan::behind(&router, if is_routed { number } else { COMMON_SUBNET })?;
        if is_routed {
            ip(&self.hub_namespace, &format!("route add {} via {address} dev {device} onlink", lan.range))?;
        }
        Ok(SitePlace {
            recorder: Place::new(Some(lan.recorder.namespace.clone()), lan.recorder.address, SITE_HTTP_PORT),
            hub: SocketAddrV4::new(HUB, FIRST_PORT),
            cameras_namespace: lan.cameras.namespace.clone(),
            cameras_address: lan.cameras.address,
            routed: is_routed.then(|| lan.range.parse()).transpose()?,
            gateway_hub: None,
            lan: Some(lan),
            line,
        })
    }
}

impl Network for EmulatedWan {
    type Line = EmulatedLine;

    fn node_address(&self, index: usize) -> Option<SocketAddrV4> {
        Some(SocketAddrV4::new(HUB, FIRST_PORT + u16::try_from(index).ok()?))
    }

    fn lay_node(&self, index: usize, _name: &str) -> anyhow::Result<NodePlace> {
        let offset = u16::try_from(index)?;
        let place = Place::new(Some(self.hub_namespace.clone()), HUB, FIRST_HTTP_PORT + offset);
        Ok(NodePlace { place, port: Some(FIRST_PORT + offset) })
    }

    fn lay_site(&self, index: usize, site: &SiteSpec) -> anyhow::Result<SitePlace<EmulatedLine>> {
        self.lay_site_with(index, site, |router| {
            let path = PathSettings {
                delay: self.rtt / 2,
                rate_bps: Some(100_000_000),
                queue: Queue::Time(Duration::from_millis(100)),
                ..PathSettings::default()
            };
            let at_hub = End { device: router.hub_device, ..End::new(&self.hub_namespace, HUB) };
            let at_site = End::new(&router.namespace, router.address);
            let wan = Wan::start(&at_site, &at_hub, &Settings::symmetric(path))?;
            Ok(EmulatedLine { wan, hub_device: at_hub.device, _router: router.owned })
        })
    }
}
