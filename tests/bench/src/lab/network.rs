//! A site's LAN and its line to the hub.

use std::net::Ipv4Addr;
use std::time::Duration;

use serde::Serialize;
use testbed::rig::{COMMON_SUBNET, Lan, ip};
use wan::netns::OwnedNamespace;
use wan::{End, PathSettings, Queue, Settings, Wan};
use wire::SiteId;

pub(super) const HUB: Ipv4Addr = Ipv4Addr::new(198, 19, 0, 2);

/// How the hub reaches the cameras.
#[derive(clap::ValueEnum, Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum CameraAccess {
    /// Each site has a network of its own, to which the hub has a route
    Route,
    /// All sites use 192.168.1.0/24 and have a camera gateway
    Gateway,
}

pub(crate) struct SiteNetwork {
    pub(super) site: SiteId,
    pub(super) through: CameraAccess,
    pub(crate) lan: Lan,
    /// The uplink is from A to B.
    pub(crate) wan: Wan,
    hub_namespace: String,
    hub_device: String,
    // Declared after `wan`: devices must be dropped before their namespaces.
    _router: OwnedNamespace,
}

impl SiteNetwork {
    pub(super) fn new(
        number: u8,
        hub_namespace: &str,
        rtt: Duration,
        through: CameraAccess,
    ) -> anyhow::Result<Self> {
        let site = SiteId::new(format!("shop-{number}"))?;
        let router = format!("hfw-{}-{site}", std::process::id());
        let _router = OwnedNamespace::new(&router)?;
        let path = PathSettings {
            delay: rtt / 2,
            rate_bps: Some(100_000_000),
            queue: Queue::Time(Duration::from_millis(100)),
            ..PathSettings::default()
        };
        let at_hub = End { device: format!("wan{number}"), ..End::new(hub_namespace, HUB) };
        let at_site = End::new(&router, Ipv4Addr::new(198, 19, number, 1));
        let wan = Wan::start(&at_site, &at_hub, &Settings::symmetric(path))?;
        let lan = Lan::behind(&router, if through == CameraAccess::Route { number } else { COMMON_SUBNET })?;
        let (hub_namespace, hub_device) = (hub_namespace.to_owned(), at_hub.device);
        let network = Self { site, through, lan, wan, hub_namespace, hub_device, _router };
        if through == CameraAccess::Route {
            network.add_route()?;
        }
        Ok(network)
    }

    /// Lets the hub connect into the LAN.
    pub(crate) fn add_route(&self) -> anyhow::Result<()> {
        ip(&self.hub_namespace, &format!("route add {} dev {}", self.lan.range, self.hub_device))
    }
}
