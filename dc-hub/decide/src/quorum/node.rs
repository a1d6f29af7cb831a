//! The deciding part of a hub node: a voter, and the leader while this node leads the log.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use rand::SeedableRng;
use rand::rngs::Xoshiro256PlusPlus;
use wire::OriginId;

use super::agenda::Agenda;
use super::leader::Leader;
use super::observations::Observations;
use super::output::{HeartbeatGossip, LeaderHint, QuorumAction};
use super::retry::{ProposalKind, ProposalThrottle};
use super::settings::QuorumSettings;
use super::voter;
use crate::control::{ControlEvent, ControlState};
use crate::detector::{AbstainReason, NodeHealth};
use crate::epoch::Term;
use crate::evidence::CameraProbeResults;
use crate::heartbeat::{Heartbeat, ShutdownNotice};
use crate::ids::{CameraId, HostId, NodeId, PathId, SiteId};
use crate::recording::{CameraStatus, RecordingTracker};
use crate::time::BootInstant;

/// The deciding part of one hub node. Its state is not stored; a restarted node begins anew.
#[derive(Clone, Debug)]
pub struct QuorumNode {
    me: NodeId,
    watch: Observations,
    recording: RecordingTracker,
    last_unheard_report: BootInstant,
    retry: ProposalThrottle,
    leader: Option<Leader>,
    random: Xoshiro256PlusPlus,
    out: VecDeque<QuorumAction>,
    agenda: Agenda,
    /// When standbys were last assigned, and whether the log has changed a site since.
    assigned: (BootInstant, bool),
}

impl QuorumNode {
    /// A node that has heard nothing yet.
    pub fn new(me: NodeId, settings: QuorumSettings, now: BootInstant, seed: u64) -> Self {
        Self {
            me,
            recording: RecordingTracker::new(me, settings.timers.clone(), now),
            last_unheard_report: now,
            watch: Observations::new(settings),
            retry: ProposalThrottle::default(),
            leader: None,
            random: Xoshiro256PlusPlus::seed_from_u64(seed),
            out: VecDeque::new(),
            agenda: Agenda::new(now),
            assigned: (now, false),
        }
    }

    /// A heartbeat of the recorder of `site` on `host` arrived. The caller has verified its sender.
    pub fn handle_heartbeat(
        &mut self,
        now: BootInstant,
        site: &SiteId,
        host: &HostId,
        path: &PathId,
        beat: &Heartbeat,
    ) {
        self.notice_lateness(now);
        if self.watch.is_current(now) {
            self.recording.handle_heartbeat(now, site, host, Some(path), beat);
        }
        if self.watch.handle_beat(now, site, host, path, beat) {
            self.vote_heard(now, site);
        }
    }

    /// Like [`Self::handle_heartbeat`], from a recorder whose failure is simulated: it counts as silent in
    /// decisions, but its cameras count as recorded.
    pub fn handle_drill_heartbeat(
        &mut self,
        now: BootInstant,
        site: &SiteId,
        host: &HostId,
        path: &PathId,
        beat: &Heartbeat,
    ) {
        self.notice_lateness(now);
        self.recording.handle_heartbeat(now, site, host, Some(path), beat);
    }

    /// A gateway of `site` sent a heartbeat of its own over `line`. It says nothing about the recorder.
    pub fn handle_gateway_heartbeat(&mut self, now: BootInstant, site: &SiteId, line: &PathId) {
        self.notice_lateness(now);
        if self.watch.is_current(now)
            && let Some(known) = self.watch.sites.get_mut(site)
        {
            known.home.handle_gateway_heartbeat(now, line);
        }
    }

    /// The site's own recorder has signed the nonce that this node sent through a gateway at `challenged`, see
    /// [`LivenessChallenger`](crate::witness::LivenessChallenger). The caller has verified the signature.
    pub fn handle_liveness_proof(
        &mut self,
        now: BootInstant,
        site: &SiteId,
        line: &PathId,
        challenged: BootInstant,
    ) {
        self.notice_lateness(now);
        self.recording.handle_liveness_proof(site, challenged);
        if self.watch.handle_liveness_proof(site, line, challenged) {
            self.vote_heard(now, site);
        }
    }

    /// A connection of the site's own recorder was closed without a goodbye, as happens when its process
    /// dies.
    pub fn handle_closed(&mut self, now: BootInstant, site: &SiteId, origin: OriginId) {
        self.notice_lateness(now);
        self.recording.handle_ended(now, site, origin, false);
        if let Some(known) = self.watch.sites.get_mut(site) {
            known.home.handle_closed(origin);
        }
    }

    /// The site sent the ids of all its cameras, including those that no standby may record and that are not
    /// in the log.
    pub fn handle_cameras(&mut self, site: &SiteId, cameras: BTreeSet<CameraId>) {
        self.recording.handle_cameras(site, cameras);
    }

