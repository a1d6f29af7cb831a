//! Passwords, hashed with argon2id.

use std::fmt;

use argon2::Argon2;
use argon2::password_hash::phc;
use argon2::password_hash::{PasswordHasher, PasswordVerifier};
use serde::{Deserialize, Serialize};

/// As recommended by NIST SP 800-63B: length counts, not the kinds of characters.
const CHARACTERS_MIN: usize = 10;
/// Longer ones would only keep the processor busy.
const BYTES_MAX: usize = 1024;

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WeakPassword {
    #[error("the password is too short: use at least {CHARACTERS_MIN} characters, for example four words")]
    TooShort,
    #[error("the password is too long: use at most {BYTES_MAX} bytes")]
    TooLong,
    #[error("the password contains the user name: choose another one")]
    ContainsName,
}

/// A salted argon2id hash in the PHC format.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PasswordHash(String);

impl PasswordHash {
    /// Takes about 20 ms and 19 MiB of memory: call it on a blocking thread, and limit how many run at once.
    pub fn new(user: &str, password: &str) -> Result<Self, WeakPassword> {
        if password.chars().count() < CHARACTERS_MIN {
            return Err(WeakPassword::TooShort);
        }
        if password.len() > BYTES_MAX {
            return Err(WeakPassword::TooLong);
        }
        if password.to_lowercase().contains(&user.to_lowercase()) {
            return Err(WeakPassword::ContainsName);
        }
        Ok(Self::of(password))
    }

    #[allow(clippy::expect_used)]
    fn of(password: &str) -> Self {
        // It fails only for parameters out of range, and for passwords of 4 GiB.
        let hash =
            Argon2::default().hash_password(password.as_bytes()).expect("default parameters are valid");
        Self(hash.to_string())
    }

    /// Takes as long as [`Self::new`].
    pub fn verify(&self, password: &str) -> bool {
        password.len() <= BYTES_MAX
            && phc::PasswordHash::new(&self.0)
                .is_ok_and(|hash| Argon2::default().verify_password(password.as_bytes(), &hash).is_ok())
    }

    /// Works as long as checking a password, so that the answer's delay doesn't tell which accounts exist.
    pub fn dummy_verify() {
        let _ = Self::of("an account that doesn't exist");
    }
}

impl fmt::Debug for PasswordHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PasswordHash(..)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_salted_hash_verifies_only_its_own_password() {
        let hash = PasswordHash::new("ada", "correct horse battery").unwrap();
        assert!(hash.verify("correct horse battery") && !hash.verify("correct horse batterz"));
        assert_ne!(
            hash,
            PasswordHash::new("ada", "correct horse battery").unwrap(),
            "each has a salt of its own"
        );
        assert!(hash.0.starts_with("$argon2id$"), "{}", hash.0);
        assert_eq!(format!("{hash:?}"), "PasswordHash(..)");
    }

    #[test]
    fn weak_passwords_are_refused() {
        assert_eq!(PasswordHash::new("ada", "short"), Err(WeakPassword::TooShort));
        assert_eq!(PasswordHash::new("ada", "Ada-1234567"), Err(WeakPassword::ContainsName));
        assert_eq!(PasswordHash::new("ada", &"a".repeat(1025)), Err(WeakPassword::TooLong));
    }
}
