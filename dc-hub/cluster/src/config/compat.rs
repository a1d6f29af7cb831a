//! Keys that only release 2be55a4 wrote. They do what they did there.

use std::time::Duration;

use archive::settings::compat::{ballast_bytes, scrub_rate_max};
use sender::settings::congestion;
use serde::Deserialize;
use service::config::check::Validator;
use service::config::values::{Integer, Number, Text};

use super::HubConfig;
use super::policy::WAIT_RANGE;

const MIB: u64 = 1 << 20;

#[derive(Deserialize, Default)]
#[serde(default)]
pub(super) struct OldKeys {
    hub: OldHub,
    vault: OldVault,
    limits: OldLimits,
    failback: OldFailback,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct OldHub {
    congestion: Option<Text>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct OldVault {
    journal_mb: Option<Integer>,
    ballast_mb: Option<Integer>,
    scrub_mb_s_max: Option<Number>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct OldLimits {
    ledgers_per_site_max: Option<Integer>,
    tail_mb_per_site_max: Option<Integer>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct OldFailback {
    active_min_s: Option<Integer>,
}

impl OldKeys {
    pub(super) fn apply(self, config: &mut HubConfig, check: &mut Validator) {
        let HubConfig { hub, vault, limits, .. } = config;
        hub.congestion =
            congestion::check(check, ("hub.congestion", self.hub.congestion), ("hub.congestion", None));
        vault.ballast_bytes = ballast_bytes("vault", self.vault.ballast_mb, check);
        vault.scrub.rate_max = scrub_rate_max("vault", self.vault.scrub_mb_s_max, check);
        for (key, mib, bytes) in [
            ("vault.journal_mb", self.vault.journal_mb, &mut vault.journal_file_bytes),
            (
                "limits.tail_mb_per_site_max",
                self.limits.tail_mb_per_site_max,
                &mut limits.tail_bytes_per_site_max,
            ),
        ] {
            *bytes = check.integer(key, mib, *bytes / MIB, 8..=65_536).saturating_mul(MIB);
        }
        let (key, default) = ("limits.ledgers_per_site_max", limits.ledgers_per_site_max as u64);
        let ledgers = check.integer(key, self.limits.ledgers_per_site_max, default, 16..=1_000_000);
        limits.ledgers_per_site_max = usize::try_from(ledgers).unwrap_or(usize::MAX);
        let active_s = check.integer("failback.active_min_s", self.failback.active_min_s, 0, WAIT_RANGE);
        config.failback_active_min = Duration::from_secs(active_s);
    }
}
