//! What the parts of the alerts share, and what the rest of the node sees of them.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use alert::dispatch::{KeptProgress, Pacing, Progress};
use alert::events::AlarmRule;
use alert::{AlertRule, AlertSettings, KnownSite, SiteFacts, StoredSilence, Troubles};
use api::alerts::{AlertChannel, AlertMessage, ChannelFailure, ChannelPurpose, ChannelResult};
use api::status::{AlertFailure, HubStatus, NodeAlerts, SiteLink, Status};
use cluster::cameras::site_names;
use cluster::config::RunningConfig;
use cluster::sharing::{self, ShareError};
use control_log::ControlLog;
use decide::NodeId;
use decide::control::alerts::{AlertCommand, RuleRecord};
use decide::control::{ControlCommand, ControlState};
use parking_lot::Mutex;
use wire::{SiteId, UnixMicros};

use super::links;
use super::picture::PictureSource;

/// A node that hasn't looked at the problems for this long must not ping.
const LOOK_VALIDITY: Duration = Duration::from_secs(15);
pub(super) const PING_FAILS: &str = "the ping isn't delivered";

/// Makes a status that isn't diagnosed yet. It may block.
pub type StatusSource = Arc<dyn Fn() -> HubStatus + Send + Sync>;

/// What alerts need of the view that a node has of the whole hub.
pub trait HubFacts: Send + Sync {
    fn has_majority(&self) -> bool;
    /// Whether a node reports, follows the control log and stores footage.
    fn is_sound(&self, node: NodeId) -> bool;
    fn link(&self, site: &SiteId) -> Option<SiteLink>;
    /// The addresses that the nodes put into their links.
    fn alert_urls(&self) -> Vec<String>;
}

#[derive(Clone)]
pub struct Alerts {
    config: RunningConfig,
    pub(super) log: ControlLog,
    pub(super) hub: Arc<dyn HubFacts>,
    pub(super) memory: Arc<Mutex<Memory>>,
    pub(super) pacing: Arc<Mutex<Pacing>>,
    /// Weak, since the source has the API, which has this: the node would never let go of its files.
    pub(super) pictures: Arc<OnceLock<Weak<PictureSource>>>,
}

#[derive(Default)]
pub(super) struct Memory {
    /// The leader under which this node was last found to be the sender.
    pub(super) sends_under: Option<NodeId>,
    pub(super) looked: Option<Instant>,
    /// By rule: messages about the lack of a majority, which can't go through the log.
    pub(super) lone_outboxes: BTreeMap<String, VecDeque<AlertMessage>>,
    /// By rule: its problems that the log doesn't have.
    pub(super) unlogged: BTreeMap<String, Vec<AlertFailure>>,
    failures: BTreeMap<&'static str, AlertFailure>,
    report_failure: Option<String>,
}

impl Alerts {
    pub fn new(config: RunningConfig, log: &ControlLog, hub: Arc<dyn HubFacts>) -> Self {
        Self {
            config,
            log: log.clone(),
            hub,
            memory: Arc::default(),
            pacing: Arc::default(),
            pictures: Arc::default(),
        }
    }

    /// Whether this node speaks for the hub now. False without a majority.
    pub fn is_sender(&self) -> bool {
        let chosen_under = {
            let memory = self.memory.lock();
            memory.sends_under.filter(|_| memory.looked.is_some_and(|at| at.elapsed() < LOOK_VALIDITY))
        };
        chosen_under.is_some() && chosen_under == self.leader() && self.hub.has_majority()
    }

    /// Follows reloads.
    pub fn settings(&self) -> Arc<AlertSettings> {
        Arc::new(self.config.now().alerts.clone())
    }

    pub(super) fn alarm_rules(&self) -> Vec<AlarmRule> {
        self.config.now().alarms.clone()
    }

    pub(super) fn rule(&self, name: &str) -> Option<AlertRule> {
        self.config.now().alerts.rules.iter().find(|rule| rule.name == name).cloned()
    }

    /// This node's channels, with the failures that the log has or that this node has seen as the sender.
    pub fn channels(&self) -> Vec<AlertChannel> {
        let (state, own) = (self.log.state(), self.of_node().unwrap_or_default());
        let mut channels = self.settings().channels();
        for channel in &mut channels {
            let mut failures = Vec::new();
            if let Some(name) = &channel.rule {
                if let Some(rule) = state.alerts().rules.get(name) {
                    channel.waiting = rule.outbox.len();
                    failures.extend(logged_failures(name, rule));
                }
                let memory = self.memory.lock();
                let unlogged = memory.unlogged.get(name).filter(|_| memory.sends_under.is_some());
                failures.extend(unlogged.into_iter().flatten().cloned());
            }
            if channel.purpose == ChannelPurpose::Ping {
                failures.extend(own.failures.iter().filter(|failure| failure.what == PING_FAILS).cloned());
            }
            channel.failures = failures.into_iter().map(ChannelFailure::from).collect();
            let of_report = own.report_failure.clone().filter(|_| channel.purpose == ChannelPurpose::Report);
            channel.failures.extend(of_report.map(|message| ChannelFailure { message, since_us: None }));
        }
        channels
    }

    /// Tries the channel with the id `only`, or all. One that passes is tried again at once, and what it has missed is no
    /// longer a problem.
    pub async fn try_channels(&self, only: Option<&str>) -> Vec<ChannelResult> {
        let config = self.config.now();
        let settings = only.map_or_else(|| config.alerts.clone(), |id| config.alerts.only(id));
        let trial = settings.try_channels(&config.hub.name).await;
        self.pacing.lock().note_test(&trial.outcomes, wire::clock::wall());
        trial.results
    }

