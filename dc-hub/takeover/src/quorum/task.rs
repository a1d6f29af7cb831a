//! The event loop of the deciding core.

use std::collections::BTreeSet;
use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use cluster::cameras::RecordingSnapshots;
use cluster::peers::{HubPeers, PeerMessage, Recipients};
use cluster::sites::SiteRegistry;
use cluster::{NodeContext, boot};
use control_log::{AppliedEntry, ControlLog, LogSubscription};
use decide::control::{CameraHandoverState, ControlEvent, ControlState, HostKind, SiteRecord, StandbyTier};
use decide::detector::{AbstainReason, NodeHealth};
use decide::evidence::CameraProbeResults;
use decide::heartbeat::{CameraReport, Heartbeat};
use decide::quorum::{HeartbeatGossip, QuorumAction, QuorumNode, QuorumSettings};
use decide::{BootInstant, HostId, NodeId, PathId, SiteId};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, watch};

use super::colocated::ColocatedHosts;
use super::footage::{self, FootageClaims};
use super::history::DecisionHistory;
use super::lapses::{Lapses, is_protection_expected};
use super::proposals::Proposals;
use super::registration::{LocalNode, Registration, home_host_id};
use super::{QuorumPorts, SiteAuthorityView, StandbyProtection};
use crate::drills::DrillUpdate;
use crate::heartbeats::{ColocatedSiteReport, GatewayEvidence, InboundMessageReceiver, SiteMessage};
use crate::standby::{AheadStreams, SiteStandbySpec, StandbyHost};

/// A daemon in which a rule could be switched off is not built.
const _: () =
    assert!(size_of::<decide::BugInjection>() == 0, "holdfast-decide was built with its feature `mutants`");

/// The path name of heartbeats between hub nodes.
const HUB_PATH: &str = "hub";

/// How often the state of cameras is updated for display.
const DISPLAY_INTERVAL: Duration = Duration::from_secs(1);
/// Sites in one message about silent recorders.
const UNHEARD_MAX: usize = 1024;
/// How often the control log's disk is checked.
const TICK_INTERVAL: Duration = Duration::from_millis(500);
/// The leader repeats some verdicts in this interval, one site after the other, for nodes that missed a
/// change.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);
const REPORTS_MAX: usize = 64;
/// Messages of sites are collected for this long and handled together: thousands of sites send heartbeats
/// twice a second.
const BATCH_DELAY: Duration = Duration::from_millis(5);
/// Reports that wait are handled together, up to so many.
const BATCH_MAX: usize = 256;
/// Of the sites for which this node is only the second to probe, one report in this time is sent. The others learn from it that
/// this host works.
const SPARE_REPORT_INTERVAL: Duration = Duration::from_millis(100);

