//! The addresses that the gateway refuses even if the recorder has signed them.

use std::cmp::Reverse;
use std::fs;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};

use ipnet::Ipv4Net;
use wire::gateway::MacAddress;

use crate::refusal::{Refusal, RefusalCode};

/// From the gateway's configuration.
#[derive(Clone, Debug, Default)]
pub(crate) struct CameraNetworks {
    /// If there are any, cameras must be in one of these or of `routed`.
    pub(crate) only: Vec<Ipv4Net>,
    /// Here a camera is accepted although its MAC address can't be compared.
    pub(crate) routed: Vec<Ipv4Net>,
}

/// How close to this machine an address is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AddressScope {
    /// Loopback, link-local, multicast and the like.
    Special,
    Neighbor,
    Private,
    Public,
}

struct Route {
    network: Ipv4Net,
    router: Option<Ipv4Addr>,
    metric: u32,
}

/// The kernel's tables at one moment. They are read for each connection, since DHCP changes them.
pub(crate) struct LocalNetwork {
    routes: Vec<Route>,
    arp_table: String,
}

impl LocalNetwork {
    pub(crate) fn read() -> Result<Self, Refusal> {
        let read = |file| {
            fs::read_to_string(file).map_err(|error| {
                Refusal::new(
                    RefusalCode::ForbiddenAddress,
                    format!("can't read {file} to check addresses: {error}"),
                )
            })
        };
        let routes = read("/proc/self/net/route")?.lines().filter_map(parse_route).collect();
        Ok(Self { routes, arp_table: read("/proc/self/net/arp")? })
    }

    /// Whether this can be another machine at the site.
    pub(crate) fn check_host(&self, address: SocketAddr) -> Result<Ipv4Addr, Refusal> {
        match address.ip() {
            IpAddr::V4(ip) if self.routers().any(|router| router == ip) => {
                Err(forbidden(address, "is a router's"))
            }
            IpAddr::V4(ip) if ip.is_private() => check_not_own(address).map(|()| ip),
            _ => Err(forbidden(address, "isn't a private IPv4 address")),
        }
    }

    /// Before connecting.
    pub(crate) fn check_camera(
        &self,
        address: SocketAddr,
        listed: Option<MacAddress>,
        networks: &CameraNetworks,
    ) -> Result<(), Refusal> {
        let ip = self.check_host(address)?;
        if contains(&networks.routed, ip) {
            Ok(())
        } else if !networks.only.is_empty() && !contains(&networks.only, ip) {
            Err(forbidden(address, "isn't in the gateway's `camera_networks`"))
        } else if listed.is_none() || !self.is_neighbor(ip) {
            Err(forbidden(address, "is behind a router: allow it in the gateway's `routed_camera_networks`"))
        } else {
            Ok(())
        }
    }

    /// After connecting, when the kernel knows who has answered, and before anything is sent.
    pub(crate) fn check_device(
        &self,
        address: SocketAddr,
        listed: Option<MacAddress>,
    ) -> Result<(), Refusal> {
        let found: Vec<_> = self.macs(address.ip()).collect();
        if self.routers().flat_map(|router| self.macs(router.into())).any(|mac| found.contains(&mac)) {
            return Err(forbidden(address, "is a router's"));
        }
        let Some(listed) = listed.filter(|_| self.scope(address.ip()) == AddressScope::Neighbor) else {
            return Ok(());
        };
        let found = match found.iter().find(|mac| **mac != listed) {
            Some(other) => other.to_string(),
            None if found.is_empty() => "unknown".to_owned(),
            None => return Ok(()),
        };
        let why = format!("the MAC address at {} is {found}, but the camera's is {listed}", address.ip());
        Err(Refusal::new(RefusalCode::WrongMac, why))
    }

    pub(crate) fn scope(&self, ip: IpAddr) -> AddressScope {
        match ip.to_canonical() {
            ip if ip.is_loopback() || ip.is_unspecified() || ip.is_multicast() => AddressScope::Special,
            IpAddr::V4(ip) if ip.is_link_local() || ip.is_broadcast() => AddressScope::Special,
            IpAddr::V4(ip) if ip.is_private() && self.is_neighbor(ip) => AddressScope::Neighbor,
            IpAddr::V4(ip) if ip.is_private() => AddressScope::Private,
            IpAddr::V6(ip) if ip.is_unicast_link_local() => AddressScope::Special,
            IpAddr::V6(ip) if ip.is_unique_local() => AddressScope::Private,
            _ => AddressScope::Public,
        }
    }

    fn is_neighbor(&self, ip: Ipv4Addr) -> bool {
        let routes = self.routes.iter().filter(|route| route.network.contains(&ip));
        let best = routes.max_by_key(|route| (route.network.prefix_len(), Reverse(route.metric)));
        // The default route of a modem has no router either.
        best.is_some_and(|route| route.router.is_none() && route.network.prefix_len() > 0)
    }

    fn routers(&self) -> impl Iterator<Item = Ipv4Addr> {
        self.routes.iter().filter_map(|route| route.router)
    }

    fn macs(&self, ip: IpAddr) -> impl Iterator<Item = MacAddress> {
        MacAddress::in_arp_table(&self.arp_table, ip)
    }
}

/// Only this machine's own addresses and broadcast addresses can be bound. Nothing is sent or received.
fn check_not_own(address: SocketAddr) -> Result<(), Refusal> {
    match UdpSocket::bind((address.ip(), 0)) {
        Err(error) if error.kind() == std::io::ErrorKind::AddrNotAvailable => Ok(()),
        Err(error) => Err(forbidden(address, &format!("can't be checked: {error}"))),
        Ok(_) => Err(forbidden(address, "is the gateway's own (or net.ipv4.ip_nonlocal_bind is set)")),
    }
}

fn parse_route(line: &str) -> Option<Route> {
    let columns: Vec<_> = line.split_whitespace().collect();
    let [_, destination, router, _, _, _, metric, mask, ..] = columns[..] else { return None };
    let address = |hex| u32::from_str_radix(hex, 16).ok().map(|number| Ipv4Addr::from(number.to_ne_bytes()));
    Some(Route {
        network: Ipv4Net::with_netmask(address(destination)?, address(mask)?).ok()?,
        router: address(router).filter(|router| !router.is_unspecified()),
        metric: metric.parse().unwrap_or(u32::MAX),
    })
}

fn contains(networks: &[Ipv4Net], ip: Ipv4Addr) -> bool {
    networks.iter().any(|network| network.contains(&ip))
}

fn forbidden(address: SocketAddr, why: &str) -> Refusal {
    Refusal::new(RefusalCode::ForbiddenAddress, format!("the address {} {why}", address.ip()))
}
