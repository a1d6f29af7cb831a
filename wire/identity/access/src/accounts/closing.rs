//! Closes in the accounts of a backup what was closed after it.
//!
//! Nobody gains an account, a token or a right here. A password or a factor is replaced only by the one that the account had last.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::{Accounts, GRANTS_MAX, User};
use crate::grant::{Grant, Role, Scope};
use crate::second_factor::SecondFactor;

impl Accounts {
    /// `newer` is a later state of the same hub. Returns each change in words.
    pub fn close_like(&mut self, newer: &Self) -> Vec<String> {
        let mut said = Vec::new();
        for name in Vec::from_iter(self.users.keys().cloned()) {
            // Somebody else may have got the name since.
            let is_same = self.principal(name.as_str()) == newer.principal(name.as_str());
            match (self.users.get_mut(&name), newer.users.get(&name).filter(|_| is_same)) {
                (Some(user), Some(later)) => {
                    said.extend(
                        user.close_like(later).into_iter().map(|what| format!("account {name} {what}")),
                    );
                }
                _ => {
                    self.users.remove(&name);
                    self.forget_origin(name.as_str());
                    self.remove_access_codes(&name);
                    said.push(format!("account {name} is removed"));
                }
            }
        }
        for (name, token) in self.tokens.clone() {
            if newer.tokens.get(&name).is_none_or(|later| later.hash != token.hash) {
                self.remove_token(&name);
                said.push(format!("token {name} is removed"));
            }
        }
        for (site, codes) in &mut self.access_codes {
            let later = newer.access_codes.get(site);
            let ended =
                codes.extract_if(.., |user, code| later.and_then(|later| later.get(user)) != Some(code));
            said.extend(
                ended.map(|(user, _)| format!("the access code of {user} for site {site} is removed")),
            );
        }
        said.extend(self.remove_labels_like(newer));
        said
    }

    /// The accounts and tokens of `newer` that are missing here, by their names in the audit log.
    pub fn lacking_of(&self, newer: &Self) -> Vec<String> {
        let users = newer.users.keys().filter(|name| !self.users.contains_key(name));
        let tokens = newer.tokens.keys().filter(|name| !self.tokens.contains_key(name));
        users.map(ToString::to_string).chain(tokens.map(crate::Principal::name_of_token)).collect()
    }

    /// For a hub that has forgotten a part of its past, in which sessions and approvals may have ended, approvers' accounts
    /// been changed, and the administrator's link been used.
    pub fn end_sessions_and_link(&mut self) {
        (self.session_key, self.admin_link) = (None, None);
        self.approvals.forget_all_but_rules();
    }

    /// Only those that give somebody a role. The others also choose who gets a site's alerts.
    fn remove_labels_like(&mut self, newer: &Self) -> Vec<String> {
        let of_users = self.users.values().flat_map(|user| &user.grants);
        let grants = of_users.chain(self.tokens.values().flat_map(|token| &token.grants));
        let posting = self.tokens.values().filter_map(|token| token.posts_events.as_ref());
        let mut granting = BTreeSet::new();
        for scope in grants.map(|grant| &grant.scope).chain(posting) {
            if let Scope::Label { name, value } = scope {
                granting.insert((name, value));
            }
        }
        let mut said = Vec::new();
        for (site, labels) in &mut self.labels {
            for (name, value) in &granting {
                let is_kept = newer.labels(site).and_then(|later| later.get(*name)) == Some(*value);
                if labels.get(*name) == Some(*value) && !is_kept {
                    Arc::make_mut(labels).remove(*name);
                    said.push(format!("site {site} has lost the label {name}={value}"));
                }
            }
        }
        self.labels.retain(|_, labels| !labels.is_empty());
        said
    }
}

impl User {
    /// Returns the ends of sentences about it.
    fn close_like(&mut self, later: &Self) -> Vec<&'static str> {
        let mut said = Vec::new();
        self.sessions_from = self.sessions_from.max(later.sessions_from);
        if self.password.is_some() && self.password != later.password {
            self.password.clone_from(&later.password);
            said.push("has its later password");
        }
        // An account with neither is open to whoever has its name at the provider.
        if (self.identity.is_some() || self.password.is_none()) && self.identity != later.identity {
            self.identity.clone_from(&later.identity);
            said.push("has its later binding to single sign-on");
        }
        // A factor that was reset stays, since the password alone would open the account without it.
        if let Some(factor) = &later.second_factor {
            let same = self.second_factor.take().filter(|own| own.enrolled == factor.enrolled);
            match &same {
                None => said.push("has its later second factor"),
                Some(own) if own.recovery_codes != factor.recovery_codes => {
                    said.push("has lost the recovery codes that it used");
                }
                Some(_) => {}
            }
            let secret = factor.secret.clone().or(same.and_then(|own| own.secret));
            self.second_factor = Some(SecondFactor { secret, ..factor.clone() });
        }
        let is_kept = |own: &Grant| later.grants.iter().any(|other| common(own, other).as_ref() == Some(own));
        if !self.grants.iter().all(is_kept) {
            let mut left = Vec::new();
            for own in &self.grants {
                for grant in later.grants.iter().filter_map(|other| common(own, other)) {
                    if left.len() < GRANTS_MAX && !left.contains(&grant) {
                        left.push(grant);
                    }
                }
            }
            self.grants = left;
            said.push("has lost the roles that were taken from it");
        }
        said
    }
}

/// What both allow. A label and a list of sites have nothing in common, since labels change.
fn common(one: &Grant, other: &Grant) -> Option<Grant> {
    let scope = match (&one.scope, &other.scope) {
        (Scope::All, scope) | (scope, Scope::All) => scope.clone(),
        (Scope::Sites(one), Scope::Sites(other)) if !one.is_disjoint(other) => Scope::Sites(one & other),
        (one, other) if one == other => one.clone(),
        _ => return None,
    };
    let (role, limits) = (one.role.min(other.role), one.limits.common(&other.limits)?);
    (role != Role::Auditor || one.role == other.role).then_some(Grant {
        role,
        scope,
        export: one.export && other.export,
        limits,
    })
}
