//! The second factor of an account with a password: time-based codes (RFC 6238), and recovery codes.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};
use totp_rs::{Builder, Totp};
use wire::UnixMicros;

use crate::access_code::AccessCode;
use crate::name::UserName;
use crate::secret::SecretHash;

pub const RECOVERY_CODES: usize = 10;
const SECRET_BYTES: usize = 20;

/// What the hub shares with an authenticator app. Codes have six digits and change every 30 seconds.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TotpSecret([u8; SECRET_BYTES]);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecondFactor {
    /// `None` after a restore from a backup that anybody could read. Then only recovery codes work.
    pub(crate) secret: Option<TotpSecret>,
    /// Tells it from the account's earlier factors.
    pub enrolled: UnixMicros,
    /// No code of this period of 30 seconds, or of an earlier one, is accepted any more.
    pub(crate) last_step: u64,
    /// Those that are unused.
    pub(crate) recovery_codes: BTreeSet<SecretHash>,
}

/// A code that was found to be right. It counts only once the control log has used it up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RightCode {
    Step(u64),
    Recovery(SecretHash),
}

impl TotpSecret {
    pub fn random() -> Self {
        let drawn = [wire::clock::random_id(), wire::clock::random_id()].concat();
        Self(std::array::from_fn(|at| drawn[at]))
    }

    /// In Base32, for typing it into an app.
    pub fn reveal(&self) -> String {
        totp_rs::Secret::from(self.0).to_base32()
    }

    /// The reverse of [`Self::reveal`].
    pub fn from_text(text: &str) -> Option<Self> {
        totp_rs::Secret::try_from_base32(text).ok()?.as_bytes().try_into().ok().map(Self)
    }

    /// The `otpauth://` address that apps read from a QR code. It contains the secret.
    pub fn reveal_url(&self, user: &UserName) -> Option<String> {
        let named = self.builder().with_issuer(Some("Holdfast")).with_account_name(user.as_str());
        named.build().ok()?.to_url().ok()
    }

    /// The period whose code this is: the present one, or one next to it. Spaces and dashes don't matter.
    pub fn step_of(&self, typed: &str, now: UnixMicros) -> Option<u64> {
        let digits: String = typed.chars().filter(|c| !c.is_whitespace() && *c != '-').collect();
        let totp: Totp = self.builder().build().ok()?;
        totp.check(&digits, u64::try_from(now.0 / 1_000_000).ok()?)
    }

    fn builder(&self) -> Builder {
        Builder::new().with_secret(self.0)
    }
}

impl fmt::Debug for TotpSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TotpSecret(..)")
    }
}

impl SecondFactor {
    /// A code of the app may have been used already.
    pub fn check(&self, typed: &str, now: UnixMicros) -> Option<RightCode> {
        let step = self.secret.as_ref().and_then(|secret| secret.step_of(typed, now));
        let hash = AccessCode::from_user_input(typed).hash();
        step.map(RightCode::Step).or(self.recovery_codes.contains(&hash).then_some(RightCode::Recovery(hash)))
    }

    pub fn recovery_codes_left(&self) -> usize {
        self.recovery_codes.len()
    }

    pub fn takes_only_recovery_codes(&self) -> bool {
        self.secret.is_none()
    }

    /// Returns whether it was still unused.
    pub(crate) fn use_up(&mut self, code: RightCode) -> bool {
        match code {
            RightCode::Step(step) => {
                let is_later = step > self.last_step;
                self.last_step = self.last_step.max(step);
                is_later
            }
            RightCode::Recovery(hash) => self.recovery_codes.remove(&hash),
        }
    }
}
