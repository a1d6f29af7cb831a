//! Decides whether to trust the wall clock when it says that something is old. Pure.
//!
//! If the clock jumps, or is wrong when the machine starts, nothing must be deleted because it seems to
//! have expired. The guard compares the wall clock with the clock since boot, which never jumps. As long as
//! both advance equally, the wall clock is trusted. The last trusted time is stored for restarts
//! ([`KnownClock`]). After a jump of more than an hour, the clock isn't trusted until both agree again or a
//! person confirms it.
//!
//! A machine that was switched off doesn't know for how long. If it seems to be at most an hour, its clock
//! is trusted immediately, otherwise after a day without jumps, in which the clock would have been
//! corrected.
//!
//! A wrong clock of a site is corrected by the hub's clock. Corrections of at most a day need no
//! confirmation: if the clock is set back, nothing seems older than it is; if it is set forward, it is
//! trusted after a day. So a hub with a wrong clock can do little damage.
//!
//! [`super::witnesses`] adds the clocks of other machines.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::time::UnixMicros;

/// Larger jumps aren't caused by daylight saving or small corrections.
const JUMP: Duration = Duration::from_secs(3600);
/// How long a clock that can't be checked must run without a jump.
const SETTLED: Duration = Duration::from_secs(24 * 3600);
/// The largest correction by the hub's clock that needs no confirmation.
const BY_HUB_MAX: Duration = Duration::from_secs(24 * 3600);

/// A time that has certainly come. Whatever deletes or ends something for its age asks for this type, and only a
/// [`ClockGuard`] makes one. It can be earlier than the wall clock. It isn't serializable: a peer's word is no proof.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TrustedTime(pub(super) UnixMicros);

impl TrustedTime {
    pub fn get(self) -> UnixMicros {
        self.0
    }

    pub fn has_reached(self, time: UnixMicros) -> bool {
        time <= self.0
    }

    /// Whether what happened at `time` is older than `age`.
    pub fn is_older(self, time: UnixMicros, age: Duration) -> bool {
        time + age < self.0
    }

    /// For tests and simulations, and for previews, which delete nothing. A test of the sources keeps it out of all else.
    #[doc(hidden)]
    pub fn assumed(time: UnixMicros) -> Self {
        Self(time)
    }

    /// `elapsed` is by the clock since boot, which nobody can set.
    pub(super) fn advanced_by(self, elapsed: Duration) -> Self {
        Self(self.0 + elapsed)
    }
}

/// Both clocks at the same moment, and the boot that the second one counts from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockReading {
    pub wall: UnixMicros,
    /// Microseconds since boot.
    pub boot_us: u64,
    /// A text that is different after each boot.
    pub boot_id: String,
    /// Is the wall clock corrected by the hub's?
    #[serde(default)]
    pub by_hub: bool,
}

impl ClockReading {
    /// The time that this process goes by.
    pub fn corrected() -> Self {
        let (wall, boot_us) = super::wall_and_boot_time();
        let by_hub = matches!(super::wall_clock_state(), super::WallClockState::Wrong { .. });
        Self { wall, boot_us, boot_id: super::boot_id(), by_hub }
    }

    pub fn of_machine() -> Self {
        let (boot_id, wall) = (super::boot_id(), super::uncorrected_wall_time());
        Self { wall, boot_us: super::boot_us(), boot_id, by_hub: false }
    }
}

/// Stored for restarts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownClock {
    /// The expected reading at the time when the clock was last trusted.
    #[serde(flatten)]
    pub reading: ClockReading,
    /// An operator has confirmed the clock, and it hasn't jumped since.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_confirmed: bool,
}

impl KnownClock {
    /// Nobody knows how long ago this time was.
    pub fn of_another_boot(wall: UnixMicros) -> Self {
        let reading = ClockReading { wall, boot_us: 0, boot_id: "unknown".to_owned(), by_hub: false };
        Self { reading, is_confirmed: false }
    }
}

/// How far the wall clock is trusted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClockTrust {
    Trusted,
    /// Not trusted: it has jumped by this many microseconds.
    Jumped(i64),
    /// Not trusted yet: the machine was off, or its clock is wrong, by this many microseconds.
    Unconfirmed(i64),
}

#[derive(Debug)]
pub struct ClockGuard {
    known: KnownClock,
    /// The reading since which an unchecked clock has run without a jump.
    settling: Option<ClockReading>,
    trust: ClockTrust,
}

