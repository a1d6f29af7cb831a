//! Binds accounts to users of an OpenID provider: each account to at most one, and each user to at most one account.

use wire::UnixMicros;

use super::Accounts;
use crate::command::AccountRefusal;
use crate::grant::Grant;
use crate::identity::ProviderIdentity;
use crate::name::UserName;

type Applied = Result<(), AccountRefusal>;

impl Accounts {
    /// The account that is bound to this user of a provider.
    pub fn bound_to(&self, identity: &ProviderIdentity) -> Option<&UserName> {
        self.users.iter().find(|(_, user)| user.identity.as_ref() == Some(identity)).map(|(name, _)| name)
    }

    pub(super) fn bind(&mut self, now: UnixMicros, user: &UserName, identity: &ProviderIdentity) -> Applied {
        self.check_free_for(user, identity)?;
        match &self.user_mut(user)?.identity {
            Some(bound) if bound == identity => return Ok(()),
            Some(_) => self.unbind(now, user)?,
            None => {}
        }
        let account = self.user_mut(user)?;
        account.identity = Some(identity.clone());
        // Its sessions are those of whoever had its name at the provider.
        if account.password.is_none() {
            account.sessions_from = now;
        }
        Ok(())
    }

    pub(super) fn unbind(&mut self, now: UnixMicros, user: &UserName) -> Applied {
        let account = self.user_mut(user)?;
        account.identity.take().ok_or_else(|| AccountRefusal::NotBound(user.clone()))?;
        account.sessions_from = now;
        self.remove_access_codes(user);
        Ok(())
    }

    /// The account may have been bound, or got a password, since the sign-in looked at it.
    pub(super) fn claim(
        &mut self,
        now: UnixMicros,
        user: &UserName,
        identity: &ProviderIdentity,
        grants: Option<&[Grant]>,
    ) -> Applied {
        self.check_free_for(user, identity)?;
        let account = self.user_mut(user)?;
        if account.password.is_some() || account.identity.as_ref().is_some_and(|bound| bound != identity) {
            return Err(AccountRefusal::NotClaimable(user.clone()));
        }
        if let Some(grants) = grants {
            self.set_grants(user, grants)?;
        }
        self.bind(now, user, identity)
    }

    pub(super) fn create_bound_user(
        &mut self,
        now: UnixMicros,
        user: &UserName,
        identity: &ProviderIdentity,
        grants: &[Grant],
    ) -> Applied {
        self.check_free_for(user, identity)?;
        self.create_user(now, user, grants, &None)?;
        self.bind(now, user, identity)
    }

    pub(super) fn move_issuer(&mut self, from: &str, to: &str) -> Applied {
        let mut moved = Vec::new();
        for (name, user) in &self.users {
            if let Some(old) = user.identity.as_ref().filter(|identity| identity.issuer == from) {
                let new = ProviderIdentity { issuer: to.to_owned(), subject: old.subject.clone() };
                self.check_free_for(name, &new)?;
                moved.push((name.clone(), new));
            }
        }
        if moved.is_empty() {
            return Err(AccountRefusal::UnknownIssuer(from.to_owned()));
        }
        for (name, identity) in moved {
            self.user_mut(&name)?.identity = Some(identity);
        }
        Ok(())
    }

    fn check_free_for(&self, user: &UserName, identity: &ProviderIdentity) -> Applied {
        match self.bound_to(identity) {
            Some(other) if other != user => Err(AccountRefusal::AlreadyBound(other.clone())),
            _ => Ok(()),
        }
    }
}
