//! Who may approve, and what has been asked for and approved.
//!
//! An administrator can enter any account by changing it. So an account that somebody else changes loses its confirmation as
//! an approver, and its own approvals.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use wire::{SiteId, UnixMicros};

use super::{Accounts, User, check_count};
use crate::approval::{Approval, ApprovalCommand, ApprovalRequired, ApprovalRule};
use crate::command::AccountRefusal;
use crate::grant::Grant;
use crate::name::UserName;

const REQUESTS_MAX: usize = 1000;
const REQUESTS_PER_USER_MAX: usize = 20;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Approvals {
    /// By node.
    rules: BTreeMap<u64, ApprovalRule>,
    confirmed: BTreeSet<UserName>,
    requests: BTreeMap<String, Approval>,
}

impl Approvals {
    pub(super) fn is_unused(&self) -> bool {
        *self == Self::default()
    }

    pub(super) fn forget_all_but_rules(&mut self) {
        (self.confirmed, self.requests) = Default::default();
    }
}

impl Accounts {
    pub fn approval_rules(&self) -> &BTreeMap<u64, ApprovalRule> {
        &self.approvals.rules
    }

    /// The strictest node decides for the whole hub.
    pub fn approval_required(&self) -> ApprovalRequired {
        self.approvals.rules.values().map(|rule| rule.required_for).max().unwrap_or_default()
    }

    /// Those that any node names.
    pub fn approvers(&self) -> BTreeSet<&UserName> {
        self.approvals.rules.values().flat_map(|rule| &rule.approvers).collect()
    }

    /// Those that haven't ended, with their ids.
    pub fn approvals(&self, now: UnixMicros) -> impl Iterator<Item = (&String, &Approval)> {
        self.approvals.requests.iter().filter(move |(_, approval)| now < approval.ends_us)
    }

    /// Says why this account approves nothing, or nothing of that site.
    pub fn check_approver(&self, user: &UserName, site: Option<&SiteId>) -> Result<(), AccountRefusal> {
        let grants = &self.possible_approver(user)?.grants;
        if !self.approvals.confirmed.contains(user) {
            return Err(AccountRefusal::ApproverUnconfirmed(user.clone()));
        }
        match site.filter(|site| !grants.iter().any(|grant| grant.covers(site, self.labels(site)))) {
            Some(site) => Err(no_approver(user, &format!("it has no role at site {site}"))),
            None => Ok(()),
        }
    }

    /// Those who can approve requests about this site now.
    pub fn approvers_of(&self, site: &SiteId) -> impl Iterator<Item = &UserName> {
        self.approvals.confirmed.iter().filter(|user| self.check_approver(user, Some(site)).is_ok())
    }

    /// Whether anybody but its author can approve this request now.
    pub fn has_approver_for(&self, user: &UserName, site: &SiteId) -> bool {
        self.approvers_of(site).any(|approver| approver != user)
    }

    fn possible_approver(&self, user: &UserName) -> Result<&User, AccountRefusal> {
        if !self.approvals.rules.values().any(|rule| rule.approvers.contains(user)) {
            return Err(no_approver(user, "approvals.approvers in hub.toml doesn't name it"));
        }
        let account = self.users.get(user).ok_or_else(|| AccountRefusal::UnknownUser(user.clone()))?;
        match account.grants.iter().any(Grant::administers_all) {
            true => {
                Err(no_approver(user, "an administrator of all sites could create the account that asks"))
            }
            false => Ok(account),
        }
    }

    pub(super) fn apply_approval(
        &mut self,
        now: UnixMicros,
        command: &ApprovalCommand,
    ) -> Result<(), AccountRefusal> {
        self.approvals.requests.retain(|_, approval| now < approval.ends_us);
        match command {
            ApprovalCommand::SetRule { node, rule } => {
                self.approvals.rules.insert(*node, rule.clone());
                self.approvals.rules.retain(|_, rule| *rule != ApprovalRule::default());
            }
            ApprovalCommand::ConfirmApprover { user } => {
                self.possible_approver(user)?;
                self.approvals.confirmed.insert(user.clone());
            }
            ApprovalCommand::Ask { id, user, request } => {
                self.user_mut(user)?;
                let requests = &mut self.approvals.requests;
                let own = requests.values().filter(|approval| approval.user == *user).count();
                check_count("open requests of an account", own + 1, REQUESTS_PER_USER_MAX)?;
                check_count("open requests", requests.len() + 1, REQUESTS_MAX)?;
                requests
                    .entry(id.clone())
                    .or_insert_with(|| Approval::waiting(user.clone(), request.clone(), now));
            }
            ApprovalCommand::Approve { id, by } => {
                let waiting = self.approvals.requests.get(id).ok_or(AccountRefusal::UnknownApproval)?;
                self.check_approver(by, Some(&waiting.request.site))?;
                if waiting.user == *by {
                    return Err(no_approver(by, "this is its own request"));
                }
                if waiting.approved_by.is_some() {
                    return Err(AccountRefusal::NoChange);
                }
                let ends_us = now + Duration::from_secs(waiting.request.lasts_s.into());
                let approved = Approval { approved_by: Some(by.clone()), ends_us, ..waiting.clone() };
                self.approvals.requests.insert(id.clone(), approved);
            }
            ApprovalCommand::End { id } => {
                self.approvals.requests.remove(id).ok_or(AccountRefusal::UnknownApproval)?;
            }
            ApprovalCommand::KeepFootage => {}
        }
        Ok(())
    }

    /// The accounts of confirmed approvers, and of those who have asked.
    pub(super) fn trusted_accounts(&self) -> BTreeMap<UserName, Option<User>> {
        let asking = self.approvals.requests.values().map(|approval| &approval.user);
        asking
            .chain(&self.approvals.confirmed)
            .map(|name| (name.clone(), self.users.get(name).cloned()))
            .collect()
    }

    pub(super) fn distrust_changed(&mut self, before: &BTreeMap<UserName, Option<User>>) {
        let is_same =
            |name: &UserName| before.get(name).is_none_or(|was| was.as_ref() == self.users.get(name));
        self.approvals.confirmed.retain(is_same);
        self.approvals.requests.retain(|_, approval| is_same(&approval.user));
    }
}

fn no_approver(user: &UserName, why: &str) -> AccountRefusal {
    AccountRefusal::NoApprover { user: user.clone(), why: why.to_owned() }
}
