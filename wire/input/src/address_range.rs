//! Networks in which cameras may be.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

use ipnet::IpNet;

use crate::address;

/// A network such as `192.168.1.0/24`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AddressRange(IpNet);

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RangeError {
    #[error("isn't an address range; write, for example, \"192.168.1.0/24\"")]
    NotARange,
    /// It has bits set after the prefix.
    #[error("has host bits set; write \"{0}\"")]
    HostBitsSet(AddressRange),
}

/// Loopback, link-local and unspecified addresses. A wider range such as `0.0.0.0/0` is hardly meant to include them.
pub const SPECIAL: [AddressRange; 5] = [
    v4([127, 0, 0, 0], 8),
    v4([0, 0, 0, 0], 8), // connects to this machine
    v4([169, 254, 0, 0], 16),
    v6(Ipv6Addr::LOCALHOST, 128),
    v6(Ipv6Addr::new(0xfe80, 0, 0, 0, 0, 0, 0, 0), 10),
];

const fn v4([a, b, c, d]: [u8; 4], prefix: u8) -> AddressRange {
    AddressRange(IpNet::new_assert(IpAddr::V4(Ipv4Addr::new(a, b, c, d)), prefix))
}

const fn v6(first: Ipv6Addr, prefix: u8) -> AddressRange {
    AddressRange(IpNet::new_assert(IpAddr::V6(first), prefix))
}

impl AddressRange {
    /// The range with only this address.
    pub fn single(address: IpAddr) -> Self {
        Self(address.into())
    }

    /// The range to propose for a camera: its /24 in a private network, or else only its address. None for [`SPECIAL`] ones.
    pub fn proposed_for(camera: IpAddr) -> Option<Self> {
        match camera.to_canonical() {
            address if SPECIAL.iter().any(|special| special.contains(address)) => None,
            address if address.is_unspecified() || address.is_multicast() => None,
            IpAddr::V4(address) if address.is_private() => {
                Some(Self(IpNet::new_assert(address.into(), 24).trunc()))
            }
            address => Some(Self::single(address)),
        }
    }

    /// The prefix length.
    pub fn prefix(&self) -> u8 {
        self.0.prefix_len()
    }

    pub fn is_ipv4(&self) -> bool {
        self.0.addr().is_ipv4()
    }

    pub fn contains(&self, address: IpAddr) -> bool {
        self.0.contains(&address)
    }

    /// Translates an address to the one at the same offset in `other`, a range of equal size. `None` if it isn't in this
    /// range.
    pub fn map(&self, address: IpAddr, other: &Self) -> Option<IpAddr> {
        let mapped = match (address, self.0, other.0) {
            (IpAddr::V4(address), IpNet::V4(from), IpNet::V4(to)) => {
                (to.network() | (address & from.hostmask())).into()
            }
            (IpAddr::V6(address), IpNet::V6(from), IpNet::V6(to)) => {
                (to.network() | (address & from.hostmask())).into()
            }
            _ => return None,
        };
        self.contains(address).then_some(mapped)
    }

    pub fn covers(&self, other: &Self) -> bool {
        self.0.contains(&other.0)
    }
}

impl FromStr for AddressRange {
    type Err = RangeError;

    fn from_str(text: &str) -> Result<Self, RangeError> {
        let read = address::range(text).map_err(|_| RangeError::NotARange)?;
        let ends_with_zero = match read.addr() {
            IpAddr::V4(address) => address.octets().ends_with(&[0]),
            IpAddr::V6(address) => address.octets().ends_with(&[0]),
        };
        // On its own, such an address rather means a network of unknown size.
        if ends_with_zero && address::ip(text).is_some() {
            return Err(RangeError::NotARange);
        }
        let network = read.trunc();
        if network == read { Ok(Self(network)) } else { Err(RangeError::HostBitsSet(Self(network))) }
    }
}

impl fmt::Display for AddressRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn range(text: &str) -> AddressRange {
        text.parse().unwrap()
    }

    #[test]
    fn a_whole_network_is_proposed_only_if_it_is_private() {
        let proposed = |address: &str| AddressRange::proposed_for(address.parse().unwrap());
        assert_eq!(proposed("10.7.1.20"), Some(range("10.7.1.0/24")));
        assert_eq!(proposed("203.0.113.9"), Some(range("203.0.113.9/32")));
        for address in ["127.0.0.1", "::ffff:127.0.0.1", "169.254.1.1", "::"] {
            assert_eq!(proposed(address), None, "{address}");
        }
    }

    #[test]
    fn mapping_an_address_preserves_its_offset_in_the_range() {
        let mapped = |from: &str, to: &str, address: &str| {
            range(from).map(address.parse().unwrap(), &range(to)).map(|address| address.to_string())
        };
        let lan = |address| mapped("192.168.1.0/24", "10.7.1.0/24", address);
        assert_eq!(lan("192.168.1.64").as_deref(), Some("10.7.1.64"));
        assert_eq!(lan("192.168.2.64"), None);
        assert_eq!(lan("::1"), None);
        assert_eq!(mapped("0.0.0.0/0", "0.0.0.0/0", "192.168.1.64").as_deref(), Some("192.168.1.64"));
        assert_eq!(mapped("fd00::5/128", "fd00:7::1/128", "fd00::5").as_deref(), Some("fd00:7::1"));
        assert_eq!(mapped("fd00::5/128", "fd00:7::1/128", "fd00::6"), None);
        assert_eq!(mapped("::/0", "::/0", "fd00::5").as_deref(), Some("fd00::5"));
    }

    #[test]
    fn invalid_ranges_are_refused() {
        for bad in ["", "192.168.1.0", "192.168.1.0/33", "lan/24"] {
            assert_eq!(bad.parse::<AddressRange>(), Err(RangeError::NotARange), "{bad}");
        }
        let error = "192.168.1.9/24".parse::<AddressRange>().unwrap_err();
        assert!(error.to_string().contains("192.168.1.0/24"), "{error}");
    }
}
