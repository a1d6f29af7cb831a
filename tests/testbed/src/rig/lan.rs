//! A shop's network: a NAT router, and behind it the recorder, the cameras and a gateway, each a machine of its own.

use std::net::Ipv4Addr;

use super::net::{SITE_HTTP_PORT, ip, nft, run};

/// The third byte of 192.168.1.0/24, which most routers hand out.
pub(super) const COMMON_SUBNET: u8 = 1;

pub struct Lan {
    /// The namespace of the router, whose uplink is the device `wan`.
    pub router: String,
    pub recorder: LanHost,
    pub cameras: LanHost,
    pub gateway: LanHost,
    /// In CIDR notation.
    pub range: String,
}

/// A namespace whose device `lan` is plugged into the router.
pub struct LanHost {
    pub namespace: String,
    pub address: Ipv4Addr,
}

impl Lan {
    /// Makes the namespace `router`, whose uplink is the device `wan`, the router of 192.168.`subnet`.0/24. The only
    /// forwarded port is that of the recorder's API, for the test's own requests.
    pub(super) fn behind(router: &str, subnet: u8) -> anyhow::Result<Self> {
        let address = |host| Ipv4Addr::new(192, 168, subnet, host);
        ip(router, "link add name lan up type bridge")?;
        ip(router, &format!("address add {}/24 dev lan", address(1)))?;
        run("ip", &["netns", "exec", router, "sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward"])?;
        let host = |name, host| LanHost::plug_in((router, address(1)), name, address(host));
        let lan = Self {
            router: router.to_owned(),
            recorder: host("recorder", 10)?,
            cameras: host("cameras", 20)?,
            gateway: host("gateway", 30)?,
            range: format!("{}/24", address(0)),
        };
        let rules = format!(
            "table ip nat {{\n\
             chain out {{ type nat hook postrouting priority 100; oifname wan masquerade; }}\n\
             chain in {{ type nat hook prerouting priority -100; iifname wan tcp dport {SITE_HTTP_PORT} dnat to {}; }}\n}}\n",
            lan.recorder.address
        );
        nft(router, &rules)?;
        Ok(lan)
    }
}

impl LanHost {
    fn plug_in((router, via): (&str, Ipv4Addr), name: &str, address: Ipv4Addr) -> anyhow::Result<Self> {
        let host = Self { namespace: format!("{router}-{name}"), address };
        let namespace = host.namespace.as_str();
        run("ip", &["netns", "add", namespace])?;
        ip(router, &format!("link add name {name} up master lan type veth peer name lan netns {namespace}"))?;
        ip(namespace, &format!("address add {address}/24 dev lan"))?;
        ip(namespace, "link set dev lan up")?;
        ip(namespace, "link set dev lo up")?;
        ip(namespace, &format!("route add default via {via}"))?;
        Ok(host)
    }
}

impl Drop for LanHost {
    fn drop(&mut self) {
        let _ = run("ip", &["netns", "delete", &self.namespace]);
    }
}
