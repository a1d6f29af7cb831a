//! Measures how quickly the connection adapts to changes of the link.
//!
//! Means are over windows of 300 ms, or two round trips if that is longer.

use std::time::Duration;

use serde::Serialize;

use crate::arrivals::Arrivals;
use crate::line::{Line, PAYLOAD};
use crate::options::Options;
use crate::spread::Spread;

/// Queueing delay in ms below which the queue counts as drained.
const CALM: f64 = 25.0;

/// The response to a capacity change.
#[derive(Clone, Debug, Serialize)]
pub struct StepResponse {
    /// Time of the change.
    pub at_s: f64,
    /// The new capacity.
    pub to_mbit: f64,
    /// Time until a window first reaches 90 % of the achievable goodput.
    pub settle_s: Option<f64>,
    /// Time until the last window below 90 %. Random loss and probing can cause isolated dips.
    pub held_s: Option<f64>,
    /// Time until a window's mean queueing delay is first below 25 ms.
    pub queue_s: Option<f64>,
}

/// The recovery from an outage.
#[derive(Clone, Debug, Serialize)]
pub struct OutageRecovery {
    /// When the outage ended.
    pub healed_s: f64,
    /// Time until the first byte arrives.
    pub first_s: Option<f64>,
    /// Time until a window first reaches 85 % of the achievable goodput.
    pub full_s: Option<f64>,
}

/// The measurements to analyse.
pub(crate) struct Reactions<'a> {
    pub(crate) arrivals: &'a Arrivals,
    pub(crate) queue: &'a [(f64, Option<Duration>)],
    pub(crate) line: &'a Line,
    pub(crate) options: &'a Options,
}

impl Reactions<'_> {
    /// The response to a capacity of `mbit` between `at` and `end`.
    pub(crate) fn step_response(&self, (at, end, mbit): (f64, f64, f64)) -> StepResponse {
        let window = self.options.window();
        // The receiver sees the change half a round trip later.
        let begin = at + self.options.path.rtt_ms / 2000.0;
        let enough = |mean: f64| mean >= 0.9 * mbit * PAYLOAD;
        let windows = || self.arrivals.windows(begin, end, window);
        let last_short = windows().filter(|(_, mean)| !enough(*mean)).last().map(|(last, _)| last);
        let short_at_end = last_short.is_some_and(|last| last + 0.02 > end);
        let mut later = (0..).map(|step| at + f64::from(step) * 0.05).take_while(|from| from + window <= end);
        let calm =
            later.find(|&from| Spread::of(queue_ms(self.queue, from, from + window).collect()).mean < CALM);
        StepResponse {
            at_s: at,
            to_mbit: mbit,
            settle_s: first(windows(), enough).map(|end| end - begin),
            held_s: (!short_at_end).then(|| last_short.map_or(0.0, |last| last - begin)),
            queue_s: calm.map(|from| from - at),
        }
    }

    /// The recovery from an outage that ended at `healed`.
    pub(crate) fn outage_recovery(&self, healed: f64) -> OutageRecovery {
        let end = self.options.for_s;
        let enough = 0.85 * PAYLOAD * self.line.mbit(healed, end);
        let windows = self.arrivals.windows(healed, end, self.options.window());
        OutageRecovery {
            healed_s: healed,
            first_s: self.arrivals.first_after(healed).map(|first| first - healed),
            full_s: first(windows, |mean| mean >= enough).map(|end| end - healed),
        }
    }
}

/// Queueing delay samples between two times, skipping those taken at rate zero.
pub(crate) fn queue_ms(samples: &[(f64, Option<Duration>)], from: f64, to: f64) -> impl Iterator<Item = f64> {
    let samples = samples.iter().filter(move |(at, _)| (from..to).contains(at));
    samples.filter_map(|(_, queue)| Some(queue.as_ref()?.as_secs_f64() * 1e3))
}

fn first(mut windows: impl Iterator<Item = (f64, f64)>, enough: impl Fn(f64) -> bool) -> Option<f64> {
    windows.find(|(_, mean)| enough(*mean)).map(|(end, _)| end)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a 10 s run from per-second goodput and queueing delay.
    fn reactions(words: &str, mbit: [f64; 10], queue_ms: [u64; 10], check: impl Fn(&Reactions<'_>)) {
        let options = Options::parse(words.split(' ')).unwrap();
        let (arrivals, mut queue) = (Arrivals::new(Duration::from_secs(10)), Vec::new());
        for step in 0..1000_u16 {
            let second = usize::from(step / 100);
            arrivals.count(Duration::from_millis(u64::from(step) * 10 + 5), (mbit[second] * 1250.0) as u64);
            queue.push((f64::from(step) * 0.01, Some(Duration::from_millis(queue_ms[second]))));
        }
        let line = Line::new(&options.wan().unwrap());
        check(&Reactions { arrivals: &arrivals, queue: &queue, line: &line, options: &options });
    }

    fn near(found: Option<f64>, expected: f64) {
        assert!((found.unwrap() - expected).abs() < 0.05, "{found:?}, not {expected}");
    }

    #[test]
    fn settle_and_hold_times_after_a_capacity_step() {
        let words = "--mbit 50 --for 10 --step 2:10,6:50";
        let mbit = [48.0, 48.0, 2.0, 9.5, 5.0, 9.5, 9.5, 20.0, 20.0, 20.0];
        let queue = [5, 5, 200, 80, 5, 5, 5, 5, 5, 5];
        reactions(words, mbit, queue, |reactions| {
            let steps = reactions.line.steps(reactions.options);
            let [down, up] = [steps[0], steps[1]].map(|step| reactions.step_response(step));
            // 90 % of 9.58 Mbit/s with most of the window in the fourth second; the fifth is short again.
            near(down.settle_s, 1.27);
            near(down.held_s, 3.26);
            near(down.queue_s, 1.95);
            assert_eq!((up.settle_s, up.held_s), (None, None));
            near(up.queue_s, 0.0);
        });
    }

    #[test]
    fn first_byte_and_full_rate_times_after_an_outage() {
        let mbit = [19.0, 19.0, 0.0, 0.0, 0.0, 0.0, 5.0, 19.0, 19.0, 19.0];
        reactions("--mbit 20 --for 10 --outage 2:3", mbit, [0; 10], |reactions| {
            let resumed = reactions.outage_recovery(5.0);
            near(resumed.first_s, 1.0);
            near(resumed.full_s, 2.24);
        });
    }
}
