//! API tokens.

use access::{Grant, Scope, UserName};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

/// An API token, without the token itself.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct TokenView {
    #[schema(value_type = String)]
    pub name: UserName,
    pub grants: Vec<Grant>,
    #[schema(value_type = i64)]
    pub expires_us: UnixMicros,
    pub created_by: String,
    /// Where it may post events without a role.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub posts_events: Option<Scope>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct TokenList {
    pub tokens: Vec<TokenView>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct NewToken {
    #[schema(value_type = String)]
    pub name: UserName,
    pub grants: Vec<Grant>,
    /// Where it may post events. With empty `grants` it can do nothing else.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub posts_events: Option<Scope>,
    /// It expires after so many days: 1 to 731.
    #[schema(minimum = 1, maximum = 731)]
    pub days: u32,
}

/// A new API token.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct CreatedToken {
    #[schema(value_type = String)]
    pub name: UserName,
    /// It isn't shown again. Empty for a dry run.
    pub token: String,
    #[schema(value_type = i64)]
    pub expires_us: UnixMicros,
    /// As requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub posts_events: Option<Scope>,
}
