//! What this node observes itself: failure detectors, its own health, and open rounds. Shared by the voter
//! and the leader.

use std::collections::BTreeMap;
use std::time::Duration;

use wire::{OriginId, UnixMicros};

use super::settings::QuorumSettings;
use crate::control::{
    CameraHandoverState, ControlEvent, ControlState, HostKind, LogPosition, RoundEndReason, SiteRecord,
};
use crate::detector::{Busy, Crowd, FailureDetector, HeartbeatFreshness, NodeHealth, VoterHealthTracker};
use crate::epoch::VoteRound;
use crate::evidence::CameraProbeResults;
use crate::heartbeat::{Heartbeat, ShutdownNotice};
use crate::ids::{CameraId, HostId, NodeId, PathId, SiteId};
use crate::time::BootInstant;

#[derive(Clone, Debug)]
pub(super) struct Observations {
    pub(super) settings: QuorumSettings,
    pub(super) fitness: VoterHealthTracker,
    pub(super) sites: BTreeMap<SiteId, SiteObservations>,
    /// When each host last sent a report about any site.
    pub(super) reports: BTreeMap<HostId, BootInstant>,
    /// When this node last had a connection to each other one.
    pub(super) connected: BTreeMap<NodeId, BootInstant>,
    pub(super) busy: Busy,
    crowd: Crowd,
    last_stamp: Option<(BootInstant, LogPosition)>,
}

/// Observations of one site.
#[derive(Clone, Debug)]
pub(super) struct SiteObservations {
    pub(super) home: FailureDetector,
    home_host: HostId,
    /// The host whose reports about the cameras are used.
    candidate: Option<HostId>,
    pub(super) candidate_since: BootInstant,
    /// The standby's recorder, while it has authority.
    pub(super) standby: Option<(HostId, FailureDetector)>,
    /// The open round.
    pub(super) open_round: Option<ObservedRound>,
    /// The last vote that the recorder was heard.
    pub(super) last_heard: Option<HeardVote>,
    /// An announced end of the recorder, until it is in the log or another run is heard.
    pub(super) goodbye: Option<(OriginId, ShutdownNotice)>,
    /// When the present planned outage was first seen here.
    pub(super) plan_since: Option<BootInstant>,
    /// The running drill.
    pub(super) drill: Option<ObservedDrill>,
    /// Released cameras, as last seen by this node.
    handed_over: BTreeMap<CameraId, CameraHandoverState>,
    pub(super) handed_over_since: BootInstant,
    /// When the authority state last changed, as seen by this node.
    pub(super) stage_since: BootInstant,
    stage: crate::authority::AuthorityStage,
    /// The highest epoch in a heartbeat of the site's own recorder, if it is above the log's.
    pub(super) foreign_epoch: Option<crate::epoch::Epoch>,
}

/// A drill, timed by this node's clock.
#[derive(Clone, Copy, Debug)]
pub(super) struct ObservedDrill {
    index: u64,
    pub(super) started: BootInstant,
    pub(super) failure_ended: Option<BootInstant>,
}

/// An open round, as seen by this node.
#[derive(Clone, Debug)]
pub(super) struct ObservedRound {
    pub(super) round: VoteRound,
    pub(super) holder: HostId,
    /// When it was applied here.
    pub(super) at: BootInstant,
    /// The path of a heartbeat that arrived after the round was opened.
    pub(super) heard: Option<PathId>,
    /// How many had voted when it was last looked at.
    votes: usize,
}

/// A vote of another node that the recorder was heard.
#[derive(Clone, Debug)]
pub(super) struct HeardVote {
    pub(super) by: NodeId,
    pub(super) at: BootInstant,
    /// The node has since reported the recorder as silent.
    pub(super) retracted: bool,
}

