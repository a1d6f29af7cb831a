//! Roles from the groups of an OpenID provider.

use access::{AccountCommand, Grant, UserName};
use serde_json::Value;

use super::{AccountError, AccountService};
use crate::config::GroupRoles;

/// The roles for the verified claims of an ID token. A claim's name may be a path, such as `realm_access.roles`.
pub(super) fn grants(roles: &GroupRoles, claims: &Value) -> Vec<Grant> {
    let nested = || roles.claim.split('.').fold(claims, |value, name| &value[name]);
    let claim = claims.get(&roles.claim).unwrap_or_else(nested);
    // Some providers send a single group as a string.
    let groups = claim.as_array().map_or(std::slice::from_ref(claim), Vec::as_slice);
    let matching = roles.grants.iter().filter(|(name, _)| groups.iter().any(|group| group == name));
    matching.map(|(_, grant)| grant.clone()).collect()
}

impl AccountService {
    /// Gives an account the roles of its groups, creating it if necessary, and returns whether it has any role. Accounts with a
    /// password keep theirs, so that a mistake at the provider can't lock out local administrators.
    pub(super) async fn apply_group_roles(
        &self,
        user: UserName,
        grants: Vec<Grant>,
    ) -> Result<bool, AccountError> {
        let (state, has_role) = (self.log.state(), !grants.is_empty());
        let command = match state.accounts().users().get(&user) {
            Some(account) if account.password.is_some() || account.grants == grants => {
                return Ok(!account.grants.is_empty());
            }
            Some(_) => AccountCommand::SetGrants { user, grants },
            None if has_role => AccountCommand::CreateUser { user, grants, password: None },
            None => return Ok(false),
        };
        self.change(command).await?;
        Ok(has_role)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn groups_are_found_in_lists_strings_and_nested_claims() {
        let is_member = |claim: &str, claims: Value| {
            let roles = GroupRoles {
                claim: claim.to_owned(),
                scope: None,
                grants: vec![("it".to_owned(), Grant::administrator())],
            };
            !grants(&roles, &claims).is_empty()
        };
        assert!(is_member("groups", json!({ "groups": ["sales", "it"] })));
        assert!(is_member("https://example.com/groups", json!({ "https://example.com/groups": "it" })));
        assert!(is_member("realm.roles", json!({ "realm": { "roles": ["it"] } })));
        assert!(!is_member("groups", json!({ "groups": ["IT", "it-2", 7], "other": "it" })));
        assert!(!is_member("groups", json!({})));
    }
}
