//! Cases that lack a copy, by the reports of all nodes.

use std::collections::BTreeMap;

use crate::status::nodes::{CaseAtRisk, HubNode};
use crate::status::problem::{Problem, ProblemKind as Kind};

pub(super) fn all(nodes: &[HubNode]) -> Vec<Problem> {
    let mut by_export = BTreeMap::<&str, &CaseAtRisk>::new();
    for case in nodes.iter().flat_map(|node| &node.report).flat_map(|report| &report.cases_at_risk) {
        // Only the node that makes the copy knows why that fails.
        let known = by_export.entry(&case.export).or_insert(case);
        if known.why.is_empty() {
            *known = case;
        }
    }
    let problem = |kind, has_copy: bool, what: &str| {
        let mut cases = by_export.values().filter(|case| case.has_copy == has_copy);
        let first = cases.next()?;
        let others = if cases.next().is_some() { ", and so it is with other cases" } else { "" };
        let summary = format!("the case of export {} of {} {what}{others}", first.export, first.site);
        Some(Problem::new(kind, "", summary, &first.why))
    };
    let missing = problem(Kind::CaseMissing, false, "has no complete copy that can be reached");
    missing.into_iter().chain(problem(Kind::CaseSingleCopy, true, "has only one copy")).collect()
}