impl SiteObservations {
    fn new(now: BootInstant, site: &SiteRecord) -> Self {
        Self {
            home: FailureDetector::new(now),
            home_host: site.spec.home.clone(),
            candidate: None,
            candidate_since: now,
            standby: None,
            open_round: None,
            last_heard: None,
            goodbye: None,
            plan_since: None,
            drill: None,
            handed_over: BTreeMap::new(),
            handed_over_since: now,
            stage_since: now,
            stage: site.authority.stage(),
            foreign_epoch: None,
        }
    }

    /// The detector of the site's recorder on `host`.
    pub(super) fn detector(&self, host: &HostId) -> Option<&FailureDetector> {
        match &self.standby {
            Some((away, detector)) if away == host => Some(detector),
            _ if self.home_host == *host => Some(&self.home),
            _ => None,
        }
    }

    fn detector_mut(&mut self, host: &HostId) -> Option<&mut FailureDetector> {
        match &mut self.standby {
            Some((away, detector)) if away == host => Some(detector),
            _ if self.home_host == *host => Some(&mut self.home),
            _ => None,
        }
    }

    /// Applies the site's present state in the log.
    fn follow(&mut self, now: BootInstant, site: &SiteRecord, busy: Busy) {
        self.home.set_busy(busy);
        if self.stage != site.authority.stage() {
            (self.stage, self.stage_since) = (site.authority.stage(), now);
        }
        if self.candidate.as_ref() != site.candidate() {
            (self.candidate, self.candidate_since) = (site.candidate().cloned(), now);
        }
        match site.authority.delegated_to() {
            None => self.standby = None,
            Some(host) if self.standby.as_ref().is_some_and(|(away, _)| away == host) => {}
            Some(host) => self.standby = Some((host.clone(), FailureDetector::new(now))),
        }
        if let Some((_, standby)) = &mut self.standby {
            standby.set_busy(Busy { crowd_at: None, ..busy });
        }
        if self.handed_over != site.handed_over {
            self.handed_over.clone_from(&site.handed_over);
            self.handed_over_since = now;
        }
        match (&site.planned_outage, self.plan_since) {
            (None, _) => self.plan_since = None,
            (Some(_), None) => self.plan_since = Some(now),
            (Some(_), Some(_)) => {}
        }
        self.drill = site.drill.as_ref().map(|drill| {
            let known = self.drill.filter(|known| known.index == drill.index);
            let mut known =
                known.unwrap_or(ObservedDrill { index: drill.index, started: now, failure_ended: None });
            known.failure_ended = drill.failure_over.then(|| known.failure_ended.unwrap_or(now));
            known
        });
        match &site.round {
            None => self.open_round = None,
            Some(open) if self.open_round.as_ref().is_some_and(|asked| asked.round == open.round) => {}
            Some(open) => {
                let (round, holder) = (open.round, open.holder.clone());
                self.open_round = Some(ObservedRound { round, holder, at: now, heard: None, votes: 0 });
            }
        }
        if let Some((asked, open)) = self.open_round.as_mut().zip(site.round.as_ref()) {
            asked.votes = open.silent.len();
        }
        if self.foreign_epoch.is_some_and(|shown| shown <= site.epoch) {
            self.foreign_epoch = None;
        }
    }
}

impl Observations {
    pub(super) fn new(settings: QuorumSettings) -> Self {
        let fitness = VoterHealthTracker::new(settings.fitness.clone());
        let (sites, reports, connected, busy, crowd) = Default::default();
        Self { settings, fitness, sites, reports, connected, busy, crowd, last_stamp: None }
    }

    /// Whether this node has been late in the last few seconds.
    pub(super) fn is_late(&self, now: BootInstant) -> bool {
        self.busy.late_at.is_some_and(|at| now.since(at) < self.settings.late_retry_interval)
    }

    /// The time after which a proposal that doesn't show in the state is repeated.
    pub(super) fn retry_interval(&self, now: BootInstant) -> Duration {
        if self.is_late(now) { self.settings.late_retry_interval } else { self.settings.retry_interval }
    }

    /// Whether a heartbeat that arrives now describes the present. It doesn't if it waited in a buffer.
    pub(super) fn is_current(&self, now: BootInstant) -> bool {
        !self.fitness.is_reading_stale_input(now)
    }

