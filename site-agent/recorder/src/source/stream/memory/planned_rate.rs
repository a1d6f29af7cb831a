//! Follows a stream's measured rate with the one that a standby plans with. Pure.
//!
//! The plan rises at once. It stays up for as long again as it was needed, so a shower is soon forgotten, and a quiet night doesn't
//! undo a busy week. It changes in few steps, because each step is an entry in the hub's control log.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use wire::UnixMicros;
use wire::backoff::Backoff;

const DAY: Duration = Duration::from_secs(24 * 3600);
const HOUR_US: i64 = 3_600_000_000;
/// The least time for which a rate stays up. It doubles with each fall, so that a restless stream settles at its peaks.
const STAYS_UP: Backoff = Backoff::new(Duration::from_secs(25), DAY);
/// A smaller fall hardly makes room for another stream, but sends the site's whole configuration to every node. So it waits for a day.
const WORTHWHILE_FALL_BPS: u64 = 50_000;
/// A measurement that comes this soon after a high one may still contain the end of that peak.
const PEAK_FADES: Duration = Duration::from_secs(15);

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct PlannedRate {
    pub(super) bps: u64,
    /// Since when no measurement has come near it.
    since: UnixMicros,
    /// The highest measurement of that time.
    peak_bps: u64,
    /// When the stream first needed about this rate.
    needed_from: UnixMicros,
    /// The plan at that time, or after its last fall. A rate that is half as high again counts as a new one.
    base_bps: u64,
    /// How often the plan has fallen without a day's rest in between, and when it last did.
    falls: u32,
    fell_at: UnixMicros,
}

impl PlannedRate {
    pub(super) fn after(before: Option<Self>, measured_bps: u64, now: UnixMicros) -> Self {
        let before = before.unwrap_or_default();
        let with_margin = |bps: u64| bps.saturating_add(bps / 8);
        let needed = Self { since: now, peak_bps: 0, ..before };
        if measured_bps > before.bps {
            let risen = Self { bps: with_margin(measured_bps), ..needed };
            let is_new = measured_bps / 3 * 2 > before.base_bps;
            return if is_new { Self { needed_from: now, base_bps: risen.bps, ..risen } } else { risen };
        }
        if measured_bps >= before.bps / 3 * 2 || now < before.since {
            return needed;
        }
        let quiet_for = now.since(before.since);
        let peak_bps = if quiet_for < PEAK_FADES { 0 } else { before.peak_bps.max(measured_bps) };
        let falls = if now.since(before.fell_at) < DAY { before.falls } else { 0 };
        let bps = with_margin(peak_bps);
        let least =
            if before.bps.saturating_sub(bps) < WORTHWHILE_FALL_BPS { DAY } else { STAYS_UP.after(falls) };
        if quiet_for < before.since.since(before.needed_from).clamp(least, DAY) {
            return Self { peak_bps, ..before };
        }
        Self { bps, base_bps: bps, falls: falls.saturating_add(1), fell_at: now, ..needed }
    }

    /// Whether it differs enough from `before` to be written. Nearly every measurement changes its times, which are saved once an hour.
    pub(super) fn is_worth_saving(self, before: Self) -> bool {
        self.bps != before.bps || self.since.0 / HOUR_US != before.since.0 / HOUR_US
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the plan after each measurement, which is given with its second. All rates are in kbit/s.
    fn plans<const N: usize>(measurements: [(i64, u64); N]) -> [u64; N] {
        let mut rate = None;
        measurements.map(|(second, kbit)| {
            rate.insert(PlannedRate::after(rate, 1000 * kbit, UnixMicros(second * 1_000_000))).bps / 1000
        })
    }

    #[test]
    fn a_shower_raises_the_plan_at_once_and_is_forgotten_half_a_minute_later() {
        let shower = [(0, 160), (10, 170), (20, 1600), (30, 1600), (40, 900), (50, 160), (60, 152)];
        assert_eq!(plans(shower), [180, 180, 1800, 1800, 1800, 1800, 180]);
    }

    #[test]
    fn a_rate_that_has_lasted_falls_only_after_a_whole_quiet_day() {
        let hours = [(0, 1600), (48, 1700), (60, 160), (71, 80), (72, 80)];
        assert_eq!(plans(hours.map(|(hour, bps)| (hour * 3600, bps))), [1800, 1800, 1800, 1800, 180]);
    }

    #[test]
    fn each_fall_doubles_the_wait_for_the_next() {
        let bursts =
            [(0, 1600), (30, 160), (40, 1600), (70, 160), (90, 160), (100, 1600), (190, 160), (200, 160)];
        assert_eq!(plans(bursts), [1800, 180, 1800, 1800, 180, 1800, 1800, 180]);
    }

    #[test]
    fn a_small_fall_waits_for_a_day() {
        assert_eq!(plans([(0, 40), (30, 8), (86_399, 8), (86_400, 8)]), [45, 45, 45, 9]);
    }
}
