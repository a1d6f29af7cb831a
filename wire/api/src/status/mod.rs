//! The status that hubs and sites report, and the problems that follow from it.
//!
//! Problems are derived here and nowhere else, so all clients show the same ones.

mod agent;
mod alerting;
mod approvals;
mod archive;
mod assessment;
mod backlog;
mod card;
mod deletion;
mod diagnose;
mod encryption;
mod gateway;
mod hub;
pub mod human;
mod issuers;
mod limits;
mod line;
mod multicast;
mod nodes;
mod other_device;
mod problem;
mod problem_kind;
mod problem_origin;
mod process;
mod protection;
mod public_certificate;
mod recording;
mod reported;
mod retention;
mod rollout;
mod select;
mod site_line;
mod stopped_update;
mod store;
mod store_job;
mod stream;
mod transport;
mod versions;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

pub use agent::*;
pub use alerting::*;
pub use approvals::{ApprovalStatus, ReplayingTokens, WaitingRequest};
pub use archive::*;
pub use backlog::*;
pub use card::*;
pub use deletion::{DoomedFootage, WaitingDeletion};
pub use diagnose::store_problems;
pub use encryption::*;
pub use gateway::*;
pub use hub::*;
pub use issuers::*;
pub use limits::LimitUse;
pub use line::{LineBudget, UplinkLine};
pub use multicast::*;
pub use nodes::*;
pub use other_device::*;
pub use problem::*;
pub use process::*;
pub use protection::*;
pub use public_certificate::PublicCertificateStatus;
pub use recording::*;
pub use reported::{ReportedProblem, problems_for_hub};
pub use retention::*;
pub use rollout::{NextStep, Rollout, SetUpStep};
pub use site_line::{LineLoad, LineShortfall, SiteLine, TakeoverFit};
pub use stopped_update::StoppedUpdate;
pub use store::*;
pub use store_job::*;
pub use stream::*;
pub use transport::*;
pub use versions::*;

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(tag = "role", rename_all = "lowercase")]
pub enum Status {
    Hub(Box<HubStatus>),
    Site(Box<AgentStatus>),
}

impl Status {
    /// Derives the problems and the counts of versions and protected cameras from the other members.
    #[must_use]
    pub fn diagnosed(mut self, now: UnixMicros) -> Self {
        match &mut self {
            Self::Hub(hub) => {
                hub.add_absent_sites();
                hub.versions = hub.count_versions();
                hub.protected_cameras = Some(hub.count_protected_cameras(None));
                let mut problems = diagnose::hub(hub, now);
                diagnose::add_reported(&mut problems, &hub.sites, now);
                diagnose::link_causes(&mut problems, &hub.recording, &hub.sites);
                hub.problems = problems;
                for problem in &mut hub.problems {
                    problem.silenced = hub.alerts.silenced.get(&problem.id).cloned();
                    if let Some(names) = problem.site.as_ref().and_then(|site| hub.names.get(site)) {
                        problem.add_names(names);
                    }
                }
            }
            Self::Site(site) => {
                site.problems = diagnose::agent(site, now);
                diagnose::link_causes(&mut site.problems, &site.recording, &Default::default());
            }
        }
        self
    }

    pub fn problems(&self) -> &[Problem] {
        match self {
            Self::Hub(hub) => &hub.problems,
            Self::Site(site) => &site.problems,
        }
    }

    pub fn workers(&self) -> &[Worker] {
        match self {
            Self::Hub(hub) => &hub.workers,
            Self::Site(site) => &site.workers,
        }
    }
}