    /// The site's own recorder announced its end.
    pub fn handle_goodbye(&mut self, now: BootInstant, site: &SiteId, origin: OriginId, bye: ShutdownNotice) {
        self.notice_lateness(now);
        self.recording.handle_ended(now, site, origin, true);
        let Some(known) = self.watch.sites.get_mut(site) else { return };
        if known.home.origin().is_none_or(|current| current == origin) {
            known.goodbye = Some((origin, bye));
            self.agenda.look_by(site, now);
        }
    }

    /// A host reported which of a site's cameras answer.
    pub fn handle_probe_results(&mut self, now: BootInstant, answers: &CameraProbeResults) {
        self.notice_lateness(now);
        self.recording.handle_probe_results(now, answers);
        if self.watch.handle_probe_results(now, answers) {
            self.agenda.look_by(&answers.site, now);
        }
    }

    /// Another node sent a hint.
    pub fn handle_hint(&mut self, now: BootInstant, from: NodeId, hint: &LeaderHint) {
        self.notice_lateness(now);
        if let Some(leader) = &mut self.leader {
            leader.handle_hint(now, from, hint, &mut self.watch);
            let LeaderHint::Silent { site, .. } = hint;
            self.agenda.look_by(site, now);
        }
    }

    /// New health measurements of this machine.
    pub fn handle_health(&mut self, now: BootInstant, vitals: NodeHealth) {
        self.notice_lateness(now);
        if self.watch.handle_node_health(now, vitals) {
            self.recording.ignore_past_silence(now);
        }
    }

    /// The threads that read heartbeats or ask cameras were late at this time, so a silence may be this node's own.
    pub fn handle_lateness(&mut self, at: BootInstant) {
        self.watch.busy.late_at = self.watch.busy.late_at.max(Some(at));
    }

    /// The other nodes to which this one has a connection. Call it at least once a second, or never.
    pub fn handle_connections(&mut self, now: BootInstant, nodes: impl IntoIterator<Item = NodeId>) {
        self.watch.connected.extend(nodes.into_iter().map(|node| (node, now)));
    }

    /// Why this node must not take part in decisions now, if so. It then abstains as a voter, should send no
    /// reports as a host, and should hand over leadership.
    pub fn abstain_reason(&self, now: BootInstant) -> Option<AbstainReason> {
        self.watch.fitness.abstain_reason(now)
    }

    /// This node leads the log in `term` and has applied all entries of earlier terms, or (`None`) doesn't
    /// lead.
    pub fn handle_leadership(&mut self, now: BootInstant, term: Option<Term>) {
        match (term, &self.leader) {
            (Some(term), Some(leader)) if leader.term() == term => {}
            (Some(term), _) => {
                self.leader =
                    Some(Leader::new(self.me, term, Xoshiro256PlusPlus::from_rng(&mut self.random)));
                self.agenda.look_at_all(now);
            }
            (None, _) => self.leader = None,
        }
    }

    /// An entry of the log was applied here. `events` is empty if the command was refused.
    pub fn handle_applied(&mut self, now: BootInstant, state: &ControlState, events: &[ControlEvent]) {
        self.notice_lateness(now);
        self.watch.handle_applied(now, state, events);
        let touched: BTreeSet<&SiteId> = events.iter().filter_map(ControlEvent::site).collect();
        if touched.is_empty() {
            // A vote changes nothing but its round, and entries that were skipped have no events.
            let changed = self.watch.sites_with_changed_rounds(state);
            return self.evaluate_by_priority(now, state, changed.collect());
        }
        self.assigned.1 = true;
        for name in touched {
            self.evaluate(now, state, name);
        }
    }

    /// The time of [`Self::poll_timeout`] has come.
    pub fn handle_timeout(&mut self, now: BootInstant, state: &ControlState) {
        self.notice_lateness(now);
        self.watch.handle_applied(now, state, &[]);
        let is_round = self.agenda.begin_round(now, self.watch.settings.check_interval);
        if is_round {
            self.retry.sweep(now, self.watch.settings.ask_again_after_heard);
            self.evaluate_by_priority(now, state, state.sites().keys().collect());
        } else {
            let due = self.agenda.take_due(now);
            self.evaluate_by_priority(now, state, due.iter().collect());
        }
        self.report_unheard(now, state);
        let (assigned_at, has_changed) = self.assigned;
        if let Some(leader) = &mut self.leader
            && (is_round
                || (has_changed && now.since(assigned_at) >= self.watch.settings.timers.recheck_interval))
        {
            self.assigned = (now, false);
            leader.assign_all_standbys(now, state, &self.watch, &mut self.retry, &mut self.out);
        }
    }

