//! Delivers the messages of one rule. Each rule has a courier of its own, so that no channel delays another.

use std::collections::BTreeSet;
use std::sync::Weak;
use std::time::{Duration, Instant};

use alert::channel::{Outcome, Route, Setback};
use alert::dispatch::{Attempt, Step, Waiting};
use alert::{AlertRule, News};
use api::alerts::AlertMessage;
use api::status::{AlertFailure, ProblemKind};
use cluster::sharing::ShareError;
use decide::control::alerts::{AlertCommand, OUTBOX_MAX, RuleRecord};
use service::workers::Worker;
use wire::clock::TrustedTime;

use super::dispatch::{Dispatch, Queue, patiently};
use super::handle::{Alerts, left_open, not_delivered};
use super::picture;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
const GIVE_UP_AFTER: Duration = Duration::from_secs(24 * 3600);
/// A message that some addresses have leaves the outbox before the log would give it up, and tell all of them of a loss.
const LINGER_MAX: Duration = Duration::from_secs(23 * 3600);
const LINGERING_MAX: usize = OUTBOX_MAX * 3 / 4;
/// A failure's reason is written to the log at most this often.
const FAILURE_INTERVAL: Duration = Duration::from_secs(60);

struct Courier {
    alerts: Alerts,
    rule: String,
    logged: Dispatch,
    lone: Dispatch,
    /// Whether the last attempt has failed.
    is_failing: bool,
    failure_told: Option<Instant>,
    /// A message is done with, but the log may not say so yet.
    receipt: Option<AlertCommand>,
    /// Those that only a later release can read. They wait for a node of that release, or are given up in time.
    unreadable: BTreeSet<String>,
}

/// Never returns.
pub(super) async fn run(alerts: Alerts, rule: String, worker: &Worker) {
    let mut courier = Courier {
        logged: Dispatch::new(&alerts, Queue::Rule(rule.clone())),
        lone: Dispatch::new(&alerts, Queue::Lone),
        alerts,
        rule,
        is_failing: false,
        failure_told: None,
        receipt: None,
        unreadable: BTreeSet::new(),
    };
    loop {
        if let Some(rule) = courier.alerts.rule(&courier.rule) {
            courier.deliver_lone(&rule).await;
            if let Err(error) = courier.deliver_logged(&rule).await {
                worker.postpone(error);
            }
            courier.show(None);
        }
        worker.rest(POLL_INTERVAL).await;
    }
}

fn give_up(rule: &str, logged: &RuleRecord, now: TrustedTime) -> Option<AlertCommand> {
    let before = now.get() - GIVE_UP_AFTER;
    let has_old = logged.outbox.iter().any(|waiting| waiting.at < before);
    has_old.then(|| AlertCommand::GiveUp { rule: rule.to_owned(), before })
}

/// Of the message that says how many were given up.
fn loss_id(logged: &RuleRecord) -> Option<String> {
    (logged.given_up > 0).then(|| format!("lost-{}-{}", logged.revision, logged.given_up))
}

/// What a problem calls it. Events expire, so a problem that may outlast them doesn't quote them.
fn title(message: &AlertMessage) -> String {
    if message.events.is_empty() { format!("\"{}\"", message.subject) } else { "about events".to_owned() }
}

impl Courier {
    async fn deliver_lone(&mut self, rule: &AlertRule) {
        let outbox = {
            let mut memory = self.alerts.memory.lock();
            let Some(outbox) = memory.lone_outboxes.get_mut(&self.rule) else { return };
            if let Some(now) = wire::clock::trusted() {
                outbox.retain(|message| !now.is_older(message.at_us, GIVE_UP_AFTER));
            }
            outbox.clone()
        };
        let route = rule.channel.route(&format!("lone {}", self.rule));
        let queue = Vec::from_iter(outbox.iter().map(|one| Waiting { id: one.id.clone(), may_linger: true }));
        let done = match self.lone.next(&route, &queue) {
            Step::Idle | Step::Wait { .. } => return,
            Step::Close(id) => id,
            Step::Send(attempt) => {
                let Some(message) = outbox.iter().find(|message| message.id == attempt.id) else { return };
                if !self.lone.take_turn(&route).await {
                    return;
                }
                let outcome = self.send(rule, message, &attempt).await;
                if !self.lone.note(&route, &attempt, &title(message), outcome) {
                    return;
                }
                attempt.id
            }
        };
        if let Some(outbox) = self.alerts.memory.lock().lone_outboxes.get_mut(&self.rule) {
            outbox.retain(|waiting| waiting.id != done);
        }
    }

    async fn deliver_logged(&mut self, rule: &AlertRule) -> Result<(), ShareError> {
        // Also at a node that has stopped being the sender during an attempt, so that the next one doesn't repeat it.
        self.write().await?;
        let logged =
            self.logged.follow().alerts().rules.get(&self.rule).filter(|_| self.alerts.is_sender()).cloned();
        let Some(logged) = logged else { return Ok(()) };
        let route = rule.channel.route(&format!("rule {}", self.rule));
        let queue = self.queue(&logged);
        let step = self.logged.next(&route, &queue);
        if !matches!(step, Step::Close(_))
            && let Some(command) = wire::clock::trusted().and_then(|now| give_up(&self.rule, &logged, now))
        {
            tracing::error!(rule = self.rule, "gave up alerts that could not be delivered for a day");
            return self.alerts.tell(command).await;
        }
        let done = match step {
            Step::Idle => None,
            Step::Close(id) => Some(id),
            Step::Send(attempt) => {
                let is_done = self.attempt(rule, &route, &logged, &attempt).await;
                // At once, since a short pause may be over when this courier looks again.
                if !is_done
                    && self.alerts.is_sender()
                    && let Step::Wait { why, is_stuck } = self.logged.next(&route, &queue)
                {
                    self.tell_failure(&logged, why, is_stuck).await?;
                }
                is_done.then_some(attempt.id)
            }
            Step::Wait { why, is_stuck } => return self.tell_failure(&logged, why, is_stuck).await,
        };
        self.receipt = done.map(|id| match self.rule.clone() {
            rule if loss_id(&logged).as_ref() == Some(&id) => {
                AlertCommand::ToldOfLoss { rule, count: logged.given_up }
            }
            rule => AlertCommand::Delivered { rule, id },
        });
        self.write().await
    }

