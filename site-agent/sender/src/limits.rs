//! Rate limits of traffic classes. Pure.
//!
//! [`rate_limit`] evaluates the configured limits, a [`ByteLimit`] enforces a rate, and [`LinkCapacity`] is the basis of
//! limits in percent.

use std::time::{Duration, Instant};

use jiff::civil::Time;
use wire::token_bucket::TokenBucket;
use wire::transport::TransportSettings;

use crate::settings::{RateAllowance, TrafficClass, TrafficClassLimit};

/// Maximum burst after a pause.
const BURST_MAX: Duration = Duration::from_millis(250);
/// How long after a wait for tokens the rate still counts as throttled; longer than one wait and the next write.
const THROTTLED_FOR: Duration = Duration::from_secs(2);
/// Maximum wait before the limit is evaluated again, since it depends on the time of day and the link.
const WAIT_MAX: Duration = Duration::from_millis(500);

/// Whether `local` is in the period, which may span midnight.
pub(crate) fn is_in_daily_window((from, to): (Time, Time), local: Time) -> bool {
    if from <= to { from <= local && local < to } else { from <= local || local < to }
}

/// The limits that apply on the line with this name: its own, and then those of all lines.
pub(crate) fn limits_on(limits: &[TrafficClassLimit], line: &str) -> Vec<TrafficClassLimit> {
    let own = limits.iter().filter(|limit| limit.path.as_deref() == Some(line));
    own.chain(limits.iter().filter(|limit| limit.path.is_none())).cloned().collect()
}

/// The limit for `class` in payload bytes per second, at the site's `local` time, on a link that carries `capacity` bytes of
/// UDP payload per second. `None` if there is no limit, or if it depends on a capacity that isn't known yet.
pub(crate) fn rate_limit(
    limits: &[TrafficClassLimit],
    class: TrafficClass,
    local: Time,
    capacity: Option<f64>,
) -> Option<f64> {
    let limit = limits.iter().find(|limit| {
        limit.class == class && limit.hours.is_none_or(|hours| is_in_daily_window(hours, local))
    })?;
    let settings = TransportSettings::default();
    match limit.most {
        RateAllowance::Rate(bits) => Some(settings.stream_rate(settings.udp_rate(bits))),
        RateAllowance::Share(share) => capacity.map(|udp| settings.stream_rate(udp) * share),
    }
}

/// Whether footage may be sent faster at another time of day than at `local`.
pub(crate) fn is_limited_by_plan(limits: &[TrafficClassLimit], local: Time) -> bool {
    /// Any capacity orders limits in percent among themselves: 10 Mbit/s.
    const CAPACITY: Option<f64> = Some(1.25e6);
    let changes = || limits.iter().filter_map(|limit| limit.hours).flat_map(|(from, to)| [from, to]);
    [TrafficClass::Live, TrafficClass::Backlog].into_iter().any(|class| {
        let at = |time| rate_limit(limits, class, time, CAPACITY).unwrap_or(f64::INFINITY);
        changes().any(|other| at(other) > at(local))
    })
}

/// Enforces a limit that may change at any time, on chunks of any size.
#[derive(Debug)]
pub(crate) struct ByteLimit(TokenBucket);

impl ByteLimit {
    pub(crate) fn new(now: Instant) -> Self {
        Self(TokenBucket::empty(now))
    }

    /// Takes `bytes` tokens, or returns how long to wait before trying again. `rate` is in bytes per second.
    pub(crate) fn take(&mut self, now: Instant, rate: Option<f64>, bytes: usize) -> Result<(), Duration> {
        let Some(rate) = rate else {
            *self = Self::new(now);
            return Ok(());
        };
        self.0.set_rate(rate, rate * BURST_MAX.as_secs_f64());
        self.0.overdraw(now, bytes as f64).map_err(|wait| wait.clamp(Duration::from_millis(1), WAIT_MAX))
    }

    /// Like [`Self::take`], but only while the bucket is half full. So whoever waits in `take` comes first.
    pub(crate) fn take_spare(
        &mut self,
        now: Instant,
        rate: Option<f64>,
        bytes: usize,
    ) -> Result<(), Duration> {
        self.take(now, rate, 0)?;
        if rate.is_some_and(|rate| self.0.refill(now) < rate * BURST_MAX.as_secs_f64() / 2.0) {
            return Err(BURST_MAX / 8);
        }
        self.take(now, rate, bytes)
    }
}