    /// With names, time zones and links, as this node knows them now.
    pub(super) fn with_places(&self, mut message: AlertMessage) -> AlertMessage {
        let state = self.log.state();
        let others = self.hub.alert_urls().into_iter();
        let hub = links::addresses(&self.config.now(), &state.joins().hub_names, others);
        let known = |site: &str| {
            let Ok(site) = SiteId::new(site) else { return KnownSite::default() };
            let link = self.hub.link(&site);
            // A dead recorder tells a node that has just started nothing.
            let planned = || state.fleet().site_settings(&site)?.1.time_zone.clone();
            KnownSite {
                names: site_names(&state, &site, link.as_ref()),
                time_zone: link.and_then(|link| link.outlook.time_zone).or_else(planned),
            }
        };
        alert::add_places(&mut message, &hub, &known);
        message
    }

    /// It is a problem at every node for as long as this one is the sender.
    pub fn set_report_failure(&self, why: Option<String>) {
        self.memory.lock().report_failure = why;
    }

    /// When the last morning report that was sent had been due.
    pub fn last_report(&self) -> Option<UnixMicros> {
        self.log.state().alerts().last_report
    }

    pub async fn mark_report(&self, due: UnixMicros) -> anyhow::Result<()> {
        Ok(self.tell(AlertCommand::ReportSent { due }).await?)
    }

    /// For this node's report to the others.
    pub fn of_node(&self) -> Option<NodeAlerts> {
        let settings = self.settings();
        if settings.rules.is_empty() && settings.ping.is_none() && settings.report.is_none() {
            return None;
        }
        let of_report = KeptProgress::read(self.log.state().alerts().report_progress.as_deref());
        let url = links::own_url(&self.config.now());
        let (mut own, memory) =
            (NodeAlerts { digest: settings.digest(), url, ..NodeAlerts::default() }, self.memory.lock());
        if memory.sends_under.is_some() {
            own.failures =
                memory.failures.values().chain(memory.unlogged.values().flatten()).cloned().collect();
            own.report_failure = memory.report_failure.clone();
        }
        own.report_failure = own
            .report_failure
            .or_else(|| left_open_of_report(&of_report.progress))
            .filter(|_| settings.report.is_some());
        Some(own)
    }

    /// Adds what the control log says about deliveries and silences.
    pub fn complete(&self, mut status: HubStatus) -> HubStatus {
        let (state, now) = (self.log.state(), wire::clock::wall());
        for (name, rule) in &state.alerts().rules {
            status.alerts.failures.extend(logged_failures(name, rule));
        }
        if state.alerts().silences.is_empty() {
            return status;
        }
        let mut status = diagnosed(status, now);
        let mut troubles = fold(&status, &state, now);
        troubles.silence(&StoredSilence::all(state.alerts()), now);
        let silenced =
            troubles.problems().filter_map(|(_, one)| Some((one.id.clone(), one.silenced.clone()?)));
        status.alerts.silenced = silenced.collect();
        status
    }

    /// This node counts only once it has applied all that earlier leaders have delivered.
    pub(super) fn leader(&self) -> Option<NodeId> {
        let (leadership, me) = (*self.log.leadership().borrow(), self.config.now().control.node);
        leadership.leader.filter(|leader| *leader != me || leadership.own_term.is_some())
    }

    pub(super) fn set_failure(&self, what: &'static str, why: Option<String>) {
        let failures = &mut self.memory.lock().failures;
        let earlier = failures.remove(what);
        let Some(why) = why else { return };
        if earlier.is_none() {
            tracing::warn!("{what}: {why}");
        }
        let since_us = earlier.map_or_else(wire::clock::wall, |earlier| earlier.since_us);
        failures.insert(what, AlertFailure { what: what.to_owned(), why, since_us });
    }

    pub(super) async fn tell(&self, command: AlertCommand) -> Result<(), ShareError> {
        sharing::tell(&self.log, ControlCommand::Alerts(Box::new(command))).await
    }
}

fn logged_failures(name: &str, rule: &RuleRecord) -> Vec<AlertFailure> {
    let failure = rule.failure.as_ref().map(|failure| AlertFailure {
        what: not_delivered(name),
        why: failure.why.clone(),
        since_us: failure.since,
    });
    let kept = KeptProgress::read(rule.progress.as_deref());
    left_open(name, &kept.progress, failure.is_some()).into_iter().chain(failure).collect()
}

pub(super) fn not_delivered(rule: &str) -> String {
    format!("alerts of rule `{rule}` aren't delivered")
}

/// A rule that fails as a whole needs no second problem about its addresses.
pub(super) fn left_open(rule: &str, progress: &Progress, is_failing: bool) -> Vec<AlertFailure> {
    let messages = format!("alerts of rule `{rule}`");
    progress
        .unreached(&messages)
        .filter(|_| !is_failing)
        .into_iter()
        .chain(progress.set_aside(&messages))
        .collect()
}

pub fn left_open_of_report(progress: &Progress) -> Option<String> {
    let failure = progress.set_aside("reports").or_else(|| progress.unreached("reports"))?;
    Some(format!("{}: {}", failure.what, failure.why))
}

pub(super) fn diagnosed(status: HubStatus, now: UnixMicros) -> HubStatus {
    match Status::Hub(Box::new(status)).diagnosed(now) {
        Status::Hub(hub) => *hub,
        Status::Site(_) => unreachable!("a diagnosis keeps the role"),
    }
}

pub(super) fn fold(status: &HubStatus, state: &ControlState, now: UnixMicros) -> Troubles {
    Troubles::fold(status, &|site| SiteFacts::of(state, site), now)
}
