//! IP addresses, ranges of them, and hosts with ports.
//!
//! Cameras and recorders show addresses as `192.168.001.064`. The system's resolver and URL parsers read such numbers
//! as octal, which leads to another device, so every address passes through here first.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use ipnet::{IpNet, Ipv6Net};

use crate::pasted::plain;

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("isn't an address range; write, for example, \"192.168.1.0/24\"")]
pub struct NotARange;

/// The /64 of an address. One machine can use all of it, and changes its address within it by itself.
pub fn machine_network(address: Ipv6Addr) -> Ipv6Net {
    Ipv6Net::new_assert(address, 64).trunc()
}

/// Four decimal numbers, which may have leading zeros.
pub(crate) fn ipv4(text: &str) -> Option<Ipv4Addr> {
    let number = |digits: &str| digits.parse().ok().filter(|_| digits.len() <= 3 && !digits.starts_with('+'));
    let numbers: Vec<u8> = text.split('.').map(number).collect::<Option<_>>()?;
    <[u8; 4]>::try_from(numbers).ok().map(Ipv4Addr::from)
}

pub fn ip(text: &str) -> Option<IpAddr> {
    let text = plain(text);
    let unbracketed = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(&text);
    ipv4(&text).map(IpAddr::V4).or_else(|| unbracketed.parse::<Ipv6Addr>().ok().map(IpAddr::V6))
}

/// `HOST` or `HOST:PORT` in the spelling that resolvers and parsers take. Whether it is valid is left to them.
pub fn host_and_port(text: &str) -> String {
    let text = plain(text);
    let (host, port) = text.split_at(text.find(':').unwrap_or(text.len()));
    ipv4(host).map_or_else(|| text.clone(), |address| format!("{address}{port}"))
}

/// `IP:PORT` or `localhost:PORT`.
pub fn socket(text: &str) -> Option<SocketAddr> {
    let text = host_and_port(text).to_ascii_lowercase();
    match text.strip_prefix("localhost:") {
        Some(port) => Some((Ipv4Addr::LOCALHOST, port.parse().ok()?).into()),
        None => text.parse().ok(),
    }
}

/// `10.7.1.0/24`, `10.7.1.0/255.255.255.0`, `10.7.1.*` or one address. Bits after the prefix are kept.
pub fn range(text: &str) -> Result<IpNet, NotARange> {
    let text = plain(text);
    let read = || {
        let Some((address, size)) = text.split_once('/').or_else(|| text.split_once(' ')) else {
            let fixed = text.trim_end_matches(".*");
            let open = u8::try_from((text.len() - fixed.len()) / 2).ok()?;
            let range = IpNet::from(ip(&format!("{fixed}{}", ".0".repeat(open.into())))?);
            return IpNet::new(range.addr(), range.prefix_len().checked_sub(open.checked_mul(8)?)?).ok();
        };
        match (ip(address)?, ipv4(size.trim())) {
            // As a wildcard mask of a router, 0.0.0.0 would be one address, and as a netmask all of them.
            (IpAddr::V4(address), Some(mask)) if !mask.is_unspecified() => {
                IpNet::with_netmask(address.into(), mask.into()).ok()
            }
            (address, _) => {
                IpNet::new(address, size.trim().parse().ok().filter(|_| text.contains('/'))?).ok()
            }
        }
    };
    read().ok_or(NotARange)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leading_zeros_are_decimal() {
        assert_eq!(ip("192.168.001.064"), "192.168.1.64".parse().ok());
        assert_eq!(host_and_port(" 010.077.000.010:7443\r"), "10.77.0.10:7443");
        assert_eq!(host_and_port("１０。７７。０。０９"), "10.77.0.9");
        assert_eq!(socket("127.000.000.001:80"), socket("LocalHost:80"));
        for text in ["10.77.10", "10.77.0.256", "0x0a.0.0.1", "10.0.0.+1", "167772170", "[10.0.0.1]"] {
            assert_eq!(ip(text), None, "{text}");
        }
    }

    #[test]
    fn names_and_ipv6_stay_as_they_are() {
        for text in ["hub.example.com:7443", "[fd00::010]:1", "fd00::1", "010.example.com"] {
            assert_eq!(host_and_port(text), text);
        }
        assert_eq!(ip("[fd00::1]"), "fd00::1".parse().ok());
    }

    #[test]
    fn ranges_are_read_as_routers_show_them() {
        for (text, expected) in [
            ("10.7.1.0/24", "10.7.1.0/24"),
            ("010.007.001.000 / 24", "10.7.1.0/24"),
            ("10.7.1.0/255.255.255.0", "10.7.1.0/24"),
            ("10.7.1.0 255.255.254.0", "10.7.1.0/23"),
            ("10.7.*.*", "10.7.0.0/16"),
            ("10.7.1.5", "10.7.1.5/32"),
            ("fd00::/8", "fd00::/8"),
        ] {
            assert_eq!(range(text).unwrap().to_string(), expected, "{text}");
        }
        for text in [
            "",
            "lan/24",
            "10.7.1.0/33",
            "10.7.1.0/0.0.0.255",
            "10.7.1.5 0.0.0.0",
            "10.7.1.1-10.7.1.9",
            "10.7.1.0 1",
            "10.*.1.*",
            "fd00::/255.0.0.0",
        ] {
            assert_eq!(range(text), Err(NotARange), "{text}");
        }
    }
}