impl ClockGuard {
    /// `known` is what the last run has stored.
    pub fn new(known: Option<KnownClock>, now: &ClockReading) -> Self {
        let known = known.unwrap_or_else(|| KnownClock { reading: now.clone(), is_confirmed: false });
        let mut guard = Self { known, settling: None, trust: ClockTrust::Trusted };
        guard.update(now);
        guard
    }

    /// Updates the result for new readings.
    pub(super) fn update(&mut self, now: &ClockReading) -> ClockTrust {
        let off = off(&self.known.reading, now);
        self.trust = if off.unsigned_abs() <= micros(JUMP) {
            self.sure(now);
            ClockTrust::Trusted
        } else if now.by_hub && off < 0 && off.unsigned_abs() <= micros(BY_HUB_MAX) {
            self.accept(now);
            ClockTrust::Trusted
        } else if now.boot_id == self.known.reading.boot_id
            && !(now.by_hub && off.unsigned_abs() <= micros(BY_HUB_MAX))
        {
            ClockTrust::Jumped(off)
        } else {
            self.settle(now, off)
        };
        self.trust
    }

    /// A person has confirmed that the clock is correct.
    pub fn confirm(&mut self, now: &ClockReading) {
        self.accept(now);
        self.known.is_confirmed = true;
    }

    pub(super) fn accept(&mut self, now: &ClockReading) {
        self.known = KnownClock { reading: now.clone(), is_confirmed: false };
        self.settling = None;
        self.trust = ClockTrust::Trusted;
    }

    pub fn trust(&self) -> ClockTrust {
        self.trust
    }

    /// What to store for the next start.
    pub fn known(&self) -> &KnownClock {
        &self.known
    }

    fn sure(&mut self, now: &ClockReading) {
        self.settling = None;
        self.known.reading = if now.boot_id == self.known.reading.boot_id {
            // The expected time, not the clock's, so that many small jumps can't add up unnoticed.
            let gone_by = Duration::from_micros(now.boot_us.saturating_sub(self.known.reading.boot_us));
            ClockReading { wall: self.known.reading.wall + gone_by, ..now.clone() }
        } else {
            now.clone()
        };
    }

    fn settle(&mut self, now: &ClockReading, off_us: i64) -> ClockTrust {
        let since = self.settling.take().filter(|since| off(since, now).unsigned_abs() <= micros(JUMP));
        let since = since.unwrap_or_else(|| now.clone());
        if now.boot_us.saturating_sub(since.boot_us) >= micros(SETTLED) {
            self.accept(now);
            return ClockTrust::Trusted;
        }
        self.settling = Some(since);
        ClockTrust::Unconfirmed(off_us)
    }
}

/// How much more the wall clock has advanced than expected. After a reboot, the expected time is unknown.
fn off(before: &ClockReading, now: &ClockReading) -> i64 {
    let wall = now.wall.0.saturating_sub(before.wall.0);
    let boot = if before.boot_id == now.boot_id { now.boot_us.saturating_sub(before.boot_us) } else { 0 };
    wall.saturating_sub(i64::try_from(boot).unwrap_or(i64::MAX))
}

fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: u64 = 60_000_000;
    const HOURS: u64 = 60 * MINUTE;

    /// So long after the epoch by each clock.
    fn reading(boot: &str, wall: u64, boot_us: u64) -> ClockReading {
        let wall = UnixMicros(i64::try_from(wall).unwrap());
        ClockReading { wall, boot_us, boot_id: boot.to_owned(), by_hub: false }
    }

    #[test]
    fn a_hub_correction_is_trusted_at_once_backwards_and_after_a_day_forwards() {
        let corrected = |wall, boot_us| ClockReading { by_hub: true, ..reading("a", wall, boot_us) };
        let begun = || ClockGuard::new(None, &reading("a", 1000 * HOURS, 0));
        let mut guard = begun();
        assert_eq!(guard.update(&corrected(998 * HOURS, 0)), ClockTrust::Trusted);
        assert_eq!(guard.update(&corrected(999 * HOURS, HOURS)), ClockTrust::Trusted);
        assert!(
            matches!(guard.update(&reading("a", 1002 * HOURS, 2 * HOURS)), ClockTrust::Jumped(_)),
            "ahead again"
        );

        let mut guard = begun();
        assert!(matches!(guard.update(&corrected(1005 * HOURS, 0)), ClockTrust::Unconfirmed(_)));
        assert!(matches!(guard.update(&corrected(1028 * HOURS, 23 * HOURS)), ClockTrust::Unconfirmed(_)));
        assert_eq!(guard.update(&corrected(1029 * HOURS, 24 * HOURS)), ClockTrust::Trusted);

        for far in [900 * HOURS, 1030 * HOURS] {
            assert!(
                matches!(begun().update(&corrected(far, 0)), ClockTrust::Jumped(_)),
                "that is for a person"
            );
        }
    }

    #[test]
    fn a_jump_is_distrusted_until_the_clocks_agree_or_an_operator_confirms() {
        let mut guard = ClockGuard::new(None, &reading("a", 1000 * HOURS, HOURS));
        assert_eq!(guard.update(&reading("a", 1010 * HOURS, 11 * HOURS)), ClockTrust::Trusted);
        assert_eq!(guard.update(&reading("a", 1011 * HOURS + 50 * MINUTE, 12 * HOURS)), ClockTrust::Trusted);
        let jumped = reading("a", 9000 * HOURS, 12 * HOURS);
        assert!(matches!(guard.update(&jumped), ClockTrust::Jumped(_)));
        assert!(
            matches!(guard.update(&reading("a", 9100 * HOURS, 112 * HOURS)), ClockTrust::Jumped(_)),
            "for good"
        );
        assert_eq!(
            guard.update(&reading("a", 1200 * HOURS, 201 * HOURS)),
            ClockTrust::Trusted,
            "it agrees again"
        );
        assert!(
            matches!(guard.update(&reading("a", HOURS, 201 * HOURS)), ClockTrust::Jumped(_)),
            "also back"
        );
        guard.confirm(&jumped);
        assert_eq!(guard.update(&reading("a", 9001 * HOURS, 13 * HOURS)), ClockTrust::Trusted);
    }

    #[test]
    fn small_jumps_add_up() {
        let mut guard = ClockGuard::new(None, &reading("a", 1000 * HOURS, 0));
        assert_eq!(guard.update(&reading("a", 1000 * HOURS + 50 * MINUTE, 0)), ClockTrust::Trusted);
        assert!(matches!(guard.update(&reading("a", 1000 * HOURS + 100 * MINUTE, 0)), ClockTrust::Jumped(_)));
    }

    #[test]
    fn jumps_are_detected_across_restarts_within_one_boot() {
        let known = ClockGuard::new(None, &reading("a", 1000 * HOURS, 0)).known().clone();
        let guard = ClockGuard::new(Some(known.clone()), &reading("a", 3000 * HOURS, HOURS));
        assert!(matches!(guard.trust(), ClockTrust::Jumped(_)));
        let guard = ClockGuard::new(Some(known), &reading("a", 1500 * HOURS, 500 * HOURS));
        assert_eq!(guard.trust(), ClockTrust::Trusted);
    }

    #[test]
    fn after_a_reboot_a_clock_that_is_far_off_has_to_settle() {
        let known = KnownClock { reading: reading("a", 1000 * HOURS, 5 * HOURS), is_confirmed: false };
        let mut guard =
            ClockGuard::new(Some(known.clone()), &reading("b", 1000 * HOURS + 10 * MINUTE, MINUTE));
        assert_eq!(guard.trust(), ClockTrust::Trusted, "a short boot");
        assert_eq!(guard.known().reading.boot_id, "b");

        guard = ClockGuard::new(Some(known.clone()), &reading("b", 9000 * HOURS, MINUTE));
        assert!(matches!(guard.trust(), ClockTrust::Unconfirmed(_)));
        assert_eq!(
            guard.update(&reading("b", 1000 * HOURS + 20 * MINUTE, HOURS)),
            ClockTrust::Trusted,
            "somebody set it"
        );

        guard = ClockGuard::new(Some(known), &reading("b", 1070 * HOURS, MINUTE));
        assert!(matches!(guard.update(&reading("b", 1080 * HOURS, 10 * HOURS)), ClockTrust::Unconfirmed(_)));
        assert!(
            matches!(guard.update(&reading("b", 2080 * HOURS, 11 * HOURS)), ClockTrust::Unconfirmed(_)),
            "from anew"
        );
        assert!(matches!(guard.update(&reading("b", 2098 * HOURS, 29 * HOURS)), ClockTrust::Unconfirmed(_)));
        assert_eq!(guard.update(&reading("b", 2104 * HOURS, 35 * HOURS)), ClockTrust::Trusted);
    }
}
