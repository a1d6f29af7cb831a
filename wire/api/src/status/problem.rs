//! Conditions that need an operator.

use std::hash::{DefaultHasher, Hash, Hasher};

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

pub use super::problem_kind::ProblemKind;
use crate::names::SiteNames;

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ProblemList {
    pub problems: Vec<Problem>,
    /// How many match, on all pages together.
    pub total: usize,
    /// The `cursor` of the next page.
    pub next: Option<String>,
    /// Counts the cameras of the sites that were asked about. Only a hub says it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub protected_cameras: Option<super::ProtectedCameras>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = StatusProblem)]
pub struct Problem {
    /// Stays the same while the problem lasts.
    pub id: String,
    pub kind: ProblemKind,
    pub severity: Severity,
    pub site: Option<String>,
    pub camera: Option<String>,
    /// The node that it is about, in a hub of several.
    #[serde(default)]
    pub node: Option<String>,
    pub summary: String,
    /// The summary with the names of site and camera instead of their ids, if they have any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub title: Option<String>,
    /// The summary, followed by the reason if that is known.
    pub message: String,
    #[schema(value_type = Option<i64>)]
    pub since_us: Option<UnixMicros>,
    /// What happens if nothing is done.
    pub consequence: String,
    pub advice: String,
    /// Set if somebody knows about it, so that no alert begins.
    #[serde(default)]
    pub silenced: Option<Silence>,
    /// Set at a hub if only the site says so: the site's own name for the kind. `kind` is `other` if the hub doesn't know
    /// that as a kind that sites report.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reported_kind: Option<String>,
    /// The id of the problem that has the same cause and stands for it. That one is never part of another.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub part_of: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Silence {
    pub id: u64,
    pub problem: Option<String>,
    pub site: Option<String>,
    pub camera: Option<String>,
    pub kind: Option<ProblemKind>,
    /// Null for an acknowledgement.
    #[schema(value_type = Option<i64>)]
    pub until_us: Option<UnixMicros>,
    pub note: String,
    pub by: String,
    #[schema(value_type = i64)]
    pub at_us: UnixMicros,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    /// Footage is being lost, or may be.
    Critical,
    /// Another failure could lose or expose footage.
    Warning,
    Notice,
}

impl Problem {
    /// `subject` distinguishes problems of one kind, for example the name of a disk. `reason` may be empty.
    pub(crate) fn new(kind: ProblemKind, subject: &str, summary: impl Into<String>, reason: &str) -> Self {
        let (summary, (severity, consequence, advice)) = (summary.into(), kind.assessment());
        Self {
            id: id((kind, subject)),
            kind,
            severity,
            site: None,
            camera: None,
            node: None,
            message: if reason.is_empty() { summary.clone() } else { format!("{summary}: {reason}") },
            summary,
            title: None,
            since_us: None,
            consequence: consequence.to_owned(),
            advice: advice.to_owned(),
            silenced: None,
            reported_kind: None,
            part_of: None,
        }
    }

    /// For a site to tell its hub when it can't find out its other problems.
    pub fn status_hangs() -> Self {
        let why = "other problems may not show; a disk may hang";
        Self::new(ProblemKind::WorkerFailed, "status", "its own status doesn't answer", why)
    }

    /// `subject` is `SITE`, `SITE/CAMERA` or `SITE/CAMERA/STREAM`.
    pub(crate) fn about(kind: ProblemKind, subject: &str, summary: String, reason: &str) -> Self {
        let mut names = subject.split('/').map(str::to_owned);
        Self { site: names.next(), camera: names.next(), ..Self::new(kind, subject, summary, reason) }
    }

    pub(crate) fn at_site(self, site: &str) -> Self {
        Self { site: Some(site.to_owned()), ..self }
    }

    /// For a problem whose summary and id name the node already.
    pub(crate) fn of_node(self, node: &str) -> Self {
        Self { node: Some(node.to_owned()), ..self }
    }

    /// Tells it from the same problem at another node.
    pub(crate) fn at_node(self, node: &str) -> Self {
        let [summary, message] = [&self.summary, &self.message].map(|text| format!("node {node}: {text}"));
        Self { id: id((&self.id, node)), summary, message, ..self }.of_node(node)
    }

    pub(crate) fn add_names(&mut self, names: &SiteNames) {
        let title = self.site.as_ref().map(|site| names.put_into(site, &self.summary));
        self.title = title.filter(|title| *title != self.summary);
    }

    /// The summary as people read it.
    pub fn headline(&self) -> &str {
        self.title.as_deref().unwrap_or(&self.summary)
    }

    /// What the message has after the summary: nothing, or a colon and the reason.
    pub fn after_summary(&self) -> &str {
        self.message.strip_prefix(&self.summary).unwrap_or_default()
    }

    /// Lower is more urgent. Of equal severity, the loss of nodes comes first, since it causes other problems, and
    /// what only a site says comes last.
    pub fn urgency(&self) -> u16 {
        let rank = match self.kind {
            _ if self.reported_kind.is_some() => 500,
            ProblemKind::NodeDown | ProblemKind::MajorityAtRisk => 0,
            _ => 100,
        };
        1000 * self.severity as u16 + rank + self.kind as u16
    }

    pub(crate) fn since(self, at: UnixMicros) -> Self {
        Self { since_us: (at.0 > 0).then_some(at), ..self }
    }
}

pub(super) fn id(subject: impl Hash) -> String {
    let mut id = DefaultHasher::new();
    subject.hash(&mut id);
    format!("{:016x}", id.finish())
}
