//! What the status needs to know about approvals, and about the tokens that get past them.

use access::ApprovalRequired;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

use super::problem_kind::ProblemKind;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ApprovalStatus {
    pub required_for: ApprovalRequired,
    /// Set if nobody can approve anything: why each of the named approvers can't.
    pub obstacles: Option<Vec<String>>,
    /// The sites at which no approver has a role.
    pub sites_without_approver: Vec<String>,
    pub waiting: Vec<WaitingRequest>,
}

/// It has neither the author, nor the cameras, the period or the reason, since alerts go to people without an account.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WaitingRequest {
    pub id: String,
    pub site: String,
    pub since_us: UnixMicros,
    /// Whether anybody but its author can approve it.
    pub has_approver: bool,
}

/// The `[[watch_token]]` sections of a site that aren't limited to live pictures.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ReplayingTokens {
    pub count: u32,
    /// Of the first five.
    pub names: Vec<String>,
}

impl ReplayingTokens {
    pub const NAMES_MAX: usize = 5;
}

impl ProblemKind {
    /// A problem of such a kind that names a site is about a request, so it is only for those who oversee requests there.
    pub fn is_of_approvals(self) -> bool {
        matches!(self, Self::ApprovalWaits | Self::NoApprover)
    }
}