/// Runs until `cancel` or until the log is closed, then stops the standbys on this node.
pub(super) async fn run(
    node: NodeContext,
    host: HostId,
    ports: QuorumPorts,
    (decisions, cameras, shown, sites): (
        Arc<DecisionHistory>,
        Arc<RecordingSnapshots>,
        watch::Sender<StandbyProtection>,
        Arc<SiteRegistry>,
    ),
) {
    let QuorumPorts {
        peers,
        mut peer_messages,
        mut heard,
        standby,
        mut facts,
        site_authority,
        marks,
        load,
        control,
    } = ports;
    let (me, log, config, cancel) = (node.me(), node.log, node.config.now(), node.workers.shutdown_token());
    let settings = QuorumSettings::default();
    let (standby, outputs) = standby.unzip();
    let (mut answers, mut beats, mut head_starts) = outputs.map_or_else(Default::default, |all| {
        (Some(all.answers), Some(all.heartbeats), Some(all.head_starts))
    });
    let full = standby.is_some();
    let mut task = Task {
        node: QuorumNode::new(me, settings, boot(), wire::clock::seed()),
        register: Registration::new(LocalNode {
            node: me,
            host: host.clone(),
            full,
            policy: config.policy.clone(),
        }),
        drilled: log.state().sites().values().any(|site| site.drill.is_some()),
        state: log.state(),
        proposals: Proposals::new(log.clone(), control.clone()),
        handing_over: LeadershipHandover { runtime: control, under_way: Arc::default() },
        leader: None,
        me,
        host,
        peers,
        standby,
        site_authority,
        colocated_hosts: ColocatedHosts::default(),
        footage: FootageClaims::default(),
        sites,
        marks,
        revoked: BTreeSet::new(),
        decisions,
        shown,
        shown_at: BootInstant(0),
        lapses: Lapses::default(),
        cameras,
        looked_at_cameras: BootInstant(0),
        last_reported: None,
        retold_at: BootInstant(0),
        reported_at: BootInstant(0),
    };
    task.disconnect_revoked();
    let mut follow: LogSubscription = log.follow();
    let (mut leadership, mut members) = (log.leadership(), log.members());
    leadership.mark_changed();
    members.mark_changed();
    let mut looks = tokio::time::interval(TICK_INTERVAL);
    looks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut looked_at = wire::clock::now();
    loop {
        task.carry_out();
        if let Some(at) = load.late_at() {
            task.node.handle_lateness(at);
        }
        tokio::select! {
            first = gathered(&mut heard, looked_at + BATCH_DELAY) => {
                task.handle_site_message(&first);
                while let Some(more) = heard.try_recv() {
                    task.handle_site_message(&more);
                }
                looked_at = wire::clock::now();
            }
            Some(first) = peer_messages.recv() => {
                batch(first, Some(&mut peer_messages)).for_each(|(from, cast)| task.handle_peer_message(from, cast));
            }
            first = next(&mut answers) => batch(first, answers.as_mut()).for_each(|seen| task.handle_own_answers(seen)),
            (site, beat) = next(&mut beats) => task.handle_own_heartbeat(site, beat),
            (site, streams) = next(&mut head_starts) => task.ask_for_spare_head_start(site, streams),
            Some(known) = facts.recv() => task.handle_site_facts(known),
            applied = follow.next() => match applied {
                Some(applied) => task.handle_applied(applied),
                None => break,
            },
            Ok(()) = leadership.changed() => {
                let now = *leadership.borrow_and_update();
                task.leader = now.leader;
                task.node.handle_leadership(boot(), now.own_term);
            }
            Ok(()) = members.changed() => task.site_authority.set_members(members.borrow_and_update().clone()),
            _ = looks.tick() => {
                service::failpoint::reached("quorum/tick");
                task.check_disk(&log);
                if let Some(standby) = task.standby.as_ref().filter(|_| !log.has_heard_leader()) {
                    standby.handle_leaderless();
                }
                task.node.handle_connections(boot(), task.peers.connected());
                task.update_cameras();
                task.register.handle_lines(boot(), &task.sites.lines(), load.is_overloaded(), &task.state);
            }
            () = tokio::time::sleep(task.pause()) => task.timeout(),
            () = cancel.cancelled() => break,
        }
    }
    if let Some(standby) = task.standby {
        standby.stop().await;
    }
}

/// The first message, after there was time for more to arrive.
async fn gathered(heard: &mut InboundMessageReceiver, ready: Instant) -> SiteMessage {
    tokio::time::sleep_until(ready.into()).await;
    heard.recv().await
}

fn batch<T>(first: T, mut receiver: Option<&mut mpsc::Receiver<T>>) -> impl Iterator<Item = T> {
    std::iter::once(first)
        .chain(std::iter::from_fn(move || receiver.as_mut()?.try_recv().ok()))
        .take(BATCH_MAX)
}

/// The next item; waits forever if there is no receiver or it has ended.
async fn next<T>(receiver: &mut Option<mpsc::Receiver<T>>) -> T {
    match receiver {
        Some(receiver) => match receiver.recv().await {
            Some(item) => item,
            None => pending().await,
        },
        None => pending().await,
    }
}

struct Task {
    node: QuorumNode,
    register: Registration,
    state: Arc<ControlState>,
    proposals: Proposals,
    handing_over: LeadershipHandover,
    leader: Option<NodeId>,
    me: NodeId,
    host: HostId,
    peers: HubPeers,
    standby: Option<StandbyHost>,
    site_authority: Arc<SiteAuthorityView>,
    colocated_hosts: ColocatedHosts,
    footage: FootageClaims,
    sites: Arc<SiteRegistry>,
    marks: mpsc::Sender<DrillUpdate>,
    /// Revoked nodes.
    revoked: BTreeSet<String>,
    /// Whether any drill was running after the last entry.
    drilled: bool,
    decisions: Arc<DecisionHistory>,
    shown: watch::Sender<StandbyProtection>,
    shown_at: BootInstant,
    lapses: Lapses,
    cameras: Arc<RecordingSnapshots>,
    looked_at_cameras: BootInstant,
    /// The site whose verdict was last repeated, and when.
    last_reported: Option<SiteId>,
    retold_at: BootInstant,
    /// When the other nodes last got a report about cameras.
    reported_at: BootInstant,
}

