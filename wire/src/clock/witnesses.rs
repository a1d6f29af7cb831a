//! What the clocks of other machines add to the clock guard's view of its own. Pure.
//!
//! Guarantee: while at most one machine's clock is wrong, a hub of several nodes never trusts a time that hasn't come.

use std::fmt;
use std::time::Duration;

use super::guard::{ClockGuard, ClockReading, ClockTrust, TrustedTime};
use crate::time::{ClockOffset, UnixMicros};

/// As much as S3 allows between its clock and a client's.
const NEAR: Duration = Duration::from_secs(15 * 60);
/// Sites whose clocks are this close say the same. Those that have merely lost their time rarely are.
const SITES_AGREE_WITHIN: Duration = Duration::from_secs(60);

/// Other machines' clocks at the moment of the reading, one for each machine.
#[derive(Clone, Copy, Debug)]
pub enum Witnesses<'a> {
    /// At a site. `hub_agrees` if the hub's time and the machine's own clock are the same.
    Hub { hub_agrees: bool },
    /// At a hub's only node. They can raise a doubt, but never end one.
    StoreAndSites { store: Option<UnixMicros>, sites: &'a [UnixMicros] },
    /// At one of several nodes. `others` has the voters that answer, except those whose clocks have jumped.
    Nodes { voters: usize, is_voter: bool, others: &'a [UnixMicros] },
}

/// Why nothing is deleted for its age. The offsets say how far this machine's clock is ahead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClockDoubt {
    Jumped(ClockOffset),
    /// Of the last time that the machine knows. It ends after a day.
    Unconfirmed(ClockOffset),
    DiffersFromStore(ClockOffset),
    DiffersFromSites(ClockOffset),
    NoMajority {
        clocks: usize,
        voters: usize,
    },
}

impl fmt::Display for ClockDoubt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Jumped(off) => write!(f, "the clock has jumped, and is now {off}"),
            Self::Unconfirmed(off) => write!(
                f,
                "the clock is {off} compared to the last known time: the machine was off, or its clock is wrong"
            ),
            Self::DiffersFromStore(off) => write!(f, "the clock is {off} compared to the object store's"),
            Self::DiffersFromSites(off) => write!(f, "the clock is {off} compared to those of most sites"),
            Self::NoMajority { clocks, voters } => {
                write!(f, "the time is known from only {clocks} of the hub's {voters} nodes")
            }
        }
    }
}

/// Whether the two could be the same time, as far as deleting is concerned.
pub fn is_near(one: UnixMicros, other: UnixMicros) -> bool {
    one.since(other).max(other.since(one)) <= NEAR
}

impl ClockGuard {
    /// Updates the guard, and returns the time that has certainly come.
    pub fn judge(&mut self, now: &ClockReading, witnesses: Witnesses<'_>) -> Result<TrustedTime, ClockDoubt> {
        let trust = self.update(now);
        let is_seconded = match witnesses {
            Witnesses::Hub { hub_agrees } => hub_agrees,
            Witnesses::StoreAndSites { .. } => false,
            Witnesses::Nodes { voters, is_voter, others } => {
                let near = others.iter().filter(|other| is_near(**other, now.wall)).count();
                near + usize::from(is_voter) > voters / 2
            }
        };
        if is_seconded && trust != ClockTrust::Trusted {
            self.accept(now);
        }
        let own = match self.trust() {
            ClockTrust::Trusted => Ok(now.wall),
            ClockTrust::Jumped(off) => Err(ClockDoubt::Jumped(ClockOffset(off))),
            ClockTrust::Unconfirmed(off) => Err(ClockDoubt::Unconfirmed(ClockOffset(off))),
        };
        let time = match witnesses {
            Witnesses::Hub { .. } => own,
            Witnesses::StoreAndSites { .. } if self.known().is_confirmed => own,
            Witnesses::StoreAndSites { store, sites } => {
                contradiction(now.wall, store, sites).map_or(own, Err)
            }
            Witnesses::Nodes { voters, is_voter, others } => {
                let jump = own.err().filter(|doubt| matches!(doubt, ClockDoubt::Jumped(_)));
                let mut clocks = others.to_vec();
                clocks.extend((is_voter && jump.is_none()).then_some(now.wall));
                clocks.sort_unstable();
                let passed_by_majority = clocks.iter().rev().nth(voters / 2).copied();
                passed_by_majority
                    .ok_or(jump.unwrap_or(ClockDoubt::NoMajority { clocks: clocks.len(), voters }))
            }
        };
        time.map(TrustedTime)
    }
}

