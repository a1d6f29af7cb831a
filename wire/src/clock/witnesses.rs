//! What the clocks of other machines add to the clock guard's view of its own. Pure.
//!
//! Guarantees: while at most one machine's clock is wrong, a hub of several nodes never trusts a time that hasn't come. And a
//! clock that is in doubt itself, or has no past, ends no doubt of another machine.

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
    /// At a site.
    Hub(HubOpinion),
    /// At a hub's only node. They can raise a doubt, but never end one.
    StoreAndSites { store: Option<UnixMicros>, sites: &'a [UnixMicros] },
    /// At one of several nodes. `others` has the voters that answer.
    Nodes { voters: usize, is_voter: bool, others: &'a [OtherNode] },
}

/// What the hub's latest answers say of a site's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HubOpinion {
    /// It doesn't answer, or has another time.
    None,
    /// It trusts its time, and the machine's own clock shows the same.
    Agrees,
    /// It doubts its own time. Whatever has set its clock may have set the site's.
    InDoubt,
    /// The site has a hub, which hasn't answered since the boot. The clock may show anything.
    NotHeard,
}

#[derive(Clone, Copy, Debug)]
pub struct OtherNode {
    /// Its machine's clock, uncorrected.
    pub time: UnixMicros,
    pub standing: ClockStanding,
}

/// What a node's guard thinks of its own machine's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClockStanding {
    Steady,
    /// Trusted, but only because the node knows no better: see [`super::guard::KnownClock::is_new`].
    New,
    InDoubt,
    /// In doubt because of a jump, without which it would show this time.
    Jumped(UnixMicros),
}

/// Why nothing is deleted for its age. The offsets say how far this machine's clock is ahead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClockDoubt {
    Jumped(ClockOffset),
    /// Of the last time that the machine knows. It ends after a day, unless other machines contest it.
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
        let time = match witnesses {
            Witnesses::Hub(opinion) => {
                let is_contested = matches!(opinion, HubOpinion::InDoubt | HubOpinion::NotHeard);
                let trust = self.update_unless_contested(now, is_contested);
                if opinion == HubOpinion::Agrees && trust != ClockTrust::Trusted {
                    self.accept(now);
                }
                self.own_time(now)
            }
            Witnesses::StoreAndSites { store, sites } => {
                if self.update_unless_contested(now, false) == ClockTrust::Trusted {
                    self.establish();
                }
                let contradiction =
                    contradiction(now.wall, store, sites).filter(|_| !self.known().is_confirmed);
                contradiction.map_or(self.own_time(now), Err)
            }
            Witnesses::Nodes { voters, is_voter, others } => {
                self.compare_with_nodes(now, voters, is_voter, others);
                let own = self.own_time(now);
                let trusted = others.iter().filter(|other| other.is_trusted()).map(|other| other.time);
                let mut clocks: Vec<_> = trusted.chain(own.ok().filter(|_| is_voter)).collect();
                clocks.sort_unstable();
                let passed_by_majority = clocks.iter().rev().nth(voters / 2).copied();
                passed_by_majority
                    .ok_or(own.err().unwrap_or(ClockDoubt::NoMajority { clocks: clocks.len(), voters }))
            }
        };
        time.map(TrustedTime)
    }

    pub fn standing(&self) -> ClockStanding {
        match self.trust() {
            ClockTrust::Trusted if self.known().is_new => ClockStanding::New,
            ClockTrust::Trusted => ClockStanding::Steady,
            ClockTrust::Unconfirmed(_) => ClockStanding::InDoubt,
            ClockTrust::Jumped(_) => ClockStanding::Jumped(self.known().reading.wall),
        }
    }

    fn own_time(&self, now: &ClockReading) -> Result<UnixMicros, ClockDoubt> {
        match self.trust() {
            ClockTrust::Trusted => Ok(now.wall),
            ClockTrust::Jumped(off) => Err(ClockDoubt::Jumped(ClockOffset(off))),
            ClockTrust::Unconfirmed(off) => Err(ClockDoubt::Unconfirmed(ClockOffset(off))),
        }
    }

    /// Ends a doubt that steady clocks contradict, and takes over one that concerns this clock too.
    fn compare_with_nodes(
        &mut self,
        now: &ClockReading,
        voters: usize,
        is_voter: bool,
        others: &[OtherNode],
    ) {
        let is_majority = |others: usize| others + usize::from(is_voter) > voters / 2;
        let near = || others.iter().filter(|other| is_near(other.time, now.wall));
        let jumped_from = near().find_map(|other| match other.standing {
            ClockStanding::Jumped(expected) => Some(expected),
            ClockStanding::Steady | ClockStanding::New | ClockStanding::InDoubt => None,
        });
        // A node that is cut off may not have heard of a jump.
        self.update_unless_contested(now, jumped_from.is_some() || !is_majority(others.len()));
        let is_seconded = is_majority(near().filter(|other| other.standing == ClockStanding::Steady).count());
        match (self.standing(), jumped_from) {
            (ClockStanding::InDoubt | ClockStanding::Jumped(_), _) if is_seconded => self.accept(now),
            (ClockStanding::New, _) if is_seconded => self.establish(),
            // This machine was off during the jump, or wasn't a node yet.
            (ClockStanding::InDoubt | ClockStanding::New, Some(expected)) => {
                self.doubt(expected, now);
            }
            // The nodes of a new hub have only each other.
            (ClockStanding::New, None) if is_majority(near().filter(|other| other.is_trusted()).count()) => {
                self.establish();
            }
            _ => {}
        }
    }
}

impl OtherNode {
    fn is_trusted(&self) -> bool {
        matches!(self.standing, ClockStanding::Steady | ClockStanding::New)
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
mod tests;