    /// Returns whether it is the first heartbeat since the open round began, so that this node has to vote.
    pub(super) fn handle_beat(
        &mut self,
        now: BootInstant,
        site: &SiteId,
        host: &HostId,
        path: &PathId,
        beat: &Heartbeat,
    ) -> bool {
        let all_sites = self.sites.len();
        let Some(watch) = self.sites.get_mut(site) else { return false };
        let stale = self.fitness.is_reading_stale_input(now);
        let is_home = watch.home_host == *host;
        let Some(detector) = watch.detector_mut(host) else { return false };
        let timers = &self.settings.timers;
        let returns =
            detector.last_heartbeat().is_none_or(|last| now.since(last) >= timers.short_silence_max);
        if stale
            || detector.handle_heartbeat(now, path, beat, &self.settings.timers) == HeartbeatFreshness::Old
        {
            return false;
        }
        if is_home {
            watch.handle_site_recorder_heartbeat(beat);
        }
        if is_home && returns && self.crowd.handle_return(now, site, all_sites) {
            self.busy.crowd_at = Some(now);
        }
        let Some(asked) = watch.open_round.as_mut().filter(|asked| asked.holder == *host) else {
            return false;
        };
        let first = asked.heard.is_none();
        asked.heard = Some(path.clone());
        first
    }

    /// Returns whether it is the first sign of life since the open round began, so that this node has to vote.
    pub(super) fn handle_liveness_proof(
        &mut self,
        site: &SiteId,
        line: &PathId,
        challenged: BootInstant,
    ) -> bool {
        let Some(watch) = self.sites.get_mut(site) else { return false };
        watch.home.handle_liveness_proof(line, challenged);
        let round = watch
            .open_round
            .as_mut()
            .filter(|round| round.holder == watch.home_host && round.at <= challenged);
        round.is_some_and(|round| round.heard.replace(line.clone()).is_none())
    }

    /// Returns whether the report may change the verdict.
    pub(super) fn handle_probe_results(&mut self, now: BootInstant, answers: &CameraProbeResults) -> bool {
        let timers = &self.settings.timers;
        let Some(watch) = self.sites.get_mut(&answers.site) else { return false };
        if let Some(at) = self.reports.get_mut(&answers.host) {
            *at = now;
        } else {
            self.reports.insert(answers.host.clone(), now);
        }
        if watch.candidate.as_ref() != Some(&answers.host) {
            return false;
        }
        watch.home.handle_probe_results(now, answers);
        if let Some((_, away)) = &mut watch.standby {
            away.handle_probe_results(now, answers);
        }
        let holder = watch.standby.as_ref().map_or(&watch.home, |(_, away)| away);
        holder.silent_for(now) >= timers.short_silence_min || watch.open_round.is_some()
    }

    pub(super) fn handle_applied(&mut self, now: BootInstant, state: &ControlState, events: &[ControlEvent]) {
        if let Some(at) = state.at()
            && self.last_stamp.is_none_or(|(_, before)| before.index < at.index)
        {
            self.last_stamp = Some((now, at));
        }
        if self.sites.len() != state.sites().len() {
            for (name, site) in state.sites() {
                self.sites.entry(name.clone()).or_insert_with(|| SiteObservations::new(now, site));
            }
        }
        for event in events {
            self.handle_event(now, event);
        }
    }