/// Sites count only if at least two say the same, and they are the majority. So a stolen one changes nothing.
fn contradiction(own: UnixMicros, store: Option<UnixMicros>, sites: &[UnixMicros]) -> Option<ClockDoubt> {
    let offset =
        |theirs: UnixMicros| (!is_near(own, theirs)).then(|| ClockOffset(own.0.saturating_sub(theirs.0)));
    let mut sites = sites.to_vec();
    sites.sort_unstable();
    let majority = (sites.len() / 2 + 1).max(2);
    let agreeing =
        sites.windows(majority).find(|some| some[majority - 1].since(some[0]) <= SITES_AGREE_WITHIN);
    let of_sites = agreeing.and_then(|some| offset(some[0])).map(ClockDoubt::DiffersFromSites);
    store.and_then(offset).map(ClockDoubt::DiffersFromStore).or(of_sites)
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: i64 = 86_400_000_000;
    const TODAY: i64 = 20_000;

    /// So many days from today.
    fn day(days: i64) -> UnixMicros {
        UnixMicros((TODAY + days) * DAY)
    }

    fn reading(days: i64) -> ClockReading {
        ClockReading { wall: day(days), boot_us: 0, boot_id: "a".into(), by_hub: false }
    }

    fn of_three(guard: &mut ClockGuard, own: i64, others: &[i64]) -> Result<UnixMicros, ClockDoubt> {
        let others: Vec<_> = others.iter().copied().map(day).collect();
        let witnesses = Witnesses::Nodes { voters: 3, is_voter: true, others: &others };
        guard.judge(&reading(own), witnesses).map(TrustedTime::get)
    }

    fn alone(
        guard: &mut ClockGuard,
        own: i64,
        store: Option<i64>,
        sites: &[i64],
    ) -> Result<UnixMicros, ClockDoubt> {
        let sites: Vec<_> = sites.iter().copied().map(day).collect();
        let witnesses = Witnesses::StoreAndSites { store: store.map(day), sites: &sites };
        guard.judge(&reading(own), witnesses).map(TrustedTime::get)
    }

    /// On a new disk.
    fn new(own: i64) -> ClockGuard {
        ClockGuard::new(None, &reading(own))
    }

    #[test]
    fn one_wrong_clock_of_three_neither_advances_nor_stops_the_time() {
        for wrong in [365, -365] {
            assert_eq!(of_three(&mut new(wrong), wrong, &[0, 0]), Ok(day(0)));
            assert_eq!(of_three(&mut new(0), 0, &[wrong, 0]), Ok(day(0)));
            assert_eq!(of_three(&mut new(0), wrong, &[0, 0]), Ok(day(0)), "it has jumped");
        }
    }

    #[test]
    fn with_a_dead_node_the_earlier_clock_counts_and_with_two_none() {
        assert_eq!(of_three(&mut new(365), 365, &[0]), Ok(day(0)));
        assert_eq!(of_three(&mut new(0), 0, &[-365]), Ok(day(-365)));
        assert_eq!(of_three(&mut new(0), 0, &[]), Err(ClockDoubt::NoMajority { clocks: 1, voters: 3 }));
        let learner = Witnesses::Nodes { voters: 3, is_voter: false, others: &[day(365)] };
        assert!(new(365).judge(&reading(365), learner).is_err(), "its own clock has no vote");
    }

    #[test]
    fn a_clock_that_has_jumped_counts_again_once_a_steady_one_agrees() {
        let mut guard = new(-365);
        assert!(matches!(of_three(&mut guard, 0, &[]), Err(ClockDoubt::Jumped(_))), "all were set at once");
        assert!(matches!(of_three(&mut guard, 0, &[-365]), Err(ClockDoubt::Jumped(_))));
        assert_eq!(of_three(&mut guard, 0, &[0]), Ok(day(0)));
        assert_eq!(guard.trust(), ClockTrust::Trusted);
    }

    #[test]
    fn the_store_or_most_sites_raise_a_doubt_at_a_single_node() {
        for wrong in [365, -365] {
            let off = ClockOffset(wrong * DAY);
            assert_eq!(alone(&mut new(wrong), wrong, Some(0), &[]), Err(ClockDoubt::DiffersFromStore(off)));
            let sites = [0, wrong, 0];
            assert_eq!(alone(&mut new(wrong), wrong, None, &sites), Err(ClockDoubt::DiffersFromSites(off)));
        }
        let mut guard = new(365);
        guard.confirm(&reading(365));
        assert_eq!(alone(&mut guard, 365, Some(0), &[0, 0]), Ok(day(365)), "an operator has the last word");
        assert!(alone(&mut guard, 730, Some(0), &[0, 0]).is_err(), "but not about the next jump");
    }

    #[test]
    fn one_site_stops_nothing_and_sites_end_no_doubt() {
        for sites in [&[-365][..], &[365, 0], &[-365, 0, 0], &[-365, -300, 9], &[-365, -365, 0, 0, 0]] {
            assert_eq!(alone(&mut new(0), 0, None, sites), Ok(day(0)), "{sites:?}");
        }
        assert!(matches!(alone(&mut new(0), 365, Some(365), &[365, 365]), Err(ClockDoubt::Jumped(_))));
    }

    #[test]
    fn a_site_that_was_off_is_trusted_once_the_hub_agrees() {
        let rebooted = ClockReading { boot_id: "b".into(), ..reading(3) };
        let mut guard = new(0);
        assert!(guard.judge(&rebooted, Witnesses::Hub { hub_agrees: false }).is_err());
        assert_eq!(guard.judge(&rebooted, Witnesses::Hub { hub_agrees: true }), Ok(TrustedTime(day(3))));
    }
}
