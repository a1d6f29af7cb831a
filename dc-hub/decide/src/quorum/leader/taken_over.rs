//! What the leader does while a standby has authority: returning it to the site, or moving it if the standby
//! fails.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Leader, Proposals, SiteView};
use crate::authority::{AuthorityStage, AuthorityState};
use crate::control::{ControlCommand, FailbackCompletion, FailbackPolicy, OperatorName};
use crate::ids::CameraId;
use crate::quorum::retry::ProposalKind;
use crate::quorum::verdict::{SiteVerdict, VerdictInputs};

impl Leader {
    pub(super) fn evaluate_taken_over(
        &mut self,
        look: &SiteView<'_>,
        line: SiteVerdict,
        facts: &VerdictInputs,
        says: &mut Proposals<'_>,
    ) {
        if line == SiteVerdict::Abstain {
            return;
        }
        let (stage, home) = (look.site.authority.stage(), look.is_home_recording());
        if stage != AuthorityStage::Failback {
            self.overlaps.remove(look.name);
        }
        match stage {
            AuthorityStage::Healing | AuthorityStage::Failback if look.home_relapsed() => {
                self.relapse(look, says)
            }
            AuthorityStage::Failback => self.try_complete_failback(look, says),
            AuthorityStage::Healing if look.is_failback_due() => {
                if look.is_home_denied_cameras() {
                    self.hand_over(look, says);
                } else if home && facts.stalled.is_empty() {
                    let drill = look.site.drill.as_ref().filter(|_| look.drill_is_over());
                    self.begin_failback(look, says, drill.map(|drill| drill.order.by.clone()));
                }
            }
            AuthorityStage::Recording
                if (home || look.is_home_denied_cameras()) && look.site.planned_outage.is_none() =>
            {
                self.heal(look, says);
            }
            _ => {}
        }
        // The standby may fail as well. If the site's own recorder is running and may get its authority back,
        // that is better than a third host.
        let going_home = stage == AuthorityStage::Failback || (home && look.is_automatic());
        match line {
            SiteVerdict::Undecided if !going_home => self.open_round(look, facts, says),
            SiteVerdict::RecorderLost if !going_home => self.activate(look, facts, says),
            _ => {}
        }
    }

    fn heal(&mut self, look: &SiteView<'_>, says: &mut Proposals<'_>) {
        let (site, expected) = (look.name.clone(), look.site.epoch);
        says.propose(look.name, ProposalKind::Stage, || ControlCommand::MarkHealing { site, expected });
    }

    fn relapse(&mut self, look: &SiteView<'_>, says: &mut Proposals<'_>) {
        let (site, expected) = (look.name.clone(), look.site.epoch);
        says.propose(look.name, ProposalKind::Stage, || ControlCommand::MarkRelapsed { site, expected });
    }

    fn begin_failback(&mut self, look: &SiteView<'_>, says: &mut Proposals<'_>, by: Option<OperatorName>) {
        let (site, expected) = (look.name.clone(), look.site.epoch);
        says.propose(look.name, ProposalKind::Stage, || ControlCommand::BeginFailback { site, expected, by });
    }

    /// Returns authority once both have recorded in parallel for long enough, or at once if the standby has
    /// failed.
    fn try_complete_failback(&mut self, look: &SiteView<'_>, says: &mut Proposals<'_>) {
        if look.is_home_denied_cameras() {
            self.hand_over(look, says);
            return;
        }
        if !look.is_home_recording() {
            return;
        }
        if look.standby_is_lost() {
            let silent_for = look.holder.silent_for(look.now);
            self.propose_completion(look, says, None, BTreeMap::new(), silent_for);
            return;
        }
        let index = look.site.failback.as_ref().map_or(u64::MAX, |giving| giving.index);
        let informed = look.holder.applied_index() >= index
            && look.holder.is_fresh(look.now, &look.watch.settings.timers);
        if !informed {
            return;
        }
        let overlap = self.overlaps.entry(look.name.clone()).or_default();
        overlap.update(&look.watched.home, look.holder);
        if overlap.is_enough(&look.site.cameras) {
            let (recorded, keyframes) = (overlap.recorded(), overlap.keyframes());
            self.propose_completion(look, says, Some(recorded), keyframes, Duration::ZERO);
        }
    }

    fn propose_completion(
        &self,
        look: &SiteView<'_>,
        says: &mut Proposals<'_>,
        standby_cameras: Option<BTreeSet<CameraId>>,
        overlap_keyframes: BTreeMap<CameraId, u64>,
        standby_silent_for: Duration,
    ) {
        let (site, expected) = (look.name.clone(), look.site.epoch);
        says.propose(look.name, ProposalKind::CompleteFailback, || {
            ControlCommand::CompleteFailback(FailbackCompletion {
                site,
                expected,
                standby_cameras,
                overlap_keyframes,
                standby_silent_for,
            })
        });
    }
}

impl SiteView<'_> {
    /// Whether the site's own recorder is running, and records something if it can.
    pub(super) fn is_home_recording(&self) -> bool {
        let home = &self.watched.home;
        home.is_fresh(self.now, &self.watch.settings.timers)
            && (home.recording().next().is_some() || !self.could_home_record())
    }

    /// Whether the site has a camera that it could record now. The standby uses those with a single session,
    /// and a pause counts only if the standby doesn't record the camera either.
    fn could_home_record(&self) -> bool {
        let mut paused: BTreeSet<&CameraId> = self.watched.home.idle().collect();
        for (camera, _) in self.holder.recording() {
            paused.remove(camera);
        }
        self.site.cameras.iter().any(|(camera, spec)| !spec.single_session && !paused.contains(camera))
    }

    /// Whether it is time to return authority: at once after a drill or if the standby has failed, soon after
    /// an update, otherwise after the time in the failback policy.
    fn is_failback_due(&self) -> bool {
        if self.drill_is_over() {
            return true;
        }
        let (settings, stable_for) = (&self.watch.settings, self.now.since(self.watched.stage_since));
        let by_policy = match self.site.spec.failback {
            FailbackPolicy::Automatic { stable_min } => stable_for >= stable_min,
            FailbackPolicy::Manual | FailbackPolicy::Never => false,
        };
        let is_updated = self.site.is_away_for_update() && stable_for >= settings.stable_after_update;
        self.is_automatic() && (by_policy || is_updated || self.standby_is_lost())
    }

    fn home_relapsed(&self) -> bool {
        self.now.since(self.watched.home.without_heartbeat_since()) >= self.watch.settings.relapse_after
    }

    /// Whether the standby's recorder has failed.
    pub(super) fn standby_is_lost(&self) -> bool {
        self.holder.observed_silence(self.now, &self.watch.settings.timers).is_some()
    }

    /// Whether authority may be returned without an operator.
    fn is_automatic(&self) -> bool {
        self.site.fails_back_by_itself()
            && self.site.planned_outage.is_none()
            && !matches!(self.site.authority, AuthorityState::Home)
    }
}
