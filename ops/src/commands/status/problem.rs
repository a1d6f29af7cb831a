//! The list of problems at the end of the status.

use std::collections::{BTreeMap, BTreeSet};

use api::status::{Problem, ProblemKind, Status};

/// A line names no more problems that come with its own.
const PARTS_SHOWN: usize = 3;

/// Cameras of a site that have the same problem share a line.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Line<'a> {
    Cameras { site: &'a str, predicate: &'static str, known_to: String },
    Single(usize),
}

/// One line for each cause.
pub(super) fn summary(status: &Status) -> Vec<String> {
    let ids: BTreeSet<&str> = status.problems().iter().map(|problem| problem.id.as_str()).collect();
    let (mut leads, mut parts) = (Vec::new(), BTreeMap::<&str, Vec<&Problem>>::new());
    for problem in status.problems() {
        // Whoever sees only some sites doesn't get the problems of nodes.
        match problem.part_of.as_deref().filter(|lead| ids.contains(lead)) {
            Some(lead) => parts.entry(lead).or_default().push(problem),
            None => leads.push(problem),
        }
    }
    let line = |group: Vec<&Problem>| {
        let own = group.iter().filter_map(|lead| parts.get(lead.id.as_str())).flatten().copied();
        let own = grouped(own.collect());
        let shown = own.iter().take(PARTS_SHOWN).map(|part| words(part, status));
        let more = own.len().saturating_sub(PARTS_SHOWN);
        let more = (more > 0).then(|| format!("and {more} more for the same reason"));
        Vec::from_iter([words(&group, status)].into_iter().chain(shown).chain(more)).join("; ")
    };
    grouped(leads).into_iter().map(line).collect()
}

/// Keeps the order. No group is empty.
fn grouped(problems: Vec<&Problem>) -> Vec<Vec<&Problem>> {
    let (mut positions, mut groups) = (BTreeMap::new(), Vec::<Vec<&Problem>>::new());
    for (index, problem) in problems.into_iter().enumerate() {
        let line = match (problem.site.as_deref(), &problem.camera, of_many(problem.kind)) {
            (Some(site), Some(_), Some(predicate)) => {
                Line::Cameras { site, predicate, known_to: known_to(problem) }
            }
            _ => Line::Single(index),
        };
        let position = *positions.entry(line).or_insert(groups.len());
        match groups.get_mut(position) {
            Some(group) => group.push(problem),
            None => groups.push(vec![problem]),
        }
    }
    groups
}

fn words(group: &[&Problem], status: &Status) -> String {
    let Some(first) = group.first() else { return String::new() };
    // No table above says why.
    let needs_reason = first.reported_kind.is_some()
        || matches!(
            first.kind,
            ProblemKind::StoreFailing | ProblemKind::NodeWithoutStore | ProblemKind::PairDoesNotProtect
        );
    let what = match (first.site.as_deref(), of_many(first.kind)) {
        (Some(site), Some(predicate)) if group.len() > 1 => {
            let site = match status {
                Status::Hub(hub) => hub.names.get(site).map_or(site, |names| names.of_site(site)),
                Status::Site(_) => site,
            };
            format!("{} cameras of site {site} {predicate}", group.len())
        }
        _ if needs_reason => format!("{}{}", first.headline(), first.after_summary()),
        _ => first.headline().to_owned(),
    };
    what + &known_to(first)
}

fn known_to(problem: &Problem) -> String {
    let Some(silence) = &problem.silenced else { return String::new() };
    let verb = if silence.until_us.is_some() { "silenced" } else { "acknowledged" };
    let colon = if silence.note.is_empty() { "" } else { ": " };
    format!(" [{verb} by {}{colon}{}]", silence.by, silence.note)
}

/// The text for several cameras of a site.
fn of_many(kind: ProblemKind) -> Option<&'static str> {
    match kind {
        ProblemKind::StandbyRecords => Some("are recorded by a standby"),
        ProblemKind::NotRecorded => Some("are NOT RECORDED"),
        ProblemKind::Unknown => Some("may not be recorded"),
        ProblemKind::OnlyPartnerRecords => Some("are known to be recorded only by its partner"),
        _ => None,
    }
}
