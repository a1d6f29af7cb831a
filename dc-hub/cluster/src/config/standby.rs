//! `[standby]`: how much this node records for lost recorders, and at which addresses it may look for their cameras.

use recorder::recording::camera::AddressRange;
use serde::Deserialize;
use service::config::check::Validator;
use service::config::values::{Integer, Number, Text};
use wire::SiteId;

use super::address_map::{AddressRule, CameraAddressPolicy};
use super::defaults;
use super::machine::Machine;
use super::policy::{FailbackSection, StandbyPolicy};

/// The valid range of `standby.streams_max`. With 0, this node is no standby.
const STREAMS_RANGE: std::ops::RangeInclusive<u64> = 0..=100_000;
/// The range of rates.
const MBIT_RANGE: std::ops::RangeInclusive<f64> = 0.1..=100_000.0;

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [standby]", default)]
pub(super) struct StandbySection {
    streams_max: Option<Integer>,
    rate_mbit_max: Option<Number>,
    sites_at_once: Option<Integer>,
    sites_max: Option<Integer>,
    modules_max: Option<Integer>,
    domain: Option<Text>,
    uplink_mbit: Option<Number>,
    map: Option<Vec<MapSection>>,
    allow: Option<Vec<AllowSection>>,
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [[standby.map]]", default)]
struct MapSection {
    site: Option<Text>,
    from: Option<Text>,
    to: Option<Text>,
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [[standby.allow]]", default)]
struct AllowSection {
    site: Option<Text>,
    cameras: Option<Vec<Text>>,
}

pub(super) struct StandbySettings {
    pub(super) policy: StandbyPolicy,
    pub(super) addresses: CameraAddressPolicy,
    pub(super) modules_max: usize,
}

impl StandbySection {
    /// `node` is this node's name. The defaults of its capacity follow from this machine.
    pub(super) fn check(
        self,
        failback: FailbackSection,
        node: &str,
        check: &mut Validator,
    ) -> StandbySettings {
        let (default, range) = (defaults::MODULES_MAX, defaults::MODULES_MAX_RANGE);
        let modules_max = check.integer("standby.modules_max", self.modules_max, default, range);
        let machine = Machine::this();
        let default = defaults::standby_streams_max(machine);
        let streams = check.integer("standby.streams_max", self.streams_max, default, STREAMS_RANGE);
        let per_site = defaults::standby_streams_per_site_max(streams);
        let mbit = |check: &mut Validator, key: &str, number, default| {
            (check.number(key, number, MBIT_RANGE).unwrap_or(default) * 1e6) as u64
        };
        let default = defaults::standby_sites_max(machine);
        let sites = check.integer("standby.sites_max", self.sites_max, default, defaults::SITES_MAX_RANGE);
        let default = defaults::standby_rate_mbit_max(machine);
        let policy = StandbyPolicy {
            streams_max: u32::try_from(streams).unwrap_or(u32::MAX),
            streams_per_site_max: u32::try_from(per_site).unwrap_or(u32::MAX),
            rate_bps_max: mbit(check, "standby.rate_mbit_max", self.rate_mbit_max, default),
            sites_at_once: self.sites_at_once.and_then(|stated| {
                check
                    .integer("standby.sites_at_once", Some(stated), 1, defaults::SITES_MAX_RANGE)
                    .try_into()
                    .ok()
            }),
            sites_max: u32::try_from(sites).unwrap_or(u32::MAX),
            domain: self.domain.map_or_else(|| node.to_owned(), |domain| domain.0),
            is_uplink_stated: self.uplink_mbit.is_some(),
            uplink_bps: mbit(check, "standby.uplink_mbit", self.uplink_mbit, defaults::STANDBY_UPLINK_MBIT),
            failback: failback.check(check),
        };
        StandbySettings {
            policy,
            addresses: addresses(self.map.unwrap_or_default(), self.allow.unwrap_or_default(), check),
            modules_max: usize::try_from(modules_max).unwrap_or(usize::MAX),
        }
    }
}

fn addresses(map: Vec<MapSection>, allowed: Vec<AllowSection>, check: &mut Validator) -> CameraAddressPolicy {
    let rules = map.into_iter().enumerate();
    let map = rules.filter_map(|(at, section)| rule(section, &format!("standby.map[{at}]"), check)).collect();
    let allowed = allowed.into_iter().enumerate();
    let allow = allowed.flat_map(|(at, section)| allow(section, &format!("standby.allow[{at}]"), check));
    let mut addresses = CameraAddressPolicy { map, ..CameraAddressPolicy::default() };
    addresses.add_allowed(allow);
    addresses
}

fn allow(section: AllowSection, path: &str, check: &mut Validator) -> Vec<(SiteId, AddressRange)> {
    let key = format!("{path}.site");
    let site = check.required(&key, section.site, "site = \"shop-1\"");
    let site = site.and_then(|site| check.parsed(&key, &site, |site| SiteId::new(site)));
    let ranges = section.cameras.unwrap_or_default();
    if ranges.is_empty() {
        check.missing(&format!("{path}.cameras"), "is missing; add cameras = [\"10.7.1.0/24\"]");
    }
    let ranges = ranges.iter().enumerate();
    let ranges = ranges.filter_map(|(at, range)| {
        let key = format!("{path}.cameras[{at}]");
        check.parsed(&key, &range.0, str::parse::<AddressRange>)
    });
    let ranges: Vec<_> = ranges.collect();
    site.map(|site| ranges.into_iter().map(|range| (site.clone(), range)).collect()).unwrap_or_default()
}

fn rule(section: MapSection, path: &str, check: &mut Validator) -> Option<AddressRule> {
    let key = |name: &str| format!("{path}.{name}");
    let site = check.required(&key("site"), section.site, "site = \"shop-1\"");
    let site = site.and_then(|site| check.parsed(&key("site"), &site, |site| SiteId::new(site)));
    let range = |name: &str, text, example, check: &mut Validator| -> Option<AddressRange> {
        let text = check.required(&key(name), text, example)?;
        check.parsed(&key(name), &text, str::parse)
    };
    let from = range("from", section.from, "from = \"192.168.1.0/24\"", check);
    let to = range("to", section.to, "to = \"10.7.1.0/24\"", check);
    let (site, from, to) = (site?, from?, to?);
    check.parsed(&key("to"), "", |_| AddressRule::new(site, from, to))
}