    /// The sites whose round has been opened, voted on or closed since they were last looked at.
    pub(super) fn sites_with_changed_rounds<'a>(
        &self,
        state: &'a ControlState,
    ) -> impl Iterator<Item = &'a SiteId> {
        // Both have the same sites, since none is ever removed.
        let changed = state.sites().iter().zip(self.sites.values()).filter(|((_, site), watch)| {
            let known = watch.open_round.as_ref().map(|asked| (asked.round, asked.votes));
            known != site.round.as_ref().map(|open| (open.round, open.silent.len()))
        });
        changed.map(|((name, _), _)| name)
    }

    pub(super) fn follow(&mut self, now: BootInstant, name: &SiteId, site: &SiteRecord) {
        if let Some(watch) = self.sites.get_mut(name) {
            watch.follow(now, site, self.busy);
        } else {
            let mut watch = SiteObservations::new(now, site);
            watch.follow(now, site, self.busy);
            self.sites.insert(name.clone(), watch);
        }
    }

    /// This node's event loop was `lag` late, so it has missed what recorders sent. A short hang costs their silences only its own
    /// length. Otherwise a node that hangs every few seconds would never vote.
    pub(super) fn handle_hang(&mut self, now: BootInstant, lag: Duration) {
        self.reports.values_mut().chain(self.connected.values_mut()).for_each(|at| *at = now);
        let limits = &self.settings.fitness;
        // The hang may have begun before the loop was due, and what is read right after it is stale.
        let missed = match lag <= limits.short_hang_max {
            true => self.settings.check_interval + lag + limits.drain_time,
            false => Duration::MAX,
        };
        for watch in self.sites.values_mut() {
            watch.home.deduct_from_silence(now, missed);
            if let Some((_, away)) = &mut watch.standby {
                away.deduct_from_silence(now, missed);
            }
        }
    }

    /// Returns whether the event loop had hung.
    pub(super) fn handle_node_health(&mut self, now: BootInstant, vitals: NodeHealth) -> bool {
        let hung = self.fitness.handle(now, vitals);
        if hung {
            self.handle_hang(now, vitals.loop_lag);
        }
        hung
    }

    /// An estimate of the leader's wall clock: its last timestamp plus the time since.
    pub(super) fn leader_time(&self, now: BootInstant) -> Option<UnixMicros> {
        self.last_stamp.map(|(at, stamp)| stamp.time + now.since(at))
    }

    /// Whether this host has sent no reports for `limit`, counted from `since` at the earliest.
    pub(super) fn is_host_silent(
        &self,
        now: BootInstant,
        host: &HostId,
        since: BootInstant,
        limit: Duration,
    ) -> bool {
        let last = self.reports.get(host).map_or(since, |at| (*at).max(since));
        now.since(last) >= limit
    }

    /// Whether the host is a node to which this one has lost its connection, and whose reports have ceased.
    pub(super) fn is_node_gone(&self, now: BootInstant, state: &ControlState, host: &HostId) -> bool {
        let Some(HostKind::Node(node)) = state.hosts().get(host).map(|known| &known.spec.kind) else {
            return false;
        };
        let is_older = |at: &BootInstant, limit| now.since(*at) >= limit;
        self.connected.get(node).is_some_and(|at| is_older(at, self.settings.timers.short_silence_min))
            && self.reports.get(host).is_none_or(|at| is_older(at, self.settings.node_gone_after))
    }

    fn handle_event(&mut self, now: BootInstant, event: &ControlEvent) {
        match event {
            ControlEvent::RoundClosed { site, outcome: RoundEndReason::Heard { by, .. }, .. } => {
                if let Some(watch) = self.sites.get_mut(site) {
                    watch.last_heard = Some(HeardVote { by: *by, at: now, retracted: false });
                }
            }
            ControlEvent::RoundOpened { site, answers: Some(answers), .. } => {
                let timers = &self.settings.timers;
                if let Some(watch) = self.sites.get_mut(site) {
                    // Use the report in the log if this node has none of its own.
                    let known = watch.home.answers(now, timers).is_some();
                    if !known && watch.candidate.as_ref() == Some(&answers.host) {
                        watch.home.handle_probe_results(now, answers);
                    }
                }
            }
            _ => {}
        }
    }
}

impl SiteObservations {
    fn handle_site_recorder_heartbeat(&mut self, beat: &Heartbeat) {
        if self.goodbye.is_some_and(|(origin, _)| origin != beat.origin) {
            self.goodbye = None;
        }
        if self.foreign_epoch.is_none_or(|shown| beat.epoch > shown) {
            self.foreign_epoch = Some(beat.epoch);
        }
    }
}
