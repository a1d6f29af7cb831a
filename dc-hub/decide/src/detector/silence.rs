//! How long a silence must last before it counts, depending on the state of the network path.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{DetectorTimers, FailureDetector, ReceivedProbeResults};
use crate::time::BootInstant;

/// A voter that is late while many sites come back at once waits for up to this multiple of [`DetectorTimers::busy_wait_max`].
const OVERLOAD_WAITS_MAX: u32 = 5;

/// The silence of a recorder, as observed by one voter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObservedSilence {
    /// How long nothing was heard.
    pub silent_for: Duration,
    /// How long the silence has to last before the recorder counts as failed.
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
    /// When this voter's threads were last late with what sites and cameras send.
    pub late_at: Option<BootInstant>,
    /// When many sites were last coming back at once.
    pub crowd_at: Option<BootInstant>,
}

impl Busy {
    /// Returns the time by which a recorder that has been able to connect since `open` has had its chance. The recorder needs time in
    /// which this voter isn't busy.
    pub(crate) fn reconnected_by(self, open: BootInstant, timers: &DetectorTimers) -> BootInstant {
        let after_busy = self.late_at.max(self.crowd_at).map_or(open, |busy| busy + timers.reopen_wait);
        // While this voter is late and silent recorders keep turning out to be alive, it knows that it doesn't hear them all.
        let after_overload = self.late_at.min(self.crowd_at).map_or(open, |both| both + timers.reopen_wait);
        let deadline = after_overload
            .clamp(open + timers.busy_wait_max, open + timers.busy_wait_max * OVERLOAD_WAITS_MAX);
        after_busy.min(deadline)
    }

    /// Returns the time by which this voter would have heard a running recorder whose line has stayed up since `silent`. Such a
    /// recorder loses its connection only when many sites come back at once.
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

/// Returns the present silence and how long it must last, which is longer if this voter has been busy.
pub(super) fn observe(
    detector: &FailureDetector,
    now: BootInstant,
    timers: &DetectorTimers,
) -> ObservedSilence {
    let observed = observe_ignoring_load(detector, now, timers);
    let silent_since = detector.silent_since();
    let busy = detector.effective_busy();
    let excused_until = match observed.evidence {
        SilenceEvidence::PathUnbroken { .. } if detector.is_reconnecting(timers) => {
            busy.reconnected_by(silent_since, timers)
        }
        SilenceEvidence::PathUnbroken { .. } => busy.heard_by(silent_since, timers),
        SilenceEvidence::PathReopened { open_for } => detector.reconnected_by(now, open_for, timers),
        SilenceEvidence::SilenceOnly => busy.reconnected_by(silent_since, timers),
    };
    ObservedSilence { required: observed.required.max(excused_until.since(silent_since)), ..observed }
}

/// Returns the present silence and how long it must last, judging by the state of the network path alone.
fn observe_ignoring_load(
    detector: &FailureDetector,
    now: BootInstant,
    timers: &DetectorTimers,
) -> ObservedSilence {
    let silent_for = detector.silent_for(now);
    let gap_p999 = detector.gaps.p999();
    let short = timers.short_silence_timeout(gap_p999);
    let silence_requiring = |required, evidence| ObservedSilence { silent_for, required, evidence };
    let silence_only = silence_requiring(timers.long_silence.max(short), SilenceEvidence::SilenceOnly);

    let Some(report) = detector.report.as_ref().filter(|_| detector.answers(now, timers).is_some()) else {
        return silence_only;
    };
    let Some(up_since) = report.up_since() else { return silence_only };
    let silent_since = detector.silent_since();
    let shows_unbroken = |report: &ReceivedProbeResults, counted_from: BootInstant| {
        let until = counted_from + timers.required_path_uptime(short);
        let path = &report.answers.path;
        let through_gateway = report.answers.through_gateway;
        // Answers through a gateway say nothing about a line on which this voter doesn't hear the gateway itself.
        let was_up_from = |from| {
            report.was_up(from, until) && (!through_gateway || detector.gateways.was_heard(path, from, until))
        };
        let heartbeats_would_arrive =
            detector.arrived_over(path) && was_up_from(detector.without_heartbeat_since());
        let proofs_would_arrive = through_gateway
            && detector.gateways.carried_proofs(path, silent_since)
            && was_up_from(silent_since);
        heartbeats_would_arrive || proofs_would_arrive
    };
    // Unless the new host has followed the former at once, the line may have been cut in between.
    let was_followed = |former: &&ReceivedProbeResults| {
        former.answers.path == report.answers.path
            && up_since <= former.observed_until() + timers.short_silence_min
    };
    let former = detector.former_report.as_ref().filter(was_followed);
    if shows_unbroken(report, silent_since)
        || former.is_some_and(|former| shows_unbroken(former, silent_since))
    {
        return silence_requiring(short, SilenceEvidence::PathUnbroken { gap_p999 });
    }
    // The hosts changed just as the silence began. A cut between their reports was too short to end a connection, but may have cost
    // heartbeats, so the timeout counts from the new host's first answer.
    let joined = former.and_then(|former| report.continuing(former));
    if joined.is_some_and(|joined| shows_unbroken(&joined, up_since.max(silent_since))) {
        return silence_requiring(
            up_since.since(silent_since) + short,
            SilenceEvidence::PathUnbroken { gap_p999 },
        );
    }
    if up_since > silent_since {
        // The silence before the path reopened, plus the time to reconnect.
        let needed = timers.long_silence.max(short).max(up_since.since(silent_since) + timers.reopen_wait);
        return silence_requiring(needed, SilenceEvidence::PathReopened { open_for: now.since(up_since) });
    }
    silence_only
}
