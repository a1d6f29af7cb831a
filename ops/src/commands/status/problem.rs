//! The list of problems at the end of the status.

use std::collections::BTreeMap;

use api::status::{Problem, ProblemKind, Status};

/// One line for each problem. Cameras of a site with the same problem share a line.
pub(super) fn summary(status: &Status) -> Vec<String> {
    let problems = status.problems();
    let group = |problem: &Problem| {
        let many = of_many(problem.kind).filter(|_| problem.camera.is_some())?;
        Some((problem.site.clone(), many, known_to(problem)))
    };
    let mut counts: BTreeMap<_, usize> = BTreeMap::new();
    for problem in problems {
        *counts.entry(group(problem)).or_default() += 1;
    }
    let mut lines = Vec::new();
    for problem in problems {
        let group = group(problem);
        match (counts.get(&group).copied(), &group) {
            (Some(0), _) => {} // told already
            (Some(count), Some((site, many, known))) if count > 1 => {
                let site = site.as_deref().unwrap_or_default();
                let site = match status {
                    Status::Hub(hub) => hub.names.get(site).map_or(site, |names| names.of_site(site)),
                    Status::Site(_) => site,
                };
                lines.push(format!("{count} cameras of site {site} {many}{known}"));
                counts.insert(group, 0);
            }
            // No table above says why.
            _ if matches!(
                problem.kind,
                ProblemKind::StoreFailing | ProblemKind::NodeWithoutStore | ProblemKind::PairDoesNotProtect
            ) =>
            {
                lines.push(format!("{}{}{}", problem.headline(), problem.after_summary(), known_to(problem)));
            }
            _ => lines.push(problem.headline().to_owned() + &known_to(problem)),
        }
    }
    lines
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
