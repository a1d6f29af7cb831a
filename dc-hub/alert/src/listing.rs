//! The channels of one node's settings, one by one.

use std::collections::BTreeMap;

use api::alerts::{AlertChannel, ChannelPurpose};

use crate::channel::Channel;
use crate::settings::{AlertRule, AlertSettings};

const REPORT: &str = "report";
const PING: &str = "ping";

impl AlertSettings {
    /// Without secrets, and without their state.
    pub fn channels(&self) -> Vec<AlertChannel> {
        let report = self.report_mail().map(|mail| Channel::Mail(mail).name());
        let report = report.map(|name| unfiltered(REPORT.to_owned(), name, ChannelPurpose::Report));
        let ping =
            self.ping.as_ref().map(|ping| unfiltered(PING.to_owned(), ping.name(), ChannelPurpose::Ping));
        self.rules.iter().map(of_rule).chain(report).chain(ping).collect()
    }

    /// With only the channel that has this id, or with none.
    #[must_use]
    pub fn only(&self, id: &str) -> Self {
        let mut only = self.clone();
        only.rules.retain(|rule| id_of(rule) == id);
        only.report.take_if(|_| id != REPORT);
        only.ping.take_if(|_| id != PING);
        only
    }
}

/// A rule may be named `ping` too.
fn id_of(rule: &AlertRule) -> String {
    format!("rule:{}", rule.name)
}

fn of_rule(rule: &AlertRule) -> AlertChannel {
    let channel = AlertChannel {
        rule: Some(rule.name.clone()),
        sites: rule.sites.iter().map(ToString::to_string).collect(),
        labels: rule.labels.clone(),
        ..unfiltered(id_of(rule), rule.channel.name(), ChannelPurpose::Problems)
    };
    match &rule.events {
        Some(events) => AlertChannel {
            purpose: ChannelPurpose::Events,
            kinds: events.kinds.clone(),
            cameras: events.cameras.clone(),
            ..channel
        },
        None => {
            let word = |kind| Some(serde_json::to_value(kind).ok()?.as_str()?.to_owned());
            let kinds = rule.kinds.iter().filter_map(word).collect();
            AlertChannel { kinds, severity: Some(rule.severity), ..channel }
        }
    }
}

fn unfiltered(id: String, channel: String, purpose: ChannelPurpose) -> AlertChannel {
    AlertChannel {
        id,
        channel,
        purpose,
        rule: None,
        sites: Vec::new(),
        labels: BTreeMap::new(),
        cameras: Vec::new(),
        kinds: Vec::new(),
        severity: None,
        waiting: 0,
        failures: Vec::new(),
        missing_at: Vec::new(),
    }
}
