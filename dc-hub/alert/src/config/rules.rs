//! `[[alert]]`: who is told about which problems.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use access::LabelName;
use api::status::{ProblemKind, Severity};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use service::config::Secret;
use service::config::check::Validator;
use service::config::values::{Flag, Integer, Number, Text};
use wire::SiteId;
use wire::text::excerpt;

use super::events::EventKeys;
use super::values::{self, filter};
use crate::channel::{Channel, Mail, Mailer, SigningKey, Template, Webhook};
use crate::events::EventFilter;
use crate::settings::AlertRule;

pub(super) const SECTIONS_MAX: usize = 50;
const NAME_CHARACTERS_MAX: usize = 64;
const AFTER_S: u64 = 60;
const OVER_AFTER_S: u64 = 30;
const WAIT_S_MAX: u64 = 7 * 86_400;

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [[alert]]", default)]
pub struct AlertSection {
    name: Option<Text>,
    mail: Option<Vec<Text>>,
    webhook: Option<Text>,
    secret: Option<Secret>,
    secret_file: Option<Text>,
    template: Option<Text>,
    sites: Option<Vec<Text>>,
    labels: Option<BTreeMap<String, Text>>,
    kinds: Option<Vec<Text>>,
    severity: Option<Text>,
    after_s: Option<Integer>,
    over_after_s: Option<Integer>,
    events: Option<Vec<Text>>,
    cameras: Option<Vec<Text>>,
    hours: Option<Vec<Text>>,
    time_zone: Option<Text>,
    score_min: Option<Number>,
    pause_s: Option<Integer>,
    picture: Option<Flag>,
    alarms_after_s: Option<Integer>,
}

pub(super) fn check(
    sections: Vec<AlertSection>,
    mailer: Option<&Mailer>,
    check: &mut Validator,
) -> Vec<AlertRule> {
    if sections.len() > SECTIONS_MAX {
        check.problem(
            "alert",
            format!("has {} sections, but at most {SECTIONS_MAX} are possible", sections.len()),
        );
        return Vec::new();
    }
    let (mut rules, mut names) = (Vec::new(), BTreeSet::new());
    for (at, section) in sections.into_iter().enumerate() {
        let (path, is_named) = (format!("alert[{at}]"), section.name.is_some());
        for mut rule in section.check(&path, mailer, check) {
            if is_named && names.contains(&rule.name) {
                check.missing(&format!("{path}.name"), "is the name of another [[alert]]; choose a new one");
            }
            let name = rule.name.clone();
            let mut number = 1;
            while !names.insert(rule.name.clone()) {
                number += 1;
                rule.name = format!("{name} #{number}");
            }
            rules.push(rule);
        }
    }
    rules
}

impl AlertSection {
    pub(super) fn sends_mail(&self) -> bool {
        self.mail.is_some()
    }

    /// One rule for each channel, so that a failing one doesn't hold up the other.
    fn check(mut self, path: &str, mailer: Option<&Mailer>, check: &mut Validator) -> Vec<AlertRule> {
        let key = |name: &str| format!("{path}.{name}");
        if self.mail.is_none() && self.webhook.is_none() {
            let message =
                "is missing; add mail = [\"ops@example.com\"] or webhook = \"https://example.com/hook\"";
            check.missing(&key("mail"), message);
        }
        let recipients = self.mail.take().and_then(|mail| values::recipients(&key("mail"), &mail, check));
        let mail = mailer.cloned().zip(recipients).map(|(mailer, recipients)| Mail { mailer, recipients });
        let webhook = self.webhook(path, check);
        let events = self.event_filter(path, check);
        let has_both = mail.is_some() && webhook.is_some();
        let name = self.name.and_then(|text| check.parsed(&key("name"), &text.0, name));
        let (sites, labels) = places(path, self.sites, self.labels, check);
        let kinds = filter(&key("kinds"), self.kinds, kind, check);
        let severity = self.severity.and_then(|text| {
            check.parsed(&key("severity"), &text.0, |text| {
                word(text).ok_or("must be critical, warning or notice")
            })
        });
        let mut wait = |name, value, default| {
            Duration::from_secs(check.integer(&key(name), value, default, 0..=WAIT_S_MAX))
        };
        let (after, over_after) =
            (wait("after_s", self.after_s, AFTER_S), wait("over_after_s", self.over_after_s, OVER_AFTER_S));
        let channels = mail.map(Channel::Mail).into_iter().chain(webhook.map(Channel::Webhook));
        let rules = channels.map(|channel| {
            let rule = AlertRule {
                name: channel.name(),
                sites: sites.clone(),
                labels: labels.clone(),
                kinds: kinds.clone(),
                severity: severity.unwrap_or(Severity::Warning),
                after,
                over_after,
                events: events.clone(),
                channel,
            };
            let name = match (&name, &rule.channel, rule.filter_digest()) {
                (Some(name), Channel::Mail(_), _) if has_both => format!("{name} (mail)"),
                (Some(name), Channel::Webhook(_), _) if has_both => format!("{name} (webhook)"),
                (Some(name), ..) => name.clone(),
                (None, _, Some(filters)) => format!("{} ({filters})", rule.name),
                (None, _, None) => return rule,
            };
            AlertRule { name, ..rule }
        });
        rules.collect()
    }

