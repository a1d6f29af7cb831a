//! Each hub node in a datacenter (a network namespace) of its own, at the end of an emulated line to a router that all share. Sites
//! are plugged into that router.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;

use anyhow::{Context, ensure};
use recorder::recording::camera::AddressRange;
use wan::netns::{self, OwnedNamespace};
use wan::{End, PathSettings, Settings, Wan, Way};

use super::net::{ip, nft, run};
use super::network::{Network, NodePlace, Place, SitePlace};
use super::plan::SiteSpec;

/// The third byte of the datacenters' addresses, and of the sites'.
const DATACENTERS: u8 = 210;
const SITES: u8 = 211;
const ROUTER: u8 = 254;
const HUB_PORT: u16 = 7443;
const HTTP_PORT: u16 = 8080;

pub struct Datacenters {
    /// One for each node, in their order.
    pub all: Vec<Datacenter>,
    router: String,
    // Declared after `all`: devices must be dropped before their namespaces.
    _owned: OwnedNamespace,
}

pub struct Datacenter {
    pub name: String,
    pub namespace: String,
    pub address: Ipv4Addr,
    line: Wan,
    _owned: OwnedNamespace,
}

impl Datacenters {
    /// Any two of them are `rtt` apart, and each is half as far from the sites.
    pub fn new(names: &[&str], rtt: Duration) -> anyhow::Result<Self> {
        netns::sweep()?;
        let router = namespace_of("router");
        let _owned = OwnedNamespace::new(&router)?;
        run("ip", &["netns", "exec", &router, "sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward"])?;
        ip(&router, "link add name sites up type bridge")?;
        ip(&router, &format!("address add {}/24 dev sites", address(SITES, ROUTER)))?;
        let all = (1..).zip(names).map(|(number, name)| Datacenter::new(name, number, &router, rtt / 4));
        Ok(Self { all: all.collect::<anyhow::Result<_>>()?, router, _owned })
    }
}

impl Datacenter {
    fn new(name: &str, number: u8, router: &str, delay: Duration) -> anyhow::Result<Self> {
        let (namespace, own) = (namespace_of(name), address(DATACENTERS, number));
        let _owned = OwnedNamespace::new(&namespace)?;
        let at_router =
            End { device: format!("dc{number}"), ..End::new(router, address(DATACENTERS, ROUTER)) };
        let settings = Settings::symmetric(PathSettings { delay, ..PathSettings::default() });
        let line = Wan::start(&End::new(&namespace, own), &at_router, &settings)?;
        ip(&namespace, "route add 198.19.0.0/16 dev wan")?;
        Ok(Self { name: name.to_owned(), namespace, address: own, line, _owned })
    }

    /// Drops all packets to and from it. What runs there still reaches its own store.
    pub fn cut_off(&self) {
        Way::BOTH.into_iter().for_each(|way| self.line.cut(way));
    }

    pub fn reconnect(&self) {
        Way::BOTH.into_iter().for_each(|way| self.line.heal(way));
    }

    /// Drops the packets that `other` sends to one of its TCP ports.
    pub(super) fn close_port_to(&self, other: &Self, port: u16) -> anyhow::Result<()> {
        let rule = format!("ip saddr {} tcp dport {port} drop;", other.address);
        nft(
            &self.namespace,
            &format!("table inet closed {{\nchain in {{ type filter hook input priority 0; {rule} }}\n}}\n"),
        )
    }

    pub(super) fn open_ports(&self) -> anyhow::Result<()> {
        nft(&self.namespace, "delete table inet closed\n")
    }
}

impl Network for Datacenters {
    type Line = ();

    fn node_address(&self, index: usize) -> Option<SocketAddrV4> {
        Some(SocketAddrV4::new(self.all.get(index)?.address, HUB_PORT))
    }

    fn lay_node(&self, index: usize, _name: &str) -> anyhow::Result<NodePlace> {
        let Datacenter { namespace, address, .. } =
            self.all.get(index).context("each datacenter has one node")?;
        Ok(NodePlace { place: Place::new(Some(namespace.clone()), *address, HTTP_PORT), port: None })
    }

    fn lay_site(&self, index: usize, site: &SiteSpec) -> anyhow::Result<SitePlace<()>> {
        ensure!(site.gateway.is_none() && !site.is_beside_first, "a site of datacenters is one machine");
        let number = u8::try_from(index + 1).context("too many sites")?;
        let (namespace, own) = (namespace_of(site.id.as_str()), address(SITES, number));
        let owned = Some(OwnedNamespace::new(&namespace)?);
        ip(
            &self.router,
            &format!("link add name site{number} up master sites type veth peer name wan netns {namespace}"),
        )?;
        ip(&namespace, &format!("address add {own}/24 dev wan"))?;
        ip(&namespace, "link set dev wan up")?;
        ip(&namespace, &format!("route add 198.19.0.0/16 via {}", address(SITES, ROUTER)))?;
        Ok(SitePlace {
            recorder: Place { owned, ..Place::new(Some(namespace.clone()), own, HTTP_PORT) },
            hub: self.node_address(0).context("there is a datacenter")?,
            cameras_namespace: namespace,
            cameras_address: own,
            routed: Some(AddressRange::single(own.into())),
            gateway_hub: None,
            lan: None,
            line: (),
        })
    }
}

fn address(net: u8, host: u8) -> Ipv4Addr {
    Ipv4Addr::new(198, 19, net, host)
}

fn namespace_of(name: &str) -> String {
    format!("hfw-{}-{name}", std::process::id())
}
