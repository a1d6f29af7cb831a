//! The accounts of a hub. Pure: every node computes the same from the same commands.

mod approvals;
mod bindings;
mod closing;
mod origins;
mod second_factors;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use wire::{SiteId, UnixMicros};

use self::approvals::Approvals;
use self::origins::Origins;
use crate::command::{AccountCommand, AccountRefusal};
use crate::compat::NoEndedSessions;
use crate::grant::{Grant, Labels, Scope};
use crate::identity::ProviderIdentity;
use crate::name::UserName;
use crate::password::PasswordHash;
use crate::principal::Principal;
use crate::second_factor::SecondFactor;
use crate::secret::SecretHash;
use crate::session::{Proof, Session, SessionId, SessionKey};
use crate::site_access::AccessCodeRecord;
use crate::token::{AdminSetupLink, ApiToken};

const USERS_MAX: usize = 1000;
const TOKENS_MAX: usize = 1000;
const GRANTS_MAX: usize = 100;
const LABELS_MAX: usize = 16;
/// People with an access code for one site.
pub const ACCESS_CODES_MAX: usize = 50;

/// Users, API tokens, labels of sites, and what sessions are checked with.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Accounts {
    users: BTreeMap<UserName, User>,
    tokens: BTreeMap<UserName, ApiToken>,
    /// Shared, since each command of the control log works on a copy.
    labels: BTreeMap<SiteId, Arc<Labels>>,
    admin_link: Option<AdminSetupLink>,
    session_key: Option<SessionKey>,
    access_codes: BTreeMap<SiteId, BTreeMap<UserName, SecretHash>>,
    /// Sessions that were ended early, and when they would have ended by themselves.
    #[serde(with = "pairs", skip_serializing_if = "BTreeMap::is_empty")]
    signed_out: BTreeMap<SessionId, UnixMicros>,
    ended_sessions: NoEndedSessions,
    /// `None` until [`AccountCommand::RecordOrigins`].
    #[serde(skip_serializing_if = "Option::is_none")]
    origins: Option<Origins>,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    second_factor_required_by: BTreeSet<u64>,
    #[serde(skip_serializing_if = "Approvals::is_unused")]
    approvals: Approvals,
}

/// Stores a map as a list, since JSON has no keys of bytes.
mod pairs {
    use serde::{Deserializer, Serializer};

    use super::{BTreeMap, Deserialize, SessionId, UnixMicros};

    type Sessions = BTreeMap<SessionId, UnixMicros>;