impl Task {
    fn handle_site_message(&mut self, heard: &SiteMessage) {
        let now = boot();
        match heard {
            SiteMessage::Heartbeat { site, path, heartbeat, turned_away } => {
                // The site is not registered yet.
                let Some(known) = self.state.site(site) else { return };
                self.node.handle_heartbeat(now, site, &known.spec.home, path, heartbeat);
                if let Some(standby) = &self.standby {
                    standby.handle_site_recorder_heartbeat(site, heartbeat, turned_away);
                }
            }
            SiteMessage::DrillHeartbeat { site, path, heartbeat } => {
                let Some(known) = self.state.site(site) else { return };
                self.node.handle_drill_heartbeat(now, site, &known.spec.home, path, heartbeat);
            }
            SiteMessage::ConnectionLost { site, origin } => {
                self.node.handle_closed(now, site, *origin);
                self.standby.iter().for_each(|standby| standby.handle_connection_closed(site));
            }
            SiteMessage::Colocated { machine, path, reports } => self.beside(now, machine, path, reports),
            SiteMessage::Goodbye { site, origin, goodbye } => {
                self.node.handle_goodbye(now, site, *origin, *goodbye)
            }
            SiteMessage::Gateway { site, gateway, line, evidence } => {
                let Some(known) = self.state.site(site) else { return };
                match *evidence {
                    GatewayEvidence::Heartbeat => self.node.handle_gateway_heartbeat(now, site, line),
                    // A revoked machine still has its key, and must not keep the standby away with it.
                    GatewayEvidence::Proof { issued, .. } if !known.trusts(issued) => return,
                    GatewayEvidence::Proof { challenged, .. } => {
                        self.node.handle_liveness_proof(now, site, line, challenged);
                        self.standby
                            .iter()
                            .for_each(|standby| standby.handle_liveness_proof(site, challenged));
                    }
                    GatewayEvidence::MachineAnswers => {}
                }
                self.decisions.with_testimonies(|all| all.record(now, (site, gateway, line), *evidence));
            }
            SiteMessage::Holds { site, digest } => self.register.handle_holds(site.clone(), *digest),
        }
    }

    /// A site's machine reported what it does for other sites.
    fn beside(
        &mut self,
        now: BootInstant,
        machine: &SiteId,
        path: &PathId,
        reported: &[ColocatedSiteReport],
    ) {
        let Some(host) = home_host_id(machine) else { return };
        let state = self.state.clone();
        let named = |one| -> Option<(&ColocatedSiteReport, &SiteRecord)> {
            let one: &ColocatedSiteReport = one;
            Some((
                one,
                state.site(&one.site).filter(|site| state.hosts_beside(&one.site, site).contains(&host))?,
            ))
        };
        let reported: Vec<_> = reported.iter().filter_map(named).collect();
        if reported.is_empty() {
            return;
        }
        let Some(heard_path) = self.colocated_hosts.handle_heartbeat(now, &host, path) else { return };
        for (one, site) in reported {
            if state.probes_cameras_of(&one.site, &host) {
                let answers =
                    self.colocated_hosts.probe_results(now, (&one.site, site), &host, &heard_path, one);
                self.node.handle_probe_results(now, &answers);
                self.publish_protection(now);
            }
            let records =
                one.heartbeat.as_ref().is_some_and(|beat| beat.cameras.iter().any(CameraReport::is_recorded));
            if site.vault == Some(self.me) && site.colocated_hosts.contains(&host) {
                let records = records && footage::is_due(&state, &one.site, &host);
                let arrived = self.sites.last_footage(&one.site, &host);
                let commands = self.footage.handle_claim(now, (&one.site, site), &host, records, arrived);
                commands.into_iter().for_each(|command| self.proposals.put(command));
            }
            if let Some(beat) = one.heartbeat.as_ref().filter(|_| !site.hosts_without_footage.contains(&host))
            {
                self.node.handle_heartbeat(now, &one.site, &host, path, beat);
                self.site_authority.set_recorded_cameras(&one.site, self.node.recorded_by_standby(&one.site));
            }
        }
    }

