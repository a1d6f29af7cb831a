//! Whether this node keeps up with its sites and their cameras.
//!
//! A task on each set of threads measures how late it is woken. Heartbeats, handshakes and cameras' answers wait in the same queues.

use std::sync::Arc;
use std::time::Duration;

use decide::BootInstant;
use parking_lot::Mutex;
use service::workers::Workers;
use tokio::runtime::Handle;
use tokio_util::task::AbortOnDropHandle;
use wire::UnixMicros;

use crate::boot;

const SAMPLE_INTERVAL: Duration = Duration::from_millis(100);
/// Less than half the time that a camera has for its answer.
const LATE_AFTER: Duration = Duration::from_millis(200);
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
pub struct NodeLoad(Arc<Mutex<Lateness>>);

/// Pure.
#[derive(Default)]
struct Lateness {
    /// When the task on each set of threads is next due.
    due: [Option<BootInstant>; 2],
    spell: Option<Spell>,
    logged_at: Option<BootInstant>,
}

/// A time in which the node was late again and again.
#[derive(Clone, Copy)]
struct Spell {
    first: BootInstant,
    last: BootInstant,
    late_time: Duration,
}

impl Lateness {
    /// Returns a delay for the log, which gets one in [`OVERLOADED_AFTER`] at most.
    fn handle_sample(&mut self, threads: usize, now: BootInstant) -> Option<Duration> {
        let lag =
            self.due[threads].replace(now + SAMPLE_INTERVAL).map_or(Duration::ZERO, |due| now.since(due));
        if lag >= LATE_AFTER {
            let spell = self.spell.filter(|spell| (now - lag).since(spell.last) < OVERLOADED_AFTER);
            let spell = spell.unwrap_or(Spell { first: now, last: now - lag, late_time: Duration::ZERO });
            let added = lag.min(now.since(spell.last)).min(STALL_MAX);
            self.spell = Some(Spell { last: now, late_time: spell.late_time + added, ..spell });
            if self.logged_at.is_none_or(|at| now.since(at) >= OVERLOADED_AFTER) {
                self.logged_at = Some(now);
                return Some(lag);
            }
        }
        None
    }

    fn late_at(&self, now: BootInstant) -> Option<BootInstant> {
        let is_stuck = self.due.iter().flatten().any(|due| now.since(*due) >= LATE_AFTER);
        if is_stuck { Some(now) } else { self.spell.map(|spell| spell.last) }
    }

    fn overloaded_since(&self, now: BootInstant) -> Option<BootInstant> {
        let spell = self.spell.filter(|spell| now.since(spell.last) < OVERLOADED_AFTER)?;
        (spell.late_time >= LATE_TIME_MIN && spell.last.since(spell.first) >= OVERLOADED_AFTER)
            .then_some(spell.first)
    }
}

impl NodeLoad {
    /// Measures the present runtime, and that of QUIC.
    pub fn start(quic: &Handle, workers: &Workers) -> Self {
        let (load, runtimes) = (Self::default(), [Handle::current(), quic.clone()]);
        for (threads, runtime) in runtimes.into_iter().enumerate() {
            let load = load.clone();
            let name = ["delay of the main threads", "delay of QUIC's threads"][threads];
            workers.spawn_until_shutdown(name, |_| async move {
                let _ = AbortOnDropHandle::new(runtime.spawn(load.measure(threads))).await; // a panic has been logged
            });
        }
        load
    }

    async fn measure(self, threads: usize) {
        loop {
            let lag = self.0.lock().handle_sample(threads, boot());
            if let Some(lag) = lag {
                tracing::info!(?lag, "this node is late, so it waits longer before it votes for a takeover");
            }
            tokio::time::sleep(SAMPLE_INTERVAL).await;
        }
    }

    /// When it was last late; now if it is stuck.
    pub fn late_at(&self) -> Option<BootInstant> {
        self.0.lock().late_at(boot())
    }

    pub fn is_late(&self) -> bool {
        self.late_at().is_some_and(|at| boot().since(at) < LATE_FOR)
    }

    /// Whether it was late so recently that this may be the beginning of an overload.
    pub fn may_be_overloaded(&self) -> bool {
        self.late_at().is_some_and(|at| boot().since(at) < OVERLOADED_AFTER)
    }

    pub fn overloaded_since(&self) -> Option<UnixMicros> {
        let now = boot();
        self.0.lock().overloaded_since(now).map(|since| wire::clock::wall() - now.since(since))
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
            (0..2).for_each(|threads| _ = lateness.handle_sample(threads, now));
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
    fn a_delay_is_logged_at_once_and_then_every_five_seconds() {
        let (mut lateness, began) = after(&[150]);
        let second = Duration::from_secs(1);
        let logged = (1..=12).filter(|n| lateness.handle_sample(0, began + second * *n).is_some());
        assert_eq!(Vec::from_iter(logged), [1, 6, 11]);
    }

    #[test]
    fn threads_that_are_stuck_are_late_before_they_can_say_so() {
        let (lateness, now) = after(&[0]);
        let later = now + Duration::from_millis(300);
        assert_eq!([now, later].map(|at| lateness.late_at(at)), [None, Some(later)]);
    }
}
