//! Removing an account or a token, and what it leaves behind.

use access::UserName;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

#[derive(Serialize, Deserialize, ToSchema)]
pub struct RemovedUser {
    #[schema(value_type = String)]
    pub user: UserName,
    pub made: Made,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct RemovedToken {
    #[schema(value_type = String)]
    pub name: UserName,
    pub made: Made,
}

/// The ways in that an account or a token has made, also through its tokens, and that worked until its removal.
#[derive(Default, Serialize, Deserialize, ToSchema)]
pub struct Made {
    pub tokens: Vec<MadeToken>,
    pub links: Vec<MadeLink>,
    /// The machines that its unused join tokens invite.
    pub join_tokens: Vec<String>,
    /// It has made the unused link for a new administrator.
    pub admin_link: bool,
    /// Whether all of these end with it.
    pub ended: bool,
    /// Always false.
    pub may_lack_links: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct MadeToken {
    #[schema(value_type = String)]
    pub name: UserName,
    pub by: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct MadeLink {
    /// The id of the case's export.
    pub export: String,
    /// The case's number.
    pub case: String,
    pub link: u32,
    pub recipient: String,
    pub by: String,
    #[schema(value_type = i64)]
    pub until_us: UnixMicros,
}

impl Made {
    /// One phrase for each.
    pub fn in_words(&self) -> Vec<String> {
        let tokens = self.tokens.iter().map(|MadeToken { name, by }| format!("token {name} (made by {by})"));
        let links = self.links.iter().map(|MadeLink { case, link, recipient, by, .. }| {
            format!("link {link} of case {case} for {recipient} (made by {by})")
        });
        let join_tokens = self.join_tokens.iter().map(|name| format!("the join token for {name}"));
        let admin_link = self.admin_link.then(|| "the link for a new administrator".to_owned());
        tokens.chain(links).chain(admin_link).chain(join_tokens).collect()
    }
}
