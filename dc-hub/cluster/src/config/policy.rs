//! `[failback]`, and the policy that it makes together with `[standby]`.

use std::time::Duration;

use decide::control::FailbackPolicy;
use serde::Deserialize;
use service::config::check::{EnumSetting, Validator};
use service::config::values::{Integer, Text};

use super::defaults;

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
    /// How many of the hub's sites it can watch.
    pub sites_max: u32,
    /// Its failure domain, for example a room or a datacenter.
    pub domain: String,
    /// Assumed bandwidth of a site's uplink, in bits per second.
    pub uplink_bps: u64,
    /// The operator has set that rate, so it also caps what sites measure.
    pub is_uplink_stated: bool,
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
    pub(super) fn check(self, check: &mut Validator) -> FailbackPolicy {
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
