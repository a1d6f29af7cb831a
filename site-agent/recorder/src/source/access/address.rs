//! The addresses a camera may have, and DNS lookup restricted to them.
//!
//! A hub records cameras at addresses that sites supply. They must be in the ranges that the hub's operator has
//! allowed for that site; otherwise a stolen recorder could make the hub connect to anything it can reach. A name is
//! resolved once, and the connection goes to the address that was checked.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::sync::Arc;

use input::address_range::{AddressRange, SPECIAL};
use tokio::sync::Semaphore;
use wire::StreamId;

use super::tunnel::{CameraEndpoint, TunnelDialer};

/// At most this many addresses of a name are tried.
const ADDRESSES_MAX: usize = 4;
/// Limits concurrent lookups: the system's resolver can block for seconds on a thread that others need.
static LOOKUPS: Semaphore = Semaphore::const_new(8);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum AllowedAddresses {
    /// No restriction: the cameras were configured by whoever runs this machine.
    #[default]
    Any,
    /// Only these ranges. This machine's own addresses must be listed individually, and loopback and link-local
    /// addresses need ranges of their own: `0.0.0.0/0` doesn't include them.
    Within(Arc<[AddressRange]>),
    /// None: every connection is a tunnel, and names are not looked up.
    Tunneled(Arc<dyn TunnelDialer>),
}

#[derive(Debug, thiserror::Error)]
pub enum AddressError {
    #[error("its host name can't be resolved ({0}): check the name and this machine's DNS")]
    Lookup(#[from] std::io::Error),
    #[error("its host name has no address: check the name")]
    NoAddress,
    #[error(
        "its address {0} isn't in any range that this machine allows for the site: see `holdfast site allow` or camera_networks, or pair.allow at a partner"
    )]
    NotAllowed(IpAddr),
    /// A wider range has it.
    #[error(
        "its address {0} is that of the hub node or partner itself, which no wider range includes: allow it singly if the camera is there"
    )]
    Own(IpAddr),
}

impl AllowedAddresses {
    pub fn none() -> Self {
        Self::Within(Arc::new([]))
    }

    pub(crate) fn tunnels(&self) -> Option<&Arc<dyn TunnelDialer>> {
        if let Self::Tunneled(dialer) = self { Some(dialer) } else { None }
    }

    /// Where connections for `stream` to this host and port go. Returns at least one endpoint.
    pub(crate) async fn endpoints(
        &self,
        stream: &StreamId,
        host: &str,
        port: u16,
    ) -> Result<Vec<CameraEndpoint>, AddressError> {
        Ok(match self.tunnels() {
            Some(dialer) => vec![CameraEndpoint::Tunnel(dialer.clone(), stream.clone())],
            None => self.resolve(host, port).await?.into_iter().map(CameraEndpoint::Socket).collect(),
        })
    }

    /// Resolves a host name or address. Returns at least one allowed address.
    pub async fn resolve(&self, host: &str, port: u16) -> Result<Vec<SocketAddr>, AddressError> {
        let host = host.trim_matches(['[', ']']);
        let found: Vec<SocketAddr> = match host.parse::<IpAddr>() {
            Ok(address) => vec![(address, port).into()],
            Err(_) => {
                let _turn = LOOKUPS.acquire().await.map_err(std::io::Error::other)?;
                tokio::net::lookup_host((host, port)).await?.collect()
            }
        };
        let first = found.first().ok_or(AddressError::NoAddress)?.ip();
        let allowed = found.into_iter().filter(|found| self.allows(found.ip(), is_own));
        let allowed: Vec<_> = allowed.take(ADDRESSES_MAX).collect();
        if allowed.is_empty() { Err(self.why_refused(first)) } else { Ok(allowed) }
    }

    /// For a machine with the addresses `own`.
    pub fn refusal(&self, address: IpAddr, own: &[IpAddr]) -> Option<AddressError> {
        let is_refused = self.tunnels().is_none() && !self.allows(address, |address| own.contains(&address));
        is_refused.then(|| self.why_refused(address))
    }

    /// The address in `host`, if it is refused only because this machine has it.
    pub fn refused_as_own(&self, host: &str) -> Option<IpAddr> {
        let address = host.trim_matches(['[', ']']).parse().ok().filter(|_| self.certainly_denies(host))?;
        matches!(self.why_refused(address), AddressError::Own(_)).then_some(address)
    }

    fn why_refused(&self, refused: IpAddr) -> AddressError {
        let address = refused.to_canonical();
        let is_in_range =
            matches!(self, Self::Within(ranges) if ranges.iter().any(|one| one.contains(address)));
        let is_special = SPECIAL.iter().any(|special| special.contains(address));
        match is_in_range && (address.is_loopback() || !is_special) {
            true => AddressError::Own(address),
            false => AddressError::NotAllowed(refused),
        }
    }

