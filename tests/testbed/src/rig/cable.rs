//! Hub nodes in this network namespace, and each site with its cameras in its own, behind a virtual cable. For a site
//! with a gateway, that namespace is the router of a [`Lan`].
//!
//! Addresses are from 198.18.0.0/15, which is reserved for network tests (RFC 2544). Names start with `hf-`
//! and the process id, so that leftovers can be found and removed.

use std::net::{Ipv4Addr, SocketAddrV4, TcpListener, UdpSocket};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::path::Path;

use anyhow::{Context, bail, ensure};
use recorder::recording::camera::AddressRange;

use super::lan::{COMMON_SUBNET, Lan, LanHost};
use super::net::{SITE_HTTP_PORT, ip, nft, run};
use super::network::{Network, NodePlace, Place, SitePlace};
use super::plan::{GatewayLine, SiteSpec};

/// Each cable takes a /30 of the block.
const CABLES_MAX: usize = 64;
/// Below the ephemeral ports, one of which any connection could take before a hub starts or while it restarts.
const FIRST_PORT: u16 = 21_000;
/// How many rigs can run at once.
const BLOCKS: u16 = 250;
/// Sites that share a line have their APIs on the ports after [`SITE_HTTP_PORT`], up to this one.
const LAST_HTTP_PORT: u16 = SITE_HTTP_PORT + 8;

/// A /24 for one rig, and two ports for each of its nodes.
pub struct Cables {
    third: u8,
    nodes: u8,
    is_https: bool,
    /// A name that only one process can bind, and that the kernel releases with it.
    _reservation: UnixDatagram,
}

impl Cables {
    /// Finds unused ones. Several nodes share this end of the first site's cable as their address.
    pub fn new(nodes: u8) -> anyhow::Result<Self> {
        sweep();
        let used = run("ip", &["-4", "-o", "address", "show"])?;
        for offset in 0..u32::from(BLOCKS) {
            let third = u8::try_from((std::process::id() + offset) % u32::from(BLOCKS)).unwrap_or(0);
            let name = SocketAddr::from_abstract_name(format!("holdfast-rig-{third}"))?;
            let Ok(_reservation) = UnixDatagram::bind_addr(&name) else { continue };
            let cables = Self { third, nodes, is_https: false, _reservation };
            let are_free = (0..nodes).flat_map(|node| cables.ports(node)).all(is_free);
            if are_free && !used.contains(&format!(" 198.18.{third}.")) {
                return Ok(cables);
            }
        }
        bail!("all test networks below 198.18.0.0/16 are in use: end the demos and tests that run")
    }

    /// Nodes serve their API over HTTPS, as they do for other machines, instead of on loopback.
    pub fn with_https(self) -> Self {
        Self { is_https: true, ..self }
    }

    fn ports(&self, node: u8) -> [u16; 2] {
        [0, 1].map(|offset| FIRST_PORT + 2 * (BLOCKS * u16::from(node) + u16::from(self.third)) + offset)
    }

    fn shared_address(&self) -> Ipv4Addr {
        Ipv4Addr::new(198, 18, self.third, 1)
    }
}

impl Network for Cables {
    type Line = Cable;

    fn node_address(&self, index: usize) -> Option<SocketAddrV4> {
        let node = u8::try_from(index).ok().filter(|node| self.nodes > 1 && *node < self.nodes)?;
        Some(SocketAddrV4::new(self.shared_address(), self.ports(node)[0]))
    }

    fn lay_node(&self, index: usize, _name: &str) -> anyhow::Result<NodePlace> {
        let [port, http_port] = self.ports(u8::try_from(index)?);
        let mut place = Place::new(None, Ipv4Addr::LOCALHOST, http_port);
        if self.is_https {
            place.http.set_ip(self.shared_address());
        }
        Ok(NodePlace { place, port: Some(port) })
    }

