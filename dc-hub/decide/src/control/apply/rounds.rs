//! Rounds: votes on whether a recorder is silent, and acting on their results.

use std::collections::BTreeSet;

use super::{
    Applied, CommandRefusal, ControlEvent, ControlState, LogPosition, Mutant, OperatorAlert, RoundEndReason,
    SiteRecord, change_stage, close_round,
};
use crate::authority::{AuthorityState, StandbyMode};
use crate::control::command::{RoundOutcome, RoundVerdict};
use crate::control::decision::{AuthorityDecision, AuthorityReason, VoteRoundRecord};
use crate::control::state::OpenRound;
use crate::detector::ObservedSilence;
use crate::epoch::VoteRound;
use crate::evidence::CameraProbeResults;
use crate::ids::{HostId, NodeId, PathId, SiteId};

impl ControlState {
    /// Opens a round of votes on whether the recorder on `holder` is silent. Fails unless `holder` has the site's authority, or if a
    /// round of this term is open already. A round of an earlier term is superseded.
    pub(super) fn open_round(
        &mut self,
        at: LogPosition,
        name: &SiteId,
        holder: &HostId,
        answers: Option<&CameraProbeResults>,
    ) -> Applied {
        let site = self.active_site_mut(name)?;
        if site.holder() != holder {
            let holder_now = site.holder().clone();
            return Err(CommandRefusal::NoAuthority {
                site: name.clone(),
                asked: holder.clone(),
                holder: holder_now,
            });
        }
        if let Some(open) = site.round.as_ref().filter(|open| open.term == at.term) {
            return Err(CommandRefusal::RoundAlreadyOpen(open.round));
        }
        let mut events: Vec<ControlEvent> =
            close_round(name, site, RoundEndReason::Superseded).into_iter().collect();
        let round = VoteRound(at.index);
        site.round =
            Some(OpenRound { round, term: at.term, holder: holder.clone(), silent: Default::default() });
        if site.authority == AuthorityState::Home {
            events.push(change_stage(name, site, AuthorityState::Suspect)?);
        }
        let answers = answers.cloned().map(Box::new);
        events.push(ControlEvent::RoundOpened { site: name.clone(), round, holder: holder.clone(), answers });
        Ok(events)
    }

    /// Records that `voter` hasn't heard the recorder for long enough to count it as failed.
    pub(super) fn vote_silent(
        &mut self,
        name: &SiteId,
        round: VoteRound,
        voter: NodeId,
        silence: ObservedSilence,
    ) -> Applied {
        self.check_node(voter)?;
        let any_round = self.rules.injects(Mutant::StaleRound);
        let site = self.active_site_mut(name)?;
        let open = site.round.as_mut().filter(|open| open.round == round || any_round);
        let open = open.ok_or(CommandRefusal::RoundNotOpen(round))?;
        if open.silent.insert(voter, silence).is_some() {
            return Err(CommandRefusal::NoChange);
        }
        Ok(Vec::new())
    }

    /// Closes the round, because `voter` has heard the recorder over `path`. One such vote is enough. It also ends a suspicion of the
    /// site, disarms its standby and unfreezes the site.
    pub(super) fn vote_heard(
        &mut self,
        name: &SiteId,
        round: VoteRound,
        voter: NodeId,
        path: &PathId,
    ) -> Applied {
        self.check_node(voter)?;
        let ignored = self.rules.injects(Mutant::IgnoreHeard);
        let site = self.active_site_mut(name)?;
        if ignored || site.round.as_ref().is_none_or(|open| open.round != round) {
            return Err(CommandRefusal::RoundNotOpen(round));
        }
        let end_reason = RoundEndReason::Heard { by: voter, path: path.clone() };
        let mut events: Vec<ControlEvent> = close_round(name, site, end_reason).into_iter().collect();
        // In all other states the round was about the standby's recorder.
        if site.authority == AuthorityState::Suspect || site.is_armed() {
            events.push(change_stage(name, site, AuthorityState::Home)?);
        }
        self.frozen.remove(name);
        Ok(events)
    }

    /// Acts on a round in which a majority heard nothing: a standby either takes over or is armed. Fails if the site's epoch isn't
    /// the one that the verdict expects.
    pub(super) fn verdict(&mut self, at: LogPosition, verdict: &RoundVerdict) -> Applied {
        let name = &verdict.site;
        let site = self.active_site(name)?;
        let silence = self.round_result(at, site, verdict)?;
        self.expect_epoch(site, verdict.expected)?;
        match &verdict.finding {
            RoundOutcome::RecorderLost { answers } => self.recorder_lost(at, name, answers, silence),
            RoundOutcome::SiteDark { host } => self.site_dark(at, name, host.as_ref(), silence),
        }
    }

