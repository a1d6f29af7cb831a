//! Reads what an OpenID provider says about somebody. Pure.

use access::{GroupGrants, ProviderIdentity, ProviderUser, UserName};
use cluster::config::{GroupRoles, OpenIdConfig, UserClaim};
use serde_json::{Map, Value};
use wire::text::excerpt;

/// A refusal names this many claims.
const NAMES_SHOWN_MAX: usize = 40;

/// Claims whose origin was verified.
pub(super) struct Claims {
    pub(super) identity: ProviderIdentity,
    pub(super) id_token: Map<String, Value>,
    /// `None` if the provider wasn't asked; otherwise its answer, or why there is none.
    pub(super) user_info: Option<Result<Map<String, Value>, String>>,
}

impl Claims {
    /// Whether UserInfo could add something that matters.
    pub(super) fn are_incomplete(&self, config: &OpenIdConfig) -> bool {
        let lacks_groups = config.groups.as_ref().is_some_and(|roles| self.get(&roles.claim).is_none());
        lacks_groups
            || [name_claim(config.user_claim), "email_verified"].iter().any(|name| self.get(name).is_none())
    }

    pub(super) fn user(&self, user_claim: UserClaim, roles: Option<&GroupRoles>) -> ProviderUser {
        ProviderUser {
            identity: self.identity.clone(),
            name: self.name(name_claim(user_claim)),
            verified_address: self.sources().find_map(verified_address),
            groups: roles.map_or(GroupGrants::NotUsed, |roles| self.grants(roles)),
        }
    }

    /// The names of the claims, without their values.
    pub(super) fn describe(&self) -> String {
        let names = |claims: &Map<String, Value>| {
            let shown: Vec<_> = claims.keys().take(NAMES_SHOWN_MAX).map(|name| excerpt(name)).collect();
            shown.join(", ") + if claims.len() > NAMES_SHOWN_MAX { ", …" } else { "" }
        };
        let user_info = match &self.user_info {
            None => String::new(),
            Some(Ok(claims)) => format!(" At UserInfo: {}.", names(claims)),
            Some(Err(why)) => format!(" UserInfo failed: {}.", excerpt(why)),
        };
        format!("Claims in the ID token: {}.{user_info}", names(&self.id_token))
    }

    fn sources(&self) -> impl Iterator<Item = &Map<String, Value>> {
        [&self.id_token].into_iter().chain(self.user_info.iter().flatten())
    }

    /// A claim's name may be a path, such as `realm_access.roles`.
    fn get(&self, name: &str) -> Option<&Value> {
        self.sources().find_map(|claims| {
            let nested = || {
                let (first, rest) = name.split_once('.')?;
                rest.split('.').try_fold(claims.get(first)?, |value, name| value.get(name))
            };
            claims.get(name).or_else(nested).filter(|value| !value.is_null())
        })
    }

    fn name(&self, claim: &str) -> Result<UserName, String> {
        let text = self.get(claim).and_then(Value::as_str);
        let text = text
            .ok_or_else(|| format!("the provider didn't send the claim `{claim}`: see openid.user_claim"))?;
        UserName::new(text)
            .map_err(|error| format!("`{}` can't be the name of an account: {error}", excerpt(text)))
    }

    fn grants(&self, roles: &GroupRoles) -> GroupGrants {
        let claim = &roles.claim;
        let groups: Vec<&str> = match self.get(claim) {
            Some(Value::Array(groups)) => groups.iter().filter_map(Value::as_str).collect(),
            Some(Value::String(group)) => vec![group],
            // Zitadel's roles.
            Some(Value::Object(groups)) => groups.keys().map(String::as_str).collect(),
            Some(_) => return GroupGrants::Unknown(format!("the claim `{claim}` isn't a list of groups")),
            // Entra refers to another service if there are more than 200.
            None if self.get("_claim_names").is_some_and(|elsewhere| elsewhere.get(claim).is_some()) => {
                return GroupGrants::Unknown(format!(
                    "the provider left out the claim `{claim}`, as it does for people in too many groups: have it send \
                     only the groups that are assigned to this application"
                ));
            }
            None => {
                return GroupGrants::Unknown(format!(
                    "the provider didn't send the claim `{claim}`: either you are in no group, or openid.groups_scope \
                     or openid.groups_claim has to be set"
                ));
            }
        };
        // Keycloak sends paths.
        let is_in =
            |name: &str| groups.iter().any(|group| *group == name || group.strip_prefix('/') == Some(name));
        let matching = roles.grants.iter().filter(|(name, _)| is_in(name));
        GroupGrants::Known(matching.map(|(_, grant)| grant.clone()).collect())
    }
}

