//! The leader: opens rounds, acts on verdicts, returns authority to sites, and assigns standbys.
//!
//! It exists for one term and keeps no state beyond it.

mod drill;
mod hand_over;
mod home;
mod overlap;
mod standbys;
mod taken_over;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rand::Rng;
use rand::rngs::Xoshiro256PlusPlus;

use super::observations::{HeardVote, Observations, SiteObservations};
use super::output::{LeaderHint, QuorumAction, VerdictReport};
use super::retry::{ProposalKind, ProposalThrottle};
use super::verdict::{HeartbeatHeardBy, SiteVerdict, VerdictInputs};
use crate::control::{ControlCommand, ControlState, HostKind, OpenRound, PlannedOutage, SiteRecord};
use crate::detector::{AbstainReason, FailureDetector};
use crate::epoch::Term;
use crate::evidence::CameraProbeResult;
use crate::heartbeat::ShutdownNotice;
use crate::ids::{CameraId, HostId, NodeId, SiteId};
use crate::time::BootInstant;
use overlap::Overlap;

/// The leader of a term.
#[derive(Clone, Debug)]
pub(super) struct Leader {
    me: NodeId,
    term: Term,
    /// The last verdict about each site, and the host that had authority then.
    last_verdicts: BTreeMap<SiteId, (SiteVerdict, HostId)>,
    overlaps: BTreeMap<SiteId, Overlap>,
    /// Since when the stalled cameras of a site have differed from those that its standby records.
    assistance_pending_since: BTreeMap<SiteId, BootInstant>,
    /// Sites whose recorder another voter reported as silent.
    hinted_silent: BTreeMap<SiteId, BootInstant>,
    /// Hosts that sent no reports, and when that was noticed.
    silent_hosts: BTreeMap<HostId, BootInstant>,
    /// Since standbys were last assigned, a site was found whose next standby is on one of them.
    has_lost_a_host: bool,
    /// When a freeze was last proposed, and of which sites.
    last_freeze: Option<(BootInstant, BTreeSet<SiteId>)>,
    random: Xoshiro256PlusPlus,
}

/// Everything known about one site at this moment.
struct SiteView<'a> {
    now: BootInstant,
    name: &'a SiteId,
    site: &'a SiteRecord,
    state: &'a ControlState,
    watch: &'a Observations,
    watched: &'a SiteObservations,
    /// The detector of the recorder that has authority.
    holder: &'a FailureDetector,
}

struct Proposals<'a> {
    now: BootInstant,
    watch: &'a Observations,
    retry: &'a mut ProposalThrottle,
    out: Vec<QuorumAction>,
}

impl Proposals<'_> {
    /// Proposes a command, unless one of this kind was proposed a moment ago.
    fn propose(&mut self, site: &SiteId, proposal: ProposalKind, command: impl FnOnce() -> ControlCommand) {
        if self.retry.claim(self.now, self.watch.retry_interval(self.now), site, proposal) {
            self.out.push(QuorumAction::Propose(command()));
        }
    }
}

impl Leader {
    pub(super) fn new(me: NodeId, term: Term, random: Xoshiro256PlusPlus) -> Self {
        Self {
            me,
            term,
            last_verdicts: BTreeMap::new(),
            overlaps: BTreeMap::new(),
            assistance_pending_since: BTreeMap::new(),
            hinted_silent: BTreeMap::new(),
            silent_hosts: BTreeMap::new(),
            has_lost_a_host: false,
            last_freeze: None,
            random,
        }
    }

    pub(super) fn term(&self) -> Term {
        self.term
    }

    /// Another node reported a silent recorder.
    pub(super) fn handle_hint(
        &mut self,
        now: BootInstant,
        from: NodeId,
        hint: &LeaderHint,
        watch: &mut Observations,
    ) {
        let LeaderHint::Silent { site, .. } = hint;
        let Some(known) = watch.sites.get_mut(site) else { return };
        if from != self.me {
            self.hinted_silent.insert(site.clone(), now);
        }
        if let Some(heard) = known.last_heard.as_mut().filter(|heard| heard.by == from) {
            heard.retracted = true;
        }
    }

