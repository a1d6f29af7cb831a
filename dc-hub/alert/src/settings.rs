//! What `hub.toml` says about alerts, the ping and the report.

use std::collections::BTreeMap;
use std::time::Duration;

use api::status::{ProblemKind, Severity};
use ring::digest::{SHA256, digest};
use serde_json::{Value, json};
use wire::SiteId;

use crate::channel::{Channel, Mail, Mailer, Ping, Recipients, Route};
use crate::events::EventFilter;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct AlertSettings {
    pub rules: Vec<AlertRule>,
    pub mailer: Option<Mailer>,
    pub ping: Option<Ping>,
    /// Only with `mailer`.
    pub report: Option<ReportSettings>,
}

/// Which problems go to one channel. An empty filter lets everything through.
#[derive(Clone, Debug, PartialEq)]
pub struct AlertRule {
    /// Unique, without secrets, and the same after a restart and at every node with this configuration.
    pub name: String,
    pub sites: Vec<SiteId>,
    /// A site must have all of them.
    pub labels: BTreeMap<String, String>,
    pub kinds: Vec<ProblemKind>,
    /// The least that is announced. Note that the worst severity is the smallest.
    pub severity: Severity,
    /// How long a problem must last.
    pub after: Duration,
    /// How long it must have been gone.
    pub over_after: Duration,
    /// With it, the rule tells of events instead of problems, and `severity` is that of its messages.
    pub events: Option<EventFilter>,
    pub channel: Channel,
}

#[derive(Clone, Debug, PartialEq)]
pub struct ReportSettings {
    pub recipients: Recipients,
    pub at: jiff::civil::Time,
    pub time_zone: jiff::tz::TimeZone,
}

impl AlertSettings {
    pub fn report_mail(&self) -> Option<Mail> {
        Some(Mail { mailer: self.mailer.clone()?, recipients: self.report.as_ref()?.recipients.clone() })
    }

    /// Those of the rules and of the report, each once.
    pub(crate) fn distinct_channels(&self) -> Vec<Channel> {
        let mut channels = Vec::new();
        for channel in
            self.rules.iter().map(|rule| rule.channel.clone()).chain(self.report_mail().map(Channel::Mail))
        {
            if !channels.contains(&channel) {
                channels.push(channel);
            }
        }
        channels
    }

    /// Each destination that these settings have is in at least one of them.
    pub fn routes(&self) -> Vec<Route> {
        let of_channels = self.distinct_channels().into_iter().map(|channel| channel.route(""));
        of_channels.chain(self.ping.as_ref().map(Route::of_ping)).collect()
    }

    /// The same at two nodes if they tell the same people the same things.
    /// It leaves out the mail server, which may differ, and passwords, which could be guessed from it.
    pub fn digest(&self) -> String {
        let mut rules: Vec<String> = self.rules.iter().map(|rule| rule.describe().to_string()).collect();
        rules.sort();
        let ping = self.ping.as_ref().map(|ping| json!([ping.endpoint.reveal(), ping.every.as_secs()]));
        let report = self.report.as_ref().map(|report| {
            json!([report.recipients.addresses(), report.at.to_string(), report.time_zone.iana_name()])
        });
        short_hash(&json!([rules, ping, report]), 8)
    }
}

impl AlertRule {
    pub fn chooses_site(&self, site: &SiteId, labels: &BTreeMap<String, String>) -> bool {
        chooses_site((&self.sites, &self.labels), site, labels)
    }

    /// Tells rules with the same channel apart. `None` without filters.
    pub(crate) fn filter_digest(&self) -> Option<String> {
        let has_none =
            self.sites.is_empty() && self.labels.is_empty() && self.kinds.is_empty() && self.events.is_none();
        (!has_none || self.severity != Severity::Warning).then(|| short_hash(&self.filters(), 3))
    }

    fn filters(&self) -> Value {
        let sites: Vec<String> = self.sites.iter().map(SiteId::to_string).collect();
        let mut filters = vec![json!(sites), json!(self.labels), json!(self.kinds), json!(self.severity)];
        filters.extend(self.events.as_ref().map(EventFilter::describe));
        filters.into()
    }

    fn describe(&self) -> Value {
        let channel = match &self.channel {
            Channel::Mail(mail) => json!(mail.recipients.addresses()),
            Channel::Webhook(hook) => json!([hook.endpoint.reveal(), hook.key.is_some(), hook.template]),
        };
        json!([self.name, self.filters(), self.after.as_secs(), self.over_after.as_secs(), channel])
    }
}

/// Whether a rule with these sites and labels is about a site that has `labels`.
pub(crate) fn chooses_site(
    (sites, wanted): (&[SiteId], &BTreeMap<String, String>),
    site: &SiteId,
    labels: &BTreeMap<String, String>,
) -> bool {
    (sites.is_empty() || sites.contains(site))
        && wanted.iter().all(|(name, value)| labels.get(name) == Some(value))
}

fn short_hash(value: &Value, bytes: usize) -> String {
    let hash = digest(&SHA256, value.to_string().as_bytes());
    hex::encode(&hash.as_ref()[..bytes])
}
