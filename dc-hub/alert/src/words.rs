//! Puts troubles into the words of a message.

use api::alerts::{AlertEvent, AlertItem, AlertMessage, AlertPlace, ITEMS_MAX};
use api::status::{Problem, ProblemKind as Kind, Severity, human};
use serde::{Deserialize, Serialize};
use wire::UnixMicros;

use crate::subject::Subject;
use crate::troubles::Trouble;

/// Sites and cameras write parts of a problem's text.
const TEXT_CHARS_MAX: usize = 400;
const SUBJECT_CHARS_MAX: usize = 160;

/// A trouble as it was announced. The control log keeps it until it is over.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Told {
    pub subject: Subject,
    pub kind: Kind,
    pub severity: Severity,
    pub summary: String,
    /// The summary for people, if that differs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub title: Option<String>,
    pub since: UnixMicros,
    /// Set if only the site says so.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reported_kind: Option<String>,
}

/// What is to be said about one trouble.
#[derive(Clone, Debug)]
pub struct Entry {
    pub told: Told,
    pub item: AlertItem,
}

/// One message.
#[derive(Clone, Debug)]
pub struct News {
    pub event: AlertEvent,
    pub entries: Vec<Entry>,
}

impl Entry {
    /// `problems` are some of the trouble's. `None` without any.
    pub(crate) fn of(trouble: &Trouble, problems: &[&Problem], since: UnixMicros) -> Option<Self> {
        let subject = &trouble.subject;
        let rank = |problem: &&&Problem| {
            (!subject.is_caused_by(problem.kind), problem.severity, problem.kind.is_of_link(), problem.kind)
        };
        let (first, severity) =
            (problems.iter().min_by_key(rank)?, problems.iter().map(|one| one.severity).min()?);
        let cameras = problems.iter().filter(|one| one.kind == first.kind && one.camera.is_some()).count();
        let of_site =
            |site: &str, what: &str| format!("site {site}: {} {what}", human::count(cameras, "camera"));
        let summary = match (subject, first.kind) {
            _ if cameras == 0 => first.summary.clone(),
            (Subject::Site(site), Kind::NotRecorded) => of_site(site, "NOT RECORDED"),
            (Subject::Site(site), Kind::Unknown) => of_site(site, "out of reach, and perhaps not recorded"),
            (Subject::Site(site), Kind::StandbyRecords) => {
                of_site(site, "recorded by a standby, not by the site")
            }
            (Subject::Site(site), Kind::OnlyPartnerRecords) => of_site(site, "recorded only by its partner"),
            _ => first.summary.clone(),
        };
        let title = match subject {
            Subject::Site(id) => title_of_site(trouble, id, first.kind, cameras),
            _ => None,
        };
        let title = title.as_deref().unwrap_or(first.headline());
        let [message, text] = [summary.as_str(), title]
            .map(|beginning| one_line(&format!("{beginning}{}", first.after_summary()), TEXT_CHARS_MAX));
        let [summary, title] = [summary.as_str(), title].map(|text| one_line(text, SUBJECT_CHARS_MAX));
        let title = (title != summary).then_some(title);
        let (subject, reported_kind) = (subject.clone(), first.reported_kind.clone());
        let told = Told { subject, kind: first.kind, severity, summary, title, since, reported_kind };
        Some(Self { item: AlertItem { message, text, advice: first.advice.clone(), ..told.item() }, told })
    }

    pub(crate) fn over(told: &Told, until: UnixMicros) -> Self {
        Self { item: AlertItem { until_us: Some(until), ..told.item() }, told: told.clone() }
    }
}

/// `cameras` have a problem of this kind. `None` if the problem's own summary says it as well.
fn title_of_site(trouble: &Trouble, id: &str, kind: Kind, cameras: usize) -> Option<String> {
    let (site, some) = (trouble.site_name.as_deref().unwrap_or(id), human::count(cameras, "camera"));
    let are = if cameras == 1 { "is" } else { "are" };
    let down = format!("the recorder at {site} is down");
    Some(match (trouble.is_recorder_down, kind) {
        (true, _) if cameras == 0 => down,
        (true, Kind::NotRecorded) => format!("{down}, and {some} {are} NOT RECORDED"),
        (true, Kind::StandbyRecords) => format!("{down}; a standby records {some}"),
        (true, Kind::OnlyPartnerRecords) => format!("{down}; its partner records {some}"),
        (true, Kind::Unknown) => format!("{down}, and {some} may not be recorded"),
        (true, _) => down,
        (false, _) if cameras == 0 => return None,
        (false, Kind::NotRecorded) => format!("{some} at {site} {are} NOT RECORDED"),
        (false, Kind::StandbyRecords) => {
            format!("a standby records {some} at {site} in place of its recorder")
        }
        (false, Kind::OnlyPartnerRecords) => format!("only its partner is known to record {some} at {site}"),
        (false, Kind::Unknown) => {
            format!("the recorder at {site} is down or cut off, so {some} may not be recorded")
        }
        (false, _) => return None,
    })
}

