//! Network namespaces and the virtual cables that join them to this one.
//!
//! Addresses are from 198.18.0.0/15, which is reserved for network tests (RFC 2544). Names start with `hf-`
//! and the process id, so that leftovers can be found and removed.

use std::io::Write;
use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::path::Path;
use std::process::Command;

use anyhow::{Context, bail, ensure};

pub(super) const SITE_HTTP_PORT: u16 = 8081;
/// Each cable takes a /30 of the block.
const CABLES_MAX: usize = 64;
/// Below the ephemeral ports, one of which any connection could take before a hub starts or while it restarts.
const FIRST_PORT: u16 = 21_000;

/// A /24 and two ports for one rig.
pub(super) struct Block {
    third: u8,
    /// A name that only one process can bind, and that the kernel releases with it.
    _reservation: UnixDatagram,
}

impl Block {
    /// Finds an unused one.
    pub(super) fn take() -> anyhow::Result<Self> {
        let used = run("ip", &["-4", "-o", "address", "show"])?;
        let start = std::process::id() % 250;
        for offset in 0..250 {
            let third = u8::try_from((start + offset) % 250).unwrap_or(0);
            let name = SocketAddr::from_abstract_name(format!("holdfast-rig-{third}"))?;
            let Ok(_reservation) = UnixDatagram::bind_addr(&name) else { continue };
            let block = Self { third, _reservation };
            if !used.contains(&format!(" 198.18.{third}.")) && block.ports().into_iter().all(is_free) {
                return Ok(block);
            }
        }
        bail!("all test networks below 198.18.0.0/16 are in use: end the demos and tests that run")
    }

    pub(super) fn ports(&self) -> [u16; 2] {
        [0, 1].map(|offset| FIRST_PORT + 2 * u16::from(self.third) + offset)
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
    near: String,
}

impl Cable {
    pub(super) fn lay(block: &Block, index: usize) -> anyhow::Result<Self> {
        let namespace = format!("hf-{}-{index}", std::process::id());
        run("ip", &["netns", "add", &namespace]).context(
            "make a network namespace: the demo and the end-to-end tests need root for their own networks",
        )?;
        Self::lay_into(namespace, block, index)
    }

    /// A second line of the site with this index, into one of its namespaces.
    pub(super) fn lay_second(namespace: &str, block: &Block, index: usize) -> anyhow::Result<Self> {
        Self::lay_into(namespace.to_owned(), block, CABLES_MAX / 2 + index)
    }

    fn lay_into(namespace: String, block: &Block, index: usize) -> anyhow::Result<Self> {
        let base = u8::try_from(index * 4).context("too many sites for one rig")?;
        let cable = Self {
            namespace,
            hub_address: Ipv4Addr::new(198, 18, block.third, base + 1),
            site_address: Ipv4Addr::new(198, 18, block.third, base + 2),
            near: format!("hf{}n{index}", std::process::id() % 1_000_000),
        };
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
             oifname wan tcp sport != {SITE_HTTP_PORT} drop; }}\n\
             chain in {{ type filter hook input priority 0; iifname wan meta l4proto udp drop; \
             iifname wan tcp dport != {SITE_HTTP_PORT} drop; }}\n\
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
        // This also removes the cable.
        let _ = run("ip", &["netns", "delete", &self.namespace]);
        let _ = run("ip", &["link", "delete", &self.near]);
    }
}

/// Removes namespaces whose rig is dead.
pub(super) fn sweep() {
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

pub(super) fn nft(namespace: &str, rules: &str) -> anyhow::Result<()> {
    let mut nft = Command::new("ip")
        .args(["netns", "exec", namespace, "nft", "-f", "-"])
        .stdin(std::process::Stdio::piped())
        .spawn()
        .context("start nft: run ops/setup.sh")?;
    nft.stdin.take().context("nft's input")?.write_all(rules.as_bytes()).context("tell nft")?;
    ensure!(nft.wait()?.success(), "nft refused the rules for {namespace}");
    Ok(())
}

/// Runs `ip` in a namespace. `arguments` are separated by spaces.
pub fn ip(namespace: &str, arguments: &str) -> anyhow::Result<()> {
    run("ip", &["-n", namespace].into_iter().chain(arguments.split(' ')).collect::<Vec<_>>()).map(drop)
}

pub(super) fn run(program: &str, arguments: &[&str]) -> anyhow::Result<String> {
    let output = Command::new(program)
        .args(arguments)
        .output()
        .with_context(|| format!("start {program}: run ops/setup.sh"))?;
    ensure!(
        output.status.success(),
        "{program} {}: {}",
        arguments.join(" "),
        String::from_utf8_lossy(&output.stderr).trim()
    );
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
