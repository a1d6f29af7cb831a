//! Works out the rate of one line from what it delivers, and when to fill it in order to find out. Pure.
//!
//! Only a full line shows its rate. What it carries at other times is a lower bound. Rates are in bytes of UDP payload per second.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// The line has to be full for this many samples in a row, so that one hiccup isn't taken for its rate.
const FULL_SAMPLES_MIN: usize = 2;
/// The sender goes by the median of this many samples.
const CURRENT_SAMPLES: usize = 5;
/// The hub is told the median of this period.
const REPORTED_PERIOD: Duration = Duration::from_secs(30);
/// Rates that differ by less than this factor count as the same.
const CHANGE: f64 = 1.2;
/// A line that hasn't been full for [`REPORTED_PERIOD`] is assumed to gain its rate once more in this time. So a stream that was left
/// out is tried again, even where the site's limits allow no probe.
const REGAINED_IN: Duration = Duration::from_secs(60);
/// The pause before a probe is shortest after the rate has fallen, since most such falls pass. It grows fourfold with each probe.
const PAUSE_MIN: Duration = Duration::from_secs(15);
const PAUSE_MAX: Duration = Duration::from_secs(24 * 3600);
/// A probe also follows once the line has carried this many times what the last one cost.
const TRAFFIC_PER_PROBE: u64 = 100;

/// What a line has delivered in about a second.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sample {
    pub(crate) bytes: u64,
    pub(crate) length: Duration,
    /// Data has waited for the line nearly all that time.
    pub(crate) was_full: bool,
}

impl Sample {
    fn rate(self) -> f64 {
        self.bytes as f64 / self.length.as_secs_f64().max(1e-3)
    }
}

/// The rate of a line as the hub is told it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct MeasuredRate {
    pub(crate) rate: f64,
    pub(crate) is_lower_bound: bool,
}

/// The last time that the rate was measured or probed.
#[derive(Clone, Copy, Debug)]
struct Check {
    at: Instant,
    /// The bytes that a probe would take.
    cost: u64,
    carried_since: u64,
}

/// The measurements of one line. They outlast connections.
#[derive(Debug, Default)]
pub(crate) struct LineMeter {
    /// The rates of full samples in a row that aren't enough to count yet.
    unconfirmed: Vec<f64>,
    is_full: bool,
    /// The rates of the full samples in the latest period that had any.
    samples: VecDeque<(Instant, f64)>,
    reported: Option<MeasuredRate>,
    checked: Option<Check>,
    /// The pause before the next probe, if it is shorter than [`PAUSE_MAX`].
    pause: Option<Duration>,
    /// The rate of the site's cameras at the last probe.
    probed_for: f64,
}

impl LineMeter {
    pub(crate) fn add(&mut self, now: Instant, sample: Sample) {
        if let Some(check) = &mut self.checked {
            check.carried_since += sample.bytes;
        }
        if !sample.was_full || sample.bytes == 0 {
            self.unconfirmed.clear();
            self.is_full = false;
            if self.reported.is_some_and(|known| sample.rate() > known.rate * CHANGE * CHANGE) {
                self.reported = Some(MeasuredRate { rate: sample.rate(), is_lower_bound: true });
                self.pause = Some(PAUSE_MIN);
            }
            return;
        }
        self.unconfirmed.push(sample.rate());
        self.is_full |= self.unconfirmed.len() >= FULL_SAMPLES_MIN;
        if self.is_full {
            self.count_full_samples(now);
        }
    }

    fn count_full_samples(&mut self, now: Instant) {
        if self.reported.is_some_and(|known| known.is_lower_bound) {
            self.samples.clear();
        }
        self.samples.retain(|(at, _)| now.saturating_duration_since(*at) < REPORTED_PERIOD);
        self.samples.extend(self.unconfirmed.drain(..).map(|rate| (now, rate)));
        let rate = self.median(usize::MAX);
        // The first measurement is repeated soon too, since a standby may still be using the line when an agent starts.
        if self.reported.is_none_or(|known| self.median(CURRENT_SAMPLES) * CHANGE < known.rate) {
            self.pause = Some(PAUSE_MIN);
        }
        self.reported = Some(MeasuredRate { rate, is_lower_bound: false });
        self.checked =
            Some(Check { at: now, cost: (rate * (FULL_SAMPLES_MIN + 1) as f64) as u64, carried_since: 0 });
    }

    fn median(&self, latest: usize) -> f64 {
        let mut rates: Vec<f64> = self.samples.iter().rev().take(latest).map(|(_, rate)| *rate).collect();
        rates.sort_by(f64::total_cmp);
        rates.get(rates.len() / 2).copied().unwrap_or_default()
    }

    /// Whether the latest sample has measured the line.
    pub(crate) fn is_full(&self) -> bool {
        self.is_full
    }

    pub(crate) fn reported(&self) -> Option<MeasuredRate> {
        self.reported
    }

    /// The rate with which to choose streams. `None` if the line has never been full.
    pub(crate) fn assumed(&self, now: Instant) -> Option<f64> {
        let (at, _) = self.samples.back()?;
        let stale_for = now.saturating_duration_since(*at).saturating_sub(REPORTED_PERIOD);
        let bound = self.reported.filter(|known| known.is_lower_bound).map_or(0.0, |known| known.rate);
        Some((self.median(CURRENT_SAMPLES) * (1.0 + stale_for.div_duration_f64(REGAINED_IN))).max(bound))
    }

