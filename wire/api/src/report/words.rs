//! The report in words, the same in the mail and on the command line.

use std::time::Duration;

use wire::UnixMicros;

use super::{RecordingReport, ReportedGap, ReportedSite};
use crate::status::human::{self, count};

/// The most cameras or sites that are listed by name.
const NAMES_MAX: usize = 3;

impl RecordingReport {
    /// `2 of 200 sites with gaps, 1 drill failed`.
    pub fn headline(&self) -> String {
        let sites = count(self.in_service().count(), "site");
        let part = |is: fn(&ReportedSite) -> bool, what: &str| {
            let number = self.in_service().filter(|site| is(site)).count();
            (number > 0).then(|| format!("{number} of {sites} {what}"))
        };
        let failed: usize = self.sites.iter().map(ReportedSite::failed_drills).sum();
        let troubles = [
            part(|site| site.missing_s > 0.0, "with gaps"),
            part(|site| site.unknown_s > 0.0, "not fully known"),
            part(|site| site.recorded_share.is_none(), "without footage"),
            (failed > 0).then(|| format!("{} failed", count(failed, "drill"))),
        ];
        let troubles: Vec<_> = troubles.into_iter().flatten().collect();
        match (troubles.is_empty(), self.sites.is_empty()) {
            (false, _) => troubles.join(", "),
            (true, true) => "there are no sites".to_owned(),
            (true, false) if self.in_service().next().is_none() => "no site was in service".to_owned(),
            (true, false) => format!("everything was recorded at {sites}"),
        }
    }

    /// What the report can't tell, and where footage stays too long.
    pub fn caveats(&self) -> Vec<String> {
        let revoked: Vec<_> = self.revoked.iter().map(ToString::to_string).collect();
        let caveats = [
            (!revoked.is_empty()).then(|| {
                format!(
                    "Revoked, so what only its machine has counts as missing: {}.",
                    names(&revoked, "site")
                )
            }),
            self.drills_incomplete.then(|| "Drills may be missing: a hub node doesn't answer.".to_owned()),
        ];
        caveats.into_iter().flatten().chain(crate::status::KeptLonger::sentences(&self.kept_longer)).collect()
    }
}

impl ReportedSite {
    /// `Harbour Road (shop-1)`.
    pub fn title(&self) -> String {
        self.name.as_ref().map_or_else(|| self.site.to_string(), |name| format!("{name} ({})", self.site))
    }

    /// `12.50% (99.20% in some stream)`. Both are rounded down.
    pub fn describe_share(&self) -> String {
        let main = self.describe_main_share();
        if self.recorded_instead_s <= 0.0 {
            return main;
        }
        let share =
            (self.recorded_s + self.recorded_instead_s) / (self.recorded_s + self.missing_s + self.unknown_s);
        format!("{main} ({:.2}% in some stream)", super::percent(share))
    }

    fn describe_main_share(&self) -> String {
        match (self.recorded_percent(), self.unknown_s > 0.0) {
            (Some(percent), false) => format!("{percent:.2}%"),
            (Some(percent), true) => format!("at least {percent:.2}%"),
            (None, true) => "not known".to_owned(),
            (None, false) if self.out_of_service => "not in service".to_owned(),
            (None, false) => "no footage".to_owned(),
        }
    }

    /// `62.50%`, or empty if there are no cameras.
    pub fn describe_counted(&self) -> String {
        self.counted_percent().map(|percent| format!("{percent:.2}%")).unwrap_or_default()
    }

    /// `12.50%`, or empty if nothing is recorded.
    pub fn describe_off_site(&self) -> String {
        self.off_site_percent().map(|percent| format!("{percent:.2}%")).unwrap_or_default()
    }

    /// The age of its oldest footage, or empty if it has none.
    pub fn describe_oldest(&self, now: UnixMicros) -> String {
        self.oldest_us.map(|oldest| human::duration(now.since(oldest))).unwrap_or_default()
    }

    /// `camera down 7 min, not known 2 h`. Empty if there is neither.
    pub fn describe_causes(&self) -> String {
        self.list_causes(human::describe_cause)
    }

    pub(super) fn list_causes(&self, words: fn(&str) -> String) -> String {
        let cause =
            |total: &super::CauseTotal| format!("{} {}", words(&total.cause), seconds(total.missing_s));
        let unknown = (self.unknown_s > 0.0).then(|| format!("not known {}", seconds(self.unknown_s)));
        Vec::from_iter(self.causes.iter().map(cause).chain(unknown)).join(", ")
    }

    /// `2 (7 min)`, or empty.
    pub fn describe_takeovers(&self) -> String {
        match self.takeover_count() {
            0 => String::new(),
            number => format!("{number} ({})", seconds(self.takeovers_s)),
        }
    }

    /// `1 failed, 2 passed`, or empty.
    pub fn describe_drills(&self) -> String {
        let results = [(Some(false), "failed"), (Some(true), "passed"), (None, "without result")];
        let parts = results.into_iter().filter_map(|(ok, word)| {
            let number = self.drills.iter().filter(|drill| drill.ok == ok).count();
            (number > 0).then(|| format!("{number} {word}"))
        });
        Vec::from_iter(parts).join(", ")
    }

    /// Rounded down, since it is time that is left.
    pub fn describe_storage(&self) -> String {
        match self.storage_days {
            None => "not known".to_owned(),
            Some(days) if days < 2.0 => human::hours(days * 24.0),
            Some(days) => count(days as u64, "day"),
        }
    }
}

impl ReportedGap {
    /// `Door, Till 1 for 7 min: camera down (connection refused)`.
    pub fn describe(&self, site: &ReportedSite) -> String {
        let cameras =
            Vec::from_iter(self.cameras.iter().map(|id| site.camera_names.get(id).unwrap_or(id).clone()));
        let length = human::duration(self.period.to_us.since(self.period.from_us));
        let cause = self.cause.as_deref().map_or_else(|| "not known".to_owned(), human::describe_cause);
        let mut text = format!("{} for {length}: {cause}", names(&cameras, "camera"));
        if !self.detail.is_empty() {
            text += &format!(" ({})", self.detail);
        }
        if let Some(stream) = &self.recorded_instead {
            text += &format!("; the stream {stream} was recorded");
        }
        if self.ongoing {
            text += "; not over at the end of the period";
        }
        text
    }
}

fn names(names: &[String], noun: &str) -> String {
    if names.len() <= NAMES_MAX { names.join(", ") } else { count(names.len(), noun) }
}

fn seconds(seconds: f64) -> String {
    human::duration(Duration::try_from_secs_f64(seconds).unwrap_or_default())
}