    /// Handles a message of another node. Nodes may only report about their own host.
    fn handle_peer_message(&mut self, from: NodeId, cast: PeerMessage) {
        match cast {
            PeerMessage::Hint(hint) => self.node.handle_hint(boot(), from, &hint),
            PeerMessage::Answers(answers) if self.is_host_of(&answers.host, from) => {
                self.node.handle_probe_results(boot(), &answers);
                if let Some((standby, site)) = self.standby.as_ref().zip(self.state.site(&answers.site)) {
                    standby.handle_answers_of_other_node(site, &answers);
                }
            }
            PeerMessage::Heartbeat { site, host, heartbeat, turned_away } if self.is_host_of(&host, from) => {
                self.standby
                    .iter()
                    .for_each(|standby| standby.handle_need_of_other_node(&site, &turned_away));
                self.handle_standby_heartbeat(&site, &host, &heartbeat);
            }
            PeerMessage::HeadStart { site, cameras } => {
                let candidate = self.state.site(&site).and_then(|known| known.candidate());
                if let Some(standby) = &self.standby
                    && candidate.is_some_and(|host| self.is_host_of(host, from))
                {
                    standby.handle_head_start(&site, cameras);
                }
            }
            PeerMessage::Gossip(hearsay) => self.node.handle_gossip(boot(), from, &hearsay, &self.state),
            PeerMessage::Verdict(report) if self.leader == Some(from) => self.decisions.set_verdict(*report),
            PeerMessage::Verdict(_) => {} // of somebody who led until just now
            PeerMessage::Audit(_) | PeerMessage::Sessions(_) => {} // have queues of their own
            PeerMessage::Answers(_) | PeerMessage::Heartbeat { .. } => {
                tracing::warn!(
                    %from,
                    "ignored a standby status report: it is about a host other than the hub node that sent it"
                )
            }
        }
    }

    fn is_host_of(&self, host: &HostId, node: NodeId) -> bool {
        self.state.hosts().get(host).is_some_and(|known| known.spec.kind == HostKind::Node(node))
    }

    /// A standby on this node has probed a site's cameras.
    fn handle_own_answers(&mut self, answers: CameraProbeResults) {
        let now = boot();
        self.node.handle_probe_results(now, &answers);
        self.publish_protection(now);
        // Without a candidate, only these reports tell the other nodes a dead recorder from a cut line.
        let is_needed = self.state.site(&answers.site).is_some_and(|site| {
            site.candidate().map_or(site.spec.tier != StandbyTier::None, |host| *host == self.host)
        });
        let is_news = is_needed || now.since(self.reported_at) >= SPARE_REPORT_INTERVAL;
        // A host that wouldn't learn of its authority must not be a candidate.
        if is_news && self.node.abstain_reason(now).is_none() {
            self.reported_at = now;
            self.peers.send(Recipients::All, &PeerMessage::Answers(answers));
        }
    }

    fn ask_for_spare_head_start(&self, site: SiteId, cameras: AheadStreams) {
        let second = self.state.backup_prober(&site).and_then(|host| self.state.hosts().get(host));
        if let Some(HostKind::Node(node)) = second.map(|host| &host.spec.kind) {
            self.peers.send(Recipients::One(*node), &PeerMessage::HeadStart { site, cameras });
        }
    }

    /// A site sent its configuration.
    fn handle_site_facts(&mut self, facts: SiteStandbySpec) {
        self.node.handle_cameras(&facts.site, facts.names.clone());
        self.register.handle_site(facts);
    }

    /// Updates the state of all cameras for display.
    fn update_cameras(&mut self) {
        let now = boot();
        if now.since(self.looked_at_cameras) >= DISPLAY_INTERVAL {
            self.looked_at_cameras = now;
            self.cameras.update((now, wire::clock::wall()), &mut self.node, &self.state);
        }
    }

    fn publish_protection(&mut self, now: BootInstant) {
        if now.since(self.shown_at) >= DISPLAY_INTERVAL {
            self.shown_at = now;
            let mut protection = self.standby.as_ref().map(StandbyHost::protection).unwrap_or_default();
            protection
                .extend(self.colocated_hosts.protection().map(|(camera, how)| (camera.clone(), how.clone())));
            let recording = self.cameras.latest();
            self.lapses.mark_lasting(now, &mut protection, |camera| {
                is_protection_expected(&self.state, &recording, camera)
            });
            self.shown.send_replace(Arc::new(protection));
        }
    }

