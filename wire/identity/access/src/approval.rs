//! Requests to see recordings, which a second person approves.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::{SiteId, UnixMicros};

use crate::name::UserName;

/// A request that nobody has approved ends after this time.
const WAIT_MAX: Duration = Duration::from_secs(7 * 24 * 3600);

/// What nobody gets without an approval. Each value includes the one before.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum ApprovalRequired {
    #[default]
    Nothing,
    Exports,
    Recordings,
}

/// The section `[approvals]` of one node's configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApprovalRule {
    pub required_for: ApprovalRequired,
    pub approvers: BTreeSet<UserName>,
}

/// What somebody asks to see.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ApprovalRequest {
    #[schema(value_type = String)]
    pub site: SiteId,
    /// 1 to 64 ids.
    pub cameras: BTreeSet<String>,
    /// The footage: at most 31 days.
    #[schema(value_type = i64)]
    pub from_us: UnixMicros,
    #[schema(value_type = i64)]
    pub to_us: UnixMicros,
    #[schema(max_length = 500)]
    pub reason: String,
    /// Whether it may also be exported.
    #[serde(default)]
    pub export: bool,
    /// How long the right lasts once it is approved: at most a week.
    pub lasts_s: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Approval {
    #[schema(value_type = String)]
    pub user: UserName,
    pub request: ApprovalRequest,
    /// Null while it waits.
    #[schema(value_type = Option<String>)]
    pub approved_by: Option<UserName>,
    /// When the right ends, or the wait for it.
    #[schema(value_type = i64)]
    pub ends_us: UnixMicros,
}

impl Approval {
    pub(crate) fn waiting(user: UserName, request: ApprovalRequest, now: UnixMicros) -> Self {
        Self { user, request, approved_by: None, ends_us: now + WAIT_MAX }
    }

    /// When it was asked for. `None` once it is approved.
    pub fn waits_since(&self) -> Option<UnixMicros> {
        self.approved_by.is_none().then(|| self.ends_us - WAIT_MAX)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ApprovalCommand {
    SetRule {
        node: u64,
        rule: ApprovalRule,
    },
    /// Root on a node vouches that this account is in its owner's hands alone.
    ConfirmApprover {
        user: UserName,
    },
    Ask {
        id: String,
        user: UserName,
        request: ApprovalRequest,
    },
    Approve {
        id: String,
        by: UserName,
    },
    /// Declines or withdraws a request, or ends its right early.
    End {
        id: String,
    },
    /// Changes no account. It raises the control log to the format in which requests keep their footage.
    KeepFootage,
}
