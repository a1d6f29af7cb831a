//! Looks at the hub's problems about once a second, and announces what is due.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use alert::{
    AlertRule, AlertSettings, Announced, Criteria, News, SETTLING, SilenceEnds, StoredSilence, Tracker,
    Troubles,
};
use api::alerts::{AlertEvent, AlertMessage};
use api::status::{HubStatus, NodeState};
use cluster::sharing::ShareError;
use control_log::ProposeError;
use decide::control::alerts::{AlertCommand, AlertRecord, AlertRefusal, Announcement, Outgoing, RuleRecord};
use decide::control::{CommandRefusal, ControlState};
use service::workers::{Task, Worker, Workers};
use wire::UnixMicros;

use super::handle::{Alerts, StatusSource, diagnosed, fold};
use super::{courier, ping};

/// Every second, or less often so that it takes a twentieth of a core.
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(3);
const PAUSE_FACTOR: u32 = 20;
/// What the log hasn't taken by then is proposed again after the next look.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(4);
/// Longer than an election.
const LONE_AFTER_MIN: Duration = Duration::from_secs(5);
const LONE_OUTBOX_MAX: usize = 8;
/// For acknowledgements at a hub without rules.
const QUIET_DEFAULT: Duration = Duration::from_secs(30);
const LOG_FAILS: &str = "alerts can't be announced";

pub fn start(alerts: &Alerts, status: StatusSource, workers: &Workers) {
    workers.keep_running(
        "alerts",
        (alerts.clone(), status, workers.clone()),
        |(alerts, status, workers), worker| {
            let watch = Watch {
                alerts: alerts.clone(),
                workers: workers.clone(),
                rules: BTreeMap::new(),
                ends: SilenceEnds::default(),
                sound_since: None,
            };
            Box::pin(watch.run(status.clone(), worker))
        },
    );
    workers.keep_running("ping", alerts.clone(), |alerts, worker| Box::pin(ping::run(alerts, worker)));
}

struct Watch {
    alerts: Alerts,
    workers: Workers,
    rules: BTreeMap<String, RuleWatch>,
    ends: SilenceEnds,
    /// When this node first had a majority.
    sound_since: Option<UnixMicros>,
}

struct RuleWatch {
    tracker: Tracker,
    /// The log's, as of `revision`.
    announced: Announced,
    revision: u64,
    /// For the lack of a majority.
    lone_tracker: Tracker,
    lone_announced: Announced,
    _courier: Task,
}

impl Watch {
    async fn run(mut self, source: StatusSource, worker: &Worker) {
        loop {
            let (began, settings) = (wire::clock::now(), self.alerts.settings());
            self.follow(&settings);
            let mut commands = Vec::new();
            if self.alerts.of_node().is_none() && !self.has_chores() {
                self.alerts.memory.lock().sends_under = None;
            } else {
                let (alerts, source) = (self.alerts.clone(), source.clone());
                let look = move || (self.look(&settings, &source), self);
                match tokio::task::spawn_blocking(look).await {
                    Ok(looked) => (commands, self) = looked,
                    Err(_) => {
                        // No ping may say that somebody is watching.
                        alerts.memory.lock().sends_under = None;
                        return;
                    }
                }
            }
            let pause = (began.elapsed() * PAUSE_FACTOR).clamp(PAUSE_MIN, PAUSE_MAX);
            if let Ok(failure) = tokio::time::timeout(COMMIT_TIMEOUT, commit(&self.alerts, commands)).await {
                self.alerts.set_failure(LOG_FAILS, failure);
            }
            worker.rest(pause.saturating_sub(began.elapsed())).await;
        }
    }

    /// Without any node that has rules, the leader clears the log of silences and former rules.
    fn has_chores(&self) -> bool {
        let state = self.alerts.log.state();
        let has_any = !state.alerts().silences.is_empty() || !state.alerts().rules.is_empty();
        has_any && self.alerts.log.leadership().borrow().own_term.is_some()
    }

    fn follow(&mut self, settings: &AlertSettings) {
        let is_kept = |name: &String| settings.rules.iter().any(|rule| rule.name == *name);
        self.rules.retain(|name, _| is_kept(name));
        self.alerts.memory.lock().lone_outboxes.retain(|name, _| is_kept(name));
        self.alerts.memory.lock().unlogged.retain(|name, _| is_kept(name));
        self.alerts.pacing.lock().retain(&settings.routes(), wire::clock::wall());
        for rule in &settings.rules {
            self.rules.entry(rule.name.clone()).or_insert_with(|| RuleWatch {
                tracker: Tracker::default(),
                announced: Announced::new(),
                revision: 0,
                lone_tracker: Tracker::default(),
                lone_announced: Announced::new(),
                _courier: self.workers.keep_running_as_task(
                    &format!("alerts of rule {}", rule.name),
                    (self.alerts.clone(), rule.name.clone()),
                    |(alerts, rule), worker| Box::pin(courier::run(alerts.clone(), rule.clone(), worker)),
                ),
            });
        }
    }