/// Each traffic class has its own, so that a limit on the backlog doesn't delay live video.
#[derive(Debug)]
pub(crate) struct ClassBuckets {
    live: ByteLimit,
    backlog: ByteLimit,
    fetch: ByteLimit,
}

impl ClassBuckets {
    pub(crate) fn new(now: Instant) -> Self {
        let [live, backlog, fetch] = [0; 3].map(|_| ByteLimit::new(now));
        Self { live, backlog, fetch }
    }

    pub(crate) fn of(&mut self, class: TrafficClass) -> &mut ByteLimit {
        match class {
            TrafficClass::Live => &mut self.live,
            TrafficClass::Backlog => &mut self.backlog,
            TrafficClass::Fetch => &mut self.fetch,
        }
    }
}

/// The measured capacity of the link. While our own limit throttles traffic, measurements show only that limit, and a limit
/// of 50 % would halve itself repeatedly. Therefore the value can only grow during that time.
#[derive(Debug, Default)]
pub(crate) struct LinkCapacity {
    bytes_per_s: Option<f64>,
    /// When somebody last had to wait for tokens.
    throttled: Option<Instant>,
}

impl LinkCapacity {
    /// Must be called when a limit made somebody wait.
    pub(crate) fn throttled(&mut self, now: Instant) {
        self.throttled = Some(now);
    }

