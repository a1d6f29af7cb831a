//! The section `[approvals]`.

use access::{ApprovalRequired, ApprovalRule, UserName};
use serde::Deserialize;
use service::config::check::Validator;
use service::config::values::Text;

const APPROVERS_MAX: usize = 100;

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [approvals]", default)]
pub(super) struct ApprovalsSection {
    required_for: Option<Text>,
    approvers: Vec<Text>,
}

impl ApprovalsSection {
    pub(super) fn check(self, check: &mut Validator) -> ApprovalRule {
        let read = |text: &str| match text.trim().to_ascii_lowercase().as_str() {
            "nothing" => Ok(ApprovalRequired::Nothing),
            "exports" => Ok(ApprovalRequired::Exports),
            "recordings" => Ok(ApprovalRequired::Recordings),
            _ => Err("must be nothing, exports or recordings"),
        };
        let required_for = self
            .required_for
            .and_then(|text| check.parsed("approvals.required_for", &text.0, read))
            .unwrap_or_default();
        if self.approvers.is_empty() && required_for != ApprovalRequired::Nothing {
            check.problem(
                "approvals.approvers",
                "is missing, so nobody could approve; write, for example, approvers = [\"ada\"]",
            );
        } else if self.approvers.len() > APPROVERS_MAX {
            check.problem("approvals.approvers", format!("has more than {APPROVERS_MAX} names"));
        }
        let name = |name: &Text| check.parsed("approvals.approvers", &name.0, UserName::new);
        ApprovalRule { required_for, approvers: self.approvers.iter().filter_map(name).collect() }
    }
}
