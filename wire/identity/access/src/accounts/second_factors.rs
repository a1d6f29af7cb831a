//! Sets up, uses and resets second factors, and says who lacks one that is required.

use std::collections::BTreeSet;

use wire::UnixMicros;

use super::{Accounts, User};
use crate::command::AccountRefusal;
use crate::name::UserName;
use crate::second_factor::{RightCode, SecondFactor};

type Applied = Result<(), AccountRefusal>;

impl User {
    /// An account without a password leaves this to its OpenID provider.
    pub fn lacks_second_factor(&self) -> bool {
        self.password.is_some() && self.second_factor.is_none()
    }
}

impl Accounts {
    /// The hub nodes whose configuration requires a second factor. One is enough for the whole hub.
    pub fn second_factor_required_by(&self) -> &BTreeSet<u64> {
        &self.second_factor_required_by
    }

    /// Removes what the codes of apps are made from, for a backup. The accounts still need a recovery code then.
    pub fn forget_totp_secrets(&mut self) {
        for factor in self.users.values_mut().filter_map(|user| user.second_factor.as_mut()) {
            factor.secret = None;
        }
    }

    pub(super) fn enrol(
        &mut self,
        user: &UserName,
        factor: SecondFactor,
        replaces: Option<UnixMicros>,
    ) -> Applied {
        let account = self.user_mut(user)?;
        if account.second_factor.as_ref().map(|factor| factor.enrolled) != replaces {
            return Err(AccountRefusal::SecondFactorChanged(user.clone()));
        }
        (account.sessions_from, account.second_factor) = (factor.enrolled, Some(factor));
        // A password was enough to make them.
        if replaces.is_none() {
            self.remove_access_codes(user);
        }
        Ok(())
    }

    pub(super) fn use_code(&mut self, user: &UserName, enrolled: UnixMicros, code: RightCode) -> Applied {
        let factor = self.user_mut(user)?.second_factor.as_mut().filter(|factor| factor.enrolled == enrolled);
        let factor = factor.ok_or_else(|| AccountRefusal::SecondFactorChanged(user.clone()))?;
        factor.use_up(code).then_some(()).ok_or(AccountRefusal::CodeUsed)
    }

    pub(super) fn reset_second_factor(&mut self, now: UnixMicros, user: &UserName) -> Applied {
        let account = self.user_mut(user)?;
        account.second_factor.take().ok_or_else(|| AccountRefusal::NoSecondFactor(user.clone()))?;
        account.sessions_from = now;
        Ok(())
    }
}
