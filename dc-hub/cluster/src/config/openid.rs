//! The section `[openid]`: people who sign in with accounts of their organization.

use std::path::PathBuf;

use access::{CameraPattern, Grant, LabelName, Role, RoleLimits, Scope};
use serde::Deserialize;
use service::config::check::Validator;
use service::config::values::{Flag, Integer, Text};
use url::Url;
use wire::SiteId;

/// How people sign in with OpenID Connect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenIdConfig {
    /// The provider. Its description is at `/.well-known/openid-configuration` below this address.
    pub issuer: Url,
    pub client_id: String,
    /// A file with the client's secret.
    pub secret_file: PathBuf,
    /// The address of this hub, as browsers have it.
    pub hub: Url,
    /// The claim with the user name of the account here.
    pub user_claim: UserClaim,
    /// `None`: an administrator creates each account.
    pub groups: Option<GroupRoles>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupRoles {
    /// The claim of the ID token that lists the groups.
    pub claim: String,
    /// The scope without which the provider doesn't send that claim.
    pub scope: Option<String>,
    /// By group. A group may have several.
    pub grants: Vec<(String, Grant)>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum UserClaim {
    #[default]
    Email,
    PreferredUsername,
}

impl service::config::check::EnumSetting for UserClaim {
    const NAMES: &'static [(&'static str, Self)] =
        &[("email", Self::Email), ("preferred_username", Self::PreferredUsername)];
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [openid]", default)]
pub(super) struct OpenIdSection {
    issuer: Option<Text>,
    client_id: Option<Text>,
    secret_file: Option<Text>,
    hub: Option<Text>,
    user_claim: Option<Text>,
    groups_claim: Option<Text>,
    groups_scope: Option<Text>,
    group: Vec<GroupSection>,
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [[openid.group]]", default)]
struct GroupSection {
    name: Option<Text>,
    role: Option<Text>,
    sites: Option<Vec<Text>>,
    label: Option<Text>,
    export: Option<Flag>,
    cameras: Option<Vec<Text>>,
    last_minutes: Option<Integer>,
}

impl OpenIdSection {
    pub(super) fn check(self, check: &mut Validator) -> Option<OpenIdConfig> {
        let mut address = |key: &str, text, example: &str| {
            let text = check.required(key, text, example)?;
            check.noted(key, &text, |text| match input::url::read_ignoring_login(text, "https") {
                Ok(url) if ["http", "https"].contains(&url.value.scheme()) => Ok(url),
                Err(error) => Err(format!("{error}; write, for example, {example}")),
                _ => Err(format!("is not an address; write, for example, {example}")),
            })
        };
        let issuer = address("openid.issuer", self.issuer, "issuer = \"https://login.example.com/\"");
        let hub = address("openid.hub", self.hub, "hub = \"https://hub.example.com:8080/\"");
        let client_id = check.required("openid.client_id", self.client_id, "client_id = \"holdfast\"");
        let secret_file = check.path("openid.secret_file", self.secret_file, "openid-secret");
        check.require_readable("openid.secret_file", &secret_file, "write the client's secret into it");
        check.warn_unless_private("openid.secret_file", &secret_file);
        let user_claim = check.choice("openid.user_claim", self.user_claim);
        let sections = self.group.into_iter().enumerate();
        let grants: Vec<_> = sections.filter_map(|(index, group)| group.check(index, check)).collect();
        let groups = (!grants.is_empty()).then(|| GroupRoles {
            claim: self.groups_claim.map_or_else(|| "groups".to_owned(), |claim| claim.0),
            scope: self.groups_scope.map(|scope| scope.0),
            grants,
        });
        Some(OpenIdConfig {
            issuer: issuer?,
            client_id: client_id?,
            secret_file,
            hub: hub?,
            user_claim,
            groups,
        })
    }
}

impl GroupSection {
    fn check(self, index: usize, check: &mut Validator) -> Option<(String, Grant)> {
        let key = |name: &str| format!("openid.group[{index}].{name}");
        let name = check.required(&key("name"), self.name, "name = \"security\"");
        let role = check.required(&key("role"), self.role, "role = \"viewer\"");
        let parse_role =
            |text: &str| Role::from_name(text).ok_or("must be viewer, operator, administrator or auditor");
        let role = role.and_then(|text| check.parsed(&key("role"), &text, parse_role));
        let scope = match (self.sites, self.label) {
            (None, None) => Scope::All,
            (Some(sites), None) => {
                let site = |site: &Text| check.parsed(&key("sites"), &site.0, |text| SiteId::new(text));
                Scope::Sites(sites.iter().filter_map(site).collect())
            }
            (None, Some(label)) => check.parsed(&key("label"), &label.0, parse_label)?,
            (Some(_), Some(_)) => {
                check.problem(&key("label"), "can't be combined with sites; list the group twice instead");
                return None;
            }
        };
        let pattern = |camera: &Text| check.parsed(&key("cameras"), &camera.0, CameraPattern::new);
        let cameras = self.cameras.map(|all| all.iter().filter_map(pattern).collect());
        let minutes = self
            .last_minutes
            .map(|stated| check.integer(&key("last_minutes"), Some(stated), 0, 0..=u32::MAX.into()));
        let limits =
            RoleLimits { cameras, last_minutes: minutes.map(|minutes| minutes.try_into().unwrap_or(0)) };
        let grant = Grant { role: role?, scope, export: check.flag(self.export, false), limits };
        if let Err(why) = grant.check() {
            check.problem(&key("role"), format!("can't be given: {why}"));
        }
        Some((name?, grant))
    }
}

fn parse_label(text: &str) -> Result<Scope, String> {
    let (name, value) = text.split_once('=').ok_or("must be NAME=VALUE, for example \"region=north\"")?;
    Ok(Scope::Label {
        name: LabelName::new(name).map_err(|error| error.to_string())?,
        value: value.to_owned(),
    })
}
