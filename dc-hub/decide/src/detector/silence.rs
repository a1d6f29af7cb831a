//! How long a silence must last before it counts, depending on the state of the network path.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{DetectorTimers, FailureDetector, ReceivedProbeResults};
use crate::time::BootInstant;

/// A voter that is late during a crowd waits up to so many times [`DetectorTimers::busy_wait_max`].
const SWAMPED_WAITS_MAX: u32 = 5;

/// The silence of a recorder, as observed by one voter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObservedSilence {
    /// How long nothing was heard.
    pub silent_for: Duration,
    /// How long it had to last to count.
    #[serde(rename = "needed")]
    pub required: Duration,
    #[serde(rename = "basis")]
    pub evidence: SilenceEvidence,
}

/// What supports the conclusion that a silent recorder has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SilenceEvidence {
    /// Cameras have answered without interruption over the path of the last heartbeat, or through a gateway
    /// that had been relaying proofs: the short timeout applies.
    #[serde(rename = "Unbroken")]
    PathUnbroken {
        /// The 99.9th percentile of the gaps between heartbeats. The timeout is three times this, within
        /// limits.
        gap_p999: Duration,
    },
    /// The path was interrupted after the last heartbeat and is up again: the recorder gets time to
    /// reconnect.
    #[serde(rename = "Reopened")]
    PathReopened {
        /// For how long the path has been up again.
        open_for: Duration,
    },
    /// No camera answers, or not over the path of the last heartbeat: the long timeout applies.
    #[serde(rename = "Silence")]
    SilenceOnly,
}

/// When this voter last had a reason of its own for not hearing a recorder.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Busy {
    /// Its threads were late with what sites and cameras send.
    pub late_at: Option<BootInstant>,
    /// Many sites were coming back at once.
    pub crowd_at: Option<BootInstant>,
}

impl Busy {
    /// From when a recorder that can connect since `open` has had its chance. It needs time in which this voter isn't busy.
    pub(crate) fn reconnected_by(self, open: BootInstant, timers: &DetectorTimers) -> BootInstant {
        let calm = self.late_at.max(self.crowd_at).map_or(open, |busy| busy + timers.reopen_wait);
        // While it is late and silent recorders keep turning out to be alive, it knows that it doesn't hear them all.
        let swamped = self.late_at.min(self.crowd_at).map_or(open, |both| both + timers.reopen_wait);
        calm.min(swamped.clamp(open + timers.busy_wait_max, open + timers.busy_wait_max * SWAMPED_WAITS_MAX))
    }

    /// Likewise for a recorder whose line has held since `silent`. Only in a crowd do such recorders lose their connections.
    pub(crate) fn heard_by(self, silent: BootInstant, timers: &DetectorTimers) -> BootInstant {
        match self.late_at.filter(|late| *late >= silent) {
            None => silent,
            Some(_) if self.crowd_at >= Some(silent) => self.reconnected_by(silent, timers),
            Some(late) => {
                (late + timers.short_silence_max).min(silent + timers.long_silence.min(timers.busy_wait_max))
            }
        }
    }
}

/// The silence observed now, and how long it must last.
pub(super) fn observe(
    detector: &FailureDetector,
    now: BootInstant,
    timers: &DetectorTimers,
) -> ObservedSilence {
    let (quiet, since, busy) =
        (observe_in_calm(detector, now, timers), detector.silent_since(), detector.excuses());
    let excused_until = match quiet.evidence {
        SilenceEvidence::PathUnbroken { .. } if detector.is_reconnecting(timers) => {
            busy.reconnected_by(since, timers)
        }
        SilenceEvidence::PathUnbroken { .. } => busy.heard_by(since, timers),
        SilenceEvidence::PathReopened { open_for } => detector.reconnected_by(now, open_for, timers),
        SilenceEvidence::SilenceOnly => busy.reconnected_by(since, timers),
    };
    ObservedSilence { required: quiet.required.max(excused_until.since(since)), ..quiet }
}

fn observe_in_calm(detector: &FailureDetector, now: BootInstant, timers: &DetectorTimers) -> ObservedSilence {
    let silent_for = detector.silent_for(now);
    let gap_p999 = detector.gaps.p999();
    let short = timers.short_silence_timeout(gap_p999);
    let quiet = |required, evidence| ObservedSilence { silent_for, required, evidence };
    let alone = quiet(timers.long_silence.max(short), SilenceEvidence::SilenceOnly);

    let Some(view) = detector.path.as_ref().filter(|_| detector.answers(now, timers).is_some()) else {
        return alone;
    };
    let Some(begun) = view.up_since() else { return alone };
    let since = detector.silent_since();
    let shows_unbroken = |view: &ReceivedProbeResults, counted_from: BootInstant| {
        let until = counted_from + timers.required_path_uptime(short);
        let (path, through_gateway) = (&view.answers.path, view.answers.through_gateway);
        // Answers through a gateway say nothing about a line on which this voter doesn't hear the gateway itself.
        let was_up_from = |from| {
            view.was_up(from, until) && (!through_gateway || detector.gateways.was_heard(path, from, until))
        };
        let heartbeats_would_arrive =
            detector.arrived_over(path) && was_up_from(detector.without_heartbeat_since());
        let proofs_would_arrive =
            through_gateway && detector.gateways.carried_proofs(path, since) && was_up_from(since);
        heartbeats_would_arrive || proofs_would_arrive
    };
    // Unless the new host has followed the former at once, the line may have been cut in between.
    let was_followed = |former: &&ReceivedProbeResults| {
        former.answers.path == view.answers.path
            && begun <= former.observed_until() + timers.short_silence_min
    };
    let former = detector.former_path.as_ref().filter(was_followed);
    if shows_unbroken(view, since) || former.is_some_and(|former| shows_unbroken(former, since)) {
        return quiet(short, SilenceEvidence::PathUnbroken { gap_p999 });
    }
    // The hosts changed just as the silence began. A cut between their reports was too short to end a connection, but may have cost
    // heartbeats, so the timeout counts from the new host's first answer.
    let joined = former.and_then(|former| view.continuing(former));
    if joined.is_some_and(|joined| shows_unbroken(&joined, begun.max(since))) {
        return quiet(begun.since(since) + short, SilenceEvidence::PathUnbroken { gap_p999 });
    }
    if begun > since {
        // The silence before the path reopened, plus the time to reconnect.
        let needed = timers.long_silence.max(short).max(begun.since(since) + timers.reopen_wait);
        return quiet(needed, SilenceEvidence::PathReopened { open_for: now.since(begun) });
    }
    alone
}
