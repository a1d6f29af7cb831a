//! What happens to the simulated site, hour by hour. Pure.

use std::ops::Range;
use std::time::Duration;

use wire::UnixMicros;

pub(super) const SITE: &str = "shop-1";
pub(super) const HOUR_S: u64 = 3600;
pub(super) const DAY_HOURS: u64 = 24;
/// The site's own retention, whose tombstones reach the hub.
pub(super) const SITE_KEEP_HOURS: usize = 7 * 24;
/// The second day. Nothing else happens in these hours.
const HELD_HOURS: Range<u64> = DAY_HOURS + 2..DAY_HOURS + 8;

/// Incidents are counted back from the end, so that vaults of all ages have the same last days.
#[derive(Clone, Copy, Debug)]
pub(super) struct History {
    pub(super) days: u64,
    /// At the hub.
    pub(super) keep_days: u64,
    pub(super) cameras: u64,
    pub(super) segment_s: u64,
    pub(super) end: UnixMicros,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Incident {
    /// For the time of one segment.
    CameraDown,
    /// It costs one segment.
    SiteRestarts,
    /// The hub salvages its last segment, and a standby records the rest of the hour.
    RecorderDies,
    /// The site deletes this hour before the hub has it.
    FootageLost,
}

impl History {
    /// The beginning of an hour, counted from the first.
    pub(super) fn time(&self, hour: u64) -> UnixMicros {
        self.end - Duration::from_secs((self.days * DAY_HOURS - hour) * HOUR_S)
    }

    pub(super) fn day(&self, day: u64) -> Range<UnixMicros> {
        self.time(day * DAY_HOURS)..self.time((day + 1) * DAY_HOURS)
    }

    pub(super) fn keep(&self) -> Duration {
        Duration::from_secs(self.keep_days * DAY_HOURS * HOUR_S)
    }

    pub(super) fn incident(&self, hour: u64) -> Option<Incident> {
        let days_left = self.days - 1 - hour / DAY_HOURS;
        match hour % DAY_HOURS {
            10 if days_left.is_multiple_of(3) => Some(Incident::CameraDown),
            12 if days_left % 14 == 5 => Some(Incident::SiteRestarts),
            14 if days_left % 90 == 20 => Some(Incident::RecorderDies),
            18 if days_left % 180 == 25 => Some(Incident::FootageLost),
            _ => None,
        }
    }

    pub(super) fn hub_restarts_after(&self, day: u64) -> bool {
        (self.days - 1 - day) % 30 == 10
    }

    /// Under a hold that never ends.
    pub(super) fn held(&self) -> Range<UnixMicros> {
        self.time(HELD_HOURS.start)..self.time(HELD_HOURS.end)
    }

    /// Whether the hub may still have footage of this hour in the end.
    pub(super) fn remains(&self, hour: u64) -> bool {
        HELD_HOURS.contains(&hour) || hour + 1 >= (self.days - self.keep_days) * DAY_HOURS
    }

    pub(super) fn camera_ids(&self) -> impl Iterator<Item = String> {
        (1..=self.cameras).map(|number| format!("cam-{number:03}"))
    }
}