fn name_claim(claim: UserClaim) -> &'static str {
    match claim {
        UserClaim::Email => "email",
        UserClaim::PreferredUsername => "preferred_username",
    }
}

/// The address and its confirmation must come from the same source.
fn verified_address(claims: &Map<String, Value>) -> Option<UserName> {
    let verified = claims.get("email_verified")?;
    let address = claims.get("email")?.as_str().filter(|_| *verified == true || *verified == "true")?;
    // The Kelvin sign becomes `k` in lower case, but belongs to another mailbox.
    let is_disguised = address.contains('\u{212a}');
    UserName::new(address).ok().filter(|_| !is_disguised)
}

#[cfg(test)]
mod tests {
    use access::Grant;
    use serde_json::json;

    use super::*;

    fn claims(id_token: Value, user_info: Value) -> Claims {
        Claims {
            identity: ProviderIdentity::new("https://login.example.com", "1").unwrap(),
            id_token: serde_json::from_value(id_token).unwrap(),
            user_info: Some(Ok(serde_json::from_value(user_info).unwrap())),
        }
    }

    /// `None` if the groups are unknown.
    fn is_member(claim: &str, sent: Value) -> Option<bool> {
        let grants = vec![("it".to_owned(), Grant::administrator())];
        let roles = GroupRoles { claim: claim.to_owned(), scope: None, grants };
        let found = claims(sent.clone(), json!({})).grants(&roles);
        assert_eq!(claims(json!({}), sent).grants(&roles), found, "UserInfo counts like the ID token");
        match found {
            GroupGrants::Known(grants) => Some(!grants.is_empty()),
            _ => None,
        }
    }

    #[test]
    fn groups_are_found_in_lists_strings_paths_objects_and_nested_claims() {
        for (claim, sent) in [
            ("groups", json!({ "groups": ["sales", "it"] })),
            ("groups", json!({ "groups": ["/it"] })),
            ("https://example.com/groups", json!({ "https://example.com/groups": "it" })),
            ("realm.roles", json!({ "realm": { "roles": ["it"] } })),
            ("urn:roles", json!({ "urn:roles": { "it": { "1": "example.com" } } })),
        ] {
            assert_eq!(is_member(claim, sent), Some(true), "{claim}");
        }
        let others = json!({ "groups": ["IT", "it-2", "/guests/it", 7], "other": "it" });
        assert_eq!(is_member("groups", others), Some(false));
    }

    #[test]
    fn an_absent_claim_is_not_an_empty_list() {
        assert_eq!(is_member("groups", json!({ "groups": [] })), Some(false));
        for sent in [json!({}), json!({ "groups": null }), json!({ "groups": true })] {
            assert_eq!(is_member("groups", sent), None);
        }
    }

    #[test]
    fn an_address_is_verified_only_if_its_own_source_says_so() {
        let verified = |id_token, user_info| {
            claims(id_token, user_info).user(UserClaim::Email, None).verified_address.map(String::from)
        };
        for yes in [json!(true), json!("true")] {
            let sent = json!({ "email": "Kim@x", "email_verified": yes });
            assert_eq!(verified(json!({}), sent).as_deref(), Some("kim@x"));
        }
        for no in [json!(false), json!("false"), json!(null), json!(1)] {
            assert_eq!(verified(json!({ "email": "kim@x", "email_verified": no }), json!({})), None);
        }
        assert_eq!(verified(json!({ "email": "kim@x" }), json!({ "email_verified": true })), None);
        assert_eq!(verified(json!({ "email": "\u{212a}im@x", "email_verified": true }), json!({})), None);
    }
}
