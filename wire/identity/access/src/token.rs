//! API tokens and setup links. Both expire, and only their hashes are stored.

use serde::{Deserialize, Serialize};
use wire::UnixMicros;

use crate::grant::Grant;
use crate::secret::SecretHash;

/// A key for a program.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiToken {
    pub hash: SecretHash,
    pub grants: Vec<Grant>,
    pub expires: UnixMicros,
    pub created_by: String,
}

/// A link with which an administrator's account is created, once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdminSetupLink {
    pub hash: SecretHash,
    pub expires: UnixMicros,
}
