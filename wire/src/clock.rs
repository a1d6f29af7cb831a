//! The only module that reads clocks and creates random numbers.
//!
//! Everything else takes `now` and a seed as arguments, so that it can be simulated. `clippy.toml` enforces
//! this.
#![allow(clippy::disallowed_methods)]

pub mod guard;
pub mod witnesses;

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant, SystemTime};

use parking_lot::RwLock;

use crate::time::UnixMicros;

pub use guard::TrustedTime;
use witnesses::ClockDoubt;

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

/// A larger difference means that a machine's clock is wrong.
pub const WRONG_US: i64 = 1_000_000;

/// With the time at which this machine booted, once the clocks were compared.
static MACHINE_CLOCK: RwLock<(WallClockState, Option<UnixMicros>)> =
    RwLock::new((WallClockState::Unchecked, None));

pub fn wall_clock_state() -> WallClockState {
    MACHINE_CLOCK.read().0
}

/// Changes the clock that [`wall`] uses in the whole process. A daemon calls this after comparing its
/// machine's clock with the hub's time.
pub fn set_wall_clock_state(known: WallClockState, booted: Option<UnixMicros>) {
    *MACHINE_CLOCK.write() = (known, booted);
}

/// The current time, by this machine's clock, or by the hub's if this machine's clock is wrong. It can
/// jump: don't measure durations with it.
pub fn wall() -> UnixMicros {
    wall_and_boot_time().0
}

/// [`wall`] and [`boot_us`] at the same moment.
pub fn wall_and_boot_time() -> (UnixMicros, u64) {
    let boot_us = boot_us();
    let ((state, booted), machine) = (*MACHINE_CLOCK.read(), uncorrected_wall_time());
    // Also a clock that was set a moment ago, and is still taken for correct.
    let is_wrong = |known: &UnixMicros| {
        state != WallClockState::Correct || known.0.abs_diff(machine.0) > WRONG_US.unsigned_abs()
    };
    (
        booted.map(|booted| booted + Duration::from_micros(boot_us)).filter(is_wrong).unwrap_or(machine),
        boot_us,
    )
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

/// The clock guard's last finding, and [`boot_us`] at that moment.
static TRUSTED: RwLock<Option<(Result<TrustedTime, ClockDoubt>, u64)>> = RwLock::new(None);
/// A guard that has stopped looking vouches for nothing.
const TRUSTED_FOR: Duration = Duration::from_secs(60);

/// The time by which things may be deleted or ended for their age. `None` while the clock is in doubt, and before the
/// daemon's clock guard has looked at it. A clock that is set between two looks doesn't affect it.
pub fn trusted() -> Option<TrustedTime> {
    let (time, at_boot_us) = (*TRUSTED.read())?;
    let elapsed = Duration::from_micros(boot_us().saturating_sub(at_boot_us));
    time.ok().filter(|_| elapsed < TRUSTED_FOR).map(|time| time.advanced_by(elapsed))
}

/// Why the clock guard gives no time, once it has looked.
pub fn doubt() -> Option<ClockDoubt> {
    (*TRUSTED.read())?.0.err()
}

/// Publishes what the clock guard has found when [`boot_us`] was `at_boot_us`.
pub fn set_trusted(time: Result<TrustedTime, ClockDoubt>, at_boot_us: u64) {
    *TRUSTED.write() = Some((time, at_boot_us));
}

static IS_VOUCHED: AtomicBool = AtomicBool::new(true);

/// [`wall`], for receipts and for other machines to go by. `None` while a hub node can't tell whether it is right.
pub fn vouched() -> Option<UnixMicros> {
    IS_VOUCHED.load(Ordering::Acquire).then(wall)
}

pub fn set_vouched(is_vouched: bool) {
    IS_VOUCHED.store(is_vouched, Ordering::Release);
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
