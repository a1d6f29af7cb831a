//! Computes transfer times over a link whose capacity depends on the time of day. Pure.

use std::time::Duration;

use wire::UnixMicros;

/// A period with constant conditions.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct LinkScheduleInterval {
    /// `MAX` in the last period.
    pub until: UnixMicros,
    /// The limit for the backlog in payload bytes per second.
    pub backlog_max: Option<f64>,
    /// Whether scheduled streams are sent.
    pub window: bool,
}

impl LinkScheduleInterval {
    /// A single period without end.
    pub fn always(backlog_max: Option<f64>, window: bool) -> Vec<Self> {
        vec![Self { until: UnixMicros::MAX, backlog_max, window }]
    }
}

/// The link's future use. Transfers are placed one after another.
#[derive(Clone, Debug)]
pub(super) struct LinkSchedule {
    periods: Vec<ScheduledPeriod>,
}

/// Times are in seconds from now, `rate` is in bytes per second, `used` in bytes.
#[derive(Clone, Copy, Debug)]
struct ScheduledPeriod {
    from: f64,
    to: f64,
    rate: f64,
    window: bool,
    used: f64,
}

impl ScheduledPeriod {
    fn free(&self) -> f64 {
        if self.rate > 0.0 { (self.rate * (self.to - self.from) - self.used).max(0.0) } else { 0.0 }
    }
}

impl LinkSchedule {
    /// `rate` is what the link leaves for the backlog when there is no limit.
    pub(super) fn new(now: UnixMicros, rate: f64, periods: &[LinkScheduleInterval]) -> Self {
        let mut from = 0.0;
        let scheduled_period = |period: &LinkScheduleInterval| {
            let to = match period.until {
                UnixMicros::MAX => f64::INFINITY,
                until if until > now => until.since(now).as_secs_f64(),
                _ => 0.0,
            };
            let rate = rate.min(period.backlog_max.unwrap_or(f64::MAX)).max(0.0);
            let begins = std::mem::replace(&mut from, to);
            ScheduledPeriod { from: begins, to, rate, window: period.window, used: 0.0 }
        };
        Self { periods: periods.iter().map(scheduled_period).collect() }
    }

    /// The current rate in bytes per second.
    pub(super) fn rate(&self) -> f64 {
        self.periods.first().map_or(0.0, |period| period.rate)
    }

    /// Schedules a transfer of `bytes` after the earlier ones; for `scheduled` streams only in transfer windows. Returns when it
    /// will be finished. If that is never, or later than `within`, nothing is scheduled and the result is `None`.
    pub(super) fn schedule(
        &mut self,
        bytes: u64,
        scheduled: bool,
        within: Option<Duration>,
    ) -> Option<Duration> {
        let mut left = bytes as f64;
        let mut taken = Vec::new();
        let mut end = 0.0;
        for (place, period) in self.periods.iter().enumerate() {
            let takes = if scheduled && !period.window { 0.0 } else { period.free().min(left) };
            if takes > 0.0 || (left <= 0.0 && taken.is_empty()) {
                taken.push((place, takes));
                end = period.from + (period.used + takes) / period.rate.max(f64::MIN_POSITIVE);
                left -= takes;
            }
            if left <= 0.0 {
                break;
            }
        }
        let end = Some(end).filter(|end| left <= 0.0 && *end < HORIZON_S)?;
        let end = Duration::from_secs_f64(end);
        if within.is_some_and(|within| end > within) {
            return None;
        }
        for (place, bytes) in taken {
            if let Some(period) = self.periods.get_mut(place) {
                period.used += bytes;
            }
        }
        Some(end)
    }
}

/// Longer times count as never.
pub(super) const HORIZON_S: f64 = 10.0 * 365.0 * 86_400.0;

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: UnixMicros = UnixMicros(1_750_000_000_000_000);

    fn at(seconds: u64) -> UnixMicros {
        NOW + Duration::from_secs(seconds)
    }

    fn crossed(link_schedule: &mut LinkSchedule, bytes: u64, scheduled: bool) -> Option<u64> {
        link_schedule.schedule(bytes, scheduled, None).map(|after| after.as_secs())
    }

    #[test]
    fn transfers_are_scheduled_sequentially() {
        let mut link_schedule = LinkSchedule::new(NOW, 100.0, &LinkScheduleInterval::always(None, true));
        assert_eq!(crossed(&mut link_schedule, 1_000, false), Some(10));
        assert_eq!(link_schedule.schedule(1_000, false, Some(Duration::from_secs(19))), None, "too late");
        assert_eq!(
            crossed(&mut link_schedule, 1_000, true),
            Some(20),
            "a rejected transfer takes no capacity"
        );
    }

    #[test]
    fn each_period_applies_its_own_rate_limit() {
        let periods = [
            LinkScheduleInterval { until: at(100), backlog_max: Some(10.0), window: false },
            LinkScheduleInterval { until: UnixMicros::MAX, backlog_max: None, window: false },
        ];
        let mut link_schedule = LinkSchedule::new(NOW, 100.0, &periods);
        assert_eq!(link_schedule.rate(), 10.0);
        assert_eq!(crossed(&mut link_schedule, 500, false), Some(50));
        // 500 bytes until 100 s, the others ten times as fast.
        assert_eq!(crossed(&mut link_schedule, 1_500, false), Some(110));
        assert_eq!(crossed(&mut link_schedule, 1, true), None, "no window ever opens");
    }

    #[test]
    fn scheduled_streams_wait_for_a_window_and_others_do_not_wait_for_them() {
        let periods = [
            LinkScheduleInterval { until: at(100), backlog_max: None, window: false },
            LinkScheduleInterval { until: at(200), backlog_max: None, window: true },
            LinkScheduleInterval { until: UnixMicros::MAX, backlog_max: None, window: false },
        ];
        let mut link_schedule = LinkSchedule::new(NOW, 100.0, &periods);
        assert_eq!(crossed(&mut link_schedule, 4_000, true), Some(140));
        assert_eq!(crossed(&mut link_schedule, 1_000, false), Some(10));
        assert_eq!(crossed(&mut link_schedule, 7_000, true), None, "6,000 bytes of the window are left");
        assert_eq!(crossed(&mut link_schedule, 6_000, true), Some(200));
        assert_eq!(crossed(&mut link_schedule, 10_000, false), Some(210), "the window is full");
    }

    #[test]
    fn nothing_arrives_at_a_rate_of_zero() {
        let mut link_schedule = LinkSchedule::new(NOW, 0.0, &LinkScheduleInterval::always(None, true));
        assert_eq!(link_schedule.schedule(1, false, None), None);
    }
}
