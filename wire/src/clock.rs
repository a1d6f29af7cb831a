//! The only module that reads clocks and creates random numbers.
//!
//! Everything else takes `now` and a seed as arguments, so that it can be simulated. `clippy.toml` enforces
//! this.
#![allow(clippy::disallowed_methods)]

pub mod guard;

use std::time::{Duration, Instant, SystemTime};

use parking_lot::RwLock;

use crate::time::UnixMicros;

pub use guard::TrustedTime;

/// What is known about this machine's wall clock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum WallClockState {
    /// It hasn't been compared with the hub's clock yet.
    #[default]
    Unchecked,
    Correct,
    /// It differs from the hub's clock, which is used instead.
    Wrong {
        /// When this machine booted, by the hub's clock.
        booted: UnixMicros,
    },
}

static MACHINE_CLOCK: RwLock<WallClockState> = RwLock::new(WallClockState::Unchecked);

pub fn wall_clock_state() -> WallClockState {
    *MACHINE_CLOCK.read()
}

/// Changes the clock that [`wall`] uses in the whole process. Only the site's daemon calls this, after
/// comparing clocks with the hub.
pub fn set_wall_clock_state(known: WallClockState) {
    *MACHINE_CLOCK.write() = known;
}

/// The current time, by this machine's clock, or by the hub's if this machine's clock is wrong. It can
/// jump: don't measure durations with it.
pub fn wall() -> UnixMicros {
    wall_and_boot_time().0
}

/// [`wall`] and [`boot_us`] at the same moment.
pub fn wall_and_boot_time() -> (UnixMicros, u64) {
    let boot_us = boot_us();
    match wall_clock_state() {
        WallClockState::Wrong { booted } => (booted + Duration::from_micros(boot_us), boot_us),
        WallClockState::Unchecked | WallClockState::Correct => (uncorrected_wall_time(), boot_us),
    }
}

/// How far this machine's own clock is ahead of [`wall`]. `None` if it hasn't been compared with the hub's.
pub fn clock_offset_us() -> Option<i64> {
    match wall_clock_state() {
        WallClockState::Unchecked => None,
        WallClockState::Correct => Some(0),
        WallClockState::Wrong { .. } => Some(uncorrected_wall_time().0.saturating_sub(wall().0)),
    }
}

/// This machine's own wall clock, even if it is wrong.
pub fn uncorrected_wall_time() -> UnixMicros {
    match SystemTime::now().duration_since(SystemTime::UNIX_EPOCH) {
        Ok(since) => UnixMicros(i64::try_from(since.as_micros()).unwrap_or(i64::MAX)),
        Err(before) => UnixMicros(-i64::try_from(before.duration().as_micros()).unwrap_or(i64::MAX)),
    }
}

/// The clock guard's last time, and [`boot_us`] at that moment.
static TRUSTED: RwLock<Option<(TrustedTime, u64)>> = RwLock::new(None);
/// A guard that has stopped looking vouches for nothing.
const TRUSTED_FOR: Duration = Duration::from_secs(60);

/// The time by which things may be deleted or ended for their age. `None` while the clock is in doubt, and before the
/// daemon's clock guard has looked at it. A clock that is set between two looks doesn't affect it.
pub fn trusted() -> Option<TrustedTime> {
    let (time, at_boot_us) = (*TRUSTED.read())?;
    let elapsed = Duration::from_micros(boot_us().saturating_sub(at_boot_us));
    (elapsed < TRUSTED_FOR).then(|| time.advanced_by(elapsed))
}

/// Publishes what the clock guard has found when [`boot_us`] was `at_boot_us`.
pub fn set_trusted(time: Option<TrustedTime>, at_boot_us: u64) {
    *TRUSTED.write() = time.map(|time| (time, at_boot_us));
}

/// The monotonic clock. It never jumps, and can't be compared with another machine's.
pub fn now() -> Instant {
    Instant::now()
}

/// Microseconds since boot (CLOCK_BOOTTIME). It never jumps and continues while the machine is suspended.
#[allow(unsafe_code)]
pub fn boot_us() -> u64 {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: the call writes one timespec to the address of one. It only fails for clocks that the kernel
    // doesn't have, and every supported kernel has this one.
    unsafe { libc::clock_gettime(libc::CLOCK_BOOTTIME, &raw mut time) };
    let (seconds, nanos) = (u64::try_from(time.tv_sec), u64::try_from(time.tv_nsec));
    seconds.unwrap_or(0) * 1_000_000 + nanos.unwrap_or(0) / 1_000
}

/// An id of the current boot, to tell whether two values of [`boot_us`] can be compared.
pub fn boot_id() -> String {
    let id = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
    id.trim().to_owned()
}

/// A seed for a random number generator.
pub fn seed() -> u64 {
    rand::random()
}

/// A random id of 16 bytes.
pub fn random_id() -> [u8; 16] {
    rand::random()
}
