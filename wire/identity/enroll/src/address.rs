//! The address of a hub node.

use std::fmt;
use std::net::Ipv6Addr;
use std::str::FromStr;

use anyhow::bail;
use wire::discover::HubAddress;

use crate::authority::check_https_name;

/// The port that hubs listen on and sites connect to.
pub const HUB_PORT: u16 = 7443;

/// Where sites and other nodes reach a hub node: `HOST` or `HOST:PORT`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeAddress {
    /// Also the name in its HTTPS certificate. IPv6 addresses have no brackets.
    pub host: String,
    pub port: u16,
}

impl FromStr for NodeAddress {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> anyhow::Result<Self> {
        let text = &input::address::host_and_port(&input::url::without_passwords(text));
        let with_port = match text.parse::<Ipv6Addr>() {
            Ok(_) => format!("[{text}]:{HUB_PORT}"),
            Err(_) => format!("{text}:{HUB_PORT}"),
        };
        let Ok(HubAddress::Fixed { host, port }) = text.parse().or_else(|_| with_port.parse::<HubAddress>())
        else {
            bail!("{text:?} is not an address: write HOST or HOST:PORT, for example hub.example.com");
        };
        check_https_name(&host)?;
        Ok(Self { host, port })
    }
}

impl fmt::Display for NodeAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        HubAddress::Fixed { host: self.host.clone(), port: self.port }.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_port_is_optional() {
        for (text, address) in
            [("hub", "hub:7443"), ("10.0.0.1:9", "10.0.0.1:9"), ("fd00::1", "[fd00::1]:7443")]
        {
            assert_eq!(text.parse::<NodeAddress>().unwrap().to_string(), address);
        }
        for text in ["", "https://hub", "hub:0", "_holdfast._udp.example.com", "a.HUB.holdfast.internal"] {
            assert!(text.parse::<NodeAddress>().is_err(), "{text}");
        }
    }
}
