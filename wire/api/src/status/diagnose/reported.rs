//! Makes problems of the hub from those that its sites report.
//!
//! A site may be stolen. Whatever it sends, its problems name that site and at most one of its cameras, begin with the
//! site's name, have ids that no other problem has, and can be silenced. They remove and lessen none of the hub's own.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use wire::UnixMicros;

use crate::status::hub::SiteLink;
use crate::status::problem::{Problem, ProblemKind as Kind, id};
use crate::status::reported::{ReportedProblem, kind_at_hub};

const UNKNOWN_CONSEQUENCE: &str = "The hub doesn't know this kind of problem.";
const UNKNOWN_ADVICE: &str = "Run `holdfast status` at the site.";

/// `problems` are those that the hub has found itself.
pub(crate) fn add_reported(problems: &mut Vec<Problem>, sites: &BTreeMap<String, SiteLink>, now: UnixMicros) {
    // A site that is away may have any problems by now. One whose footage is stranded is still heard.
    let present = sites.iter().filter(|(_, link)| link.connected || link.interruption.is_some());
    let mut reported = Vec::from_iter(present.flat_map(|(site, link)| {
        link.reported_problems.iter().map(move |problem| shown(site, link, problem, now))
    }));
    let found: BTreeSet<_> = problems.iter().map(|one| (one.kind, &one.site, &one.camera)).collect();
    let is_store_in_trouble = problems.iter().any(|one| keeps_from_storing(one.kind));
    reported.retain(|one| match one.kind {
        Kind::HubDoesNotStore => !is_store_in_trouble,
        kind => !found.contains(&(kind, &one.site, &one.camera)),
    });
    reported.retain(|one| !merge_into_wrong_clock(one, problems));
    problems.extend(reported);
}

fn shown(site: &str, link: &SiteLink, reported: &ReportedProblem, now: UnixMicros) -> Problem {
    let kind = kind_at_hub(&reported.kind);
    let mut what = match reported.summary.starts_with(&format!("site {site} ")) {
        true => reported.summary.clone(),
        false => format!("site {site}: {}", reported.summary),
    };
    if kind == Kind::Other {
        what += &format!(" ({})", reported.kind);
    }
    let usual = Problem::new(kind, "", what, &reported.reason).at_site(site);
    let words = |said: &str, usual: &str, unknown: &str| match (said, usual) {
        ("", "") => unknown.to_owned(),
        ("", usual) => usual.to_owned(),
        (said, _) => format!("The site says: {said}"),
    };
    Problem {
        id: id((site, &reported.kind, &reported.id)),
        severity: reported.severity,
        camera: reported.camera.clone().filter(|camera| link.names.contains_key(camera)),
        since_us: reported.since_us.filter(|since| *since <= now),
        consequence: words(&reported.consequence, &usual.consequence, UNKNOWN_CONSEQUENCE),
        advice: words(&reported.advice, &usual.advice, UNKNOWN_ADVICE),
        reported_kind: Some(reported.kind.clone()),
        ..usual
    }
}

/// Each of these makes every site say that the hub doesn't store its footage.
fn keeps_from_storing(kind: Kind) -> bool {
    matches!(kind, Kind::StoreFailing | Kind::StoreBehind | Kind::NodeWithoutStore)
}

/// A site doubts a clock that is far from the hub's, and setting the clock ends both problems. Returns whether the hub's
/// problem now stands for the doubt too.
fn merge_into_wrong_clock(reported: &Problem, problems: &mut [Problem]) -> bool {
    if reported.kind != Kind::ClockInDoubt {
        return false;
    }
    let wrong = problems.iter_mut().find(|one| one.kind == Kind::ClockOff && one.site == reported.site);
    let Some(wrong) = wrong else { return false };
    let (severity, ..) = Kind::ClockInDoubt.assessment();
    if wrong.severity > severity {
        wrong.severity = severity;
        wrong.consequence += " The site also deletes nothing for its age, and ends no hold.";
    }
    true
}
