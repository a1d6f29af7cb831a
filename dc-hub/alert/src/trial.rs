//! Tries every way out of one node.

use std::time::Duration;

use api::alerts::{AlertEvent, AlertMessage, ChannelResult};
use api::status::Severity;
use tokio::task::JoinHandle;

use crate::channel::{Channel, Outcome, Route, Setback};
use crate::settings::AlertSettings;

/// With [`LOGIN_PATIENCE`], less than the time in which one node must answer another.
const ATTEMPT_MAX: Duration = Duration::from_secs(20);
/// Further mails wait this long for the first, so that a wrong password is tried once.
const LOGIN_PATIENCE: Duration = Duration::from_secs(5);

pub struct Trial {
    pub results: Vec<ChannelResult>,
    pub outcomes: Vec<(Route, Outcome)>,
}

enum Started {
    Running(JoinHandle<Outcome>),
    Ended(Outcome),
}

impl AlertSettings {
    /// Sends one test message through each channel and to the report's recipients, and one ping. `node` is the name of this node.
    pub async fn try_channels(&self, node: &str) -> Trial {
        let (mut attempts, mut has_mailed, mut refusal) = (Vec::new(), false, None);
        for channel in self.distinct_channels() {
            let (name, route, message) = (channel.name(), channel.route("test"), test_message(node));
            let (is_mail, to) = (matches!(channel, Channel::Mail(_)), route.addresses.clone());
            let mut started = match refusal.clone().filter(|_| is_mail) {
                Some(refusal) => Started::Ended(Err(refusal)),
                None => Started::new(async move { channel.send(&message, &to).await }),
            };
            if is_mail
                && !std::mem::replace(&mut has_mailed, true)
                && let Started::Running(running) = &mut started
                && let Ok(ended) = tokio::time::timeout(LOGIN_PATIENCE, running).await
            {
                let outcome = ended.unwrap_or_else(|_| interrupted());
                refusal = outcome.clone().err().filter(|error| error.setback == Setback::ChannelRefused);
                started = Started::Ended(outcome);
            }
            attempts.push((name, route, started));
        }
        if let Some(ping) = self.ping.clone() {
            attempts.push((
                ping.name(),
                Route::of_ping(&ping),
                Started::new(async move { ping.send().await }),
            ));
        }
        let mut trial = Trial { results: Vec::new(), outcomes: Vec::new() };
        for (channel, route, started) in attempts {
            let outcome = match started {
                Started::Running(running) => running.await.unwrap_or_else(|_| interrupted()),
                Started::Ended(outcome) => outcome,
            };
            trial.results.push(ChannelResult { node: node.to_owned(), channel, error: complaint(&outcome) });
            trial.outcomes.push((route, outcome));
        }
        trial
    }
}

impl Started {
    fn new(attempt: impl Future<Output = Outcome> + Send + 'static) -> Self {
        Self::Running(tokio::spawn(async {
            tokio::time::timeout(ATTEMPT_MAX, attempt).await.unwrap_or_else(|_| {
                let seconds = ATTEMPT_MAX.as_secs();
                let why = format!("it wasn't confirmed within {seconds} s, but may still arrive; alerts wait longer than a test");
                Err(Setback::Later.because(why))
            })
        }))
    }
}

fn interrupted() -> Outcome {
    Err(Setback::Later.because("the attempt was interrupted".to_owned()))
}

/// A test must reach everybody.
fn complaint(outcome: &Outcome) -> Option<String> {
    let missed = match outcome {
        Ok(missed) => missed,
        Err(error) => return Some(error.to_string()),
    };
    let each = Vec::from_iter(missed.iter().map(|(address, error)| format!("{address}: {error}")));
    (!each.is_empty()).then(|| each.join("; "))
}

fn test_message(node: &str) -> AlertMessage {
    AlertMessage {
        id: format!("test-{:032x}", u128::from_be_bytes(wire::clock::random_id())),
        event: AlertEvent::Test,
        severity: Severity::Notice,
        subject: format!("Holdfast: a test from node {node}; no action is needed"),
        at_us: wire::clock::wall(),
        items: Vec::new(),
        more: 0,
        events: Vec::new(),
        picture: None,
    }
}
