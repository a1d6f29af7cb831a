//! The voter: answers rounds from what this node hears itself, and reports silent recorders to the leader.

use super::observations::Observations;
use super::output::{LeaderHint, QuorumAction};
use super::retry::{ProposalKind, ProposalThrottle};
use crate::control::{ControlCommand, ControlState, OpenRound, PlannedOutage, SiteRecord};
use crate::ids::{NodeId, SiteId};
use crate::time::BootInstant;

/// Checks one site and emits what a voter has to do.
pub(super) fn evaluate(
    (me, now): (NodeId, BootInstant),
    (name, site): (&SiteId, &SiteRecord),
    state: &ControlState,
    watch: &mut Observations,
    retry: &mut ProposalThrottle,
    out: &mut Vec<QuorumAction>,
) {
    if site.revoked || !state.membership().contains(me) {
        return;
    }
    propose_planned_outage(now, (name, site), watch, retry, out);
    match &site.round {
        Some(open) => vote((me, now), (name, open), watch, retry, out),
        None => hint(now, (name, site), watch, retry, out),
    }
}

/// If a heartbeat arrived after the round was opened, votes to close the round.
pub(super) fn report_heard(
    (me, now): (NodeId, BootInstant),
    name: &SiteId,
    watch: &Observations,
    retry: &mut ProposalThrottle,
) -> Option<QuorumAction> {
    let asked = watch.sites.get(name)?.open_round.as_ref()?;
    let path = asked.heard.clone()?;
    retry.claim(now, watch.retry_interval(now), name, ProposalKind::Heard).then(|| {
        QuorumAction::Propose(ControlCommand::VoteHeard {
            site: name.clone(),
            round: asked.round,
            voter: me,
            path,
        })
    })
}

fn vote(
    (me, now): (NodeId, BootInstant),
    (name, open): (&SiteId, &OpenRound),
    watch: &Observations,
    retry: &mut ProposalThrottle,
    out: &mut Vec<QuorumAction>,
) {
    if let Some(heard) = report_heard((me, now), name, watch, retry) {
        out.push(heard);
        return;
    }
    if watch.fitness.abstain_reason(now).is_some() {
        return;
    }
    let (timers, every) = (&watch.settings.timers, watch.retry_interval(now));
    let Some(known) = watch.sites.get(name) else { return };
    if known.open_round.as_ref().is_none_or(|asked| asked.heard.is_some()) {
        return;
    }
    let Some(detector) = known.detector(&open.holder) else { return };
    let quiet = detector.observed_silence(now, timers);
    let Some(quiet) = quiet else { return };
    if !open.silent.contains_key(&me) && retry.claim(now, every, name, ProposalKind::Silent) {
        let (site, round) = (name.clone(), open.round);
        out.push(QuorumAction::Propose(ControlCommand::VoteSilent { site, round, voter: me, quiet }));
    }
}

/// Reports a silent recorder to the leader, which may still hear it.
fn hint(
    now: BootInstant,
    (name, site): (&SiteId, &SiteRecord),
    watch: &Observations,
    retry: &mut ProposalThrottle,
    out: &mut Vec<QuorumAction>,
) {
    let Some(detector) = watch.sites.get(name).and_then(|known| known.detector(site.holder())) else {
        return;
    };
    if watch.fitness.abstain_reason(now).is_none()
        && detector.observed_silence(now, &watch.settings.timers).is_some()
        && retry.claim(now, watch.settings.check_interval, name, ProposalKind::Hint)
    {
        out.push(QuorumAction::Hint(LeaderHint::Silent {
            site: name.clone(),
            holder: site.holder().clone(),
        }));
    }
}

/// Records an announced end of the recorder in the log, and removes it when another run is heard.
fn propose_planned_outage(
    now: BootInstant,
    (name, site): (&SiteId, &SiteRecord),
    watch: &mut Observations,
    retry: &mut ProposalThrottle,
    out: &mut Vec<QuorumAction>,
) {
    let (timers, every) = (&watch.settings.timers, watch.retry_interval(now));
    let Some(known) = watch.sites.get_mut(name) else { return };
    let plan = match (&known.goodbye, &site.planned_outage) {
        (Some(_), Some(_)) => {
            known.goodbye = None;
            return;
        }
        (Some((origin, bye)), None) => Some(PlannedOutage::Goodbye { origin: *origin, goodbye: *bye }),
        (None, Some(PlannedOutage::Goodbye { origin, .. }))
            if known.home.is_fresh(now, timers) && known.home.origin() != Some(*origin) =>
        {
            None
        }
        _ => return,
    };
    if retry.claim(now, every, name, ProposalKind::PlannedOutage) {
        out.push(QuorumAction::Propose(ControlCommand::SetPlannedOutage { site: name.clone(), plan }));
    }
}
