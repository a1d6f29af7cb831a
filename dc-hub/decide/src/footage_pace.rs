//! Decides how many parts of footage a node takes from its sites, so that time is left for heartbeats and probes.
//!
//! There is no limit until the node is late. From then on the rate follows the delay of the node's threads: it grows while that
//! is short, and shrinks while it is long. So the node needs no figure for what a part costs or for what else its machine does.

use std::time::Duration;

use crate::time::BootInstant;

/// A node is late if its threads are woken this long after they were due. That is less than half the time that a camera has for
/// its answer.
pub const LATE_AFTER: Duration = Duration::from_millis(200);
/// The delay at which the rate stays as it is. Its swings stay well below [`LATE_AFTER`].
const LAG_AIM: Duration = Duration::from_millis(50);
/// What one sample without any delay adds to the rate, as a share of it.
const GROWTH: f64 = 0.1;
/// The share of the rate that is left after the worst sample.
const SHRINK_MAX: f64 = 0.5;
/// The least rate, in parts per second. Footage keeps arriving whatever makes the node late.
const RATE_MIN: f64 = 20.0;
/// The limit stays within this multiple of what is taken, so that it soon has an effect when the delay grows.
const UNUSED_FACTOR_MAX: f64 = 3.0;
/// What is taken is averaged over this time. A longer sample counts as this long.
const AVERAGED_OVER: Duration = Duration::from_secs(1);
/// The limit ends once the node hasn't been late, and no part has waited, for this long.
const LIMIT_LASTS: Duration = Duration::from_secs(5);
/// Footage is held back if the waiting parts need this long at the present rate. Shorter waits only smooth a burst.
const HELD_BACK_FROM: Duration = Duration::from_millis(500);

/// What a node has measured since the previous sample. It takes about ten a second.
#[derive(Clone, Copy, Debug, Default)]
pub struct PaceSample {
    /// The longest delay of its threads.
    pub lag: Duration,
    /// The parts that it has begun to read.
    pub taken: u32,
    /// The parts that are waiting for their turn now.
    pub waiting: u32,
}

/// How much footage a node takes until the next sample.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FootageAllowance {
    pub parts: usize,
    /// Whether so many parts wait that footage falls behind.
    pub holds_back: bool,
}

/// The rate at which one node takes footage.
#[derive(Clone, Debug, Default)]
pub struct FootagePace {
    sampled_at: BootInstant,
    taken_per_s: f64,
    limit: Option<Limit>,
}

#[derive(Clone, Copy, Debug)]
struct Limit {
    parts_per_s: f64,
    /// When the node was last late, or a part had to wait.
    needed_at: BootInstant,
    late_at: BootInstant,
    /// The delay at which the rate stays as it is. It is above [`LAG_AIM`] if other work alone causes more than that.
    lag_aim: Duration,
}

impl FootagePace {
    /// Returns `None` if there is no limit. A limit never ends while a part waits.
    pub fn handle_sample(&mut self, now: BootInstant, sample: PaceSample) -> Option<FootageAllowance> {
        let length = now.since(self.sampled_at).min(AVERAGED_OVER);
        self.sampled_at = now;
        let kept = 1.0 - length.div_duration_f64(AVERAGED_OVER);
        self.taken_per_s = self.taken_per_s * kept + f64::from(sample.taken) / AVERAGED_OVER.as_secs_f64();

        let is_late = sample.lag >= LATE_AFTER;
        if is_late && self.limit.is_none() {
            self.limit =
                Some(Limit { parts_per_s: self.taken_per_s, needed_at: now, late_at: now, lag_aim: LAG_AIM });
        }
        let limit = self.limit.as_mut()?;
        if is_late || sample.waiting > 0 {
            limit.needed_at = now;
        }
        if now.since(limit.needed_at) >= LIMIT_LASTS {
            self.limit = None;
            return None;
        }
        if is_late {
            limit.late_at = now;
            limit.lag_aim = LAG_AIM;
        } else if limit.parts_per_s <= RATE_MIN && now.since(limit.late_at) >= LIMIT_LASTS {
            // Footage isn't the cause of this delay, and must not starve for it while the node is on time.
            limit.lag_aim = (sample.lag + LAG_AIM / 2).clamp(limit.lag_aim, LATE_AFTER);
        }
        let factor = (1.0 + GROWTH * (1.0 - sample.lag.div_duration_f64(limit.lag_aim))).max(SHRINK_MAX);
        let rate = (limit.parts_per_s * factor).min(self.taken_per_s * UNUSED_FACTOR_MAX).max(RATE_MIN);
        limit.parts_per_s = rate;
        Some(FootageAllowance {
            parts: (rate * length.as_secs_f64()).ceil() as usize,
            holds_back: f64::from(sample.waiting) >= rate * HELD_BACK_FROM.as_secs_f64(),
        })
    }

