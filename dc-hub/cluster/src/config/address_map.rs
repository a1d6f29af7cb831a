//! Translates the addresses of sites' cameras, and restricts the addresses that this node may connect to.
//! Pure.
//!
//! Many sites use the same private addresses, which a VPN maps to different ranges on this side. Sites
//! configure the addresses of their cameras, but the operator of this node restricts them: otherwise a stolen
//! recorder could make the node connect to any address.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use decide::SiteId;
use recorder::recording::camera::{AddressRange, AllowedAddresses, OnvifClient};
use recorder::settings::StandbyConfig;
use url::Url;

/// The configured address mappings and restrictions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CameraAddressPolicy {
    /// Address mappings. The first matching one is used.
    pub map: Vec<AddressRule>,
    /// Allowed address ranges, in addition to the targets of `map`.
    pub allow: BTreeMap<SiteId, Vec<AddressRange>>,
}

/// Maps an address range of one site.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AddressRule {
    site: SiteId,
    from: AddressRange,
    to: AddressRange,
}

/// The two ranges differ in size or address family.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("doesn't match {0}: both must be IPv4 or both IPv6, with the same number after the slash")]
pub struct RangeSizeMismatch(AddressRange);

impl AddressRule {
    /// Maps `from`, as in the site's configuration, to `to`.
    pub fn new(site: SiteId, from: AddressRange, to: AddressRange) -> Result<Self, RangeSizeMismatch> {
        let same = from.prefix() == to.prefix() && from.is_ipv4() == to.is_ipv4();
        if same { Ok(Self { site, from, to }) } else { Err(RangeSizeMismatch(from)) }
    }
}

impl CameraAddressPolicy {
    /// The allowed address ranges of a site's cameras. If empty, this node connects to none of them.
    pub fn allowed(&self, site: &SiteId) -> Vec<AddressRange> {
        let mapped = self.map.iter().filter(|rule| rule.site == *site).map(|rule| rule.to);
        mapped.chain(self.allow.get(site).into_iter().flatten().copied()).collect()
    }

    pub fn add_allowed(&mut self, ranges: impl IntoIterator<Item = (SiteId, AddressRange)>) {
        ranges.into_iter().for_each(|(site, range)| self.allow.entry(site).or_default().push(range));
    }

    /// Those that have any allowed range.
    pub fn sites(&self) -> BTreeSet<&SiteId> {
        self.map.iter().map(|rule| &rule.site).chain(self.allow.keys()).collect()
    }

    /// Translates the addresses of a site's cameras (host names stay as they are) and sets the allowed
    /// ranges.
    pub fn apply(&self, accepted: &mut StandbyConfig) {
        let allowed = AllowedAddresses::Within(self.allowed(&accepted.site).into());
        let site = accepted.site.clone();
        let map = |url: &mut Url| {
            let host = url.host_str().unwrap_or_default();
            let Ok(address) = host.trim_matches(['[', ']']).parse() else { return };
            if let Some(mapped) = self.mapped(&site, address) {
                let _ = url.set_ip_host(mapped); // a URL with a host can have another
            }
        };
        for camera in &mut accepted.cameras {
            camera.addresses = allowed.clone();
            camera.streams.iter_mut().for_each(|stream| map(&mut stream.url));
            if let Some(onvif) = &mut camera.onvif {
                let mut url = onvif.service().clone();
                map(&mut url);
                *onvif = Arc::new(OnvifClient::new(url));
            }
        }
    }

    pub fn mapped(&self, site: &SiteId, address: IpAddr) -> Option<IpAddr> {
        let mut rules = self.map.iter().filter(|rule| rule.site == *site);
        rules.find_map(|rule| rule.from.map(address, &rule.to))
    }
}

/// Why a camera's address is refused although an allowed range has it.
pub fn own_address_advice(address: IpAddr) -> String {
    format!(
        "{address} is the hub node's own address, which no wider range includes: if the camera really is there, add {} \
         to camera_networks or `holdfast site allow`",
        AddressRange::single(address)
    )
}

/// An example of the missing configuration. The range is not derived from the site's configuration, or any
/// address that a site chooses could end up being allowed.
pub fn example_config(site: &SiteId) -> String {
    format!("[[standby.allow]]\nsite = \"{site}\"\ncameras = [\"10.7.1.0/24\"]")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn site(name: &str) -> SiteId {
        SiteId::new(name).unwrap()
    }

    fn rule(of: &str, from: &str, to: &str) -> Result<AddressRule, RangeSizeMismatch> {
        AddressRule::new(site(of), from.parse().unwrap(), to.parse().unwrap())
    }

    #[test]
    fn allowed_ranges_include_a_sites_configured_and_mapped_ranges() {
        let addresses = CameraAddressPolicy {
            map: vec![rule("shop-1", "192.168.1.0/24", "10.7.1.0/24").unwrap()],
            allow: [(site("shop-1"), vec!["10.8.0.0/16".parse().unwrap()])].into(),
        };
        let ranges: Vec<_> = addresses.allowed(&site("shop-1")).iter().map(AddressRange::to_string).collect();
        assert_eq!(ranges, ["10.7.1.0/24", "10.8.0.0/16"]);
        assert_eq!(addresses.allowed(&site("shop-2")), []);
        let camera = "192.168.1.64".parse().unwrap();
        assert_eq!(addresses.mapped(&site("shop-1"), camera), Some("10.7.1.64".parse().unwrap()));
        assert_eq!(addresses.mapped(&site("shop-2"), camera), None);
    }

    #[test]
    fn ranges_of_different_sizes_are_refused() {
        assert!(rule("shop-1", "192.168.1.0/24", "10.7.0.0/16").is_err());
        assert!(rule("shop-1", "192.168.1.0/24", "fd00::/24").is_err());
    }
}