    /// Whether to fill the line now. `recorded` is the rate of all the site's streams.
    pub(crate) fn needs_probe(&self, now: Instant, recorded: f64) -> bool {
        let Some(check) = self.checked else { return true };
        let waited = now.saturating_duration_since(check.at);
        let may_be_outgrown = recorded > self.probed_for * CHANGE
            && self.reported.is_some_and(|known| known.is_lower_bound && known.rate < recorded * CHANGE);
        let is_paid_for = check.carried_since / TRAFFIC_PER_PROBE > check.cost;
        waited >= if may_be_outgrown || is_paid_for { PAUSE_MIN } else { self.pause.unwrap_or(PAUSE_MAX) }
    }

    /// A probe begins. It counts from now, so a connection that keeps breaking doesn't repeat it each time.
    pub(crate) fn begin_probe(&mut self, now: Instant, recorded: f64, bytes_max: u64) {
        self.pause = self.pause.map(|pause| 4 * pause).filter(|pause| *pause < PAUSE_MAX);
        if self.reported.is_none() {
            self.pause.get_or_insert(PAUSE_MIN);
        }
        self.probed_for = recorded;
        self.checked = Some(Check { at: now, cost: bytes_max, carried_since: 0 });
    }

    /// A probe has delivered this without keeping the line full.
    pub(crate) fn end_unfilled_probe(&mut self, delivered: Sample) {
        let rate = delivered.rate();
        if self.reported.is_none_or(|known| known.is_lower_bound || rate > known.rate * CHANGE) {
            self.reported = Some(MeasuredRate { rate, is_lower_bound: true });
            self.pause = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    struct Line {
        meter: LineMeter,
        now: Instant,
    }

    impl Line {
        fn new() -> Self {
            Self { meter: LineMeter::default(), now: wire::clock::now() }
        }

        fn carry(&mut self, seconds: u32, bytes: u64, was_full: bool) {
            for _ in 0..seconds {
                self.now += SECOND;
                self.meter.add(self.now, Sample { bytes, length: SECOND, was_full });
            }
        }

        fn rates(&self) -> [Option<f64>; 2] {
            [self.meter.assumed(self.now), self.meter.reported().map(|known| known.rate)]
        }

        /// Runs a line of 1,000 bytes a second that carries `traffic`, and returns how often it was probed.
        fn probes(&mut self, seconds: u32, traffic: u64) -> u32 {
            let mut probes = 0;
            for _ in 0..seconds {
                self.carry(1, traffic, false);
                if self.meter.needs_probe(self.now, 3000.0) {
                    self.meter.begin_probe(self.now, 3000.0, 20_000);
                    self.carry(3, 1000, true);
                    probes += 1;
                }
            }
            probes
        }
    }

    #[test]
    fn an_idle_line_a_hiccup_and_an_outage_measure_nothing() {
        let mut line = Line::new();
        line.carry(20, 250, false);
        line.carry(1, 10, true);
        line.carry(9, 0, true);
        assert_eq!(line.rates(), [None, None]);
        line.carry(2, 1000, true);
        line.carry(20, 250, false);
        assert_eq!(line.rates(), [Some(1000.0); 2]);
    }

    #[test]
    fn the_sender_follows_a_change_sooner_than_the_hub_is_told() {
        let mut line = Line::new();
        line.carry(60, 2000, true);
        line.carry(3, 300, true);
        assert_eq!(line.rates(), [Some(300.0), Some(2000.0)]);
        line.carry(15, 300, true);
        assert_eq!(line.rates(), [Some(300.0); 2]);
        line.carry(1, 900, false);
        assert_eq!(line.meter.reported(), Some(MeasuredRate { rate: 900.0, is_lower_bound: true }));
    }

    #[test]
    fn a_fall_that_has_passed_is_forgotten_with_probes_and_without() {
        let mut line = Line::new();
        line.carry(5, 300, true);
        line.carry(90, 100, false);
        assert_eq!(line.rates(), [Some(600.0), Some(300.0)]);
        assert_eq!(line.probes(1, 100), 1);
        assert_eq!(line.rates(), [Some(1000.0); 2]);
    }

    #[test]
    fn probes_cost_a_hundredth_of_the_traffic_and_one_a_day() {
        let mut line = Line::new();
        assert!(line.probes(86_400, 0) < 10);
        assert_eq!(line.probes(86_400, 0), 1);
        assert_eq!(line.probes(10_500, 300), 10);
    }

    #[test]
    fn a_lower_bound_is_probed_again_when_the_cameras_come_near_it() {
        let mut line = Line::new();
        line.meter.begin_probe(line.now, 100.0, 1000);
        line.meter.end_unfilled_probe(Sample { bytes: 1000, length: SECOND, was_full: false });
        line.carry(60, 100, false);
        assert_eq!(line.rates(), [None, Some(1000.0)]);
        assert_eq!([500.0, 900.0].map(|recorded| line.meter.needs_probe(line.now, recorded)), [false, true]);
    }
}