    /// A standby on this node sent a heartbeat.
    fn handle_own_heartbeat(&mut self, site: SiteId, heartbeat: Heartbeat) {
        self.handle_standby_heartbeat(&site, &self.host.clone(), &heartbeat);
        // This node may not learn of decisions. Without its heartbeats the others take away its authority; it
        // keeps recording.
        if !matches!(self.node.abstain_reason(boot()), Some(AbstainReason::Disk(_))) {
            let turned_away =
                self.standby.as_ref().map(|standby| standby.turned_away(&site)).unwrap_or_default();
            let host = self.host.clone();
            self.peers.send(Recipients::All, &PeerMessage::Heartbeat { site, host, heartbeat, turned_away });
        }
    }

    fn handle_standby_heartbeat(&mut self, site: &SiteId, host: &HostId, beat: &Heartbeat) {
        self.node.handle_heartbeat(boot(), site, host, &hub_path(), beat);
        self.site_authority.set_recorded_cameras(site, self.node.recorded_by_standby(site));
    }

    fn handle_applied(&mut self, applied: AppliedEntry) {
        let AppliedEntry { index, state, events } = applied;
        self.decisions.handle_applied(index, &events);
        self.site_authority.handle_applied(state.clone());
        if let Some(standby) = &self.standby {
            standby.handle_state(state.clone());
        }
        self.colocated_hosts.handle_applied(&state);
        self.report_to_drills(&state, &events);
        self.node.handle_applied(boot(), &state, &events);
        self.state = state;
        self.disconnect_revoked();
        events.iter().for_each(log_event);
    }

    /// Closes the connections with revoked nodes.
    fn disconnect_revoked(&mut self) {
        let revoked: BTreeSet<_> = self.state.revoked_nodes().map(ToString::to_string).collect();
        if revoked == self.revoked {
            return;
        }
        for node in revoked.difference(&self.revoked) {
            match node == self.host.as_str() {
                true => {
                    tracing::error!(
                        "this node was permanently revoked: other nodes and sites disconnect from it"
                    )
                }
                false => tracing::warn!(node, "a hub node was revoked: closing its connections"),
            }
        }
        self.peers.revoke(revoked.clone());
        self.revoked = revoked;
    }

    /// If the control log has stopped or its disk is slow, abstains and hands over leadership.
    fn check_disk(&mut self, log: &ControlLog) {
        let stopped = log.stopped().borrow().clone();
        let sync_time = if stopped.is_some() { Duration::MAX } else { log.slowest_write() };
        let now = boot();
        let before = self.node.abstain_reason(now);
        self.node.handle_health(now, NodeHealth { loop_lag: Duration::ZERO, sync_time });
        let Some(reason @ AbstainReason::Disk(slow)) = self.node.abstain_reason(now) else { return };
        match stopped {
            Some(why) if before != Some(reason) => tracing::error!(
                why,
                "the control log has stopped on this node: it doesn't vote or run standbys, but still receives footage"
            ),
            None if before.is_none() => tracing::error!(
                ?slow,
                "the control log's disk is slow: this node is abstaining from failover votes, and handing \
                 over Raft leadership and its standbys to other nodes"
            ),
            _ => {}
        }
        if self.leader == Some(self.me) {
            self.handing_over.begin(log);
        }
    }

    /// Passes log entries on to [`Drills`](crate::drills::DrillService) while a drill is running.
    fn report_to_drills(&mut self, state: &Arc<ControlState>, events: &Arc<[ControlEvent]>) {
        let drilled: Vec<_> =
            state.sites().iter().filter(|(_, site)| site.drill.is_some()).map(|(name, _)| name).collect();
        if std::mem::replace(&mut self.drilled, !drilled.is_empty()) || self.drilled {
            let (wall, now) = (wire::clock::wall(), boot());
            let last_beat =
                |name: &&SiteId| Some(((*name).clone(), wall - now.since(self.node.last_heartbeat(name)?)));
            let last_beats = drilled.iter().filter_map(last_beat).collect();
            let mark = DrillUpdate { at: wall, state: state.clone(), events: events.clone(), last_beats };
            if self.marks.try_send(mark).is_err() {
                tracing::warn!(
                    "dropped failover drill events because the event queue is full: the drill report will be \
                     incomplete"
                );
            }
        }
    }

