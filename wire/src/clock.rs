//! The only module that reads clocks and creates random numbers.
//!
//! Everything else takes `now` and a seed as arguments, or runs on a [`SimulatedMachine`], so that it can be simulated.
//! `clippy.toml` enforces this.
#![allow(clippy::disallowed_methods)]

pub mod guard;
pub mod setting;
pub mod witnesses;

use std::cell::RefCell;
use std::sync::Arc;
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

/// What a process has found out about its machine's clock.
#[derive(Clone, Copy)]
struct Findings {
    state: WallClockState,
    /// When this machine booted, once the clocks were compared.
    booted: Option<UnixMicros>,
    /// The clock guard's last finding, and [`boot_us`] at that moment.
    trusted: Option<(Result<TrustedTime, ClockDoubt>, u64)>,
    is_vouched: bool,
    /// Stands for this boot, at a site with a hub.
    boot: Option<u64>,
}

const AT_START: Findings =
    Findings { state: WallClockState::Unchecked, booted: None, trusted: None, is_vouched: true, boot: None };
static FINDINGS: RwLock<Findings> = RwLock::new(AT_START);

/// What takes the place of [`uncorrected_wall_time`] and [`boot_us`] in a simulation.
pub trait Clocks: Send + Sync {
    fn wall(&self) -> UnixMicros;
    fn boot_us(&self) -> u64;
}

/// Lets several daemons share a process, each with clocks of its own.
#[derive(Clone)]
pub struct SimulatedMachine(Arc<(Arc<dyn Clocks>, RwLock<Findings>)>);

thread_local! {
    static SIMULATED: RefCell<Option<SimulatedMachine>> = const { RefCell::new(None) };
}

impl SimulatedMachine {
    pub fn new(clocks: Arc<dyn Clocks>) -> Self {
        Self(Arc::new((clocks, RwLock::new(AT_START))))
    }

    /// For passing it on to a new thread.
    pub fn of_this_thread() -> Option<Self> {
        SIMULATED.with_borrow(Clone::clone)
    }

    /// The calling thread reads that machine's clocks from now on, or the real ones.
    pub fn enter(machine: Option<Self>) {
        SIMULATED.set(machine);
    }
}

fn simulated<T>(read: impl FnOnce(&dyn Clocks) -> T) -> Option<T> {
    SIMULATED.with_borrow(|machine| Some(read(&*machine.as_ref()?.0.0)))
}

fn findings<T>(access: impl FnOnce(&RwLock<Findings>) -> T) -> T {
    SIMULATED.with_borrow(|machine| access(machine.as_ref().map_or(&FINDINGS, |machine| &machine.0.1)))
}

fn found() -> Findings {
    findings(|findings| *findings.read())
}

fn note(change: impl FnOnce(&mut Findings)) {
    findings(|findings| change(&mut findings.write()));
}

pub fn wall_clock_state() -> WallClockState {
    found().state
}

/// Changes the clock that [`wall`] uses in the whole process. A daemon calls this after comparing its
/// machine's clock with the hub's time.
pub fn set_wall_clock_state(known: WallClockState, booted: Option<UnixMicros>) {
    note(|found| (found.state, found.booted) = (known, booted));
}

/// The current time, by this machine's clock, or by the hub's if this machine's clock is wrong. It can
/// jump: don't measure durations with it.
pub fn wall() -> UnixMicros {
    wall_and_boot_time().0
}

/// [`wall`] and [`boot_us`] at the same moment.
pub fn wall_and_boot_time() -> (UnixMicros, u64) {
    let boot_us = boot_us();
    let (Findings { state, booted, .. }, machine) = (found(), uncorrected_wall_time());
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
    simulated(|clocks| clocks.wall()).unwrap_or_else(|| {
        match SystemTime::now().duration_since(SystemTime::UNIX_EPOCH) {
            Ok(since) => UnixMicros(i64::try_from(since.as_micros()).unwrap_or(i64::MAX)),
            Err(before) => UnixMicros(-i64::try_from(before.duration().as_micros()).unwrap_or(i64::MAX)),
        }
    })
}

/// A guard that has stopped looking vouches for nothing.
const TRUSTED_FOR: Duration = Duration::from_secs(60);

/// The time by which things may be deleted or ended for their age. `None` while the clock is in doubt, and before the
/// daemon's clock guard has looked at it. A clock that is set between two looks doesn't affect it.
pub fn trusted() -> Option<TrustedTime> {
    let (time, at_boot_us) = found().trusted?;
    let elapsed = Duration::from_micros(boot_us().saturating_sub(at_boot_us));
    time.ok().filter(|_| elapsed < TRUSTED_FOR).map(|time| time.advanced_by(elapsed))
}

/// Why the clock guard gives no time, once it has looked.
pub fn doubt() -> Option<ClockDoubt> {
    found().trusted?.0.err()
}

/// Publishes what the clock guard has found when [`boot_us`] was `at_boot_us`.
pub fn set_trusted(time: Result<TrustedTime, ClockDoubt>, at_boot_us: u64) {
    note(|found| found.trusted = Some((time, at_boot_us)));
}

/// [`wall`], for receipts and for other machines to go by. `None` while a hub node can't tell whether it is right.
pub fn vouched() -> Option<UnixMicros> {
    found().is_vouched.then(wall)
}

/// What a hub node tells sites of the time. At most one member is not 0.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TimeForSites {
    /// A site may also delete by it.
    pub hub_us: i64,
    /// A site may only record by it.
    pub doubted_us: i64,
}

/// [`vouched`], which counts as doubted unless the clock guard gives the same time.
pub fn for_sites() -> TimeForSites {
    let Some(time) = vouched() else { return TimeForSites::default() };
    let has_guard = found().trusted.is_some();
    match !has_guard || trusted().is_some_and(|trusted| witnesses::is_near(trusted.get(), time)) {
        true => TimeForSites { hub_us: time.0, doubted_us: 0 },
        false => TimeForSites { hub_us: 0, doubted_us: time.0 },
    }
}

pub fn set_vouched(is_vouched: bool) {
    note(|found| found.is_vouched = is_vouched);
}

/// The monotonic clock. It never jumps, and can't be compared with another machine's. It is the clock of tokio's timers, also
/// where a simulation has paused that.
pub fn now() -> Instant {
    tokio::time::Instant::now().into_std()
}

/// Unlike [`Instant::elapsed`], it goes by [`now`].
pub fn since(earlier: Instant) -> Duration {
    now().saturating_duration_since(earlier)
}

/// Microseconds since boot (CLOCK_BOOTTIME). It never jumps and continues while the machine is suspended.
#[allow(unsafe_code)]
pub fn boot_us() -> u64 {
    if let Some(boot_us) = simulated(|clocks| clocks.boot_us()) {
        return boot_us;
    }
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
