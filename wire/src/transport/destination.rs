//! Where a hub node is dialled: at an address, through a web proxy, or both.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use super::proxy::{Detour, Proxy, is_this_machine};
use crate::discover::HubAddress;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Destination {
    Direct(SocketAddr),
    /// Like `Direct`, with the host name for which the address was found.
    Named(SocketAddr, String),
    /// TCP goes through the proxy if it doesn't get to the address directly.
    Either(SocketAddr, Detour),
    /// This machine can't resolve the name.
    Proxied(Detour),
}

impl From<SocketAddr> for Destination {
    fn from(address: SocketAddr) -> Self {
        Self::Direct(address)
    }
}

impl Destination {
    /// In the order in which to dial them. `addresses` are those that were found for `hub`, if any.
    pub fn all(hub: &HubAddress, addresses: &[SocketAddr], proxy: Option<&Arc<Proxy>>) -> Vec<Self> {
        let detour = |host: &str, port: u16| proxy?.detour(host, port);
        if let (HubAddress::Fixed { host, port }, []) = (hub, addresses) {
            return detour(host, *port).map(Self::Proxied).into_iter().collect();
        }
        let destination = |(place, address): (usize, &SocketAddr)| {
            let detour = match hub {
                _ if is_this_machine(address.ip()) => None,
                // One request is enough, since the proxy tries the name's addresses by itself.
                HubAddress::Fixed { host, port } => detour(host, *port).filter(|_| place == 0),
                HubAddress::Srv(_) => detour(&address.ip().to_string(), address.port()),
            };
            match (detour, hub) {
                (Some(detour), _) => Self::Either(*address, detour),
                (None, HubAddress::Fixed { host, .. }) if host.parse::<IpAddr>().is_err() => {
                    Self::Named(*address, host.clone())
                }
                (None, _) => Self::Direct(*address),
            }
        };
        addresses.iter().enumerate().map(destination).collect()
    }

    pub fn address(&self) -> Option<SocketAddr> {
        match self {
            Self::Direct(address) | Self::Named(address, _) | Self::Either(address, _) => Some(*address),
            Self::Proxied(_) => None,
        }
    }

    pub fn detour(&self) -> Option<&Detour> {
        match self {
            Self::Either(_, detour) | Self::Proxied(detour) => Some(detour),
            Self::Direct(_) | Self::Named(..) => None,
        }
    }

    pub fn port(&self) -> u16 {
        match self {
            Self::Direct(address) | Self::Named(address, _) | Self::Either(address, _) => address.port(),
            Self::Proxied(detour) => detour.port(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What the proxy would be asked for at each destination.
    fn detours(hub: &str, addresses: &[&str]) -> Vec<String> {
        let proxy = Proxy::new("anna:s3cret@proxy:3128".parse().unwrap(), ".internal");
        let addresses: Vec<SocketAddr> = addresses.iter().map(|address| address.parse().unwrap()).collect();
        let all = Destination::all(&hub.parse().unwrap(), &addresses, Some(&proxy));
        assert!(!format!("{all:?}").contains("s3cret"));
        let shown = all.iter().map(|destination| destination.detour().map(Detour::to_string));
        shown.map(|shown| shown.unwrap_or_default().replace(" through the proxy proxy:3128", "")).collect()
    }

    #[test]
    fn the_proxy_is_asked_for_the_name_whether_or_not_it_is_resolved() {
        let both = ["192.0.2.7:7443", "[2001:db8::7]:7443"];
        assert_eq!(detours("hub.test:7443", &both), ["hub.test:7443", ""]);
        assert_eq!(detours("hub.test:7443", &[]), ["hub.test:7443"]);
        assert_eq!(detours("_holdfast._udp.hub.test", &both), both);
    }

    #[test]
    fn loopback_and_excepted_hosts_never_go_through_the_proxy() {
        assert_eq!(detours("hub.test:7443", &["127.0.1.1:7443"]), [""]);
        assert_eq!(detours("hub.internal:7443", &["192.0.2.7:7443"]), [""]);
        for hub in ["localhost:7443", "127.0.0.1:7443", "[::1]:7443", "hub.internal:7443"] {
            assert!(detours(hub, &[]).is_empty(), "{hub}");
        }
    }
}