    /// That a message was set aside is in the log before the message leaves it.
    async fn write(&mut self) -> Result<(), ShareError> {
        self.logged.save().await?;
        if let Some(receipt) = self.receipt.clone() {
            self.alerts.tell(receipt).await?;
            self.receipt = None;
        }
        Ok(())
    }

    fn queue(&mut self, logged: &RuleRecord) -> Vec<Waiting> {
        self.unreadable.retain(|id| logged.outbox.iter().any(|waiting| waiting.id == *id));
        let now = wire::clock::trusted();
        let readable = logged.outbox.iter().enumerate().filter(|(_, one)| !self.unreadable.contains(&one.id));
        let outbox = readable.map(|(at, one)| {
            let is_old = now.is_some_and(|now| now.is_older(one.at, LINGER_MAX));
            Waiting { id: one.id.clone(), may_linger: !is_old && logged.outbox.len() - at <= LINGERING_MAX }
        });
        loss_id(logged).map(|id| Waiting { id, may_linger: false }).into_iter().chain(outbox).collect()
    }

    /// Returns whether the message is done with.
    async fn attempt(
        &mut self,
        rule: &AlertRule,
        route: &Route,
        logged: &RuleRecord,
        attempt: &Attempt,
    ) -> bool {
        let now = wire::clock::wall();
        let message = match logged.outbox.iter().find(|waiting| waiting.id == attempt.id) {
            Some(waiting) => serde_json::from_str(&waiting.message).ok(),
            None => {
                let since = logged.failure.as_ref().map_or(now, |failure| failure.since);
                Some(News::of_loss(logged.given_up, since, now).message(attempt.id.clone(), now))
            }
        };
        let Some(mut message) = message else {
            self.unreadable.insert(attempt.id.clone());
            return false;
        };
        if let Some(source) = self.alerts.pictures.get().and_then(Weak::upgrade)
            && rule.events.as_ref().is_some_and(|filter| filter.picture)
        {
            message.picture = picture::of_first_event(&message, &*source).await;
        }
        if !self.logged.take_turn(route).await {
            return false;
        }
        let outcome = self.send(rule, &message, attempt).await;
        self.logged.note(route, attempt, &title(&message), outcome)
    }

    async fn send(&mut self, rule: &AlertRule, message: &AlertMessage, attempt: &Attempt) -> Outcome {
        // Or else a slow channel would keep itself busy with news of its slowness.
        let is_about_alerts =
            message.items.first().is_some_and(|item| item.kind == ProblemKind::AlertsFailing);
        let since_us = wire::clock::wall();
        let when_slow = |why| {
            self.show((!is_about_alerts).then(|| AlertFailure {
                what: not_delivered(&self.rule),
                why,
                since_us,
            }));
        };
        let message = &self.alerts.with_places(message.clone());
        let outcome = patiently(rule.channel.send(message, &attempt.to), when_slow).await;
        let (rule, id) = (&self.rule, &message.id);
        match &outcome {
            Ok(missed) => {
                if missed.len() < attempt.to.len() {
                    tracing::info!(rule, id, "sent an alert: {}", message.subject);
                }
                for (address, error) in missed {
                    tracing::warn!(rule, id, "an alert hasn't reached {address}: {error}");
                }
            }
            Err(error) if error.setback == Setback::MessageRefused => {
                tracing::error!(rule, id, "set an alert aside, since {error}: {}", message.subject);
            }
            Err(error) if !self.is_failing => tracing::warn!(rule, "can't send an alert yet: {error}"),
            Err(_) => {}
        }
        self.is_failing = outcome.is_err();
        outcome
    }

    /// A rule that reaches some of its addresses doesn't begin to fail, so it can tell them of the others.
    async fn tell_failure(
        &mut self,
        logged: &RuleRecord,
        why: String,
        is_stuck: bool,
    ) -> Result<(), ShareError> {
        let is_news = logged.failure.as_ref().map_or(is_stuck, |known| {
            known.why != why && self.failure_told.is_none_or(|at| at.elapsed() > FAILURE_INTERVAL)
        });
        if is_news {
            self.alerts.tell(AlertCommand::Failed { rule: self.rule.clone(), why }).await?;
            self.failure_told = Some(wire::clock::now());
        }
        Ok(())
    }

    /// Puts the problems that the log doesn't have into this node's report to the others.
    fn show(&self, slow: Option<AlertFailure>) {
        let is_failing = || {
            self.alerts.log.state().alerts().rules.get(&self.rule).is_some_and(|rule| rule.failure.is_some())
        };
        let open = self
            .logged
            .unlogged()
            .into_iter()
            .flat_map(|progress| left_open(&self.rule, progress, is_failing()));
        let failures = open.chain(slow).collect();
        self.alerts.memory.lock().unlogged.insert(self.rule.clone(), failures);
    }
}
