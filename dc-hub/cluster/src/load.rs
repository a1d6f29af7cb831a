//! Whether this node keeps up with its sites and their cameras, and the turns that footage has to take while it doesn't.
//!
//! A task on each set of threads measures how late it is woken. The node is *late* if those that watch recorders are. A delay of the
//! main threads only holds footage back.

mod turns;

use std::sync::Arc;
use std::time::Duration;

use decide::BootInstant;
use decide::footage_pace::LATE_AFTER;
use parking_lot::Mutex;
use service::workers::Workers;
use tokio::runtime::Handle;
use tokio_util::task::AbortOnDropHandle;
use wire::UnixMicros;
use wire::transport::Backlogs;

use crate::boot;
use crate::threads::NodeThreads;
pub use turns::TurnQueue;
use turns::Turns;

const SAMPLE_INTERVAL: Duration = Duration::from_millis(100);
/// A node counts as late for this long afterwards.
const LATE_FOR: Duration = Duration::from_secs(1);
/// A node is overloaded once it has been late again and again for this long, until it hasn't been for this long.
const OVERLOADED_AFTER: Duration = Duration::from_secs(5);
/// A stall counts as this much lateness at most, so that a node that was suspended isn't overloaded.
const STALL_MAX: Duration = Duration::from_secs(1);
const LATE_TIME_MIN: Duration = Duration::from_secs(3);
/// Sites record meanwhile, and their live footage waits for longer than this.
const GIVE_WAY_MAX: Duration = Duration::from_secs(3);

/// Clones share the measurements. One that isn't started is never late.
#[derive(Clone, Default)]
pub struct NodeLoad {
    lateness: Arc<Mutex<Lateness>>,
    turns: Arc<Turns>,
}

/// The sets of threads that are measured.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Threads {
    Main,
    Watch,
    Quic,
    Tls,
    Quorum,
}

impl Threads {
    /// Those that a takeover waits for.
    const WATCHING: [Self; 4] = [Self::Watch, Self::Quic, Self::Tls, Self::Quorum];
}

/// Pure.
#[derive(Default)]
struct Lateness {
    /// When the task on each set of threads is next due.
    due: [Option<BootInstant>; 5],
    /// The longest delay since [`Self::take_lag`].
    lag_max: Duration,
    late: Option<Spell>,
    holding_back: Option<Spell>,
    logged_at: Option<BootInstant>,
}

/// A time in which the node was late, or held footage back, again and again.
#[derive(Clone, Copy)]
struct Spell {
    first: BootInstant,
    last: BootInstant,
    /// For how much of that time it did.
    total: Duration,
}

impl Spell {
    /// The spell that includes the `length` before `now`. It continues the one `before` unless that is over.
    fn including(before: Option<Self>, now: BootInstant, length: Duration) -> Self {
        let spell = before.filter(|spell| (now - length).since(spell.last) < OVERLOADED_AFTER);
        let spell = spell.unwrap_or(Self { first: now, last: now - length, total: Duration::ZERO });
        let added = length.min(now.since(spell.last)).min(STALL_MAX);
        Self { last: now, total: spell.total + added, ..spell }
    }

    fn overloaded_since(self, now: BootInstant) -> Option<BootInstant> {
        let is_lasting = self.total >= LATE_TIME_MIN && self.last.since(self.first) >= OVERLOADED_AFTER;
        (is_lasting && now.since(self.last) < OVERLOADED_AFTER).then_some(self.first)
    }
}

impl Lateness {
    /// `backlog` is for how long work has waited for these threads outside of their queue. Returns a delay for the log, which gets one
    /// in [`OVERLOADED_AFTER`] at most.
    fn handle_sample(&mut self, threads: Threads, now: BootInstant, backlog: Duration) -> Option<Duration> {
        let lag = self.stuck_for(threads, now).max(backlog);
        self.due[threads as usize] = Some(now + SAMPLE_INTERVAL);
        self.lag_max = self.lag_max.max(lag);
        if lag >= LATE_AFTER && threads != Threads::Main {
            self.late = Some(Spell::including(self.late, now, lag));
            if self.logged_at.is_none_or(|at| now.since(at) >= OVERLOADED_AFTER) {
                self.logged_at = Some(now);
                return Some(lag);
            }
        }
        None
    }

    fn handle_holding_back(&mut self, now: BootInstant) {
        self.holding_back = Some(Spell::including(self.holding_back, now, SAMPLE_INTERVAL));
    }

