//! Decides when a call has waited so long that its disk is suspended. Pure.
//!
//! It counts the ticks that the caller has slept, not the time. So a process that was paused, or that gets no processor,
//! doesn't blame its disk.

use std::time::Duration;

/// How long a caller sleeps before it asks the watchdog again.
pub(super) const TICK: Duration = Duration::from_millis(250);
/// A call that takes a second is slow.
pub(super) const SLOW_TICKS: u32 = 4;
/// A disk is suspended after 5 s in which it has finished no slow call. Quick answers don't count, since they may come from a cache.
const SILENT_TICKS: u32 = 20;
/// A disk is suspended after 15 s without an answer to one call, whatever else it does. A camera's queue holds about 20 s.
const TICKS_MAX: u32 = 60;

/// What a disk has done for all its callers.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct DiskState {
    /// How many slow calls it has answered, which shows that it is busy and doesn't hang.
    pub(super) slow_answers: u64,
    /// No other disk has room, so suspending this one gains little.
    pub(super) is_last_with_room: bool,
}

/// The timer of one unanswered call.
pub(super) struct DiskWatchdog {
    ticks: u32,
    /// The ticks since the disk last answered a slow call.
    silent_ticks: u32,
    slow_answers: u64,
}

impl DiskWatchdog {
    pub(super) fn new(disk: DiskState) -> Self {
        Self { ticks: 0, silent_ticks: 0, slow_answers: disk.slow_answers }
    }

    pub(super) fn is_slow(&self) -> bool {
        self.ticks >= SLOW_TICKS
    }

    /// Counts a tick without an answer. Returns whether to wait on.
    pub(super) fn tick(&mut self, disk: DiskState) -> bool {
        self.ticks += 1;
        self.silent_ticks = if disk.slow_answers == self.slow_answers { self.silent_ticks + 1 } else { 0 };
        self.slow_answers = disk.slow_answers;
        self.ticks < TICKS_MAX && (disk.is_last_with_room || self.silent_ticks < SILENT_TICKS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn suspended_after(disk_at: impl Fn(u32) -> DiskState) -> Duration {
        let mut watchdog = DiskWatchdog::new(disk_at(0));
        TICK * (1..1000).find(|tick| !watchdog.tick(disk_at(*tick))).unwrap()
    }

    #[test]
    fn a_disk_that_finishes_nothing_is_suspended_after_five_seconds() {
        assert_eq!(suspended_after(|_| DiskState::default()), Duration::from_secs(5));
    }

    #[test]
    fn a_disk_that_is_slow_or_the_last_with_room_gets_fifteen_seconds() {
        let slow = |tick: u32| DiskState { slow_answers: u64::from(tick / 16), is_last_with_room: false };
        assert_eq!(suspended_after(slow), Duration::from_secs(15));
        let last = |_| DiskState { slow_answers: 0, is_last_with_room: true };
        assert_eq!(suspended_after(last), Duration::from_secs(15));
    }
}
