//! Accounts, their users at the OpenID provider, and the labels by which roles are given.

use std::collections::BTreeMap;

use access::{Grant, LabelName, ProviderIdentity, UserName};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::second_factor::SecondFactorView;

/// An account.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct UserView {
    #[schema(value_type = String)]
    pub user: UserName,
    pub grants: Vec<Grant>,
    pub has_password: bool,
    /// Who enters it through an OpenID provider.
    pub identity: Option<ProviderIdentity>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub second_factor: Option<SecondFactorView>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct UserList {
    pub users: Vec<UserView>,
}

/// The account that was changed.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct Changed {
    #[schema(value_type = String)]
    pub user: UserName,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct Link {
    /// What follows `/welcome#` in the address. It works once, for 24 hours. Empty for a dry run.
    pub link: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct NewUser {
    #[schema(value_type = String)]
    pub user: UserName,
    /// Leave it out for somebody who signs in with OpenID Connect.
    pub password: Option<String>,
    pub grants: Vec<Grant>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct NewPassword {
    pub password: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct NewIdentity {
    /// The claim `sub` of a user of this hub's provider.
    pub subject: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct FormerIssuer {
    /// The provider's former address.
    pub from: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct MovedIssuer {
    pub issuer: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct LinkRequest {
    /// The present password of your account.
    pub password: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct StartedLink {
    /// The provider's page, to be opened with the cookie of this answer.
    pub url: String,
}

/// Names and values, for example `{"region": "north"}`.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(value_type = BTreeMap<String, String>)]
pub struct Labels(pub BTreeMap<LabelName, String>);

#[derive(Serialize, Deserialize, ToSchema)]
pub struct NewLabels {
    pub labels: Labels,
}