    /// Returns what this node has to put into the log.
    fn look(&mut self, settings: &AlertSettings, source: &StatusSource) -> Vec<AlertCommand> {
        let (state, leader, now) = (self.alerts.log.state(), self.alerts.leader(), wire::clock::wall());
        let status = diagnosed(source(), now);
        let has_majority = !status.control_log.no_majority && status.control_log.trouble.is_none();
        let speaker = alert::speaker(&status.nodes);
        let speaks = speaker.is_some_and(|node| node.name == status.name);
        {
            let mut memory = self.alerts.memory.lock();
            memory.sends_under = leader.filter(|_| speaks && has_majority);
            memory.looked = Some(wire::clock::now());
        }
        let alone = if has_majority { Troubles::default() } else { Troubles::of_lone_node(&status) };
        self.look_alone(settings, &alone, speaks, now);
        if !has_majority {
            return Vec::new();
        }
        let (record, troubles) = (state.alerts(), fold(&status, &state, now));
        let mut commands = Vec::new();
        for rule in settings.rules.iter().filter(|rule| rule.events.is_none()) {
            if let (Some(watch), Some(logged)) =
                (self.rules.get_mut(&rule.name), record.rules.get(&rule.name))
            {
                commands.extend(watch.look(rule, logged, &troubles, now));
            }
        }
        commands.extend(self.ended_silences(settings, &state, &troubles, now));
        commands.extend(rule_changes(settings, record, &status));
        if speaks || speaker.is_none() { commands } else { Vec::new() }
    }

    fn look_alone(&mut self, settings: &AlertSettings, troubles: &Troubles, speaks: bool, now: UnixMicros) {
        for rule in settings.rules.iter().filter(|rule| rule.events.is_none()) {
            let Some(watch) = self.rules.get_mut(&rule.name) else { continue };
            let criteria = Criteria { after: rule.after.max(LONE_AFTER_MIN), ..criteria(rule) };
            for news in watch.lone_tracker.observe(criteria, troubles, &watch.lone_announced, now) {
                if news.event != AlertEvent::Over && !speaks {
                    continue;
                }
                for (key, told) in news.changes() {
                    match told {
                        Some(told) => watch.lone_announced.insert(key, told.clone()),
                        None => watch.lone_announced.remove(&key),
                    };
                }
                let mut memory = self.alerts.memory.lock();
                let outbox = memory.lone_outboxes.entry(rule.name.clone()).or_default();
                outbox.retain_back(LONE_OUTBOX_MAX - 1);
                outbox.push_back(message(&news, now));
            }
        }
    }

    fn ended_silences(
        &mut self,
        settings: &AlertSettings,
        state: &ControlState,
        troubles: &Troubles,
        now: UnixMicros,
    ) -> Option<AlertCommand> {
        // A node that has just started doesn't know all problems yet.
        let settling = SETTLING.saturating_sub(now.since(*self.sound_since.get_or_insert(now)));
        let quiet = settings.rules.iter().map(|rule| rule.over_after).max().unwrap_or(QUIET_DEFAULT);
        let silences = StoredSilence::all(state.alerts());
        let ended = self.ends.ended(&silences, troubles, quiet.max(settling), now, wire::clock::trusted());
        (!ended.is_empty()).then_some(AlertCommand::Unsilence(ended))
    }
}

impl RuleWatch {
    /// One message at a time, since each changes the revision.
    fn look(
        &mut self,
        rule: &AlertRule,
        logged: &RuleRecord,
        troubles: &Troubles,
        now: UnixMicros,
    ) -> Option<AlertCommand> {
        if self.revision != logged.revision {
            let read =
                |(key, text): (&String, &String)| Some((key.clone(), serde_json::from_str(text).ok()?));
            (self.announced, self.revision) =
                (logged.announced.iter().filter_map(read).collect(), logged.revision);
        }
        let criteria = Criteria { is_failing: logged.failure.is_some(), ..criteria(rule) };
        let news = self.tracker.observe(criteria, troubles, &self.announced, now).into_iter().next()?;
        let mut troubles = BTreeMap::new();
        for (key, told) in news.changes() {
            troubles.insert(key, told.map(serde_json::to_string).transpose().ok()?);
        }
        let message = message(&news, now);
        let message = Outgoing { message: serde_json::to_string(&message).ok()?, id: message.id, at: now };
        let rule = rule.name.clone();
        Some(AlertCommand::Announce(Announcement { rule, revision: logged.revision, troubles, message }))
    }
}

fn rule_changes(settings: &AlertSettings, record: &AlertRecord, status: &HubStatus) -> Option<AlertCommand> {
    let own: BTreeSet<_> = settings.rules.iter().map(|rule| rule.name.clone()).collect();
    let logged: BTreeSet<_> = record.rules.keys().cloned().collect();
    let digests = status.nodes.iter().filter_map(|node| Some(&node.report.as_ref()?.alerts.as_ref()?.digest));
    let all_agree = status.nodes.iter().all(|node| node.state == NodeState::Up)
        && digests.collect::<BTreeSet<_>>().len() <= 1;
    if all_agree && !logged.is_subset(&own) {
        return Some(AlertCommand::RemoveRules(&logged - &own));
    }
    (!own.is_subset(&logged)).then_some(AlertCommand::AddRules(own))
}

/// Returns why the log won't take them, if trying again doesn't help.
async fn commit(alerts: &Alerts, commands: Vec<AlertCommand>) -> Option<String> {
    let results = futures::future::join_all(commands.into_iter().map(|command| alerts.tell(command))).await;
    results.into_iter().filter_map(Result::err).find_map(|error| match error {
        ShareError::Refused(CommandRefusal::Alerts(AlertRefusal::Outdated)) => None,
        ShareError::Refused(_)
        | ShareError::NotCommitted(ProposeError::OutdatedNodes(_) | ProposeError::NotTaken(_)) => {
            Some(error.to_string())
        }
        ShareError::NotCommitted(_) | ShareError::NotApplied => None,
    })
}

fn criteria(rule: &AlertRule) -> Criteria<'_> {
    let AlertRule { sites, labels, kinds, severity, after, over_after, .. } = rule;
    Criteria {
        sites,
        labels,
        kinds,
        severity: *severity,
        after: *after,
        over_after: *over_after,
        is_failing: false,
    }
}

fn message(news: &News, now: UnixMicros) -> AlertMessage {
    news.message(format!("{:032x}", u128::from_be_bytes(wire::clock::random_id())), now)
}
