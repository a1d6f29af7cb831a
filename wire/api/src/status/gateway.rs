//! A site's camera gateways, as one hub node sees them.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

use super::problem::{Problem, ProblemKind};
use super::transport::Transport;

/// Long enough for a refusal at night to be seen in the morning.
const REFUSAL_REPORTED_FOR: Duration = Duration::from_secs(24 * 3600);

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct GatewayStatus {
    pub name: String,
    pub state: GatewayState,
    /// When it connected or disconnected; 0 if it hasn't since this node started.
    #[schema(value_type = i64)]
    pub since_us: UnixMicros,
    /// Why it is not connected.
    pub detail: String,
    pub address: String,
    /// Null while it is not connected.
    pub transport: Option<Transport>,
    /// The site's line that it uses.
    pub line: String,
    pub version: String,
    /// A node that it has connected to runs a later version.
    pub outdated: bool,
    /// Null if it doesn't say.
    pub sandbox: Option<GatewaySandbox>,
    pub uplink_full: bool,
    /// The recorder is running, but doesn't answer challenges through it.
    #[serde(default)]
    pub lacks_proofs: bool,
    /// The newest one of each kind and node, oldest first.
    pub refusals: Vec<GatewayRefusal>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum GatewayState {
    Connected,
    #[default]
    Away,
    SwitchedOff,
    /// It has not accepted the recorder's newest camera list.
    ListRejected,
}

/// Whether Landlock confines a gateway's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum GatewaySandbox {
    Enforced,
    /// Its kernel has no Landlock. That is usual on routers and can't be changed there, so it is no problem.
    Unsupported,
    /// Its service manager or container runtime forbids Landlock.
    Forbidden,
}

/// A request that a gateway says it has refused.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct GatewayRefusal {
    #[schema(value_type = i64)]
    pub at_us: UnixMicros,
    /// For example `wrong_mac` or `forbidden_request`.
    pub kind: String,
    /// False for kinds that also occur in normal operation.
    pub needs_attention: bool,
    /// The hub node that asked.
    pub node: String,
    /// Empty unless it is about a stream.
    pub stream: String,
    pub detail: String,
}

impl GatewayState {
    pub fn description(self) -> &'static str {
        match self {
            Self::Connected => "connected",
            Self::Away => "disconnected",
            Self::SwitchedOff => "switched off",
            Self::ListRejected => "rejecting the recorder's camera list",
        }
    }
}

impl GatewayRefusal {
    pub fn description(&self) -> String {
        let Self { node, stream, detail, .. } = self;
        let about = if stream.is_empty() { String::new() } else { format!(" for {stream}") };
        format!("refused a request of {node}{about}: {detail}")
    }
}

impl GatewayStatus {
    pub(crate) fn problems(&self, site: &str, now: UnixMicros) -> Vec<Problem> {
        let gateway = format!("gateway {} of site {site}", self.name);
        let problem = |kind, aspect: &str, what: String, why: &str| {
            Problem::new(kind, &format!("{gateway} {aspect}"), format!("{gateway} {what}"), why).at_site(site)
        };
        let unavailable = |why| {
            problem(ProblemKind::GatewayUnavailable, "", format!("is {}", self.state.description()), why)
        };
        let mut problems = Vec::from_iter(match self.state {
            GatewayState::Connected => None,
            GatewayState::Away => Some(unavailable(self.detail.as_str()).since(self.since_us)),
            GatewayState::SwitchedOff => Some(unavailable("run `holdfast-gateway on` there")),
            GatewayState::ListRejected => Some(unavailable(
                "if the recorder was replaced, run `holdfast-gateway pin KEY` there with the key from `site-agent gateway-key`",
            )),
        });
        for refusal in &self.refusals {
            if refusal.needs_attention && now.since(refusal.at_us) < REFUSAL_REPORTED_FOR {
                let aspect = format!("{} {}", refusal.kind, refusal.node);
                let refused = problem(ProblemKind::GatewayRefused, &aspect, refusal.description(), "");
                problems.push(refused.since(refusal.at_us));
            }
        }
        if self.lacks_proofs && self.state == GatewayState::Connected {
            let what = "gets no answer from the recorder".to_owned();
            problems.push(problem(ProblemKind::GatewayWithoutProofs, "", what, ""));
        }
        if self.sandbox == Some(GatewaySandbox::Forbidden) {
            let why = "its unit or container forbids the landlock_* system calls";
            problems.push(problem(ProblemKind::Unconfined, "", "is not confined".to_owned(), why));
        }
        if self.outdated {
            problems.push(problem(
                ProblemKind::GatewayOutdated,
                "",
                format!("runs the outdated version {}", self.version),
                "",
            ));
        }
        problems
    }
}