    pub fn is_limited(&self) -> bool {
        self.limit.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::ms;

    const TICK_S: f64 = 0.1;
    /// The node could take so many parts a second if it had nothing else to do.
    const CAPACITY: f64 = 1000.0;

    /// A node with one queue for all its work.
    #[derive(Default)]
    struct Node {
        pace: FootagePace,
        now: BootInstant,
        allowance: Option<FootageAllowance>,
        queue_s: f64,
        /// The parts that the sites have yet to deliver.
        owed: u32,
        /// The delay that other programs add.
        lag_min: Duration,
    }

    #[derive(Debug, Default)]
    struct Outcome {
        lag_max: Duration,
        taken_per_s: f64,
        has_held_back: bool,
    }

    impl Node {
        /// `other_work` and `footage` are shares of the node's time.
        fn run(&mut self, seconds: u32, other_work: f64, footage: f64) -> Outcome {
            let mut outcome = Outcome::default();
            for _ in 0..seconds * 10 {
                self.owed += (footage * CAPACITY * TICK_S) as u32;
                let taken = self.allowance.map_or(self.owed, |allowed| self.owed.min(allowed.parts as u32));
                self.owed -= taken;
                let work_s = other_work * TICK_S + f64::from(taken) / CAPACITY;
                self.queue_s = (self.queue_s + work_s - TICK_S).max(0.0);
                self.now = self.now + ms(100);
                let lag = Duration::from_secs_f64(self.queue_s) + self.lag_min;
                self.allowance =
                    self.pace.handle_sample(self.now, PaceSample { lag, taken, waiting: self.owed });
                outcome.lag_max = outcome.lag_max.max(lag);
                outcome.taken_per_s += f64::from(taken) / f64::from(seconds);
                outcome.has_held_back |= self.allowance.is_some_and(|allowed| allowed.holds_back);
            }
            outcome
        }
    }

    #[test]
    fn a_node_that_keeps_up_has_no_limit() {
        let mut node = Node::default();
        node.run(60, 0.3, 0.65);
        assert_eq!((node.allowance, node.owed), (None, 0));
    }

    #[test]
    fn an_overloaded_node_stops_being_late_and_gives_its_spare_time_to_footage() {
        for (other_work, footage) in [(0.1, 1.0), (0.5, 1.5), (0.8, 1.2), (0.2, 10.0)] {
            let mut node = Node::default();
            node.run(10, other_work, footage);
            let outcome = node.run(60, other_work, footage);
            assert!(outcome.lag_max < LATE_AFTER && outcome.has_held_back, "{outcome:?}");
            assert!(outcome.taken_per_s > 0.85 * (1.0 - other_work) * CAPACITY, "{outcome:?}");
        }
    }

    #[test]
    fn a_node_that_stays_late_for_other_reasons_still_takes_footage() {
        let mut node = Node::default();
        node.run(10, 1.5, 0.5);
        assert!(node.run(60, 1.5, 0.5).taken_per_s > RATE_MIN - 1.0);
    }

    #[test]
    fn after_an_overload_the_node_catches_up_and_the_limit_ends() {
        let mut node = Node::default();
        node.run(30, 0.9, 0.4);
        node.run(35, 0.2, 0.4);
        assert_eq!((node.allowance, node.owed), (None, 0));
    }

    #[test]
    fn a_node_that_is_always_a_little_slow_catches_up_after_a_stall() {
        for lag_ms in [60, 120, 180] {
            let mut node = Node { lag_min: ms(lag_ms), ..Node::default() };
            node.run(10, 0.2, 0.2);
            node.queue_s = ms(300).as_secs_f64();
            node.run(180, 0.2, 0.2);
            assert_eq!((node.allowance, node.owed), (None, 0), "{lag_ms} ms");
        }
    }

    #[test]
    fn one_short_stall_holds_footage_back_too_briefly_for_an_alarm() {
        let mut node = Node::default();
        node.run(10, 0.2, 0.2);
        node.queue_s = ms(300).as_secs_f64();
        node.run(2, 0.2, 0.2);
        assert!(node.pace.is_limited());
        assert!(!node.run(10, 0.2, 0.2).has_held_back);
        assert_eq!((node.allowance, node.owed), (None, 0));
    }
}
