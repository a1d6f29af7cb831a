//! What the parts of the alerts share, and what the rest of the node sees of them.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use alert::{AlertSettings, SiteFacts, StoredSilence, Troubles};
use api::alerts::AlertMessage;
use api::status::{AlertFailure, HubStatus, NodeAlerts, Status};
use control_log::ControlLog;
use decide::NodeId;
use decide::control::alerts::AlertCommand;
use decide::control::{ControlCommand, ControlState};
use parking_lot::Mutex;
use wire::UnixMicros;

use super::picture::PictureSource;
use crate::cluster::sharing::{self, ShareError};
use crate::config::RunningConfig;
use crate::overview::HubView;

/// A node that hasn't looked at the problems for this long must not ping.
const LOOK_VALIDITY: Duration = Duration::from_secs(15);

/// Makes a status that isn't diagnosed yet. It may block.
pub(crate) type StatusSource = Arc<dyn Fn() -> HubStatus + Send + Sync>;

#[derive(Clone)]
pub(crate) struct Alerts {
    config: RunningConfig,
    pub(super) log: ControlLog,
    pub(super) hub: HubView,
    pub(super) memory: Arc<Mutex<Memory>>,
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
    failures: BTreeMap<&'static str, AlertFailure>,
    report_failure: Option<String>,
}

impl Alerts {
    pub(crate) fn new(config: RunningConfig, log: &ControlLog, hub: &HubView) -> Self {
        Self { config, log: log.clone(), hub: hub.clone(), memory: Arc::default(), pictures: Arc::default() }
    }

    /// Whether this node speaks for the hub now. False without a majority.
    pub(crate) fn is_sender(&self) -> bool {
        let chosen_under = {
            let memory = self.memory.lock();
            memory.sends_under.filter(|_| memory.looked.is_some_and(|at| at.elapsed() < LOOK_VALIDITY))
        };
        chosen_under.is_some() && chosen_under == self.leader() && self.hub.has_majority()
    }

    /// Follows reloads.
    pub(crate) fn settings(&self) -> Arc<AlertSettings> {
        Arc::new(self.config.now().alerts.clone())
    }

    /// It is a problem at every node for as long as this one is the sender.
    pub(crate) fn set_report_failure(&self, why: Option<String>) {
        self.memory.lock().report_failure = why;
    }

    /// When the last morning report that was sent had been due.
    pub(crate) fn last_report(&self) -> Option<UnixMicros> {
        self.log.state().alerts().last_report
    }

    pub(crate) async fn mark_report(&self, due: UnixMicros) -> anyhow::Result<()> {
        Ok(self.tell(AlertCommand::ReportSent { due }).await?)
    }

    /// For this node's report to the others.
    pub(crate) fn of_node(&self) -> Option<NodeAlerts> {
        let settings = self.settings();
        if settings.rules.is_empty() && settings.ping.is_none() && settings.report.is_none() {
            return None;
        }
        let (mut own, memory) =
            (NodeAlerts { digest: settings.digest(), ..NodeAlerts::default() }, self.memory.lock());
        if memory.sends_under.is_some() {
            own.failures = memory.failures.values().cloned().collect();
            own.report_failure = memory.report_failure.clone().filter(|_| settings.report.is_some());
        }
        Some(own)
    }

    /// Adds what the control log says about deliveries and silences.
    pub(crate) fn complete(&self, mut status: HubStatus) -> HubStatus {
        let (state, now) = (self.log.state(), wire::clock::wall());
        status.alerts.failures.extend(state.alerts().rules.iter().filter_map(|(name, rule)| {
            let (failure, what) =
                (rule.failure.as_ref()?, format!("alerts of rule `{name}` aren't delivered"));
            Some(AlertFailure { what, why: failure.why.clone(), since_us: failure.since })
        }));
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

pub(super) fn diagnosed(status: HubStatus, now: UnixMicros) -> HubStatus {
    match Status::Hub(Box::new(status)).diagnosed(now) {
        Status::Hub(hub) => *hub,
        Status::Site(_) => unreachable!("a diagnosis keeps the role"),
    }
}

pub(super) fn fold(status: &HubStatus, state: &ControlState, now: UnixMicros) -> Troubles {
    Troubles::fold(status, &|site| SiteFacts::of(state, site), now)
}
