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

const HUB: Ipv4Addr = Ipv4Addr::new(198, 19, 0, 2);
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
        ensure!(site.gateway != Some(GatewayLine::Lte), "a site on an emulated WAN has only one line");
        ensure!(!site.is_beside_first, "a site on an emulated WAN has a line of its own");
        let (number, is_routed) =
            (u8::try_from(index + 1).context("too many sites")?, site.gateway.is_none());
        let router = format!("hfw-{}-{}", std::process::id(), site.id);
        let _router = OwnedNamespace::new(&router)?;
        let path = PathSettings {
            delay: self.rtt / 2,
            rate_bps: Some(100_000_000),
            queue: Queue::Time(Duration::from_millis(100)),
            ..PathSettings::default()
        };
        let at_hub = End { device: format!("wan{number}"), ..End::new(&self.hub_namespace, HUB) };
        let at_site = End::new(&router, Ipv4Addr::new(198, 19, number, 1));
        let wan = Wan::start(&at_site, &at_hub, &Settings::symmetric(path))?;
        let line = EmulatedLine { wan, hub_device: at_hub.device, _router };
        let lan = Lan::behind(&router, if is_routed { number } else { COMMON_SUBNET })?;
        if is_routed {
            self.add_route(&lan, &line)?;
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
