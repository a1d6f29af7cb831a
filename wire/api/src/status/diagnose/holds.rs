//! Holds whose footage is lost, or has only one copy.

use wire::UnixMicros;
use wire::time::rfc3339_seconds;

use crate::status::hub::HoldFinding;
use crate::status::problem::{Problem, ProblemKind as Kind};

pub(super) fn of_finding(finding: &HoldFinding) -> impl Iterator<Item = Problem> {
    let HoldFinding { site, hold, .. } = finding;
    let problem = |kind, what: &str, why: &str| {
        let summary = format!("footage of hold {hold} of site {site} {what}");
        Problem::new(kind, &format!("{site}/{hold}"), summary, why).at_site(site)
    };
    let lost = finding.is_lost.then(|| {
        problem(Kind::HoldLost, "is lost", "it went with a disk or a hub node, and `holdfast gaps` lists it")
    });
    let single = finding.single_copy.map(|period| {
        // Whole seconds that contain the period.
        let from = rfc3339_seconds(period.from_us);
        let to = rfc3339_seconds(UnixMicros(period.to_us.0.saturating_add(999_999)));
        let how = format!(
            "`holdfast case create {site} --from {from} --to {to}` with its cameras makes a second copy"
        );
        problem(Kind::HoldSingleCopy, "is only on the disk of one hub node", &how)
    });
    lost.into_iter().chain(single)
}