    fn timeout(&mut self) {
        let now = boot();
        if now >= self.node.poll_timeout() {
            self.node.handle_timeout(now, &self.state);
        }
    }

    /// Time until the next timeout.
    fn pause(&self) -> Duration {
        self.node.poll_timeout().min(self.register.poll_timeout()).since(boot())
    }

    fn carry_out(&mut self) {
        for command in self.register.poll(boot(), wire::clock::trusted(), &self.state) {
            self.proposals.put(command);
        }
        while let Some(output) = self.node.poll_output() {
            match output {
                QuorumAction::Propose(command) => self.proposals.put(command),
                QuorumAction::Hint(hint) => match self.leader {
                    Some(leader) if leader == self.me => self.node.handle_hint(boot(), self.me, &hint),
                    Some(leader) => self.peers.send(Recipients::One(leader), &PeerMessage::Hint(hint)),
                    None => {}
                },
                QuorumAction::Gossip { to, gossip } => {
                    self.send_gossip(to.map_or(Recipients::All, Recipients::One), gossip)
                }
                QuorumAction::VerdictChanged(report) => {
                    self.decisions.set_verdict((*report).clone());
                    self.peers.send(Recipients::All, &PeerMessage::Verdict(report));
                }
            }
        }
        self.repeat_verdicts();
    }

    fn send_gossip(&self, to: Recipients, hearsay: HeartbeatGossip) {
        match hearsay {
            HeartbeatGossip::Unheard(sites) => {
                for sites in sites.chunks(UNHEARD_MAX) {
                    self.peers.send(to, &PeerMessage::Gossip(HeartbeatGossip::Unheard(sites.to_vec())));
                }
            }
            heard => self.peers.send(to, &PeerMessage::Gossip(heard)),
        }
    }

    fn repeat_verdicts(&mut self) {
        let now = boot();
        if self.leader != Some(self.me) || now.since(self.retold_at) < REPORT_INTERVAL {
            return;
        }
        self.retold_at = now;
        let next = self.decisions.verdicts_after(self.last_reported.as_ref(), REPORTS_MAX);
        self.last_reported = next.last().map(|report| report.site.clone());
        next.into_iter()
            .for_each(|report| self.peers.send(Recipients::All, &PeerMessage::Verdict(Box::new(report))));
    }
}

/// Logs events that may need an operator.
fn log_event(event: &ControlEvent) {
    match event {
        ControlEvent::NewPasswordsNeeded { site, needed: true } => {
            tracing::error!(
                %site,
                "change the passwords of this site's cameras: a revoked machine may know them"
            );
        }
        ControlEvent::FootageReported { site, host, arrives: false } => {
            tracing::error!(
                %site, %host,
                "a host reports that it is recording this site, but the hub is receiving no footage from it: \
                 ignoring its heartbeats. Check that host"
            );
        }
        ControlEvent::StandbyAssigned { site, host: None } => {
            tracing::warn!(%site, "the site has lost its standby host, looking for another one; see `holdfast why`");
        }
        ControlEvent::CamerasHandedOver { cameras, .. } => {
            for (camera, how) in cameras {
                match how {
                    CameraHandoverState::ReleasedToSite => tracing::warn!(
                        %camera,
                        "the camera may allow only one RTSP session: disconnecting the standby so that the site can connect"
                    ),
                    CameraHandoverState::TakenBack => tracing::warn!(
                        %camera,
                        "the site can't connect to this camera even after the standby disconnected from it: \
                         the standby has resumed recording it and remains active. Check the camera's \
                         connection at the site"
                    ),
                }
            }
        }
        _ => {}
    }
}

/// Hands over leadership of the control log, one attempt at a time.
struct LeadershipHandover {
    runtime: Handle,
    under_way: Arc<AtomicBool>,
}

impl LeadershipHandover {
    fn begin(&self, log: &ControlLog) {
        if self.under_way.swap(true, Ordering::Relaxed) {
            return;
        }
        let (log, under_way) = (log.clone(), self.under_way.clone());
        self.runtime.spawn(async move {
            log.hand_over().await;
            under_way.store(false, Ordering::Relaxed);
        });
    }
}

fn hub_path() -> PathId {
    PathId::new(HUB_PATH).unwrap_or_else(|_| unreachable!("a slug"))
}
