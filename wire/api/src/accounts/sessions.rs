//! Signing in, at a hub or at a site.

use access::{Grant, UserName};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

#[derive(Serialize, Deserialize, ToSchema)]
pub struct SignIn {
    #[schema(value_type = String)]
    pub user: UserName,
    /// At a site: the access code.
    pub password: String,
    /// For an account with a second factor: the code of its app, or a recovery code.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
}

/// A new session.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct SignedIn {
    #[schema(value_type = String)]
    pub user: UserName,
    #[schema(value_type = i64)]
    pub ends_us: UnixMicros,
}

/// What a sign-in page has to know.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct SignInOptions {
    /// False at a site, where people sign in with access codes.
    pub is_hub: bool,
    /// Whether single sign-on is configured.
    pub has_openid: bool,
    /// Whether the hub still needs its first administrator.
    pub is_new: bool,
    /// The server's clock: Unix time in microseconds.
    #[schema(value_type = i64)]
    pub now_us: UnixMicros,
    /// The version of the daemon that answers.
    #[serde(default)]
    pub version: String,
}

/// The sender of the request.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct Whoami {
    pub name: String,
    pub grants: Vec<Grant>,
    /// The account has no rights until it has set up a second factor.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    pub must_enrol: bool,
    /// Absent unless the hub has approvers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approval_required_for: Option<access::ApprovalRequired>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct UseAdminLink {
    /// What follows `/welcome#` in the address.
    pub link: String,
    #[schema(value_type = String)]
    pub user: UserName,
    pub password: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct OwnPassword {
    pub old: String,
    pub new: String,
}

/// A code with which you sign in at a site while it isn't connected to the hub.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct NewAccessCode {
    #[schema(value_type = String)]
    pub user: UserName,
    /// It isn't shown again. The site learns it when it is connected. Empty for a dry run.
    #[schema(example = "7M2QK-0XVTA-9D4HB-C1WJN")]
    pub code: String,
    #[serde(flatten)]
    pub sign_in: SiteSignIn,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SiteSignIn {
    /// Whether the site listens for other machines. Null if it hasn't told this node.
    pub reachable: Option<bool>,
    /// Where to sign in, or why that isn't possible and what to do.
    #[serde(default)]
    #[schema(required = true)]
    pub advice: String,
}