    /// Checks one site and acts if necessary.
    pub(super) fn evaluate(
        &mut self,
        now: BootInstant,
        (name, site): (&SiteId, &SiteRecord),
        state: &ControlState,
        watch: &Observations,
        retry: &mut ProposalThrottle,
        out: &mut Vec<QuorumAction>,
    ) {
        let Some(watched) = watch.sites.get(name).filter(|_| !site.revoked) else { return };
        let Some(holder) = watched.detector(site.holder()) else { return };
        let look = SiteView { now, name, site, state, watch, watched, holder };
        let mut says = Proposals { now, watch, retry, out: Vec::new() };
        self.check_standby(&look, &mut says);
        self.end_plan(&look, &mut says);
        self.raise_epoch(&look, &mut says);
        self.advance_drill(&look, &mut says);
        if self.is_unchanged(&look) {
            out.extend(says.out);
            return;
        }
        let facts = self.facts(&look);
        let verdict = super::verdict::site_verdict(&facts);
        if site.is_taken_over() {
            self.evaluate_taken_over(&look, verdict, &facts, &mut says);
        } else {
            self.evaluate_home(&look, verdict, &facts, &mut says);
        }
        if !self.has_reported(&look, verdict) && !self.outlasts_hang(&look, &facts) {
            self.last_verdicts.insert(name.clone(), (verdict, site.holder().clone()));
            says.out.push(QuorumAction::VerdictChanged(Box::new(VerdictReport {
                site: name.clone(),
                verdict,
                facts,
            })));
        }
        out.extend(says.out);
    }

    /// Assigns standbys to the sites that need one.
    pub(super) fn assign_all_standbys(
        &mut self,
        now: BootInstant,
        state: &ControlState,
        watch: &Observations,
        retry: &mut ProposalThrottle,
        out: &mut VecDeque<QuorumAction>,
    ) {
        let mut says = Proposals { now, watch, retry, out: Vec::new() };
        self.assign_standbys(state, &mut says);
        out.extend(says.out);
    }

    fn has_reported(&self, look: &SiteView<'_>, verdict: SiteVerdict) -> bool {
        self.last_verdicts
            .get(look.name)
            .is_some_and(|(last, holder)| *last == verdict && holder == look.site.holder())
    }

    /// Whether the last verdict stands while this node abstains after a hang. The work of changing every site's verdict would
    /// cause the next hang. Only a recorder that hasn't been heard for long stops being called healthy.
    fn outlasts_hang(&self, look: &SiteView<'_>, facts: &VerdictInputs) -> bool {
        let Some((last, holder)) = self.last_verdicts.get(look.name) else { return false };
        let is_recent = |heard: BootInstant| look.now.since(heard) < look.watch.settings.timers.long_silence;
        matches!(facts.abstain_reason, Some(AbstainReason::Lag(_)))
            && *holder == facts.holder
            && (*last != SiteVerdict::Healthy || look.holder.last_heartbeat().is_some_and(is_recent))
    }

    /// Whether the site is still healthy. Most checks end here.
    fn is_unchanged(&self, look: &SiteView<'_>) -> bool {
        let (site, timers) = (look.site, &look.watch.settings.timers);
        self.has_reported(look, SiteVerdict::Healthy)
            && !site.is_taken_over()
            && site.round.is_none()
            && site.planned_outage.is_none()
            && site.drill.is_none()
            && site.assisted.is_empty()
            && look.watch.fitness.abstain_reason(look.now).is_none()
            && (look.holder.is_fresh(look.now, timers) || look.is_silence_excused())
            && look.stalled().is_empty()
            && !look.state.frozen().contains(look.name)
    }

    /// Collects the facts that a verdict is based on.
    fn facts(&self, look: &SiteView<'_>) -> VerdictInputs {
        let SiteView { now, site, state, watch, holder, .. } = *look;
        let timers = &watch.settings.timers;
        // Rounds of earlier terms don't count.
        let round = self.round(site);
        let votes = round.map(|open| open.silent.clone()).unwrap_or_default();
        let candidate = site.candidate();
        let answers = holder.answers(now, timers).filter(|answers| Some(&answers.host) == candidate).cloned();
        let counts = |node: &&NodeId| state.nodes().get(node).is_some_and(|node| !node.removed);
        let voted = votes.keys().filter(counts).copied().collect();
        VerdictInputs {
            holder: site.holder().clone(),
            planned_outage: if site.is_taken_over() { None } else { site.planned_outage.clone() },
            abstain_reason: watch.fitness.abstain_reason(now),
            heard_by: self.hearing(look),
            stalled: look.stalled(),
            round: round.map(|open| open.round),
            tallies: if round.is_some() { state.membership().count(&voted) } else { Vec::new() },
            candidate_silent: candidate
                .and_then(|host| voter_on(state, host))
                .is_none_or(|node| votes.contains_key(&node)),
            path_settled: (answers.as_ref().and_then(|answers| answers.path_up_for))
                .is_some_and(|up_for| holder.had_time_to_reconnect(now, up_for, timers)),
            long_silence: holder.silent_for(now) >= timers.long_silence,
            voters_had_time: look
                .watched
                .open_round
                .as_ref()
                .is_some_and(|asked| now.since(asked.at) >= timers.vote_time),
            answers,
            votes,
        }
    }

