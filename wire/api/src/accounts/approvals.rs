//! Requests to see recordings, and who approves them.

use access::{Approval, ApprovalRequired, UserName};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ApprovalList {
    pub required_for: ApprovalRequired,
    pub approvers: Vec<Approver>,
    /// Those that wait or apply. The audit log has the earlier ones.
    pub approvals: Vec<ApprovalView>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct Approver {
    #[schema(value_type = String)]
    pub user: UserName,
    /// Why it approves nothing at present.
    pub obstacle: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ApprovalView {
    pub id: String,
    #[serde(flatten)]
    pub approval: Approval,
    /// Whether it waits, and you can approve it.
    pub may_approve: bool,
    pub may_end: bool,
    /// Whether its footage is kept beyond the retention until `ends_us`.
    #[serde(default)]
    #[schema(required = true)]
    pub keeps_footage: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ApprovalId {
    pub id: String,
}