    /// Adds a measurement, unless it is zero, and returns the capacity.
    pub(crate) fn add_measurement(&mut self, now: Instant, bytes_per_s: f64) -> Option<f64> {
        let throttled = self.throttled.is_some_and(|at| now.saturating_duration_since(at) < THROTTLED_FOR);
        if bytes_per_s > 0.0 {
            let floor = self.bytes_per_s.filter(|_| throttled).unwrap_or(0.0);
            self.bytes_per_s = Some(bytes_per_s.max(floor));
        }
        self.bytes_per_s
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(hour: i8, minute: i8) -> Time {
        Time::constant(hour, minute, 0, 0)
    }

    fn limit(class: TrafficClass, hours: Option<(Time, Time)>, mbit: f64) -> TrafficClassLimit {
        TrafficClassLimit { class, path: None, hours, most: RateAllowance::Rate(mbit * 1e6) }
    }

    #[test]
    fn only_the_slower_hours_of_a_day_are_limited_by_plan() {
        let at = |hour| Time::constant(hour, 0, 0, 0);
        let limit = |hours, bits| TrafficClassLimit {
            class: TrafficClass::Live,
            path: None,
            hours,
            most: RateAllowance::Rate(bits),
        };
        let (by_day, at_night) = (limit(Some((at(8), at(18))), 1e6), limit(Some((at(18), at(8))), 9e6));
        for limits in [vec![by_day], vec![at_night, limit(None, 1e6)]] {
            assert!(is_limited_by_plan(&limits, at(12)) && !is_limited_by_plan(&limits, at(23)));
        }
        assert!(!is_limited_by_plan(&[limit(None, 1e6)], at(12)));
    }

    #[test]
    fn the_first_limit_that_fits_class_and_hour_counts() {
        let night = Some((at(22, 0), at(6, 30)));
        let limits = [
            limit(TrafficClass::Backlog, night, 8.0),
            limit(TrafficClass::Live, None, 3.0),
            limit(TrafficClass::Backlog, Some((at(6, 0), at(12, 0))), 2.0),
        ];
        let mbit = |class, hour, minute| {
            let rate = rate_limit(&limits, class, at(hour, minute), None)?;
            Some((rate * 8.0 / 1e6 / (1416.0 / 1500.0)).round())
        };
        assert_eq!(mbit(TrafficClass::Backlog, 23, 59), Some(8.0));
        assert_eq!(mbit(TrafficClass::Backlog, 6, 29), Some(8.0));
        assert_eq!(mbit(TrafficClass::Backlog, 6, 30), Some(2.0));
        assert_eq!(mbit(TrafficClass::Backlog, 12, 0), None);
        assert_eq!(mbit(TrafficClass::Live, 12, 0), Some(3.0));
    }

    #[test]
    fn a_lines_own_limit_comes_before_that_of_all_lines_and_binds_no_other() {
        let on_lte = |limit| TrafficClassLimit { path: Some("lte".to_owned()), ..limit };
        let (all, live) = (limit(TrafficClass::Backlog, None, 8.0), limit(TrafficClass::Live, None, 3.0));
        let limits = [all, live, on_lte(limit(TrafficClass::Backlog, None, 0.0))];
        let rate = |line, class| rate_limit(&limits_on(&limits, line), class, at(12, 0), None).unwrap();
        assert_eq!(rate("lte", TrafficClass::Backlog), 0.0);
        assert!(rate("wan", TrafficClass::Backlog) > 900_000.0);
        assert_eq!(rate("lte", TrafficClass::Live), rate("wan", TrafficClass::Live));
    }

    #[test]
    fn a_relative_limit_applies_only_once_the_rate_is_measured() {
        let half = TrafficClassLimit {
            class: TrafficClass::Backlog,
            path: None,
            hours: None,
            most: RateAllowance::Share(0.5),
        };
        assert_eq!(rate_limit(std::slice::from_ref(&half), TrafficClass::Backlog, at(1, 0), None), None);
        let rate = rate_limit(&[half], TrafficClass::Backlog, at(1, 0), Some(1e6)).unwrap();
        assert!((rate - 0.5e6 * 1416.0 / 1452.0).abs() < 1.0, "{rate}");
    }

    /// Bytes sent within `seconds` in chunks of `piece`.
    fn passed(rate: impl Fn(f64) -> Option<f64>, seconds: f64, piece: usize) -> f64 {
        let began = wire::clock::now();
        let (mut now, mut bytes) = (0.0, 0.0);
        let mut bucket = ByteLimit::new(began);
        while now < seconds && bytes < 1e9 {
            match bucket.take(began + Duration::from_secs_f64(now), rate(now), piece) {
                Ok(()) => bytes += piece as f64,
                Err(wait) => now += wait.as_secs_f64(),
            }
        }
        bytes
    }

    #[test]
    fn a_rate_is_kept_whatever_the_size_of_pieces() {
        for piece in [100, 16_384, 500_000] {
            let bytes = passed(|_| Some(250_000.0), 100.0, piece);
            assert!((bytes / 25e6 - 1.0).abs() < 0.03, "{bytes} in pieces of {piece}");
        }
    }

    #[test]
    fn idle_time_earns_no_credit_and_a_zero_limit_stops_sending() {
        let began = wire::clock::now();
        let mut bucket = ByteLimit::new(began);
        let later = began + Duration::from_secs(3600);
        let burst = (0..1000).filter(|_| bucket.take(later, Some(250_000.0), 1000).is_ok()).count();
        assert_eq!(burst, 63, "a quarter of a second's worth, and one overdraft");
        assert_eq!(bucket.take(later, Some(0.0), 1), Err(WAIT_MAX));
        assert_eq!(passed(|now| Some(if now < 50.0 { 0.0 } else { 1000.0 }), 100.0, 100), 50_100.0);
    }

    #[test]
    fn a_relative_limit_does_not_shrink_its_own_base_rate() {
        let mut capacity = LinkCapacity::default();
        let now = wire::clock::now();
        assert_eq!(capacity.add_measurement(now, 0.0), None);
        assert_eq!(capacity.add_measurement(now, 100.0), Some(100.0));
        capacity.throttled(now);
        assert_eq!(capacity.add_measurement(now, 50.0), Some(100.0));
        assert_eq!(capacity.add_measurement(now + THROTTLED_FOR / 2, 50.0), Some(100.0));
        assert_eq!(capacity.add_measurement(now, 120.0), Some(120.0));
        // Nobody has to wait anymore, so the link itself is slower.
        assert_eq!(capacity.add_measurement(now + THROTTLED_FOR, 20.0), Some(20.0));
    }

    #[test]
    fn previews_get_only_what_the_recording_leaves_of_a_limit() {
        for (recorded_per_s, spare_per_s) in [(30_000, 70_000), (100_000, 0)] {
            let (start, rate) = (wire::clock::now(), Some(100_000.0));
            let (mut bucket, mut recorded, mut spare) = (ByteLimit::new(start), 0_u64, 0_u64);
            for ms in 0..100_000 {
                let now = start + Duration::from_millis(ms);
                if bucket.take_spare(now, rate, 1000).is_ok() {
                    spare += 1000;
                }
                if recorded < (ms / 1000 + 1) * recorded_per_s && bucket.take(now, rate, 10_000).is_ok() {
                    recorded += 10_000;
                }
            }
            assert_eq!(recorded / 100, recorded_per_s);
            assert!((spare / 100).abs_diff(spare_per_s) < 1000, "{spare}");
        }
    }
}