    pub(super) fn serialize<S: Serializer>(sessions: &Sessions, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(sessions)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Sessions, D::Error> {
        Ok(Vec::<(SessionId, UnixMicros)>::deserialize(deserializer)?.into_iter().collect())
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct User {
    pub grants: Vec<Grant>,
    /// `None` if the user signs in only with OpenID Connect.
    pub password: Option<PasswordHash>,
    /// Sessions that began earlier have ended.
    pub sessions_from: UnixMicros,
    /// Who enters this account through an OpenID provider.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub identity: Option<ProviderIdentity>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub second_factor: Option<SecondFactor>,
}

impl Accounts {
    pub fn users(&self) -> &BTreeMap<UserName, User> {
        &self.users
    }

    /// API tokens by name.
    pub fn tokens(&self) -> &BTreeMap<UserName, ApiToken> {
        &self.tokens
    }

    pub fn labels(&self, site: &SiteId) -> Option<&Labels> {
        self.labels.get(site).map(Arc::as_ref)
    }

    /// `None` until a node has set it.
    /// The values of all labels: those of sites, and those by which a role or a right is given.
    pub fn label_values(&self) -> impl Iterator<Item = &String> {
        let of_users = self.users.values().flat_map(|user| &user.grants);
        let grants = of_users.chain(self.tokens.values().flat_map(|token| &token.grants));
        let posting = self.tokens.values().filter_map(|token| token.posts_events.as_ref());
        let of_scopes = grants.map(|grant| &grant.scope).chain(posting).filter_map(|scope| match scope {
            crate::Scope::Label { value, .. } => Some(value),
            _ => None,
        });
        self.labels.values().flat_map(|labels| labels.values()).chain(of_scopes)
    }

    pub fn session_key(&self) -> Option<&SessionKey> {
        self.session_key.as_ref()
    }

    /// Removes the key with which sessions could be forged, for a backup. The next sign-in creates another one.
    pub fn forget_session_key(&mut self) {
        self.session_key = None;
    }

    /// Whether any account is an administrator of the whole hub.
    pub fn has_administrator(&self) -> bool {
        self.administrators().next().is_some()
    }

    /// Whether this link can be used to become administrator.
    pub fn has_admin_link(&self, link: SecretHash, now: UnixMicros) -> bool {
        self.admin_link.as_ref().is_some_and(|offered| offered.hash == link && now < offered.expires)
    }

    /// It may have expired.
    pub fn admin_link(&self) -> Option<&AdminSetupLink> {
        self.admin_link.as_ref()
    }

    fn administrators(&self) -> impl Iterator<Item = &UserName> {
        self.users
            .iter()
            .filter(|(_, user)| user.grants.iter().any(Grant::administers_all))
            .map(|(name, _)| name)
    }

    /// The session of a token, if it hasn't ended.
    pub fn session(&self, token: &str, now: UnixMicros) -> Option<Session> {
        let session = self.session_key?.open(token)?;
        let user = self.users.get(&session.user)?;
        // A node that doesn't know of the factor yet lets the password pass.
        let is_proven = user.second_factor.is_none() || session.proof() != Proof::Password;
        let lives = is_proven && session.began >= user.sessions_from && now < session.ends();
        (lives && !self.signed_out.contains_key(&session.id)).then_some(session)
    }

    /// The users who may sign in at a disconnected site, and their rights there.
    pub fn access_to(&self, site: &SiteId) -> Vec<AccessCodeRecord> {
        let labels = self.labels(site);
        let codes = self.access_codes.get(site).into_iter().flatten();
        let access = |(name, hash): (&UserName, &SecretHash)| {
            let is_required = !self.second_factor_required_by.is_empty();
            let grants =
                &self.users.get(name).filter(|user| !(is_required && user.lacks_second_factor()))?.grants;
            let here = grants.iter().filter(|grant| grant.covers(site, labels));
            let here =
                here.map(|grant| Grant { scope: Scope::All, ..grant.unapproved(self.approval_required()) });
            AccessCodeRecord::new(name.clone(), *hash, here.collect(), self.principal(name.as_str()).created)
        };
        codes.filter_map(access).collect()
    }

    /// The same for all sites for which anybody has a code.
    pub fn access_to_sites(&self) -> BTreeMap<&SiteId, Vec<AccessCodeRecord>> {
        self.access_codes.keys().map(|site| (site, self.access_to(site))).collect()
    }

    /// Applies a change that was made at `now`, by the clock of the node that proposed it.
    pub fn apply(&mut self, now: UnixMicros, command: &AccountCommand) -> Result<(), AccountRefusal> {
        command.grants().iter().try_for_each(Grant::check).map_err(AccountRefusal::InvalidGrant)?;
        let trusted = self.trusted_accounts();
        self.change(now, command)?;
        if !command.is_by_owner() {
            self.distrust_changed(&trusted);
        }
        Ok(())
    }

    fn change(&mut self, now: UnixMicros, command: &AccountCommand) -> Result<(), AccountRefusal> {
        self.signed_out.retain(|_, ends| *ends > now);
        match command {
            AccountCommand::SetSessionKey(_) if self.session_key.is_some() => {
                return Err(AccountRefusal::NoChange);
            }
            AccountCommand::SetSessionKey(key) => self.session_key = Some(*key),
            AccountCommand::OfferAdminLink(link) => self.admin_link = Some(link.clone()),
            AccountCommand::UseAdminLink { link, user, password } => {
                self.use_admin_link(now, *link, user, password)?;
            }
            AccountCommand::CreateUser { user, grants, password } => {
                self.create_user(now, user, grants, password)?
            }
            AccountCommand::SetGrants { user, grants } => self.set_grants(user, grants)?,
            AccountCommand::Approvals(command) => self.apply_approval(now, command)?,
            AccountCommand::SetPassword { user, password }
            | AccountCommand::ChangeOwnPassword { user, password } => {
                let known = self.user_mut(user)?;
                (known.password, known.sessions_from) = (Some(password.clone()), now);
            }
            AccountCommand::RemoveUser { user } => {
                self.user_mut(user)?;
                self.check_not_last_administrator(user)?;
                self.users.remove(user);
                self.forget_origin(user.as_str());
                self.remove_access_codes(user);
            }
            AccountCommand::BindUser { user, identity } => self.bind(now, user, identity)?,
            AccountCommand::UnbindUser { user } => self.unbind(now, user)?,
            AccountCommand::ClaimUser { user, identity, grants } => {
                self.claim(now, user, identity, grants.as_deref())?;
            }
            AccountCommand::CreateBoundUser { user, identity, grants } => {
                self.create_bound_user(now, user, identity, grants)?;
            }
            AccountCommand::MoveIssuer { from, to } => self.move_issuer(from, to)?,
            AccountCommand::EndSession { session, ends } => {
                self.signed_out.insert(*session, *ends);
            }
            AccountCommand::CreateToken { name, token } => self.create_token(now, name, token)?,
            AccountCommand::RemoveToken { name } => {
                self.remove_token(name).ok_or_else(|| AccountRefusal::UnknownToken(name.clone()))?;
            }
            AccountCommand::SetAccessCode { site, user, code } => {
                self.user_mut(user)?;
                let codes = self.access_codes.entry(site.clone()).or_default();
                let others = codes.keys().filter(|other| *other != user).count();
                check_count("access codes of a site", others + 1, ACCESS_CODES_MAX)?;
                codes.insert(user.clone(), *code);
            }
            AccountCommand::RemoveAccessCode { site, user } => {
                let codes = self.access_codes.get_mut(site).ok_or(AccountRefusal::NoChange)?;
                codes.remove(user).ok_or(AccountRefusal::NoChange)?;
            }
            AccountCommand::SetLabels { site, labels } if labels.is_empty() => {
                self.labels.remove(site).ok_or(AccountRefusal::NoChange)?;
            }
            AccountCommand::SetLabels { site, labels } => {
                check_count("labels of a site", labels.len(), LABELS_MAX)?;
                self.labels.insert(site.clone(), Arc::new(labels.clone()));
            }
            AccountCommand::RecordOrigins => {
                self.origins.get_or_insert_default();
            }
            AccountCommand::EnrolSecondFactor { user, secret, step, recovery_codes, replaces } => {
                let (secret, recovery_codes) = (Some(secret.clone()), recovery_codes.clone());
                let factor = SecondFactor { secret, enrolled: now, last_step: *step, recovery_codes };
                self.enrol(user, factor, *replaces)?;
            }
            AccountCommand::UseCode { user, enrolled, code } => self.use_code(user, *enrolled, *code)?,
            AccountCommand::ResetSecondFactor { user } => self.reset_second_factor(now, user)?,
            AccountCommand::RequireSecondFactor { node, is_required: true } => {
                self.second_factor_required_by.insert(*node);
            }
            AccountCommand::RequireSecondFactor { node, is_required: false } => {
                self.second_factor_required_by.remove(node);
            }
        }
        Ok(())
    }

    fn use_admin_link(
        &mut self,
        now: UnixMicros,
        link: SecretHash,
        user: &UserName,
        password: &PasswordHash,
    ) -> Result<(), AccountRefusal> {
        if !self.has_admin_link(link, now) {
            return Err(AccountRefusal::InvalidLink);
        }
        let grants = vec![Grant::administrator()];
        // Also if there are a thousand accounts: the link is the way back in.
        let password = Some(password.clone());
        let earlier = self.users.remove(user);
        if earlier.is_none() {
            self.note_creation(now, user.to_string(), None);
        }
        let second_factor = earlier.and_then(|earlier| earlier.second_factor);
        self.users.insert(
            user.clone(),
            User { grants, password, sessions_from: now, identity: None, second_factor },
        );
        self.admin_link = None;
        Ok(())
    }

    fn create_user(
        &mut self,
        now: UnixMicros,
        user: &UserName,
        grants: &[Grant],
        password: &Option<PasswordHash>,
    ) -> Result<(), AccountRefusal> {
        check_count("accounts", self.users.len() + 1, USERS_MAX)?;
        check_count("roles of an account", grants.len(), GRANTS_MAX)?;
        if self.users.contains_key(user) {
            return Err(AccountRefusal::UserExists(user.clone()));
        }
        let new = User {
            grants: grants.to_vec(),
            password: password.clone(),
            sessions_from: now,
            identity: None,
            second_factor: None,
        };
        self.users.insert(user.clone(), new);
        self.note_creation(now, user.to_string(), None);
        Ok(())
    }

    fn set_grants(&mut self, user: &UserName, grants: &[Grant]) -> Result<(), AccountRefusal> {
        check_count("roles of an account", grants.len(), GRANTS_MAX)?;
        self.user_mut(user)?;
        if !grants.iter().any(Grant::administers_all) {
            self.check_not_last_administrator(user)?;
        }
        self.user_mut(user)?.grants = grants.to_vec();
        Ok(())
    }

    fn create_token(
        &mut self,
        now: UnixMicros,
        name: &UserName,
        token: &ApiToken,
    ) -> Result<(), AccountRefusal> {
        self.check_maker(&token.created_by)?;
        let expired = self.tokens.iter().filter(|(_, token)| token.expires <= now);
        for name in Vec::from_iter(expired.map(|(name, _)| name.clone())) {
            self.remove_token(&name);
        }
        check_count("API tokens", self.tokens.len() + 1, TOKENS_MAX)?;
        check_count("roles of a token", token.grants.len(), GRANTS_MAX)?;
        if self.tokens.contains_key(name) {
            return Err(AccountRefusal::TokenExists(name.clone()));
        }
        self.tokens.insert(name.clone(), token.clone());
        self.note_creation(now, Principal::name_of_token(name), Some(&token.created_by));
        Ok(())
    }

    fn remove_access_codes(&mut self, user: &UserName) {
        for codes in self.access_codes.values_mut() {
            codes.remove(user);
        }
    }

    fn user_mut(&mut self, user: &UserName) -> Result<&mut User, AccountRefusal> {
        self.users.get_mut(user).ok_or_else(|| AccountRefusal::UnknownUser(user.clone()))
    }

    fn check_not_last_administrator(&self, user: &UserName) -> Result<(), AccountRefusal> {
        match self.administrators().eq([user]) {
            true => Err(AccountRefusal::LastAdministrator(user.clone())),
            false => Ok(()),
        }
    }
}

fn check_count(what: &str, count: usize, max: usize) -> Result<(), AccountRefusal> {
    match count <= max {
        true => Ok(()),
        false => Err(AccountRefusal::TooMany { what: what.to_owned(), max }),
    }
}

#[cfg(test)]
mod tests;
