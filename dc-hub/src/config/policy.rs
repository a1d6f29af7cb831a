//! `[failback]` and the capacity settings of `[standby]`.

use std::time::Duration;

use decide::control::FailbackPolicy;
use serde::Deserialize;
use service::config::check::{EnumSetting, Validator};
use service::config::values::{Integer, Number, Text};

use super::defaults;
use super::machine::Machine;

/// The valid range of `standby.streams_max`. With 0, this node is no standby.
const STREAMS_RANGE: std::ops::RangeInclusive<u64> = 0..=100_000;
/// The range of rates.
const MBIT_RANGE: std::ops::RangeInclusive<f64> = 0.1..=100_000.0;
/// A week: longer is no waiting time but `never`.
pub(super) const WAIT_RANGE: std::ops::RangeInclusive<u64> = 0..=604_800;

/// This node's standby capacity and failback policy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StandbyPolicy {
    /// Streams it records at once, at most.
    pub streams_max: u32,
    pub streams_per_site_max: u32,
    /// Their rate in all, bits per second.
    pub rate_bps_max: u64,
    /// How many of its sites may fail together; `None` for all.
    pub sites_at_once: Option<u32>,
    /// Its failure domain, for example a room or a datacenter.
    pub domain: String,
    /// Assumed bandwidth of a site's uplink, in bits per second.
    pub uplink_bps: u64,
    /// How sites get their authority back.
    pub failback: FailbackPolicy,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum FailbackSetting {
    #[default]
    Automatic,
    Manual,
    Never,
}

impl EnumSetting for FailbackSetting {
    const NAMES: &'static [(&'static str, Self)] =
        &[("automatic", Self::Automatic), ("manual", Self::Manual), ("never", Self::Never)];
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [failback]", default)]
pub(super) struct FailbackSection {
    policy: Option<Text>,
    stable_min_s: Option<Integer>,
}

impl FailbackSection {
    fn check(self, check: &mut Validator) -> FailbackPolicy {
        let word = check.choice::<FailbackSetting>("failback.policy", self.policy);
        let stable_s =
            check.integer("failback.stable_min_s", self.stable_min_s, defaults::STABLE_MIN_S, WAIT_RANGE);
        match word {
            FailbackSetting::Automatic => {
                FailbackPolicy::Automatic { stable_min: Duration::from_secs(stable_s) }
            }
            FailbackSetting::Manual => FailbackPolicy::Manual,
            FailbackSetting::Never => FailbackPolicy::Never,
        }
    }
}

/// The capacity settings of `[standby]`.
pub(super) struct CapacitySettings {
    pub(super) streams_max: Option<Integer>,
    pub(super) rate_mbit_max: Option<Number>,
    pub(super) sites_at_once: Option<Integer>,
    pub(super) domain: Option<Text>,
    pub(super) uplink_mbit: Option<Number>,
    /// It gives the defaults of the first two.
    pub(super) machine: Machine,
}

/// Checks both sections for the node with this name.
pub(super) fn check(
    rooms: CapacitySettings,
    failback: FailbackSection,
    name: &str,
    check: &mut Validator,
) -> StandbyPolicy {
    let default = defaults::standby_streams_max(rooms.machine);
    let streams = check.integer("standby.streams_max", rooms.streams_max, default, STREAMS_RANGE);
    let per_site = defaults::standby_streams_per_site_max(streams);
    let mbit = |check: &mut Validator, key: &str, number, default| {
        (check.number(key, number, MBIT_RANGE).unwrap_or(default) * 1e6) as u64
    };
    StandbyPolicy {
        streams_max: u32::try_from(streams).unwrap_or(u32::MAX),
        streams_per_site_max: u32::try_from(per_site).unwrap_or(u32::MAX),
        rate_bps_max: mbit(
            check,
            "standby.rate_mbit_max",
            rooms.rate_mbit_max,
            defaults::standby_rate_mbit_max(rooms.machine),
        ),
        sites_at_once: rooms.sites_at_once.and_then(|stated| {
            check.integer("standby.sites_at_once", Some(stated), 1, defaults::SITES_MAX_RANGE).try_into().ok()
        }),
        domain: rooms.domain.map_or_else(|| name.to_owned(), |domain| domain.0),
        uplink_bps: mbit(check, "standby.uplink_mbit", rooms.uplink_mbit, defaults::STANDBY_UPLINK_MBIT),
        failback: failback.check(check),
    }
}
