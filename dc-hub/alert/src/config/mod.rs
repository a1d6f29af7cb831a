//! The sections `[[alert]]`, `[[alarm]]`, `[mail]`, `[ping]` and `[report]` of a hub's file.

mod alarms;
mod events;
mod mail;
mod rules;
#[cfg(test)]
mod tests;
mod values;

use std::time::Duration;

use jiff::civil::Time;
use jiff::tz::TimeZone;
use serde::Deserialize;
use service::config::check::Validator;
use service::config::values::{Integer, Text};

use crate::channel::Ping;
use crate::settings::{AlertSettings, ReportSettings};

pub use alarms::{AlarmSection, check_alarms};
pub use mail::MailSection;
pub use rules::AlertSection;

const PING_EVERY_S: u64 = 60;
const REPORT_AT: Time = Time::constant(7, 0, 0, 0);

pub struct AlertSections {
    pub alert: Vec<AlertSection>,
    pub mail: Option<MailSection>,
    pub ping: Option<PingSection>,
    pub report: Option<ReportSection>,
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [ping]", default)]
pub struct PingSection {
    url: Option<Text>,
    every_s: Option<Integer>,
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [report]", default)]
pub struct ReportSection {
    mail: Option<Vec<Text>>,
    at: Option<Text>,
    time_zone: Option<Text>,
}

impl AlertSections {
    /// Reads the files that they name. The result is complete only if no problem was found.
    pub fn check(self, check: &mut Validator) -> AlertSettings {
        let sends_mail = self.report.is_some() || self.alert.iter().any(AlertSection::sends_mail);
        let mailer =
            self.mail.or_else(|| sends_mail.then(MailSection::default)).and_then(|mail| mail.check(check));
        AlertSettings {
            rules: rules::check(self.alert, mailer.as_ref(), check),
            ping: self.ping.and_then(|ping| ping.check(check)),
            report: self.report.and_then(|report| report.check(check)),
            mailer,
        }
    }
}

impl PingSection {
    fn check(self, check: &mut Validator) -> Option<Ping> {
        let every =
            Duration::from_secs(check.integer("ping.every_s", self.every_s, PING_EVERY_S, 1..=86_400));
        let url = check.required("ping.url", self.url, "url = \"https://ping.example.com/TOKEN\"")?;
        Some(Ping { endpoint: values::endpoint("ping.url", &url, check)?, every })
    }
}

impl ReportSection {
    fn check(self, check: &mut Validator) -> Option<ReportSettings> {
        if self.mail.is_none() {
            check.missing("report.mail", "is missing; add it, for example mail = [\"ops@example.com\"]");
        }
        let recipients = self.mail.and_then(|mail| values::recipients("report.mail", &mail, check));
        let at = self.at.map_or(Some(REPORT_AT), |at| check.parsed("report.at", &at.0, time_of_day));
        // Not the machine's, which may differ from node to node.
        let time_zone = self
            .time_zone
            .map_or(Some(TimeZone::UTC), |zone| check.parsed("report.time_zone", &zone.0, values::time_zone));
        Some(ReportSettings { recipients: recipients?, at: at?, time_zone: time_zone? })
    }
}

fn time_of_day(text: &str) -> Result<Time, &'static str> {
    input::time::read_time_of_day(text)
        .map_err(|_| "is not a time of day: write HH:MM, for example \"07:00\"")
}
