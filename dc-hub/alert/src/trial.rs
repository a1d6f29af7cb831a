//! Tries every way out of one node.

use api::alerts::{AlertEvent, AlertMessage, ChannelResult};
use api::status::Severity;

use crate::channel::{Channel, Mail};
use crate::settings::AlertSettings;

impl AlertSettings {
    /// Sends one test message through each channel and to the report's recipients, and one ping, all at once.
    /// `node` is the name of this node.
    pub async fn try_channels(&self, node: &str) -> Vec<ChannelResult> {
        let mut attempts = Vec::new();
        for channel in self.distinct_channels() {
            let (name, message) = (channel.name(), test_message(node));
            attempts.push((name, tokio::spawn(async move { channel.send(&message).await })));
        }
        if let Some(ping) = self.ping.clone() {
            attempts.push((ping.name(), tokio::spawn(async move { ping.send().await })));
        }
        let mut results = Vec::new();
        for (channel, attempt) in attempts {
            let error = match attempt.await {
                Ok(outcome) => outcome.err().map(|error| error.to_string()),
                Err(_) => Some("the attempt was interrupted".to_owned()),
            };
            results.push(ChannelResult { node: node.to_owned(), channel, error });
        }
        results
    }

    fn distinct_channels(&self) -> Vec<Channel> {
        let report = self.mailer.clone().zip(self.report.clone());
        let report =
            report.map(|(mailer, report)| Channel::Mail(Mail { mailer, recipients: report.recipients }));
        let mut channels = Vec::new();
        for channel in self.rules.iter().map(|rule| rule.channel.clone()).chain(report) {
            if !channels.contains(&channel) {
                channels.push(channel);
            }
        }
        channels
    }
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