    /// The longest delay since the last call, including that of threads which are still stuck.
    fn take_lag(&mut self, now: BootInstant) -> Duration {
        let stuck = Threads::WATCHING.into_iter().chain([Threads::Main]).map(|one| self.stuck_for(one, now));
        stuck.max().unwrap_or_default().max(std::mem::take(&mut self.lag_max))
    }

    fn stuck_for(&self, threads: Threads, now: BootInstant) -> Duration {
        self.due[threads as usize].map_or(Duration::ZERO, |due| now.since(due))
    }

    fn is_stuck(&self, threads: Threads, now: BootInstant) -> bool {
        self.stuck_for(threads, now) >= LATE_AFTER
    }

    fn late_at(&self, now: BootInstant) -> Option<BootInstant> {
        let is_stuck = Threads::WATCHING.into_iter().any(|threads| self.is_stuck(threads, now));
        if is_stuck { Some(now) } else { self.late.map(|spell| spell.last) }
    }

    fn overloaded_since(&self, now: BootInstant) -> Option<BootInstant> {
        [self.late, self.holding_back].into_iter().filter_map(|spell| spell?.overloaded_since(now)).min()
    }
}

/// Measures one set of threads. Once it is dropped, they no longer count as stuck.
struct Gauge {
    load: NodeLoad,
    threads: Threads,
    /// The sockets that they read.
    backlogs: Backlogs,
}

impl Gauge {
    async fn run(self) {
        loop {
            let now = boot();
            let backlog = self.backlogs.age(wire::clock::now());
            let lag = self.load.lateness.lock().handle_sample(self.threads, now, backlog);
            if let Some(lag) = lag {
                tracing::info!(
                    ?lag,
                    "this node is late, so it slows footage down and waits longer before it votes for a takeover"
                );
            }
            if self.threads == Threads::Watch {
                self.load.pace_footage(now);
            }
            tokio::time::sleep(SAMPLE_INTERVAL).await;
        }
    }
}

impl Drop for Gauge {
    fn drop(&mut self) {
        self.load.lateness.lock().due[self.threads as usize] = None;
    }
}

impl NodeLoad {
    /// Measures the node's threads, and the packets that wait for those of QUIC.
    pub fn start(node: &NodeThreads, packets: Backlogs, workers: &Workers) -> Self {
        let load = Self::default();
        let measured = [
            ("delay of the main threads", Threads::Main, node.main.clone(), Backlogs::default()),
            ("delay of the watching threads", Threads::Watch, node.watch.clone(), Backlogs::default()),
            ("delay of the heartbeats over TLS", Threads::Tls, node.tls.clone(), Backlogs::default()),
            ("delay of QUIC's threads", Threads::Quic, node.quic.threads().clone(), packets),
        ];
        for (name, threads, runtime, backlogs) in measured {
            let gauge = Gauge { load: load.clone(), threads, backlogs };
            workers.spawn_until_shutdown(name, |_| async move {
                let _ = AbortOnDropHandle::new(runtime.spawn(gauge.run())).await; // a panic has been logged
            });
        }
        load
    }

    /// Also measures the runtime of the deciding core, for as long as that exists. Standbys learn of heartbeats through it.
    pub fn measure_quorum(&self, runtime: &Handle) {
        runtime.spawn(
            Gauge { load: self.clone(), threads: Threads::Quorum, backlogs: Backlogs::default() }.run(),
        );
    }

    fn pace_footage(&self, now: BootInstant) {
        let lag = self.lateness.lock().take_lag(now);
        let parts_wait = self.turns.handle_sample(now, lag);
        let mut lateness = self.lateness.lock();
        if parts_wait || lateness.is_stuck(Threads::Main, now) {
            lateness.handle_holding_back(now);
        }
    }

    /// Returns a queue for the parts of one sender.
    pub fn turn_queue(&self) -> TurnQueue {
        TurnQueue::new(self.turns.clone())
    }

    /// When it was last late; now if it is stuck.
    pub fn late_at(&self) -> Option<BootInstant> {
        self.lateness.lock().late_at(boot())
    }

    /// When it last held footage back. That can delay the heartbeats that share a connection with footage.
    pub fn held_back_at(&self) -> Option<BootInstant> {
        self.lateness.lock().holding_back.map(|spell| spell.last)
    }

    pub fn is_late(&self) -> bool {
        self.late_at().is_some_and(|at| boot().since(at) < LATE_FOR)
    }

    /// Whether it was behind so recently that this may be the beginning of an overload.
    pub fn may_be_overloaded(&self) -> bool {
        self.late_at().max(self.held_back_at()).is_some_and(|at| boot().since(at) < OVERLOADED_AFTER)
    }

    /// Whether it has been behind for some seconds. Its probes then say little about cameras, since it is slow to connect to them.
    pub fn is_overloaded(&self) -> bool {
        self.lateness.lock().overloaded_since(boot()).is_some()
    }

