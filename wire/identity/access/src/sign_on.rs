//! Decides which account a user of an OpenID provider enters. Pure.
//!
//! A name at the provider proves nothing: people may choose it, and it may be given to somebody else later.

use crate::accounts::{Accounts, User};
use crate::command::AccountCommand;
use crate::grant::Grant;
use crate::identity::ProviderIdentity;
use crate::name::UserName;

/// Somebody who has signed in at the provider.
#[derive(Clone, Debug)]
pub struct ProviderUser {
    pub identity: ProviderIdentity,
    /// The name of their account, or why the provider's claims have none.
    pub name: Result<UserName, String>,
    /// Their email address, if the provider has verified it.
    pub verified_address: Option<UserName>,
    pub groups: GroupGrants,
}

/// What somebody's groups at the provider allow.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GroupGrants {
    /// Roles don't come from groups at this hub.
    NotUsed,
    /// The provider didn't say, for this reason.
    Unknown(String),
    Known(Vec<Grant>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SignOn {
    pub user: UserName,
    /// Has to take effect first.
    pub change: Option<AccountCommand>,
    /// False if the change takes all roles away, so that no session begins.
    pub is_admitted: bool,
}

/// Nothing changes after a refusal.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SignOnRefusal {
    #[error("{0}")]
    NoName(String),
    #[error("{0}")]
    GroupsUnknown(String),
    #[error("{0} has no account here: an administrator creates one with `holdfast user add`")]
    NoAccount(UserName),
    #[error("{0} is in no group that has a role here: ask an administrator")]
    NoRole(UserName),
    #[error(
        "the account {0} has a password, and isn't linked to single sign-on: sign in with the password and link it \
         in the account menu, or ask an administrator for `holdfast user bind`"
    )]
    NotLinked(UserName),
    #[error(
        "the account {0} belongs to another user of the provider: an administrator can change that with \
         `holdfast user bind`"
    )]
    OtherSubject(UserName),
    #[error(
        "the account {0} belongs to a user of another provider: an administrator can change that with \
         `holdfast user bind`, or with `holdfast user move-issuer` if only the provider's address has changed"
    )]
    OtherIssuer(UserName),
    #[error(
        "the provider has not verified the email address {0}, and no group shows that this account is yours: ask \
         an administrator for `holdfast user bind`"
    )]
    Unproven(UserName),
}

impl Accounts {
    pub fn sign_on(&self, person: &ProviderUser) -> Result<SignOn, SignOnRefusal> {
        let user = match self.bound_to(&person.identity) {
            Some(user) => user.clone(),
            None => person.name.clone().map_err(SignOnRefusal::NoName)?,
        };
        match self.users().get(&user) {
            Some(account) => enter(user, account, person),
            None => create(user, person),
        }
    }
}

fn create(user: UserName, person: &ProviderUser) -> Result<SignOn, SignOnRefusal> {
    match person.grants()? {
        None => Err(SignOnRefusal::NoAccount(user)),
        Some([]) => Err(SignOnRefusal::NoRole(user)),
        Some(grants) => {
            let (identity, grants) = (person.identity.clone(), grants.to_vec());
            let change = AccountCommand::CreateBoundUser { user: user.clone(), identity, grants };
            Ok(SignOn { user, change: Some(change), is_admitted: true })
        }
    }
}

fn enter(user: UserName, account: &User, person: &ProviderUser) -> Result<SignOn, SignOnRefusal> {
    let is_bound = match &account.identity {
        Some(bound) if bound.issuer != person.identity.issuer => {
            return Err(SignOnRefusal::OtherIssuer(user));
        }
        Some(bound) if *bound != person.identity => return Err(SignOnRefusal::OtherSubject(user)),
        bound => bound.is_some(),
    };
    if account.password.is_some() {
        // It keeps its own roles, so that a mistake at the provider can't lock out local administrators.
        return match is_bound {
            true => Ok(SignOn { user, change: None, is_admitted: true }),
            false => Err(SignOnRefusal::NotLinked(user)),
        };
    }
    let grants = person.grants()?;
    // Any group won't do: a guard who takes an administrator's address would get that account.
    let shares_a_role = grants.unwrap_or_default().iter().any(|grant| account.grants.contains(grant));
    if !is_bound && !shares_a_role && person.verified_address.as_ref() != Some(&user) {
        return Err(SignOnRefusal::Unproven(user));
    }
    let is_admitted = grants.is_none_or(|grants| !grants.is_empty());
    let grants = grants.filter(|grants| *grants != account.grants).map(<[Grant]>::to_vec);
    let change = (!is_bound || grants.is_some()).then(|| AccountCommand::ClaimUser {
        user: user.clone(),
        identity: person.identity.clone(),
        grants,
    });
    Ok(SignOn { user, change, is_admitted })
}

impl ProviderUser {
    fn grants(&self) -> Result<Option<&[Grant]>, SignOnRefusal> {
        match &self.groups {
            GroupGrants::NotUsed => Ok(None),
            GroupGrants::Unknown(why) => Err(SignOnRefusal::GroupsUnknown(why.clone())),
            GroupGrants::Known(grants) => Ok(Some(grants)),
        }
    }
}

#[cfg(test)]
mod tests;
