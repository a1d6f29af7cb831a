//! What the leader does while the site's own recorder has authority: rounds, takeovers and help with stalled
//! cameras.

use std::collections::BTreeSet;

use super::{Leader, Proposals, SiteView};
use crate::control::{ControlCommand, PlannedOutage, RoundOutcome, RoundVerdict, TakeoverReason};
use crate::epoch::VoteRound;
use crate::ids::{CameraId, SiteId};
use crate::quorum::retry::ProposalKind;
use crate::quorum::verdict::{HeartbeatHeardBy, SiteVerdict, VerdictInputs};
use crate::time::BootInstant;

impl Leader {
    pub(super) fn evaluate_home(
        &mut self,
        look: &SiteView<'_>,
        line: SiteVerdict,
        facts: &VerdictInputs,
        says: &mut Proposals<'_>,
    ) {
        match line {
            // A proof doesn't say which cameras are stalled, so any assistance continues.
            SiteVerdict::Abstain | SiteVerdict::Isolated => return,
            SiteVerdict::PlannedOutage => self.take_over(look, facts, says),
            SiteVerdict::RecorderLost => self.activate(look, facts, says),
            SiteVerdict::SiteDark => self.arm(look, facts, says),
            SiteVerdict::Undecided => self.open_round(look, facts, says),
            SiteVerdict::Healthy | SiteVerdict::SomeCamerasStalled
                if look.state.frozen().contains(look.name) =>
            {
                self.unfreeze(look, says)
            }
            SiteVerdict::Healthy | SiteVerdict::SomeCamerasStalled | SiteVerdict::PathFault => {}
        }
        if facts.heard_by != HeartbeatHeardBy::Nobody {
            self.assist(look, &facts.stalled, says);
        }
    }

    /// Opens a round if this or another node has heard nothing for long enough, and no round of this term is
    /// open.
    pub(super) fn open_round(
        &mut self,
        look: &SiteView<'_>,
        facts: &VerdictInputs,
        says: &mut Proposals<'_>,
    ) {
        let (timers, tick) = (&look.watch.settings.timers, look.watch.settings.check_interval);
        let hinted = self.hinted_silent.get(look.name).is_some_and(|at| look.now.since(*at) <= 2 * tick);
        let silent = hinted || look.holder.observed_silence(look.now, timers).is_some();
        if facts.round.is_some() || !silent || facts.is_restarting() {
            return;
        }
        says.propose(look.name, ProposalKind::OpenRound, || ControlCommand::OpenRound {
            site: look.name.clone(),
            holder: facts.holder.clone(),
            answers: facts.answers.clone(),
        });
    }

    /// The recorder is lost: the candidate host takes over.
    pub(super) fn activate(&mut self, look: &SiteView<'_>, facts: &VerdictInputs, says: &mut Proposals<'_>) {
        let (Some(round), Some(answers)) = (facts.round, facts.answers.clone()) else { return };
        if look.state.check_eligible(look.name, &answers.host).is_err() {
            return;
        }
        self.verdict(look, round, RoundOutcome::RecorderLost { answers }, says);
    }

    /// The site can't be reached: arms the candidate host, unless many sites fell silent at once.
    fn arm(&mut self, look: &SiteView<'_>, facts: &VerdictInputs, says: &mut Proposals<'_>) {
        let Some(round) = facts.round else { return };
        let done = match look.site.candidate() {
            Some(host) => look.site.authority.standby_host() == Some(host),
            None => look.site.is_armed() || look.site.has_acted_on(round),
        };
        if done || look.state.frozen().contains(look.name) || self.freeze(look, says) {
            return;
        }
        let host =
            look.site.candidate().filter(|host| look.state.check_eligible(look.name, host).is_ok()).cloned();
        self.verdict(look, round, RoundOutcome::SiteDark { host }, says);
    }

    fn verdict(
        &self,
        look: &SiteView<'_>,
        round: VoteRound,
        finding: RoundOutcome,
        says: &mut Proposals<'_>,
    ) {
        says.propose(look.name, ProposalKind::Verdict, || {
            ControlCommand::Verdict(RoundVerdict {
                site: look.name.clone(),
                round,
                expected: look.site.epoch,
                proposer: self.me,
                finding,
            })
        });
    }