    fn event_filter(&mut self, path: &str, check: &mut Validator) -> Option<EventFilter> {
        let of_problems = [
            ("kinds", self.kinds.is_some()),
            ("after_s", self.after_s.is_some()),
            ("over_after_s", self.over_after_s.is_some()),
        ];
        let is_about_events = self.events.is_some() || self.alarms_after_s.is_some();
        for (name, _) in of_problems.into_iter().filter(|(_, is_set)| *is_set && is_about_events) {
            check.problem(
                &format!("{path}.{name}"),
                "is only for problems; give those an [[alert]] of their own",
            );
        }
        let keys = EventKeys {
            events: self.events.take(),
            cameras: self.cameras.take(),
            hours: self.hours.take(),
            time_zone: self.time_zone.take(),
            score_min: self.score_min.take(),
            pause_s: self.pause_s.take(),
            picture: self.picture.take(),
            alarms_after_s: self.alarms_after_s.take(),
        };
        keys.check(path, check)
    }

    fn webhook(&mut self, path: &str, check: &mut Validator) -> Option<Webhook> {
        let key = |name: &str| format!("{path}.{name}");
        let Some(url) = self.webhook.take() else {
            let set = [
                ("secret", self.secret.is_some()),
                ("secret_file", self.secret_file.is_some()),
                ("template", self.template.is_some()),
            ];
            for (name, _) in set.into_iter().filter(|(_, is_set)| *is_set) {
                check.problem(&key(name), "has no effect without webhook");
            }
            return None;
        };
        let endpoint = values::endpoint(&key("webhook"), &url.0, check);
        let secret = values::secret(&key("secret"), self.secret.take(), self.secret_file.take(), check);
        let signing =
            secret.and_then(|secret| check.parsed(&key("secret"), secret.reveal(), SigningKey::parse));
        if signing.as_ref().is_some_and(SigningKey::is_short) {
            check.warn(&key("secret"), "is shorter than 16 bytes, and can be guessed from a signature");
        }
        let template =
            self.template.take().and_then(|text| check.parsed(&key("template"), &text.0, Template::parse));
        Some(Webhook { endpoint: endpoint?, key: signing, template })
    }
}

/// Returns the sites and the labels that a section chooses.
pub(super) fn places(
    path: &str,
    sites: Option<Vec<Text>>,
    labels: Option<BTreeMap<String, Text>>,
    check: &mut Validator,
) -> (Vec<SiteId>, BTreeMap<String, String>) {
    let site = |site: &str| SiteId::new(site).map_err(|error| error.to_string());
    let sites = filter(&format!("{path}.sites"), sites, site, check);
    let label = |(label, value): (String, Text)| {
        Some((check.parsed(&format!("{path}.labels"), &label, LabelName::new)?.into(), value.0))
    };
    (sites, labels.into_iter().flatten().filter_map(label).collect())
}

fn name(text: &str) -> Result<String, String> {
    let text = text.trim();
    let fits = (1..=NAME_CHARACTERS_MAX).contains(&text.chars().count()) && !text.contains(char::is_control);
    fits.then(|| text.to_owned())
        .ok_or_else(|| format!("must be one line of 1 to {NAME_CHARACTERS_MAX} characters"))
}

fn kind(text: &str) -> Result<ProblemKind, String> {
    word(text).filter(|kind| *kind != ProblemKind::Other).ok_or_else(|| {
        let text = excerpt(text);
        format!("has `{text}`, which is no kind of problem; write them as `holdfast status --json` does, such as \"not_recorded\"")
    })
}

/// A value by its name in the API.
fn word<T: DeserializeOwned>(text: &str) -> Option<T> {
    serde_json::from_value(text.trim().to_ascii_lowercase().replace('-', "_").into()).ok()
}