    fn lay_site(&self, index: usize, site: &SiteSpec) -> anyhow::Result<SitePlace<Cable>> {
        let port = SITE_HTTP_PORT + if site.is_beside_first { u16::try_from(index)? } else { 0 };
        let mut cable = if site.is_beside_first {
            ensure!(
                index > 0 && port <= LAST_HTTP_PORT,
                "only the eight sites after the first can be beside it"
            );
            ensure!(site.gateway.is_none(), "a site beside the first has no gateway");
            Cable::of_first_site(self)?
        } else {
            Cable::lay(self, index)?
        };
        let lan = site.gateway.map(|_| Lan::behind(&cable.namespace, COMMON_SUBNET)).transpose()?;
        if self.nodes > 1 && index > 0 && !site.is_beside_first {
            ip(&cable.namespace, &format!("route add {} via {}", self.shared_address(), cable.hub_address))?;
        }
        if let (Some(lan), Some(GatewayLine::Lte)) = (&lan, site.gateway) {
            ensure!(self.nodes == 1, "a gateway's own line reaches only a hub of one node");
            cable.lte = Some(Box::new(Cable::lay_second(&lan.gateway.namespace, self, index)?));
        }
        let hub = |cable: &Cable| {
            self.node_address(0).unwrap_or(SocketAddrV4::new(cable.hub_address, self.ports(0)[0]))
        };
        let host = |host: Option<&LanHost>| match host {
            Some(host) => (host.namespace.clone(), host.address),
            None => (cable.namespace.clone(), cable.site_address),
        };
        let (namespace, address) = host(lan.as_ref().map(|lan| &lan.recorder));
        let (cameras_namespace, cameras_address) = host(lan.as_ref().map(|lan| &lan.cameras));
        let http = SocketAddrV4::new(cable.site_address, port);
        Ok(SitePlace {
            recorder: Place { namespace: Some(namespace), address, http, owned: None },
            hub: hub(&cable),
            cameras_namespace,
            cameras_address,
            routed: lan.is_none().then(|| AddressRange::single(cameras_address.into())),
            gateway_hub: cable.lte.as_deref().map(hub),
            lan,
            line: cable,
        })
    }

    /// Behind NAT, the recorder's certificate names the router, which forwards the port.
    fn configure(&self, site: &SitePlace<Cable>, config: &Path) -> anyhow::Result<()> {
        let outside = site.recorder.http;
        let inside = SocketAddrV4::new(site.recorder.address, outside.port());
        let text = std::fs::read_to_string(config)?.replace(&outside.to_string(), &inside.to_string());
        Ok(std::fs::write(config, text)?)
    }
}

fn is_free(port: u16) -> bool {
    let address = (Ipv4Addr::UNSPECIFIED, port);
    UdpSocket::bind(address).is_ok() && TcpListener::bind(address).is_ok()
}

/// A site's WAN: a virtual cable from this namespace into the site's.
pub struct Cable {
    pub namespace: String,
    /// The address of this end, where the site reaches the hub.
    pub hub_address: Ipv4Addr,
    pub site_address: Ipv4Addr,
    /// The line of a gateway that has its own.
    pub lte: Option<Box<Cable>>,
    near: String,
    /// Another site's cable, which that site removes.
    is_shared: bool,
}

fn site_namespace(index: usize) -> String {
    format!("hf-{}-{index}", std::process::id())
}

impl Cable {
    fn of_first_site(cables: &Cables) -> anyhow::Result<Self> {
        let mut cable = Self::planned(site_namespace(0), cables, 0)?;
        cable.is_shared = true;
        Ok(cable)
    }

    fn lay(cables: &Cables, index: usize) -> anyhow::Result<Self> {
        let namespace = site_namespace(index);
        run("ip", &["netns", "add", &namespace]).context(
            "make a network namespace: the demo and the end-to-end tests need root for their own networks",
        )?;
        Self::lay_into(namespace, cables, index)
    }

    /// A second line of the site with this index, into one of its namespaces.
    fn lay_second(namespace: &str, cables: &Cables, index: usize) -> anyhow::Result<Self> {
        Self::lay_into(namespace.to_owned(), cables, CABLES_MAX / 2 + index)
    }

    fn planned(namespace: String, cables: &Cables, index: usize) -> anyhow::Result<Self> {
        let base = u8::try_from(index * 4).context("too many sites for one rig")?;
        Ok(Self {
            namespace,
            hub_address: Ipv4Addr::new(198, 18, cables.third, base + 1),
            site_address: Ipv4Addr::new(198, 18, cables.third, base + 2),
            lte: None,
            near: format!("hf{}n{index}", std::process::id() % 1_000_000),
            is_shared: false,
        })
    }

