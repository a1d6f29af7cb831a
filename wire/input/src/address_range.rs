//! Networks in which cameras may be.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

use crate::address;

/// A network such as `192.168.1.0/24`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AddressRange {
    first: IpAddr,
    prefix: u8,
}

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
    AddressRange { first: IpAddr::V6(Ipv6Addr::LOCALHOST), prefix: 128 },
    AddressRange { first: IpAddr::V6(Ipv6Addr::new(0xfe80, 0, 0, 0, 0, 0, 0, 0)), prefix: 10 },
];

const fn v4([a, b, c, d]: [u8; 4], prefix: u8) -> AddressRange {
    AddressRange { first: IpAddr::V4(Ipv4Addr::new(a, b, c, d)), prefix }
}

impl AddressRange {
    /// The range with only this address.
    pub fn single(address: IpAddr) -> Self {
        Self { first: address, prefix: if address.is_ipv4() { 32 } else { 128 } }
    }

    /// The range to propose for a camera: its /24 in a private network, or else only its address. None for [`SPECIAL`] ones.
    pub fn proposed_for(camera: IpAddr) -> Option<Self> {
        match camera.to_canonical() {
            address if SPECIAL.iter().any(|special| special.contains(address)) => None,
            address if address.is_unspecified() || address.is_multicast() => None,
            IpAddr::V4(address) if address.is_private() => {
                let [a, b, c, _] = address.octets();
                Some(v4([a, b, c, 0], 24))
            }
            address => Some(Self::single(address)),
        }
    }

    /// The prefix length.
    pub fn prefix(&self) -> u8 {
        self.prefix
    }

    pub fn is_ipv4(&self) -> bool {
        self.first.is_ipv4()
    }

    pub fn contains(&self, address: IpAddr) -> bool {
        self.offset(address).is_some()
    }

    /// Translates an address to the one at the same offset in `other`, a range of equal size. `None` if it isn't in this
    /// range.
    pub fn map(&self, address: IpAddr, other: &Self) -> Option<IpAddr> {
        self.offset(address).map(|offset| of_bits(bits(other.first) | offset, address.is_ipv4()))
    }

    pub fn covers(&self, other: &Self) -> bool {
        self.prefix <= other.prefix && self.contains(other.first)
    }

    fn offset(&self, address: IpAddr) -> Option<u128> {
        let offset = bits(address) & self.host_mask();
        let same = address.is_ipv4() == self.is_ipv4() && bits(address) - offset == bits(self.first);
        same.then_some(offset)
    }

    fn host_mask(&self) -> u128 {
        let host_bits = u32::from(if self.is_ipv4() { 32 } else { 128 } - self.prefix);
        1_u128.checked_shl(host_bits).map_or(u128::MAX, |beyond| beyond - 1)
    }
}

fn bits(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => u32::from(address).into(),
        IpAddr::V6(address) => address.into(),
    }
}

fn of_bits(bits: u128, v4: bool) -> IpAddr {
    match u32::try_from(bits) {
        Ok(bits) if v4 => Ipv4Addr::from(bits).into(),
        _ => Ipv6Addr::from(bits).into(),
    }
}

impl FromStr for AddressRange {
    type Err = RangeError;

    fn from_str(text: &str) -> Result<Self, RangeError> {
        let read = address::range(text).map_err(|_| RangeError::NotARange)?;
        let (first, prefix) = (read.addr(), read.prefix_len());
        // On its own, such an address rather means a network of unknown size.
        if address::ip(text).is_some() && bits(first).is_multiple_of(256) {
            return Err(RangeError::NotARange);
        }
        let range = Self { first, prefix };
        let begins = of_bits(bits(first) & !range.host_mask(), first.is_ipv4());
        if begins == first { Ok(range) } else { Err(RangeError::HostBitsSet(Self { first: begins, prefix })) }
    }
}

impl fmt::Display for AddressRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.first, self.prefix)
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