    /// Returns the record of the round that `verdict` names. Fails unless that round is open, belongs to this term, and a majority of
    /// the configured voters heard nothing.
    fn round_result(
        &self,
        at: LogPosition,
        site: &SiteRecord,
        verdict: &RoundVerdict,
    ) -> Result<VoteRoundRecord, CommandRefusal> {
        let any_round = self.rules.injects(Mutant::StaleRound);
        let open = site.round.as_ref().filter(|open| open.round == verdict.round || any_round);
        let open = open.ok_or(CommandRefusal::RoundNotOpen(verdict.round))?;
        if open.term != at.term && !any_round {
            return Err(CommandRefusal::StaleTerm { round: open.round, opened: open.term, now: at.term });
        }
        let mut voters = self.valid_voters(open);
        if self.rules.injects(Mutant::ProposerCounts) {
            voters.insert(verdict.proposer);
        }
        let tallies = self.membership.count(&voters);
        let one_is_enough = self.rules.injects(Mutant::OneVoteIsEnough) && !voters.is_empty();
        if !self.membership.is_majority(&voters) && !one_is_enough {
            return Err(CommandRefusal::NoMajority(tallies));
        }
        Ok(VoteRoundRecord {
            round: open.round,
            holder: open.holder.clone(),
            votes: open.silent.clone(),
            tallies,
            proposer: verdict.proposer,
            answers: None,
        })
    }

    /// Returns the voters whose votes count now. Nodes may have been removed since they voted.
    fn valid_voters(&self, open: &OpenRound) -> BTreeSet<NodeId> {
        let counts = |node: &NodeId| self.nodes.get(node).is_some_and(|node| !node.removed);
        open.voters().into_iter().filter(counts).collect()
    }

    /// Gives authority to the host that has reported `answers`. Fails unless a camera of the site answers that host, and the host is
    /// eligible to take over.
    fn recorder_lost(
        &mut self,
        at: LogPosition,
        name: &SiteId,
        answers: &CameraProbeResults,
        silence: VoteRoundRecord,
    ) -> Applied {
        if answers.site != *name || !answers.any_camera_answers() {
            return Err(CommandRefusal::NoCameraAnswers(name.clone()));
        }
        let host = &answers.host;
        self.eligible_to_take_over(name, host)?;
        let reason =
            AuthorityReason::RecorderSilent(VoteRoundRecord { answers: Some(answers.clone()), ..silence });
        self.move_authority(at, name, host, reason)
    }

    /// Arms a standby, or alerts an operator if none is available. Authority and epoch don't change, since
    /// the site may just be disconnected.
    fn site_dark(
        &mut self,
        at: LogPosition,
        name: &SiteId,
        host: Option<&HostId>,
        silence: VoteRoundRecord,
    ) -> Applied {
        if self.frozen.contains(name) {
            return Err(CommandRefusal::Frozen(name.clone()));
        }
        match host {
            Some(host) => self.check_eligible(name, host)?,
            None if self.active_site(name)?.has_acted_on(silence.round) => {
                return Err(CommandRefusal::NoChange);
            }
            None => {}
        }
        let site = self.active_site_mut(name)?;
        let epoch = site.epoch;
        let decision = AuthorityDecision {
            index: at.index,
            term: at.term,
            decided_at: at.time,
            epoch_before: epoch,
            epoch_after: epoch,
            reason: AuthorityReason::RecorderSilent(silence),
        };
        let mut events = Vec::new();
        match host {
            Some(host) if site.is_armed() && site.authority.standby_host() == Some(host) => {
                return Err(CommandRefusal::NoChange);
            }
            Some(host) => {
                let armed = AuthorityState::Standby { epoch, host: host.clone(), mode: StandbyMode::Armed };
                events.push(change_stage(name, site, armed)?);
            }
            None => {
                events.push(ControlEvent::OperatorNeeded(OperatorAlert::NoStandbyFree { site: name.clone() }))
            }
        }
        let decision = Box::new(decision);
        site.last_decision = Some(decision.clone());
        events.push(ControlEvent::StandbyArmed { site: name.clone(), host: host.cloned(), decision });
        Ok(events)
    }
}
