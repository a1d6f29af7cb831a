//! The list of problems that a site sends to its hub, and its limits.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;
use wire::proto::{self, ProblemSeverity};
use wire::text::{excerpt, excerpt_within};

use super::human;
use super::problem::{Problem, ProblemKind, Severity};
use super::problem_origin::Origin;

const PROBLEMS_MAX: usize = 32;
const NAME_BYTES_MAX: usize = 64;
const REASON_BYTES_MAX: usize = 500;
const ADVICE_BYTES_MAX: usize = 300;

/// A problem in a site's own words. Each text is one line of limited length.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ReportedProblem {
    /// Its id at the site.
    pub id: String,
    /// Small letters, digits and underscores. It may be a kind of a later version.
    pub kind: String,
    pub severity: Severity,
    pub camera: Option<String>,
    pub summary: String,
    pub reason: String,
    /// Empty if the hub says the same for this kind.
    pub consequence: String,
    /// Empty if the hub says the same for this kind.
    pub advice: String,
    #[schema(value_type = Option<i64>)]
    pub since_us: Option<UnixMicros>,
}

/// The list that a site sends, without its number. If there are too many problems, the kinds take turns, so that one cause
/// at many cameras doesn't displace the others.
pub fn problems_for_hub(problems: &[Problem]) -> proto::SiteProblems {
    let mut counts: BTreeMap<ProblemKind, usize> = BTreeMap::new();
    let mut ranked = Vec::new();
    for problem in problems.iter().filter(|problem| problem.kind.origin() != Origin::Both) {
        let count = counts.entry(problem.kind).or_default();
        *count += 1;
        ranked.push((*count, problem));
    }
    ranked.sort_by_key(|(turn, problem)| (*turn, problem.urgency()));
    proto::SiteProblems {
        number: 0,
        problems: ranked.iter().take(PROBLEMS_MAX).map(|(_, problem)| to_proto(problem)).collect(),
        more: u32::try_from(ranked.len().saturating_sub(PROBLEMS_MAX)).unwrap_or(u32::MAX),
    }
}

fn to_proto(problem: &Problem) -> proto::SiteProblem {
    let severity = match problem.severity {
        Severity::Critical => ProblemSeverity::Critical,
        Severity::Warning => ProblemSeverity::Warning,
        Severity::Notice => ProblemSeverity::Notice,
    };
    proto::SiteProblem {
        id: problem.id.clone(),
        kind: serde_json::json!(problem.kind).as_str().unwrap_or_default().to_owned(),
        severity: severity.into(),
        camera: problem.camera.clone().unwrap_or_default(),
        summary: excerpt(&problem.summary),
        reason: excerpt_within(problem.after_summary().trim_start_matches(": "), REASON_BYTES_MAX),
        consequence: excerpt_within(&problem.consequence, ADVICE_BYTES_MAX),
        advice: excerpt_within(&problem.advice, ADVICE_BYTES_MAX),
        since_us: problem.since_us.map_or(0, |at| at.0),
    }
}

impl ReportedProblem {
    /// Keeps to the limits whatever was sent. One further problem stands for all that were left out.
    pub fn all_from_proto(list: &proto::SiteProblems) -> Vec<Self> {
        let mut all = Vec::from_iter(list.problems.iter().take(PROBLEMS_MAX).map(Self::from_proto));
        let more = list.problems.len().saturating_sub(PROBLEMS_MAX) as u64 + u64::from(list.more);
        if more > 0 {
            all.push(Self::from_proto(&proto::SiteProblem {
                kind: "more_problems".to_owned(),
                summary: format!("its own status lists {}", human::count(more, "further problem")),
                ..Default::default()
            }));
        }
        let mut seen = BTreeSet::new();
        all.retain(|problem| seen.insert((problem.kind.clone(), problem.id.clone())));
        all
    }

    fn from_proto(sent: &proto::SiteProblem) -> Self {
        let is_name = (1..=NAME_BYTES_MAX).contains(&sent.kind.len())
            && sent.kind.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_'));
        let kind = if is_name { sent.kind.clone() } else { "other".to_owned() };
        let (_, consequence, advice) = kind_at_hub(&kind).assessment();
        let unless = |usual: &str, text: &str| match text == usual {
            true => String::new(),
            false => excerpt_within(text, ADVICE_BYTES_MAX),
        };
        Self {
            id: excerpt_within(&sent.id, NAME_BYTES_MAX),
            kind,
            severity: match sent.severity() {
                ProblemSeverity::Critical => Severity::Critical,
                ProblemSeverity::Warning | ProblemSeverity::Unspecified => Severity::Warning,
                ProblemSeverity::Notice => Severity::Notice,
            },
            camera: (!sent.camera.is_empty()).then(|| excerpt(&sent.camera)),
            summary: excerpt(&sent.summary),
            reason: excerpt_within(&sent.reason, REASON_BYTES_MAX),
            consequence: unless(consequence, &sent.consequence),
            advice: unless(advice, &sent.advice),
            since_us: Some(UnixMicros(sent.since_us)).filter(|at| at.0 > 0 && at.is_plausible()),
        }
    }
}

/// `Other` for a kind that this version doesn't know, or that is the hub's to find.
pub(super) fn kind_at_hub(name: &str) -> ProblemKind {
    let kind: Option<ProblemKind> = serde_json::from_value(name.into()).ok();
    kind.filter(|kind| kind.origin() == Origin::Site).unwrap_or(ProblemKind::Other)
}