    /// Whether `host` is certainly not allowed. A host name can only be judged after it was resolved.
    pub fn certainly_denies(&self, host: &str) -> bool {
        match host.trim_matches(['[', ']']).parse() {
            Ok(address) => self.tunnels().is_none() && !self.allows(address, is_own),
            Err(_) => *self == Self::none(),
        }
    }

    fn allows(&self, address: IpAddr, is_own: impl FnOnce(IpAddr) -> bool) -> bool {
        let Self::Within(ranges) = self else { return *self == Self::Any };
        let address = address.to_canonical();
        let mut ranges = ranges.iter().filter(|range| range.contains(address));
        match SPECIAL.iter().find(|special| special.contains(address)) {
            Some(special) => ranges.any(|range| special.covers(range)),
            None if ranges.clone().any(|range| *range == AddressRange::single(address)) => true,
            None => ranges.next().is_some() && !is_own(address),
        }
    }
}

/// Those of this machine's interfaces.
pub fn own_addresses() -> Vec<IpAddr> {
    if_addrs::get_if_addrs().unwrap_or_default().iter().map(if_addrs::Interface::ip).collect()
}

/// Whether the address belongs to this machine: the system would then choose it as the source address, too. Nothing is
/// sent.
fn is_own(address: IpAddr) -> bool {
    let any: IpAddr =
        if address.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let from = UdpSocket::bind((any, 0)).and_then(|socket| {
        socket.connect((address, 9))?;
        socket.local_addr()
    });
    from.is_ok_and(|from| from.ip() == address)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn range(text: &str) -> AddressRange {
        text.parse().unwrap()
    }

    fn allows(ranges: &[&str], address: &str) -> bool {
        let ranges = AllowedAddresses::Within(ranges.iter().map(|text| range(text)).collect());
        ranges.allows(address.parse().unwrap(), |address| address == Ipv4Addr::new(10, 0, 0, 1))
    }

    #[test]
    fn a_camera_has_to_be_within_its_sites_ranges() {
        assert!(allows(&["10.7.1.0/24", "fd00:7::/64"], "10.7.1.64"));
        assert!(allows(&["10.7.1.0/24"], "::ffff:10.7.1.64"), "IPv4-mapped IPv6 address");
        assert!(allows(&["10.7.1.0/24"], "::ffff:10.7.1.64"), "IPv4 in the clothes of IPv6");
        assert!(!allows(&["10.7.1.0/24"], "10.7.2.64"));
        assert!(!allows(&[], "10.7.1.64"));
    }

    #[test]
    fn catch_all_ranges_do_not_allow_loopback_or_link_local_addresses() {
        let all = ["0.0.0.0/0", "::/0"];
        for address in
            ["127.0.0.1", "0.0.0.0", "169.254.169.254", "::1", "fe80::1", "10.0.0.1", "::ffff:127.0.0.1"]
        {
            assert!(!allows(&all, address), "{address}");
        }
        assert!(allows(&["127.0.0.0/8"], "127.0.0.1") && allows(&["::1/128"], "::1"));
        assert!(!allows(&["127.0.0.0/8"], "0.0.0.0"));
        assert!(allows(&["10.0.0.1/32"], "10.0.0.1"));
    }

    #[test]
    fn a_refusal_tells_an_own_address_from_one_outside_the_ranges() {
        let allowed = AllowedAddresses::Within(Arc::new([range("10.0.0.0/24"), range("0.0.0.0/1")]));
        let refusal =
            |address: &str| allowed.refusal(address.parse().unwrap(), &[Ipv4Addr::new(10, 0, 0, 1).into()]);
        assert!(refusal("10.0.0.2").is_none());
        assert!(matches!(refusal("10.0.0.1"), Some(AddressError::Own(_))));
        assert!(matches!(refusal("127.0.0.1"), Some(AddressError::Own(_))));
        assert!(matches!(refusal("192.168.1.5"), Some(AddressError::NotAllowed(_))));
    }

    #[tokio::test]
    async fn names_are_judged_by_what_they_resolve_to() {
        let lan = AllowedAddresses::Within(Arc::new([range("10.0.0.0/8")]));
        // As the resolver reads it, 2130706433 is 127.0.0.1.
        for host in ["localhost", "127.0.0.1", "2130706433", "[::1]"] {
            let refused = lan.resolve(host, 554).await;
            assert!(matches!(refused, Err(AddressError::NotAllowed(_))), "{host}: {refused:?}");
        }
        let at = AllowedAddresses::Any.resolve("127.0.0.1", 554).await.unwrap();
        assert_eq!(at, [SocketAddr::from(([127, 0, 0, 1], 554))]);
        assert!(is_own(Ipv4Addr::LOCALHOST.into()) && !is_own(Ipv4Addr::new(192, 0, 2, 1).into()));
    }
}