    /// Another node reported which recorders it hears. Only used for [`Self::cameras`].
    pub fn handle_gossip(
        &mut self,
        now: BootInstant,
        from: NodeId,
        hearsay: &HeartbeatGossip,
        state: &ControlState,
    ) {
        match hearsay {
            HeartbeatGossip::Unheard(sites) => {
                self.recording.handle_silence_report(now, from, sites);
                for site in sites {
                    let Some(beat) = self.recording.recently_heard_directly(now, state, site) else {
                        continue;
                    };
                    let gossip = HeartbeatGossip::Heard { site: site.clone(), beat };
                    self.out.push_back(QuorumAction::Gossip { to: Some(from), gossip });
                }
            }
            HeartbeatGossip::Heard { site, beat } => {
                let Some(home) = state.site(site).map(|known| &known.spec.home) else { return };
                self.recording.handle_heartbeat(now, site, home, None, beat);
            }
        }
    }

    /// Whether each camera of a site is recorded now, and by whom. Call it about once a second, see
    /// [`RecordingTracker::cameras`].
    pub fn cameras(
        &mut self,
        now: BootInstant,
        state: &ControlState,
        site: &SiteId,
    ) -> &BTreeMap<CameraId, CameraStatus> {
        self.recording.set_busy(self.watch.busy);
        self.recording.cameras(now, state, site)
    }

    /// The cameras that the standby with authority is recording, by its last heartbeat.
    pub fn recorded_by_standby(&self, site: &SiteId) -> BTreeSet<CameraId> {
        let away = self.watch.sites.get(site).and_then(|known| known.standby.as_ref());
        away.map(|(_, detector)| detector.recording().map(|(camera, _)| camera.clone()).collect())
            .unwrap_or_default()
    }

    /// When the last heartbeat of the site's own recorder arrived.
    pub fn last_heartbeat(&self, site: &SiteId) -> Option<BootInstant> {
        self.watch.sites.get(site).and_then(|known| known.home.last_heartbeat())
    }

    /// The next action for the caller, if there is one.
    pub fn poll_output(&mut self) -> Option<QuorumAction> {
        self.out.pop_front()
    }

    /// When to call [`Self::handle_timeout`]. If it is called more than half a second late, the node assumes
    /// that its event loop hung, and abstains.
    pub fn poll_timeout(&self) -> BootInstant {
        self.agenda.next()
    }

    fn vote_heard(&mut self, now: BootInstant, site: &SiteId) {
        self.retry.reset(site, ProposalKind::Heard);
        self.out.extend(voter::report_heard((self.me, now), site, &self.watch, &mut self.retry));
    }

    fn report_unheard(&mut self, now: BootInstant, state: &ControlState) {
        if state.membership().voters().len() < 2
            || now.since(self.last_unheard_report) < self.watch.settings.check_interval
        {
            return;
        }
        self.last_unheard_report = now;
        let mut sites = self.recording.silent_sites(now, state);
        // A late node lets the heartbeats of unwatched sites wait, and the other nodes would send it each of them.
        if self.watch.is_late(now) {
            sites.retain(|name| !state.site(name).is_some_and(|site| state.is_unwatched(site)));
        }
        if !sites.is_empty() {
            self.out.push_back(QuorumAction::Gossip { to: None, gossip: HeartbeatGossip::Unheard(sites) });
        }
    }

    fn evaluate_by_priority(&mut self, now: BootInstant, state: &ControlState, mut sites: Vec<&SiteId>) {
        sites.sort_by_cached_key(|name| Reverse(state.site(name).map(|site| site.spec.priority)));
        sites.into_iter().for_each(|name| self.evaluate(now, state, name));
    }

    fn evaluate(&mut self, now: BootInstant, state: &ControlState, name: &SiteId) {
        let Some(site) = state.site(name) else { return };
        self.watch.follow(now, name, site);
        let mut reports = Vec::new();
        voter::evaluate((self.me, now), (name, site), state, &mut self.watch, &mut self.retry, &mut reports);
        if let Some(leader) = &mut self.leader {
            leader.evaluate(now, (name, site), state, &self.watch, &mut self.retry, &mut reports);
        }
        self.out.extend(reports);
        // No takeover waits for the verdict about an unwatched site, so it is looked at only with all others.
        if !state.is_unwatched(site)
            && let Some(detector) = self.watch.sites.get(name).and_then(|known| known.detector(site.holder()))
        {
            self.agenda.look_by(name, detector.next_check(now, &self.watch.settings.timers));
        }
    }

    /// Detects that this process or machine was stalled: messages waiting in buffers are outdated then.
    fn notice_lateness(&mut self, now: BootInstant) {
        let lag = now.since(self.agenda.next());
        if lag > Duration::ZERO && self.watch.fitness.handle_loop_lag(now, lag) {
            self.watch.handle_hang(now, lag);
            self.recording.ignore_past_silence(now);
            self.agenda.look_at_all(now);
        }
    }
}
