//! Limits how often a proposal is repeated.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::ids::SiteId;
use crate::time::BootInstant;

/// Kinds of proposals. Each is limited separately for each site.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ProposalKind {
    OpenRound,
    Silent,
    Heard,
    Hint,
    Verdict,
    Freeze,
    Unfreeze,
    PlannedOutage,
    TakeOver,
    Stage,
    CompleteFailback,
    Assist,
    HandOver,
    AssignStandby,
    ForeignEpoch,
    Drill,
}

/// When each kind of proposal was last made for each site.
#[derive(Clone, Debug, Default)]
pub(super) struct ProposalThrottle(BTreeMap<SiteId, BTreeMap<ProposalKind, BootInstant>>);

impl ProposalThrottle {
    /// Whether a proposal may be made now. If so, it counts as made.
    pub(super) fn claim(
        &mut self,
        now: BootInstant,
        every: Duration,
        site: &SiteId,
        kind: ProposalKind,
    ) -> bool {
        if let Some(uttered) = self.0.get_mut(site).and_then(|proposals| proposals.get_mut(&kind)) {
            let due = now.since(*uttered) >= every;
            if due {
                *uttered = now;
            }
            return due;
        }
        self.0.entry(site.clone()).or_default().insert(kind, now);
        true
    }

    /// Allows the next proposal at once, since the situation has changed.
    pub(super) fn reset(&mut self, site: &SiteId, kind: ProposalKind) {
        if let Some(proposals) = self.0.get_mut(site) {
            proposals.remove(&kind);
        }
    }

    /// Forgets proposals that are older than `every`.
    pub(super) fn sweep(&mut self, now: BootInstant, every: Duration) {
        self.0.retain(|_, proposals| {
            proposals.retain(|_, uttered| now.since(*uttered) < every);
            !proposals.is_empty()
        });
    }
}