    /// Whether it has been late for some seconds, so that heartbeats and probes alone are too much for it.
    pub fn keeps_being_late(&self) -> bool {
        self.lateness.lock().late.is_some_and(|spell| spell.overloaded_since(boot()).is_some())
    }

    /// Whether it has been holding footage back for some seconds.
    pub fn keeps_holding_back(&self) -> bool {
        self.lateness.lock().holding_back.is_some_and(|spell| spell.overloaded_since(boot()).is_some())
    }

    /// Since when it keeps being late, or keeps holding footage back so as not to be.
    pub fn overloaded_since(&self) -> Option<UnixMicros> {
        let now = boot();
        self.lateness.lock().overloaded_since(now).map(|since| wire::clock::wall() - now.since(since))
    }

    /// For work that heartbeats should overtake. It waits while the node is late, but for a few seconds at most.
    pub async fn give_way(&self) {
        let until = boot() + GIVE_WAY_MAX;
        while self.is_late() && boot() < until {
            tokio::time::sleep(SAMPLE_INTERVAL).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Both tasks are woken so late each time. Returns the time of the last sample.
    fn after(lags_ms: &[u64]) -> (Lateness, BootInstant) {
        let (mut lateness, mut now) = (Lateness::default(), BootInstant(1_000_000));
        for lag in [&0].into_iter().chain(lags_ms) {
            now = now + SAMPLE_INTERVAL + Duration::from_millis(*lag);
            for threads in [Threads::Watch, Threads::Quic] {
                lateness.handle_sample(threads, now, Duration::ZERO);
            }
        }
        (lateness, now)
    }

    #[test]
    fn a_node_is_late_at_once_and_overloaded_only_if_that_goes_on() {
        let state = |lags_ms: &[u64]| {
            let (lateness, now) = after(lags_ms);
            (lateness.late_at(now) == Some(now), lateness.overloaded_since(now).is_some())
        };
        assert_eq!(state(&[150; 100]), (false, false));
        assert_eq!(state(&[0, 250]), (true, false));
        assert_eq!(state(&[250, 60_000]), (true, false), "it was suspended");
        assert_eq!(state(&[400; 12]), (true, true));
        assert_eq!(state(&[&[400; 12][..], &[0; 50]].concat()), (false, false));
    }

    #[test]
    fn a_node_that_keeps_up_only_by_holding_footage_back_is_overloaded_but_not_late() {
        let mut lateness = Lateness::default();
        let mut now = BootInstant(1_000_000);
        let mut overloaded_after = |samples: u32| {
            for _ in 0..samples {
                now = now + SAMPLE_INTERVAL;
                lateness.handle_holding_back(now);
            }
            lateness.overloaded_since(now).is_some()
        };
        assert_eq!([overloaded_after(20), overloaded_after(40)], [false, true]);
        assert_eq!(lateness.late_at(now), None);
        assert_eq!(lateness.overloaded_since(now + OVERLOADED_AFTER), None);
    }

    #[test]
    fn a_delay_is_logged_at_once_and_then_every_five_seconds() {
        let (mut lateness, began) = after(&[150]);
        let second = Duration::from_secs(1);
        let logged = (1..=12).filter(|n| {
            lateness.handle_sample(Threads::Watch, began + second * *n, Duration::ZERO).is_some()
        });
        assert_eq!(Vec::from_iter(logged), [1, 6, 11]);
    }

    #[test]
    fn slow_main_threads_limit_footage_but_make_no_node_late() {
        let (mut lateness, began) = (Lateness::default(), BootInstant(1_000_000));
        let now = began + Duration::from_secs(1);
        lateness.handle_sample(Threads::Main, began, Duration::ZERO);
        assert_eq!(lateness.late_at(now), None);
        lateness.handle_sample(Threads::Main, now, Duration::ZERO);
        assert_eq!((lateness.late_at(now), lateness.take_lag(now)), (None, Duration::from_millis(900)));
    }

    #[test]
    fn packets_that_wait_make_a_node_late_although_its_threads_are_on_time() {
        let (mut lateness, now) = after(&[0]);
        lateness.handle_sample(Threads::Quic, now, LATE_AFTER);
        assert_eq!(lateness.late_at(now), Some(now));
    }

    #[test]
    fn threads_that_are_stuck_are_late_before_they_can_say_so() {
        let (lateness, now) = after(&[0]);
        let later = now + Duration::from_millis(300);
        assert_eq!([now, later].map(|at| lateness.late_at(at)), [None, Some(later)]);
    }
}
