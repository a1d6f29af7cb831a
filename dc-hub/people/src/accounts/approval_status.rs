//! Tells the status which requests wait, and where nobody could approve one.

use access::{ApprovalRequired, UserName};
use api::status::{ApprovalStatus, WaitingRequest};
use decide::control::ControlState;
use wire::UnixMicros;

pub fn approval_status(state: &ControlState, now: UnixMicros) -> ApprovalStatus {
    let accounts = state.accounts();
    let waiting = accounts.approvals(now).filter_map(|(id, approval)| {
        Some(WaitingRequest {
            since_us: approval.waits_since()?,
            id: id.clone(),
            site: approval.request.site.to_string(),
            has_approver: accounts.has_approver_for(&approval.user, &approval.request.site),
        })
    });
    let mut status = ApprovalStatus {
        required_for: accounts.approval_required(),
        waiting: waiting.collect(),
        ..ApprovalStatus::default()
    };
    if status.required_for != ApprovalRequired::Nothing {
        let obstacle = |user: &UserName| accounts.check_approver(user, None).err().map(|why| why.to_string());
        status.obstacles = accounts.approvers().into_iter().map(obstacle).collect();
        let in_service = state.sites().iter().filter(|(_, site)| site.removed.is_none());
        let uncovered = in_service.filter(|(site, _)| accounts.approvers_of(site).next().is_none());
        status.sites_without_approver = uncovered.map(|(site, _)| site.to_string()).collect();
    }
    status
}
