//! Judges the state of a site's recorder from the committed state and this node's observations.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::control::{PlannedOutage, VoteTally};
use crate::detector::{AbstainReason, ObservedSilence, SilenceEvidence};
use crate::epoch::VoteRound;
use crate::evidence::CameraProbeResults;
use crate::heartbeat::ShutdownNotice;
use crate::ids::{CameraId, HostId, NodeId};

/// What a verdict is based on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VerdictInputs {
    /// The host of the recorder with authority.
    pub holder: HostId,
    pub planned_outage: Option<PlannedOutage>,
    /// Why this node must abstain, if so.
    pub abstain_reason: Option<AbstainReason>,
    /// Who hears the recorder.
    pub heard_by: HeartbeatHeardBy,
    /// Cameras that answer, but are not being recorded.
    pub stalled: BTreeSet<CameraId>,
    pub round: Option<VoteRound>,
    /// The voters that heard nothing, and for how long.
    pub votes: BTreeMap<NodeId, ObservedSilence>,
    pub tallies: Vec<VoteTally>,
    /// Whether every voter has had the time to hear a heartbeat since the round was opened.
    pub voters_had_time: bool,
    /// The candidate host's report, if cameras answer.
    pub answers: Option<CameraProbeResults>,
    /// Whether the candidate host's own node has voted for silence, if it is a voter.
    pub candidate_silent: bool,
    /// Whether the path has been up for long enough for the recorder to reconnect.
    pub path_settled: bool,
    /// Whether the long timeout has passed.
    pub long_silence: bool,
}

/// Who hears a recorder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HeartbeatHeardBy {
    ThisNode,
    OtherNode,
    /// This node gets no heartbeats, but proofs through a gateway.
    Gateway,
    /// No node is known to hear it.
    Nobody,
}

/// The judgement of a site's state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SiteVerdict {
    /// An outage was announced: the standby takes over.
    #[serde(rename = "Planned")]
    PlannedOutage,
    /// This node has a problem of its own and can't judge.
    Abstain,
    /// This node hears the recorder, and all cameras are recorded.
    #[serde(rename = "Well")]
    Healthy,
    /// Only another node hears the recorder: a network path is broken.
    PathFault,
    /// The recorder's heartbeats don't arrive, but it answers challenges through a gateway: its line is broken.
    Isolated,
    /// The recorder is heard, but doesn't record some cameras although they answer: the standby records
    /// those.
    #[serde(rename = "Gray")]
    SomeCamerasStalled,
    /// No majority hears the recorder, but its cameras answer: the standby takes over.
    RecorderLost,
    /// No majority hears the recorder, and its cameras don't answer either: a standby is armed.
    #[serde(rename = "Dark")]
    SiteDark,
    /// Not known yet: a round or a timeout is running.
    #[serde(rename = "Open")]
    Undecided,
}

/// The first matching case counts.
pub fn site_verdict(facts: &VerdictInputs) -> SiteVerdict {
    match facts.heard_by {
        _ if facts.is_planned() => SiteVerdict::PlannedOutage,
        _ if facts.abstain_reason.is_some() => SiteVerdict::Abstain,
        HeartbeatHeardBy::ThisNode | HeartbeatHeardBy::OtherNode if !facts.stalled.is_empty() => {
            SiteVerdict::SomeCamerasStalled
        }
        HeartbeatHeardBy::ThisNode => SiteVerdict::Healthy,
        HeartbeatHeardBy::OtherNode => SiteVerdict::PathFault,
        HeartbeatHeardBy::Gateway => SiteVerdict::Isolated,
        HeartbeatHeardBy::Nobody if facts.is_restarting() => SiteVerdict::Undecided,
        HeartbeatHeardBy::Nobody if !facts.is_majority() || !facts.all_have_voted() => SiteVerdict::Undecided,
        HeartbeatHeardBy::Nobody if facts.answers.is_some() && facts.answers_prove_loss() => {
            SiteVerdict::RecorderLost
        }
        HeartbeatHeardBy::Nobody if facts.answers.is_none() && facts.long_silence => SiteVerdict::SiteDark,
        HeartbeatHeardBy::Nobody => SiteVerdict::Undecided,
    }
}

impl VerdictInputs {
    /// A restart is waited for, so it is no reason to take over.
    fn is_planned(&self) -> bool {
        !matches!(
            self.planned_outage,
            None | Some(PlannedOutage::Goodbye { goodbye: ShutdownNotice::Restart { .. }, .. })
        )
    }

    /// The leader ends the planned outage if the restart takes too long.
    pub(super) fn is_restarting(&self) -> bool {
        matches!(
            self.planned_outage,
            Some(PlannedOutage::Goodbye { goodbye: ShutdownNotice::Restart { .. }, .. })
        )
    }

    fn is_majority(&self) -> bool {
        !self.tallies.is_empty() && self.tallies.iter().all(VoteTally::is_majority)
    }

    /// A voter that still hears the recorder needs the next heartbeat to say so. So the verdict waits for the
    /// votes of all nodes, or for the time that a heartbeat and a vote take.
    fn all_have_voted(&self) -> bool {
        self.voters_had_time || self.tallies.iter().all(|tally| tally.said == tally.voters)
    }

    /// Whether the answers of cameras prove that the recorder itself has failed. They do if the path was up
    /// all the time for every voter, or if the recorder has had time to reconnect. The answers only prove
    /// that the candidate host's path is up, so its own node must hear nothing, either, unless the long
    /// timeout has passed.
    fn answers_prove_loss(&self) -> bool {
        (self.candidate_silent || self.long_silence) && self.is_path_good()
    }

    fn is_path_good(&self) -> bool {
        self.path_settled
            || self.votes.values().all(|quiet| matches!(quiet.evidence, SilenceEvidence::PathUnbroken { .. }))
    }
}
