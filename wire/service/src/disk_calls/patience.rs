//! Decides when a call has waited so long that its disk is left. Pure.
//!
//! It counts the ticks that the caller has slept, not the time. So a process that was paused, or that gets no processor,
//! doesn't blame its disk.

use std::time::Duration;

pub(super) const TICK: Duration = Duration::from_millis(250);
/// A call that takes a second is slow.
pub(super) const SLOW_TICKS: u32 = 4;
/// 5 s in which the disk has finished no slow call. Quick answers don't count, since they may come from a cache.
const SILENT_TICKS: u32 = 20;
/// 15 s, whatever else the disk does. A camera's queue holds about 20 s.
const TICKS_MAX: u32 = 60;

/// What a disk has done for all its callers.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Record {
    pub(super) slow_answers: u64,
    /// No other disk has room, so leaving this one gains little.
    pub(super) is_last_with_room: bool,
}

pub(super) struct Patience {
    ticks: u32,
    silent_ticks: u32,
    slow_answers: u64,
}

impl Patience {
    pub(super) fn new(disk: Record) -> Self {
        Self { ticks: 0, silent_ticks: 0, slow_answers: disk.slow_answers }
    }

    pub(super) fn is_slow(&self) -> bool {
        self.ticks >= SLOW_TICKS
    }

    /// Counts a tick without an answer. Returns whether to wait on.
    pub(super) fn tick(&mut self, disk: Record) -> bool {
        self.ticks += 1;
        self.silent_ticks = if disk.slow_answers == self.slow_answers { self.silent_ticks + 1 } else { 0 };
        self.slow_answers = disk.slow_answers;
        self.ticks < TICKS_MAX && (disk.is_last_with_room || self.silent_ticks < SILENT_TICKS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn left_after(disk_at: impl Fn(u32) -> Record) -> Duration {
        let mut patience = Patience::new(disk_at(0));
        TICK * (1..1000).find(|tick| !patience.tick(disk_at(*tick))).unwrap()
    }

    #[test]
    fn a_disk_that_finishes_nothing_is_left_after_five_seconds() {
        assert_eq!(left_after(|_| Record::default()), Duration::from_secs(5));
    }

    #[test]
    fn a_disk_that_is_slow_or_the_last_with_room_gets_fifteen_seconds() {
        let slow = |tick: u32| Record { slow_answers: u64::from(tick / 16), is_last_with_room: false };
        assert_eq!(left_after(slow), Duration::from_secs(15));
        let last = |_| Record { slow_answers: 0, is_last_with_room: true };
        assert_eq!(left_after(last), Duration::from_secs(15));
    }
}