impl Told {
    fn headline(&self) -> &str {
        self.title.as_deref().unwrap_or(&self.summary)
    }

    fn item(&self) -> AlertItem {
        AlertItem {
            key: self.subject.key(),
            kind: self.kind,
            reported_kind: self.reported_kind.clone(),
            severity: self.severity,
            site: self.subject.site().map(str::to_owned),
            camera: self.subject.camera().map(str::to_owned),
            node: self.subject.node().map(str::to_owned),
            message: self.summary.clone(),
            text: self.headline().to_owned(),
            advice: String::new(),
            since_us: self.since,
            until_us: None,
            place: AlertPlace::default(),
        }
    }
}

impl News {
    /// For a channel that works again, after `count` of its messages were given up.
    pub fn of_loss(count: u64, since: UnixMicros, now: UnixMicros) -> Self {
        let kind = Kind::AlertsFailing;
        let subject =
            Subject::Single { id: "given-up".to_owned(), kind, site: None, camera: None, node: None };
        let summary =
            format!("{} could not be delivered; see `holdfast status`", human::count(count, "alert"));
        let told = Told {
            subject,
            kind,
            severity: Severity::Warning,
            summary,
            title: None,
            since,
            reported_kind: None,
        };
        Self { event: AlertEvent::Over, entries: vec![Entry::over(&told, now)] }
    }

    /// The changes of what has been announced, by key. `None` for a trouble that is over.
    pub fn changes(&self) -> impl Iterator<Item = (String, Option<&Told>)> {
        let lasts = self.event != AlertEvent::Over;
        self.entries.iter().map(move |entry| (entry.item.key.clone(), lasts.then_some(&entry.told)))
    }

    pub fn message(&self, id: String, now: UnixMicros) -> AlertMessage {
        let mut entries = Vec::from_iter(&self.entries);
        entries.sort_by_key(|entry| {
            let item = &entry.item;
            (item.severity, item.reported_kind.is_some(), item.node.is_none(), &item.key)
        });
        let severity = entries.first().map_or(Severity::Notice, |entry| entry.item.severity);
        let all = |is: fn(&Subject) -> bool| entries.iter().all(|entry| is(&entry.told.subject));
        let what = match &entries[..] {
            [] => String::new(),
            [only] => only.told.headline().to_owned(),
            [first, ..] => {
                let noun = match () {
                    () if all(|subject| matches!(subject, Subject::Site(_))) => "site",
                    () if all(|subject| matches!(subject, Subject::Camera { .. })) => "camera",
                    () => "problem",
                };
                format!("{}; for example, {}", human::count(entries.len(), noun), first.told.headline())
            }
        };
        let heading = match (self.event, severity) {
            (AlertEvent::Over, _) => "Over",
            (AlertEvent::Worse, _) => "Worse",
            (_, Severity::Critical) => "Critical",
            (_, Severity::Warning) => "Warning",
            (_, Severity::Notice) => "Notice",
        };
        AlertMessage {
            id,
            event: self.event,
            severity,
            subject: one_line(&format!("{heading}: {what}"), SUBJECT_CHARS_MAX),
            at_us: now,
            items: entries.iter().take(ITEMS_MAX).map(|entry| entry.item.clone()).collect(),
            more: entries.len().saturating_sub(ITEMS_MAX),
            events: Vec::new(),
            picture: None,
        }
    }
}

fn one_line(text: &str, chars_max: usize) -> String {
    let mut chars = text.chars().map(|one| if wire::text::is_shown(one) { one } else { ' ' });
    let mut line: String = chars.by_ref().take(chars_max).collect();
    line.extend(chars.next().map(|_| '…'));
    line
}
