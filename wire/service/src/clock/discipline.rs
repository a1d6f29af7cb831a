//! Decides whether to use the machine's clock or the hub's. Pure.
//!
//! The time is represented as the time of boot: the wall clock minus the time since boot. It changes only when somebody sets the clock.
//! Therefore neither a restart of the agent nor setting the machine's clock affects a time that was once determined.
//!
//! A clock that is off by less than a second isn't corrected, since the machine probably uses NTP. If the difference is certainly
//! larger, the hub's time is adopted at once and then followed gradually, without further steps.

use wire::UnixMicros;
use wire::clock::{WRONG_US, WallClockState};

use super::estimate::Estimate;

/// A wrong clock counts as right again below this difference.
const RIGHT_AGAIN_US: i64 = 100_000;
/// How fast the corrected time follows the hub's, in parts per million.
const SLEW_PPM: u64 = 500;

/// Simultaneous readings of the machine's clocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Reading {
    /// The uncorrected wall clock.
    pub(super) machine: UnixMicros,
    pub(super) boot_us: u64,
}

impl Reading {
    /// The time of boot according to the wall clock.
    pub(super) fn booted_us(self) -> i64 {
        self.machine.0.saturating_sub(i64::try_from(self.boot_us).unwrap_or(i64::MAX))
    }
}

/// What is known about the correct time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Discipline {
    /// The correct time of boot.
    booted_us: Option<i64>,
    is_wrong: bool,
    updated_boot_us: u64,
}

impl Discipline {
    /// `booted_us` is what an earlier run has determined since the same boot.
    pub(super) fn new(booted_us: Option<i64>) -> Self {
        Self { booted_us, ..Self::default() }
    }

    /// Updates the decision from the machine's clocks and, if available, an estimate of the hub's.
    pub(super) fn update(&mut self, now: Reading, hub: Option<Estimate>) {
        let passed = now.boot_us.saturating_sub(std::mem::replace(&mut self.updated_boot_us, now.boot_us));
        if let Some(hub) = hub {
            self.follow(now.booted_us(), hub, passed);
        }
        if let Some(booted) = self.booted_us {
            let off = (now.booted_us() - booted).abs();
            self.is_wrong = off > if self.is_wrong { RIGHT_AGAIN_US } else { WRONG_US };
        }
    }

    fn follow(&mut self, machine: i64, hub: Estimate, passed_us: u64) {
        let current = self.booted_us.filter(|_| self.is_wrong).unwrap_or(machine);
        let (off, error) = ((current - hub.middle_us()).abs(), hub.error_us());
        if off > WRONG_US + error && off >= 4 * error {
            self.booted_us = Some(hub.middle_us());
        } else if self.is_wrong {
            let most = i64::try_from(passed_us * SLEW_PPM / 1_000_000).unwrap_or(i64::MAX);
            let missing = current.clamp(hub.earliest_us, hub.latest_us) - current;
            self.booted_us = Some(current + missing.clamp(-most, most));
        } else if error <= WRONG_US {
            self.booted_us = Some(machine);
        }
    }

    pub(super) fn booted_us(&self) -> Option<i64> {
        self.booted_us
    }

    /// The clock that the process should use.
    pub(super) fn wall_clock_state(&self) -> WallClockState {
        match self.booted_us {
            None => WallClockState::Unchecked,
            Some(booted) if self.is_wrong => WallClockState::Wrong { booted: UnixMicros(booted) },
            Some(_) => WallClockState::Correct,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const S: i64 = 1_000_000;
    /// The correct time of boot.
    const BOOTED: i64 = 1_750_000_000 * S;

    /// `ahead_us` is the error of the machine's clock, `error_us` the uncertainty of the hub's.
    fn update(
        discipline: &mut Discipline,
        at_s: i64,
        ahead_us: i64,
        error_us: Option<i64>,
    ) -> WallClockState {
        let boot_us = (at_s * S).unsigned_abs();
        let estimate = |error: i64| Estimate {
            earliest_us: BOOTED - error,
            latest_us: BOOTED + error,
            answered_boot_us: boot_us,
        };
        let machine = UnixMicros(BOOTED + at_s * S + ahead_us);
        discipline.update(Reading { machine, boot_us }, error_us.map(estimate));
        discipline.wall_clock_state()
    }

    fn corrected(by_us: i64) -> WallClockState {
        WallClockState::Wrong { booted: UnixMicros(BOOTED + by_us) }
    }

    #[test]
    fn a_clock_that_is_right_within_a_second_is_left_alone() {
        let mut discipline = Discipline::default();
        assert_eq!(update(&mut discipline, 10, 0, None), WallClockState::Unchecked);
        for (at_s, ahead_us) in [(11, 3_000), (12, -40_000), (13, 900_000), (14, -999_000)] {
            assert_eq!(update(&mut discipline, at_s, ahead_us, Some(1_000)), WallClockState::Correct);
        }
        assert_eq!(update(&mut discipline, 15, 1_100_000, Some(1_000)), corrected(0));
    }

    #[test]
    fn the_clock_is_corrected_only_if_it_is_certainly_wrong() {
        let mut discipline = Discipline::default();
        assert_eq!(update(&mut discipline, 10, 3 * S, Some(2_500_000)), WallClockState::Unchecked);
        assert_eq!(update(&mut discipline, 11, 3 * S, Some(1_500_000)), WallClockState::Unchecked);
        assert_eq!(update(&mut discipline, 12, 3 * S, Some(700_000)), corrected(0));
        let mut discipline = Discipline::default();
        assert_eq!(update(&mut discipline, 10, -7200 * S, Some(30 * S)), corrected(0), "a congested link");
    }

    #[test]
    fn setting_the_machine_clock_does_not_move_the_corrected_time() {
        for hub in [Some(1_000), None] {
            let mut discipline = Discipline::default();
            assert_eq!(update(&mut discipline, 10, 7200 * S, Some(1_000)), corrected(0));
            assert_eq!(update(&mut discipline, 11, -300 * S, hub), corrected(0));
            assert_eq!(
                update(&mut discipline, 12, 50_000, hub),
                WallClockState::Correct,
                "NTP has started to work"
            );
            assert_eq!(update(&mut discipline, 13, 3600 * S, hub), corrected(0));
        }
    }

    #[test]
    fn a_restart_without_the_hub_keeps_the_time() {
        let mut before = Discipline::default();
        update(&mut before, 10, -1200 * S, Some(1_000));
        let mut after = Discipline::new(before.booted_us());
        assert_eq!(update(&mut after, 100, -1200 * S, None), corrected(0));
        let mut after = Discipline::new(before.booted_us());
        assert_eq!(update(&mut after, 100, 0, None), WallClockState::Correct, "it was set meanwhile");
    }

    #[test]
    fn the_corrected_time_follows_the_hubs_without_a_step() {
        let mut discipline = Discipline::new(Some(BOOTED + 400_000));
        assert_eq!(update(&mut discipline, 0, 7200 * S, None), corrected(400_000));
        let mut before = 400_000;
        for at_s in 1..2_000 {
            let WallClockState::Wrong { booted } = update(&mut discipline, at_s, 7200 * S, Some(1_000))
            else {
                panic!("the machine's clock is wrong");
            };
            let off = booted.0 - BOOTED;
            assert!((0..=500).contains(&(before - off)), "{before} µs, then {off}");
            before = off;
        }
        assert_eq!(before, 1_000, "within the uncertainty of the hub's clock");
    }
}