    /// Who hears the recorder that has authority.
    fn hearing(&self, look: &SiteView<'_>) -> HeartbeatHeardBy {
        let timers = &look.watch.settings.timers;
        if look.holder.is_fresh(look.now, timers) {
            return HeartbeatHeardBy::ThisNode;
        }
        if look.holder.has_fresh_liveness_proof(look.now, timers) {
            return HeartbeatHeardBy::Gateway;
        }
        match &look.watched.last_heard {
            _ if self.round(look.site).is_some() => HeartbeatHeardBy::Nobody,
            Some(heard) if self.still_heard(look, heard) => HeartbeatHeardBy::OtherNode,
            _ => HeartbeatHeardBy::Nobody,
        }
    }

    /// The open round, if it belongs to this term.
    fn round<'a>(&self, site: &'a SiteRecord) -> Option<&'a OpenRound> {
        site.round.as_ref().filter(|open| open.term == self.term)
    }

    /// Whether the node that closed the last round still hears the recorder, as far as is known. It would
    /// have reported otherwise. A sign of life received here since then makes that vote irrelevant.
    fn still_heard(&self, look: &SiteView<'_>, heard: &HeardVote) -> bool {
        heard.by != self.me
            && !heard.retracted
            && look.now.since(heard.at) < look.watch.settings.ask_again_after_heard
            && look.holder.last_sign_of_life().is_none_or(|beat| beat < heard.at)
    }

    /// Ends a planned outage whose time has passed.
    fn end_plan(&self, look: &SiteView<'_>, says: &mut Proposals<'_>) {
        let over = match &look.site.planned_outage {
            Some(PlannedOutage::Maintenance { until, .. }) => {
                look.watch.leader_time(look.now).is_some_and(|wall| wall >= *until)
            }
            Some(PlannedOutage::Goodbye { goodbye, .. }) => look.restart_over(*goodbye),
            None => false,
        };
        if over {
            let site = look.name.clone();
            says.propose(look.name, ProposalKind::PlannedOutage, || ControlCommand::SetPlannedOutage {
                site,
                plan: None,
            });
        }
    }

    /// Reports an epoch that this log never issued.
    fn raise_epoch(&mut self, look: &SiteView<'_>, says: &mut Proposals<'_>) {
        let Some(epoch) = look.watched.foreign_epoch.filter(|shown| *shown > look.site.epoch) else { return };
        let (site, salt) = (look.name.clone(), self.random.next_u64());
        says.propose(look.name, ProposalKind::ForeignEpoch, || ControlCommand::ReportForeignEpoch {
            site,
            epoch,
            salt,
        });
    }
}

/// The node on this host, if its vote counts.
fn voter_on(state: &ControlState, host: &HostId) -> Option<NodeId> {
    let HostKind::Node(node) = state.hosts().get(host)?.spec.kind else { return None };
    let counts =
        state.membership().contains(node) && state.nodes().get(&node).is_some_and(|node| !node.removed);
    counts.then_some(node)
}

impl SiteView<'_> {
    /// Whether this node has been late during a silence that is still short. Verdicts that change with every delayed heartbeat would
    /// add to the load of all nodes. The heartbeats of an unwatched site wait longer.
    fn is_silence_excused(&self) -> bool {
        let timers = &self.watch.settings.timers;
        let silent_for = self.holder.silent_for(self.now);
        let limit =
            if self.state.is_unwatched(self.site) { timers.long_silence } else { timers.short_silence_max };
        silent_for < limit
            && self.watch.busy.late_at.is_some_and(|at| self.now.since(at) < silent_for)
            && self.holder.observed_silence(self.now, timers).is_none()
    }

    /// Cameras that answer, but are not recorded by the site's own recorder. Cameras with a single session
    /// are left out while somebody else uses it.
    fn stalled(&self) -> BTreeSet<CameraId> {
        let (now, timers) = (self.now, &self.watch.settings.timers);
        let mut stalled = self.watched.home.stalled(now, timers);
        if stalled.is_empty() {
            return stalled;
        }
        let answers = self.watched.home.answers(now, timers);
        let busy = |camera: &CameraId| {
            answers.is_some_and(|answers| answers.cameras.get(camera) == Some(&CameraProbeResult::Busy))
        };
        let one_session =
            |camera: &CameraId| self.site.cameras.get(camera).is_some_and(|spec| spec.single_session);
        stalled.retain(|camera| !one_session(camera) || !(self.site.is_taken_over() || busy(camera)));
        stalled
    }

    /// Whether an announced restart has taken too long.
    fn restart_over(&self, bye: ShutdownNotice) -> bool {
        let wait = match bye {
            ShutdownNotice::Shutdown => return false,
            ShutdownNotice::Restart { back_in } => back_in.min(self.watch.settings.restart_max),
            // From then on, the site's absence is a problem that people are told about.
            ShutdownNotice::Update => self.watch.settings.restart_max,
        };
        self.watched.plan_since.is_some_and(|since| self.now.since(since) >= wait)
    }
}
