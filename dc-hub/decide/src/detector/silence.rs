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
    /// Cameras have answered without interruption over the path of the last heartbeat: the short timeout
    /// applies.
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
    let short = timers.short_silence(gap_p999);
    let quiet = |required, evidence| ObservedSilence { silent_for, required, evidence };
    let alone = quiet(timers.long_silence.max(short), SilenceEvidence::SilenceOnly);

    let Some(view) = detector.path.as_ref().filter(|_| detector.answers(now, timers).is_some()) else {
        return alone;
    };
    let Some(begun) = view.up_since() else { return alone };
    let since = detector.silent_since();
    if detector.arrived_over(&view.answers.path)
        && begun <= since
        && view.observed_until() >= since + timers.path_proof(short)
    {
        return quiet(short, SilenceEvidence::PathUnbroken { gap_p999 });
    }
    if begun > since {
        // The silence before the path reopened, plus the time to reconnect.
        let needed = timers.long_silence.max(short).max(begun.since(since) + timers.reopen_wait);
        return quiet(needed, SilenceEvidence::PathReopened { open_for: now.since(begun) });
    }
    alone
}
