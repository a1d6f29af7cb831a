//! A host's report about cameras, converted to this voter's boot clock.

use super::DetectorTimers;
use crate::evidence::CameraProbeResults;
use crate::time::BootInstant;

/// A host's report on which cameras answer, with the time at which it arrived at this voter.
#[derive(Clone, Debug)]
pub(crate) struct ReceivedProbeResults {
    pub(crate) received: BootInstant,
    pub(crate) answers: CameraProbeResults,
}

impl ReceivedProbeResults {
    pub(crate) fn of(now: BootInstant, answers: &CameraProbeResults) -> Self {
        Self { received: now, answers: answers.clone() }
    }

    /// Whether the report is recent enough to describe the present.
    pub(crate) fn is_fresh(&self, now: BootInstant, timers: &DetectorTimers) -> bool {
        now.since(self.received) <= timers.answers_fresh
    }

    /// Returns since when the path has been up, or `None` if no camera answers. Transmission delay can only make this time later than
    /// the true one.
    pub(crate) fn up_since(&self) -> Option<BootInstant> {
        self.answers.path_up_for.map(|unbroken| self.observed_until() - unbroken)
    }

    /// The time up to which the report covers the path.
    pub(crate) fn observed_until(&self) -> BootInstant {
        self.received - self.answers.age
    }

    /// Returns this report as if its host had also seen what the host of `former` saw. Returns `None` if the path wasn't up in
    /// `former`, or if only one of the hosts reaches the cameras through a gateway.
    pub(crate) fn continuing(&self, former: &Self) -> Option<Self> {
        let path_up_for = Some(self.observed_until().since(former.up_since()?));
        (self.answers.through_gateway == former.answers.through_gateway).then(|| Self {
            received: self.received,
            answers: CameraProbeResults { path_up_for, ..self.answers.clone() },
        })
    }

    /// Whether the path was up from `from` to `to`.
    pub(crate) fn was_up(&self, from: BootInstant, to: BootInstant) -> bool {
        self.up_since().is_some_and(|begun| begun <= from) && self.observed_until() >= to
    }
}
