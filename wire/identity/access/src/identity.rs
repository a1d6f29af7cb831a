//! Users of an OpenID provider.

use std::fmt;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// As in OpenID Connect Core, section 2.
const SUBJECT_BYTES_MAX: usize = 255;

/// The only claims that a provider never changes or gives to somebody else.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ProviderIdentity {
    /// The provider's address, without a slash at its end.
    pub issuer: String,
    /// The claim `sub`.
    pub subject: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a subject must have 1 to {SUBJECT_BYTES_MAX} bytes, and no control characters")]
pub struct InvalidSubject;

impl ProviderIdentity {
    pub fn new(issuer: &str, subject: &str) -> Result<Self, InvalidSubject> {
        if !(1..=SUBJECT_BYTES_MAX).contains(&subject.len()) || subject.contains(char::is_control) {
            return Err(InvalidSubject);
        }
        Ok(Self { issuer: issuer.to_owned(), subject: subject.to_owned() })
    }
}

impl fmt::Display for ProviderIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "subject `{}` of {}", self.subject, self.issuer)
    }
}
