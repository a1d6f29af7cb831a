//! API tokens and setup links. Both expire, and only their hashes are stored.

use serde::{Deserialize, Serialize};
use wire::UnixMicros;

use crate::grant::{Grant, Scope};
use crate::principal::Principal;
use crate::secret::SecretHash;

/// A key for a program.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiToken {
    pub hash: SecretHash,
    pub grants: Vec<Grant>,
    pub expires: UnixMicros,
    pub created_by: String,
    /// Where it may post events without a role. It is no role, so a program that doesn't know it gives the token no rights.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub posts_events: Option<Scope>,
}

/// A link with which an administrator's account is created, once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdminSetupLink {
    pub hash: SecretHash,
    pub expires: UnixMicros,
    /// Who made it, if the hub records origins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<Principal>,
}
