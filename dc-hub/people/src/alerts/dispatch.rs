//! Makes the attempts that the crate `alert` calls for, and keeps what they leave open in the control log.

use std::sync::Arc;
use std::time::Duration;

use alert::channel::{Outcome, Route};
use alert::dispatch::{Attempt, KeptProgress, Progress, Step, Turn, Waiting};
use api::status::human;
use cluster::sharing::ShareError;
use decide::control::ControlState;
use decide::control::alerts::{AlertCommand, AlertRecord};

use super::handle::Alerts;

const TURN_INTERVAL: Duration = Duration::from_millis(50);
/// An attempt that takes longer is a problem, although it goes on. Exchange takes up to 30 s to confirm a mail.
const SLOW: Duration = Duration::from_secs(45);

pub struct Dispatch {
    alerts: Alerts,
    queue: Queue,
    kept: KeptProgress,
    /// The log's text when it was last read, and its revision.
    logged: (Option<String>, u64),
}

pub enum Queue {
    Rule(String),
    /// What a node without a majority has to say. It is in no log.
    Lone,
    Report,
}

impl Dispatch {
    pub fn new(alerts: &Alerts, queue: Queue) -> Self {
        Self { alerts: alerts.clone(), queue, kept: KeptProgress::default(), logged: (None, 0) }
    }

    /// Every node calls it all the time, so that the next sender knows what the last one was asked. Returns the state that it has read.
    pub fn follow(&mut self) -> Arc<ControlState> {
        let state = self.alerts.log.state();
        self.read(state.alerts());
        state
    }

    fn read(&mut self, record: &AlertRecord) {
        let text = match &self.queue {
            Queue::Rule(name) => record.rules.get(name).and_then(|rule| rule.progress.as_ref()),
            Queue::Lone => None,
            Queue::Report => record.report_progress.as_ref(),
        };
        if text == self.logged.0.as_ref() {
            return;
        }
        let logged = KeptProgress::read(text.map(String::as_str));
        logged.progress.restrain(&mut self.alerts.pacing.lock(), wire::clock::wall());
        self.logged = (text.cloned(), logged.revision);
        if logged.revision >= self.kept.revision {
            self.kept = logged;
        }
    }

    /// `None` if the log has all that this node knows.
    pub fn unlogged(&self) -> Option<&Progress> {
        (self.kept.revision > self.logged.1).then_some(&self.kept.progress)
    }

    /// Only for the node that sends.
    pub fn next(&mut self, route: &Route, queue: &[Waiting]) -> Step {
        self.change(|progress, alerts| {
            let pacing = alerts.pacing.lock();
            progress.next(route, queue, &pacing, wire::clock::wall())
        })
    }

    /// False if the attempt must not be made after all.
    pub async fn take_turn(&self, route: &Route) -> bool {
        while matches!(self.queue, Queue::Lone) || self.alerts.is_sender() {
            let turn = self.alerts.pacing.lock().take_turn(route, wire::clock::wall());
            match turn {
                Turn::Taken => return true,
                Turn::Occupied => tokio::time::sleep(TURN_INTERVAL).await,
                Turn::Paused => break,
            }
        }
        false
    }

    /// Returns whether the message must leave its queue.
    pub fn note(&mut self, route: &Route, attempt: &Attempt, title: &str, outcome: Outcome) -> bool {
        self.change(|progress, alerts| {
            let mut pacing = alerts.pacing.lock();
            progress.note(route, attempt, title, outcome, &mut pacing, wire::clock::wall())
        })
    }

    pub async fn save(&mut self) -> Result<(), ShareError> {
        self.follow();
        let rule = match &self.queue {
            _ if self.unlogged().is_none() => return Ok(()),
            Queue::Rule(name) => Some(name.clone()),
            Queue::Lone => return Ok(()),
            Queue::Report => None,
        };
        let Ok(progress) = serde_json::to_string(&self.kept) else { return Ok(()) };
        self.alerts.tell(AlertCommand::Progress { rule, progress }).await?;
        self.follow();
        Ok(())
    }

    fn change<T>(&mut self, change: impl FnOnce(&mut Progress, &Alerts) -> T) -> T {
        let before = self.kept.progress.clone();
        let result = change(&mut self.kept.progress, &self.alerts);
        self.kept.revision += u64::from(self.kept.progress != before);
        result
    }
}

/// Awaits an attempt for as long as it takes, and gives `when_slow` a reason if that is long.
pub async fn patiently(attempt: impl Future<Output = Outcome>, when_slow: impl FnOnce(String)) -> Outcome {
    let mut attempt = std::pin::pin!(attempt);
    if let Ok(outcome) = tokio::time::timeout(SLOW, &mut attempt).await {
        return outcome;
    }
    when_slow(format!(
        "the other side has not answered for over {}, and the hub still waits",
        human::duration(SLOW)
    ));
    attempt.await
}
