//! Hub nodes and sites, each on a machine (a network namespace) of its own, all on one switch. Any machine can be
//! cut from any other, in either direction.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::Path;

use anyhow::{Context, ensure};
use recorder::recording::camera::AddressRange;
use wan::netns::{self, OwnedNamespace};

use super::daemon::Daemon;
use super::net::{ip, nft};
use super::network::{Network, NodePlace, Place, SitePlace};
use super::plan::SiteSpec;

/// The third byte of addresses on the first switch.
const LAN: u8 = 200;
/// The last byte of the first site's address. That of the first node is 1.
const FIRST_SITE: usize = 101;
const HUB_PORT: u16 = 7443;
const HTTP_PORT: u16 = 8080;

pub struct Switches(Vec<Switch>);

struct Switch {
    namespace: String,
    /// The interface name on connected machines.
    cable: &'static str,
    /// The third byte of its subnet.
    net: u8,
    _owned: OwnedNamespace,
}

impl Switch {
    fn new(cable: &'static str, net: u8) -> anyhow::Result<Self> {
        let namespace = format!("hfw-{}-switch-{cable}", std::process::id());
        let _owned = OwnedNamespace::new(&namespace)?;
        ip(&namespace, "link add switch type bridge")?;
        ip(&namespace, "link set switch up")?;
        Ok(Self { namespace, cable, net, _owned })
    }

    /// Connects the namespace `machine` to the port `port`.
    fn plug(&self, machine: &str, port: &str, number: u8) -> anyhow::Result<()> {
        let Self { namespace, cable, net, .. } = self;
        ip(machine, &format!("link add {cable} type veth peer name {port} netns {namespace}"))?;
        ip(namespace, &format!("link set {port} master switch up"))?;
        ip(machine, &format!("address add 198.19.{net}.{number}/24 dev {cable}"))?;
        ip(machine, &format!("link set {cable} up"))
    }
}

impl Switches {
    /// With `second_path`, sites also reach the nodes over a switch `lte`, which cuts don't affect.
    pub fn new(second_path: bool) -> anyhow::Result<Self> {
        netns::sweep()?;
        let mut switches = vec![Switch::new("lan", LAN)?];
        if second_path {
            switches.push(Switch::new("lte", LAN + 1)?);
        }
        Ok(Self(switches))
    }

    fn machine(&self, name: &str, number: usize) -> anyhow::Result<Place> {
        let (namespace, number) =
            (machine_namespace(name), u8::try_from(number).context("too many machines")?);
        let owned = Some(OwnedNamespace::new(&namespace)?);
        self.0.iter().try_for_each(|switch| switch.plug(&namespace, name, number))?;
        nft(
            &namespace,
            "table inet cuts {\n\
             set deaf_to { type ipv4_addr; }\n\
             chain in { type filter hook input priority 0; iifname lan ip saddr @deaf_to drop; }\n}\n",
        )?;
        Ok(Place { owned, ..Place::new(Some(namespace), Ipv4Addr::new(198, 19, LAN, number), HTTP_PORT) })
    }
}

fn machine_namespace(name: &str) -> String {
    format!("hfw-{}-{name}", std::process::id())
}

impl Network for Switches {
    type Line = ();

    fn node_address(&self, index: usize) -> Option<SocketAddrV4> {
        Some(SocketAddrV4::new(Ipv4Addr::new(198, 19, LAN, u8::try_from(index + 1).ok()?), HUB_PORT))
    }

    fn lay_node(&self, index: usize, name: &str) -> anyhow::Result<NodePlace> {
        Ok(NodePlace { place: self.machine(name, index + 1)?, port: None })
    }

    fn lay_site(&self, index: usize, site: &SiteSpec) -> anyhow::Result<SitePlace<()>> {
        ensure!(site.gateway.is_none(), "a site on a switch has no gateway");
        ensure!(!site.is_beside_first, "a site on a switch has no line to share");
        let recorder = self.machine(site.id.as_str(), FIRST_SITE + index)?;
        let namespace = machine_namespace(site.id.as_str());
        if let [_, second] = self.0.as_slice() {
            // The nodes have the same addresses on both paths.
            ip(&namespace, &format!("route add 198.19.{LAN}.0/24 dev {} metric 200", second.cable))?;
        }
        Ok(SitePlace {
            hub: self.node_address(0).context("the first node has an address")?,
            cameras_namespace: namespace,
            cameras_address: recorder.address,
            routed: Some(AddressRange::single(recorder.address.into())),
            gateway_hub: None,
            recorder,
            lan: None,
            line: (),
        })
    }

    fn configure(&self, _site: &SitePlace<()>, config: &Path) -> anyhow::Result<()> {
        let [first, second] = self.0.as_slice() else { return Ok(()) };
        let path = |name: &str, switch: &Switch| {
            format!("[[uplink.path]]\nname = \"{name}\"\ninterface = \"{}\"\n", switch.cable)
        };
        let text = std::fs::read_to_string(config)? + &path("wan", first) + &path("lte", second);
        Ok(std::fs::write(config, text)?)
    }
}

/// Faults of a machine on a switch. They fail on other networks.
impl Daemon {
    /// Drops all packets from `other`, except those on a second path.
    pub fn drop_packets_from(&self, other: &Self) -> anyhow::Result<()> {
        self.nft(&format!("add element inet cuts deaf_to {{ {} }}\n", other.address()))
    }

    /// Drops packets between the two machines in both directions.
    pub fn cut(&self, other: &Self) -> anyhow::Result<()> {
        self.drop_packets_from(other)?;
        other.drop_packets_from(self)
    }

    /// Drops all UDP that arrives at this machine, like a firewall.
    pub fn block_udp(&self) -> anyhow::Result<()> {
        self.nft("add rule inet cuts in iifname lan meta l4proto udp drop\n")
    }

    /// Accepts packets from all machines again. The reverse direction must be healed on those machines.
    pub fn heal(&self) -> anyhow::Result<()> {
        self.nft("flush set inet cuts deaf_to\n")
    }

    fn nft(&self, rules: &str) -> anyhow::Result<()> {
        nft(self.namespace.as_deref().with_context(|| format!("{} is on no switch", self.name))?, rules)
    }
}