    fn lay_into(namespace: String, cables: &Cables, index: usize) -> anyhow::Result<Self> {
        let cable = Self::planned(namespace, cables, index)?;
        let (namespace, near) = (cable.namespace.as_str(), cable.near.as_str());
        run("ip", &["link", "add", near, "type", "veth", "peer", "name", "wan", "netns", namespace])?;
        run("ip", &["address", "add", &format!("{}/30", cable.hub_address), "dev", near])?;
        run("ip", &["link", "set", near, "up"])?;
        run("ip", &["-n", namespace, "address", "add", &format!("{}/30", cable.site_address), "dev", "wan"])?;
        run("ip", &["-n", namespace, "link", "set", "wan", "up"])?;
        run("ip", &["-n", namespace, "link", "set", "lo", "up"])?;
        cable.nft(
            "table inet measured {\n\
            counter sent { }\n\
            chain out { type filter hook postrouting priority 0; oifname wan meta l4proto udp counter name sent; }\n}\n",
        )?;
        Ok(cable)
    }

    /// Bytes the site has sent to the hub, including packet headers and retransmissions, without those lost
    /// in a cut.
    pub fn sent_bytes(&self) -> anyhow::Result<u64> {
        let counter =
            ["netns", "exec", &self.namespace, "nft", "list", "counter", "inet", "measured", "sent"];
        let printed = run("ip", &counter)?;
        let bytes = printed.split_whitespace().skip_while(|word| *word != "bytes").nth(1);
        bytes.and_then(|bytes| bytes.parse().ok()).with_context(|| format!("nft said {printed}"))
    }

    /// Blocks all traffic except the rig's own HTTP requests to the site.
    pub fn cut(&self) -> anyhow::Result<()> {
        let rules = format!(
            "table inet wan {{\n\
             chain out {{ type filter hook output priority 0; oifname wan meta l4proto udp drop; \
             oifname wan tcp sport != {SITE_HTTP_PORT}-{LAST_HTTP_PORT} drop; }}\n\
             chain in {{ type filter hook input priority 0; iifname wan meta l4proto udp drop; \
             iifname wan tcp dport != {SITE_HTTP_PORT}-{LAST_HTTP_PORT} drop; }}\n\
             chain through {{ type filter hook forward priority 0; tcp sport {SITE_HTTP_PORT} accept; \
             tcp dport {SITE_HTTP_PORT} accept; iifname wan drop; oifname wan drop; }}\n}}\n"
        );
        self.nft(&rules)
    }

    /// Blocks UDP but not TCP, like a firewall.
    pub fn block_udp(&self) -> anyhow::Result<()> {
        let rules = "table inet wan {\n\
            chain through { type filter hook forward priority 0; oifname wan meta l4proto udp drop; \
            iifname wan meta l4proto udp drop; }\n\
            chain out { type filter hook output priority 0; oifname wan meta l4proto udp drop; }\n\
            chain in { type filter hook input priority 0; iifname wan meta l4proto udp drop; }\n}\n";
        self.nft(rules)
    }

    /// Blocks one port of the hub, for UDP and TCP.
    pub fn block_port(&self, port: u16) -> anyhow::Result<()> {
        let rule = format!("oifname wan udp dport {port} drop; oifname wan tcp dport {port} drop;");
        self.nft(&format!(
            "table inet wan {{\n\
             chain through {{ type filter hook forward priority 0; {rule} }}\n\
             chain out {{ type filter hook output priority 0; {rule} }}\n}}\n"
        ))
    }

    /// Blocks the hub's connections to the site's cameras, like a VPN that is down. The site's own connections go on.
    pub fn block_cameras(&self) -> anyhow::Result<()> {
        let rule = format!("iifname wan tcp dport {} drop;", super::CAMERA_PORT);
        self.nft(&format!(
            "table inet wan {{\n\
             chain through {{ type filter hook forward priority 0; {rule} }}\n\
             chain in {{ type filter hook input priority 0; {rule} }}\n}}\n"
        ))
    }

    /// Removes all blocks.
    pub fn heal(&self) -> anyhow::Result<()> {
        self.nft("delete table inet wan\n")
    }

    fn nft(&self, rules: &str) -> anyhow::Result<()> {
        nft(&self.namespace, rules)
    }
}

impl Drop for Cable {
    fn drop(&mut self) {
        if self.is_shared {
            return;
        }
        // This also removes the cable.
        let _ = run("ip", &["netns", "delete", &self.namespace]);
        let _ = run("ip", &["link", "delete", &self.near]);
    }
}

/// Removes namespaces whose rig is dead.
fn sweep() {
    let Ok(listed) = run("ip", &["netns", "list"]) else { return };
    for name in listed.lines().filter_map(|line| line.split_whitespace().next()) {
        let owner = name.strip_prefix("hf-").and_then(|rest| rest.split('-').next());
        if let Some(owner) = owner
            && !Path::new("/proc").join(owner).exists()
        {
            let _ = run("ip", &["netns", "delete", name]);
        }
    }
}
