//! Delivers the messages of one rule, in order. Each rule has a courier of its own, so that no channel delays another.

use std::sync::Weak;
use std::time::{Duration, Instant};

use alert::News;
use api::alerts::AlertMessage;
use decide::control::alerts::{AlertCommand, RuleRecord};
use wire::clock::TrustedTime;

use super::handle::Alerts;
use super::picture;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
const GIVE_UP_AFTER: Duration = Duration::from_secs(24 * 3600);
/// A failure's reason is written to the log at most this often.
const FAILURE_INTERVAL: Duration = Duration::from_secs(600);
const PING_RETRY: Duration = Duration::from_secs(5);
const PING_FAILS: &str = "the ping isn't delivered";

struct Courier {
    alerts: Alerts,
    rule: String,
    /// Failed attempts in a row.
    failures: u32,
    failure_told: Option<Instant>,
    /// It arrived, but the log may not say so yet.
    delivered: Option<AlertCommand>,
}

/// Never returns.
pub(super) async fn run(alerts: Alerts, rule: String) {
    let mut courier = Courier { alerts, rule, failures: 0, failure_told: None, delivered: None };
    loop {
        let is_failing = courier.deliver_lone().await.is_err() || courier.deliver_logged().await.is_err();
        courier.failures = if is_failing { courier.failures.saturating_add(1) } else { 0 };
        tokio::time::sleep(pause(courier.failures)).await;
    }
}

/// A message arrives within seconds of a server's return, unless that was away for more than about an hour.
fn pause(failures: u32) -> Duration {
    match failures {
        0 => POLL_INTERVAL,
        1..=3 => Duration::from_secs(1 << (failures - 1)),
        4..=720 => Duration::from_secs(5),
        _ => Duration::from_secs(60),
    }
}

fn give_up(rule: &str, logged: &RuleRecord, now: TrustedTime) -> Option<AlertCommand> {
    let before = now.get() - GIVE_UP_AFTER;
    let has_old = logged.outbox.iter().any(|waiting| waiting.at < before);
    has_old.then(|| AlertCommand::GiveUp { rule: rule.to_owned(), before })
}

impl Courier {
    async fn deliver_lone(&self) -> Result<(), String> {
        let first =
            self.alerts.memory.lock().lone_outboxes.get(&self.rule).and_then(|all| all.front().cloned());
        let Some(message) = first else { return Ok(()) };
        if !wire::clock::trusted().is_some_and(|now| now.is_older(message.at_us, GIVE_UP_AFTER))
            && let Err(why) = self.send(&message).await
        {
            // What waits in the log is tried as well, since only its failure is a problem at every node.
            return if self.has_logged_work() { Ok(()) } else { Err(why) };
        }
        if let Some(outbox) = self.alerts.memory.lock().lone_outboxes.get_mut(&self.rule) {
            outbox.retain(|waiting| waiting.id != message.id);
        }
        Ok(())
    }

    fn has_logged_work(&self) -> bool {
        let state = self.alerts.log.state();
        let waits = state
            .alerts()
            .rules
            .get(&self.rule)
            .is_some_and(|rule| !rule.outbox.is_empty() || rule.given_up > 0);
        waits && self.alerts.is_sender()
    }

    async fn deliver_logged(&mut self) -> Result<(), String> {
        if !self.has_logged_work() {
            self.delivered = None;
            return Ok(());
        }
        let Some(logged) = self.alerts.log.state().alerts().rules.get(&self.rule).cloned() else {
            return Ok(());
        };
        if let Some(command) = wire::clock::trusted().and_then(|now| give_up(&self.rule, &logged, now)) {
            tracing::error!(rule = self.rule, "gave up alerts that could not be delivered for a day");
            return self.tell(command).await;
        }
        let Some((message, receipt)) = self.next(&logged) else { return Ok(()) };
        if self.delivered.as_ref() != Some(&receipt) {
            if let Err(why) = self.send(&message).await {
                let is_news = self.alerts.is_sender()
                    && logged.failure.as_ref().is_none_or(|known| {
                        known.why != why && self.failure_told.is_none_or(|at| at.elapsed() > FAILURE_INTERVAL)
                    });
                if is_news {
                    self.failure_told = Some(wire::clock::now());
                    self.tell(AlertCommand::Failed { rule: self.rule.clone(), why: why.clone() }).await?;
                }
                return Err(why);
            }
            self.delivered = Some(receipt.clone());
        }
        self.tell(receipt).await
    }

    /// With the command that says that it has arrived.
    fn next(&self, logged: &RuleRecord) -> Option<(AlertMessage, AlertCommand)> {
        let (rule, now) = (self.rule.clone(), wire::clock::wall());
        if logged.given_up > 0 {
            let (count, since) =
                (logged.given_up, logged.failure.as_ref().map_or(now, |failure| failure.since));
            let message =
                News::of_loss(count, since, now).message(format!("lost-{}-{count}", logged.revision), now);
            return Some((message, AlertCommand::ToldOfLoss { rule, count }));
        }
        // One that only a later release can read waits for a node of that release, or is given up in time.
        logged.outbox.iter().find_map(|waiting| {
            let message = serde_json::from_str(&waiting.message).ok()?;
            Some((message, AlertCommand::Delivered { rule: rule.clone(), id: waiting.id.clone() }))
        })
    }

    async fn send(&self, message: &AlertMessage) -> Result<(), String> {
        let settings = self.alerts.settings();
        let rule = settings.rules.iter().find(|rule| rule.name == self.rule).ok_or("the rule was removed")?;
        let picture = match self.alerts.pictures.get().and_then(Weak::upgrade) {
            Some(source) if rule.events.as_ref().is_some_and(|filter| filter.picture) => {
                picture::of_first_event(message, &*source).await
            }
            _ => None,
        };
        // Another node may have become the sender during the wait for the picture.
        if !message.events.is_empty() && !self.alerts.is_sender() {
            return Err("the sending node has changed".to_owned());
        }
        let sent = rule
            .channel
            .send(&AlertMessage { picture, ..message.clone() })
            .await
            .map_err(|error| error.to_string());
        match &sent {
            Ok(()) => tracing::info!(rule = self.rule, id = message.id, "sent an alert: {}", message.subject),
            Err(why) if self.failures == 0 => {
                tracing::warn!(rule = self.rule, "can't send an alert yet: {why}")
            }
            Err(_) => {}
        }
        sent
    }

    async fn tell(&self, command: AlertCommand) -> Result<(), String> {
        self.alerts.tell(command).await.map_err(|error| error.to_string())
    }
}

/// Never returns. A node that becomes the sender pings at once.
pub(super) async fn keep_pinging(alerts: Alerts) {
    let mut last: Option<(Instant, bool)> = None;
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let settings = alerts.is_sender().then(|| alerts.settings());
        let Some(ping) = settings.as_ref().and_then(|settings| settings.ping.as_ref()) else {
            last = None;
            alerts.set_failure(PING_FAILS, None);
            continue;
        };
        let interval = |has_arrived| if has_arrived { ping.every } else { ping.every.min(PING_RETRY) };
        if last.is_none_or(|(at, has_arrived)| at.elapsed() >= interval(has_arrived)) {
            let (began, sent) = (wire::clock::now(), ping.send().await);
            last = Some((began, sent.is_ok()));
            alerts.set_failure(PING_FAILS, sent.err().map(|error| error.to_string()));
        }
    }
}
