//! Destruction waits. A change through the API that lets something go sooner is made at once, and a [`Wait`] spares what it
//! would destroy until `vault.shorten_after_s` has passed.
//!
//! As at a site, waits count running time, so no clock that is set shortens one, and neither does the time for which the hub
//! was down and could warn nobody.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use wire::UnixMicros;

use super::cases::CaseId;
use super::earlier_at_sites::EarlierAtSites;
use super::earlier_retention::EarlierRetention;
use super::hold::HoldId;
use super::operator::OperatorName;
use crate::ids::{NodeId, SiteId};

/// While this many changes wait, operators can't make another that would.
pub const WAITS_MAX: usize = 2048;
/// Likewise for the rules of retention that the waits remember, together.
const REMEMBERED_RULES_MAX: usize = 100_000;
/// A new leader or a restart prolongs a wait by at most one step.
const STEP_MIN: Duration = Duration::from_secs(1);
const STEP_MAX: Duration = Duration::from_secs(60);
const STEPS_PER_WAIT: u32 = 20;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Waits {
    /// `vault.shorten_after_s` of each node. Empty while no file has asked for a wait.
    pub(super) configured: BTreeMap<NodeId, Duration>,
    /// It only advances while something waits.
    pub running_time: Duration,
    /// When it last did. For display.
    pub(super) counted_at: UnixMicros,
    pub(super) last_id: u64,
    /// By id, which increases.
    pub waiting: BTreeMap<u64, Arc<Wait>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wait {
    /// Empty if the command names nobody, as for the removal of a node.
    pub by: OperatorName,
    /// By the leader's clock. For display.
    pub asked: UnixMicros,
    pub length: Duration,
    /// In running time. `None` until the next [`WaitCommand::Count`], whose time may have passed before the change.
    pub ends: Option<Duration>,
    pub spared: Spared,
}

/// What stays while a change waits, and is put back if it is cancelled.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Spared {
    Retention(EarlierRetention),
    /// The retention of sites themselves. It stays after the wait is over, for the sites that haven't applied the change.
    AtSites(EarlierAtSites),
    /// It was released, and is among the site's `spared_holds`.
    Hold {
        site: SiteId,
        id: HoldId,
    },
    /// Deletion was resumed after a restore, which may have lost holds.
    AllFootage,
    /// It was deleted, or this link of it was withdrawn.
    Case {
        id: CaseId,
        link: Option<u32>,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WaitCommand {
    /// A node tells what its file says.
    Configure { node: NodeId, shorten_after: Duration },
    /// Advances the running time, and ends the waits that are over. Refused unless it is still `from`, so that no time is
    /// counted twice.
    Count { from: Duration, to: Duration, now: UnixMicros },
    /// Undoes these changes. Those that no longer wait are skipped.
    Cancel { waits: Vec<u64>, by: OperatorName },
    /// Stored logs have it. It has no effect.
    CoverSites,
}

impl Spared {
    /// The limits that apply besides the present ones.
    pub fn retention(&self) -> Option<&EarlierRetention> {
        match self {
            Self::Retention(earlier) => Some(earlier),
            Self::AllFootage => Some(EarlierRetention::unlimited()),
            Self::AtSites(_) | Self::Hold { .. } | Self::Case { .. } => None,
        }
    }

    pub fn at_sites(&self) -> Option<&EarlierAtSites> {
        match self {
            Self::AtSites(earlier) => Some(earlier),
            _ => None,
        }
    }
}

impl Waits {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Whether the node has nothing to tell. A hub without any wait keeps the format of its log.
    pub fn is_told(&self, node: NodeId, shorten_after: Duration) -> bool {
        self.configured.get(&node) == Some(&shorten_after)
            || (self.configured.is_empty() && shorten_after.is_zero())
    }

    pub fn left(&self, wait: &Wait) -> Duration {
        wait.ends.map_or(wait.length, |ends| ends.saturating_sub(self.running_time))
    }

    /// Only a wait for [sites](Spared::AtSites) is still there by then.
    pub fn is_over(&self, wait: &Wait) -> bool {
        wait.ends.is_some_and(|ends| ends <= self.running_time)
    }

    /// Those that aren't over.
    pub fn running(&self) -> impl Iterator<Item = (u64, &Wait)> {
        self.waiting.iter().map(|(id, wait)| (*id, &**wait)).filter(|(_, wait)| !self.is_over(wait))
    }

    /// When the wait will be over if the hub keeps running. The same at every node while time is being counted.
    pub fn due(&self, wait: &Wait, now: UnixMicros) -> UnixMicros {
        let is_counted = wait.ends.is_some() && now.since(self.counted_at) <= 2 * step(wait);
        (if is_counted { self.counted_at } else { now }) + self.left(wait)
    }

    /// The count that is due, if a node has seen `elapsed` pass since the running time last changed.
    pub fn count(&self, elapsed: Duration, now: UnixMicros) -> Option<WaitCommand> {
        let step = self.running().map(|(_, wait)| step(wait)).min()?;
        let is_due = |(_, wait): (u64, &Wait)| wait.ends.is_none() || elapsed >= self.left(wait).min(step);
        // A longer time means that the hub had no majority, or this node was paused.
        let counted = elapsed.clamp(Duration::from_micros(1), 2 * step);
        let (from, to) = (self.running_time, self.running_time + counted);
        self.running().any(is_due).then_some(WaitCommand::Count { from, to, now })
    }

    pub(super) fn is_full(&self) -> bool {
        let rules = self.waiting.values().filter_map(|wait| wait.spared.retention());
        let at_sites = self.waiting.values().filter_map(|wait| wait.spared.at_sites());
        let counts = rules.map(EarlierRetention::rule_count).chain(at_sites.map(EarlierAtSites::rule_count));
        self.waiting.len() >= WAITS_MAX || counts.sum::<usize>() >= REMEMBERED_RULES_MAX
    }
}

fn step(wait: &Wait) -> Duration {
    (wait.length / STEPS_PER_WAIT).clamp(STEP_MIN, STEP_MAX)
}
