//! How long a silence must last before it counts, depending on the state of the network path.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{DetectorTimers, FailureDetector};
use crate::time::BootInstant;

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

/// The silence observed now, and how long it must last.
pub(super) fn observe(
    detector: &FailureDetector,
    now: BootInstant,
    timers: &DetectorTimers,
) -> ObservedSilence {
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
    let (path, through_gateway) = (&view.answers.path, view.answers.through_gateway);
    let until = since + timers.required_path_uptime(short);
    // Answers through a gateway say nothing about a line on which this voter doesn't hear the gateway itself.
    let was_up_from = |from| {
        view.was_up(from, until) && (!through_gateway || detector.gateways.was_heard(path, from, until))
    };
    let heartbeats_would_arrive =
        detector.arrived_over(path) && was_up_from(detector.without_heartbeat_since());
    let proofs_would_arrive =
        through_gateway && detector.gateways.carried_proofs(path, since) && was_up_from(since);
    if heartbeats_would_arrive || proofs_would_arrive {
        return quiet(short, SilenceEvidence::PathUnbroken { gap_p999 });
    }
    if begun > since {
        // The silence before the path reopened, plus the time to reconnect.
        let needed = timers.long_silence.max(short).max(begun.since(since) + timers.reopen_wait);
        return quiet(needed, SilenceEvidence::PathReopened { open_for: now.since(begun) });
    }
    alone
}