    /// If this site fell silent together with many others, freezes those whose cameras don't answer. Returns
    /// whether that is the case.
    fn freeze(&mut self, look: &SiteView<'_>, says: &mut Proposals<'_>) -> bool {
        let (now, settings) = (look.now, &look.watch.settings);
        // The others that fell silent with it are frozen by the proposal that is under way.
        let is_under_way = |(at, sites): &(BootInstant, BTreeSet<SiteId>)| {
            now.since(*at) < look.watch.retry_interval(now) && sites.contains(look.name)
        };
        if self.last_freeze.as_ref().is_some_and(is_under_way) {
            return true;
        }
        let silent = self.silent_sites(look);
        let mut fell: Vec<BootInstant> = silent.iter().map(|(_, at)| *at).collect();
        fell.sort_unstable();
        let Some(pivot) = silent.iter().find(|(site, _)| *site == look.name).map(|(_, at)| *at) else {
            return false;
        };
        let total_sites = look.state.sites().values().filter(|site| !site.revoked).count();
        if !settings.correlation.is_correlated(pivot, &fell, total_sites) {
            return false;
        }
        if self.last_freeze.as_ref().is_some_and(|(at, _)| now.since(*at) < look.watch.retry_interval(now)) {
            return true;
        }
        let with_it = silent.iter().filter(|(_, at)| settings.correlation.within_window(*at, pivot));
        let dark = with_it.filter(|(site, _)| self.is_dark(look, site));
        let sites: BTreeSet<SiteId> = dark.map(|(site, _)| (*site).clone()).collect();
        self.last_freeze = Some((now, sites.clone()));
        says.propose(look.name, ProposalKind::Freeze, || ControlCommand::Freeze { sites, total_sites });
        true
    }

    /// Sites whose own recorder has authority and is silent, with the time of its last heartbeat.
    fn silent_sites<'a>(&self, look: &SiteView<'a>) -> Vec<(&'a SiteId, BootInstant)> {
        let (now, timers) = (look.now, &look.watch.settings.timers);
        let at_home = look.state.sites().iter().filter(|(_, site)| !site.is_taken_over() && !site.revoked);
        let known = at_home.filter_map(|(name, _)| Some((name, look.watch.sites.get(name)?)));
        known
            .filter(|(_, known)| {
                !known.home.is_fresh(now, timers) && !known.home.has_fresh_liveness_proof(now, timers)
            })
            .map(|(name, known)| (name, now - known.home.silent_for(now)))
            .collect()
    }

    fn is_dark(&self, look: &SiteView<'_>, site: &SiteId) -> bool {
        let known = look.watch.sites.get(site);
        known.is_some_and(|known| known.home.answers(look.now, &look.watch.settings.timers).is_none())
    }

    fn unfreeze(&mut self, look: &SiteView<'_>, says: &mut Proposals<'_>) {
        let sites = BTreeSet::from([look.name.clone()]);
        says.propose(look.name, ProposalKind::Unfreeze, || ControlCommand::Unfreeze { sites, by: None });
    }

    /// Planned outage: the standby takes over if cameras answer it.
    fn take_over(&mut self, look: &SiteView<'_>, facts: &VerdictInputs, says: &mut Proposals<'_>) {
        let Some(answers) = &facts.answers else { return };
        if facts.abstain_reason.is_some() || look.state.check_eligible(look.name, &answers.host).is_err() {
            return;
        }
        // Maintenance costs other sites their recording only once the recorder has really stopped.
        let is_running = facts.heard_by != HeartbeatHeardBy::Nobody
            && matches!(facts.planned_outage, Some(PlannedOutage::Maintenance { .. }));
        if is_running && look.state.counts_on_room_of_others(look.name) {
            return;
        }
        says.propose(look.name, ProposalKind::TakeOver, || ControlCommand::TakeOver {
            site: look.name.clone(),
            expected: look.site.epoch,
            host: answers.host.clone(),
            reason: TakeoverReason::Planned,
        });
    }

    /// Has the standby record stalled cameras at once, and stop after they have been fine for a while.
    fn assist(&mut self, look: &SiteView<'_>, stalled: &BTreeSet<CameraId>, says: &mut Proposals<'_>) {
        let helped = &look.site.assisted;
        if stalled == helped {
            self.assistance_pending_since.remove(look.name);
            return;
        }
        let more = !stalled.is_subset(helped);
        if more && look.state.counts_on_room_of_others(look.name) {
            return;
        }
        let since = *self.assistance_pending_since.entry(look.name.clone()).or_insert(look.now);
        if !more && look.now.since(since) < look.watch.settings.assist_settle {
            return;
        }
        let cameras = if more { stalled.union(helped).cloned().collect() } else { stalled.clone() };
        let site = look.name.clone();
        says.propose(look.name, ProposalKind::Assist, || ControlCommand::AssistCameras { site, cameras });
    }
}
