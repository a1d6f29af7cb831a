//! Granting and revoking the issuers with which hub nodes sign certificates.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct NewIssuerKey {
    /// The name of the node that makes and keeps the key.
    pub node: String,
}

/// What the holder of the root key needs to sign an issuer.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct IssuerSigningRequest {
    /// PKCS #10, in PEM format.
    pub signing_request: String,
    /// The root certificates that the node trusts, in PEM format.
    pub roots: String,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct NewIssuer {
    pub node: String,
    /// For the key of the node's last signing request, signed by the root. In PEM format.
    #[schema(max_length = 65536)]
    pub certificate: String,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct GrantedIssuer {
    /// Its id.
    pub issuer: String,
    pub message: String,
}

/// Machines are named like `site shop-1`, `gateway shop-1/door` and `node hub-2`.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct IssuerRevocation {
    /// The ids of the issuers that are revoked.
    pub issuers: Vec<String>,
    /// How many machines stay trusted, because the hub knew their keys.
    pub honoured: usize,
    /// Machines whose keys the hub can't vouch for. They have to join again if a revoked issuer has signed them.
    pub unknown: Vec<String>,
    /// Machines that haven't said that they obey the revocation of an issuer.
    pub not_enforcing: Vec<String>,
}

/// What a verifier needs to trust an installation.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct AuthorityFile {
    /// The file for `holdfast verify --ca`: the root, and what is revoked now.
    pub pem: String,
    /// For `--fingerprint`. There are several roots while the authority is being replaced.
    pub fingerprints: Vec<String>,
}
