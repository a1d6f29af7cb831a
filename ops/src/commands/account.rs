//! `holdfast user`, `holdfast token` and `holdfast admin`: who may use a hub.

use std::collections::BTreeSet;

use access::{CameraPattern, Grant, LabelName, ProviderIdentity, Role, RoleLimits, Scope, UserName};
use anyhow::Context;
use api::Outcome;
use api::accounts::{
    Changed, CreatedToken, FormerIssuer, Link, MovedIssuer, NewAccessCode, NewIdentity, NewPassword,
    NewToken, NewUser, RemovedToken, RemovedUser, TokenList, TokenView, UserList, UserView,
};
use serde::Serialize;
use ureq::http::Method;
use wire::SiteId;

use super::colours;
use super::common::CommonArgs;
use super::password::read_password;
use super::removal::RemovalArgs;
use super::table::{Table, cell};
use super::time::Clock;
use crate::client::{Client, Verbatim};

/// The body of an action that takes no arguments.
#[derive(Serialize)]
pub(super) struct Empty {}

/// The result of `holdfast admin link`.
#[derive(Serialize)]
struct WelcomeLink {
    url: String,
}

/// What an account or a token may do. By default it applies to all sites.
#[derive(clap::Args, Clone, Debug)]
pub struct GrantArgs {
    /// Role to grant
    #[arg(long, value_enum)]
    role: RoleName,
    #[command(flatten)]
    scope: ScopeArgs,
    /// Also allow exporting footage
    #[arg(long)]
    export: bool,
    #[command(flatten)]
    limits: LimitArgs,
}

#[derive(clap::Args, Clone, Debug)]
pub struct LimitArgs {
    /// Limit the role to these cameras in each of its sites: ids, or patterns such as 'till-*', separated by commas
    #[arg(long, value_name = "CAMERAS", value_delimiter = ',', value_parser = CameraPattern::new, requires = "role")]
    cameras: Option<Vec<CameraPattern>>,
    /// Limit the role to the recordings and events of the last minutes
    #[arg(long, value_name = "N", requires = "role")]
    last_minutes: Option<u32>,
    /// Limit the role to live pictures
    #[arg(long, conflicts_with = "last_minutes", requires = "role")]
    live_only: bool,
}

#[derive(clap::Args, Clone, Debug)]
pub struct ScopeArgs {
    /// Limit the role to these sites, separated by commas
    #[arg(long, value_name = "SITES", value_delimiter = ',', conflicts_with = "label")]
    sites: Vec<String>,
    /// Limit the role to sites with this label, such as region=north
    #[arg(long, value_name = "NAME=VALUE")]
    label: Option<String>,
}

#[derive(clap::ValueEnum, Clone, Copy, Debug)]
pub enum RoleName {
    /// View status, timelines, live video and recordings
    Viewer,
    /// Everything a viewer can do, plus failovers, holds, drills and maintenance
    Operator,
    /// Everything an operator can do, plus managing accounts and machines
    Administrator,
    /// Read the audit log and the status, but see no pictures or events
    Auditor,
}

#[derive(clap::Subcommand, Clone, Debug)]
pub enum UserCommand {
    /// List accounts and their permissions
    List(CommonArgs),
    /// Create an account; asks for its password, or reads it from standard input
    Add {
        /// User name
        name: String,
        /// Sign in with OpenID Connect instead of a password; NAME is the user's name or email address at the
        /// provider
        #[arg(long)]
        single_sign_on: bool,
        #[command(flatten)]
        grant: GrantArgs,
        #[command(flatten)]
        common: CommonArgs,
    },
    /// Replace an account's permissions
    Set {
        /// User name
        name: String,
        #[command(flatten)]
        grant: GrantArgs,
        #[command(flatten)]
        common: CommonArgs,
    },
    /// Set the password of an account, and end its sessions
    Password {
        /// User name
        name: String,
        #[command(flatten)]
        common: CommonArgs,
    },
    /// Let one user of the OpenID provider enter an account, instead of any other
    Bind {
        /// User name
        name: String,
        /// The user's ID at the provider (the claim `sub`); a refused sign-in and `holdfast audit` show it
        subject: String,
        #[command(flatten)]
        common: CommonArgs,
    },
    /// Separate an account from its user of the OpenID provider, and end its sessions and access codes
    Unbind {
        /// User name
        name: String,
        #[command(flatten)]
        common: CommonArgs,
    },
    /// Keep all accounts bound after the OpenID provider has got a new address, the one in openid.issuer
    MoveIssuer {
        /// The provider's former address
        from: String,
        #[command(flatten)]
        common: CommonArgs,
    },
    /// Remove the second factor of somebody who has lost it, and end the account's sessions
    ResetSecondFactor {
        /// User name
        name: String,
        #[command(flatten)]
        common: CommonArgs,
    },
    /// Remove an account, end its sessions, and list the tokens and links that it has made
    Remove {
        /// User name
        name: String,
        #[command(flatten)]
        removal: RemovalArgs,
        #[command(flatten)]
        common: CommonArgs,
    },
}

#[derive(clap::Subcommand, Clone, Debug)]
pub enum TokenCommand {
    /// List API tokens
    List(CommonArgs),
    /// Create an API token for a program, and print it once
    Add {
        /// Name for the token, such as the program that will use it
        name: String,
        /// Days until it expires
        #[arg(long, default_value_t = 90)]
        days: u32,
        /// Role to grant
        #[arg(long, value_enum, required_unless_present = "events_only")]
        role: Option<RoleName>,
        /// Instead of a role: it can post events, for a till or a door, and do nothing else
        #[arg(long, conflicts_with_all = ["role", "export", "LimitArgs"])]
        events_only: bool,
        #[command(flatten)]
        scope: ScopeArgs,
        /// Also allow exporting footage
        #[arg(long)]
        export: bool,
        #[command(flatten)]
        limits: LimitArgs,
        #[command(flatten)]
        common: CommonArgs,
    },
    /// Remove an API token, and list the tokens and links that it has made
    Remove {
        /// Name of the token
        name: String,
        #[command(flatten)]
        removal: RemovalArgs,
        #[command(flatten)]
        common: CommonArgs,
    },
}

#[derive(clap::Subcommand, Clone, Debug)]
pub enum AdminCommand {
    /// Print a one-time link that creates an administrator, valid for 24 hours
    Link(CommonArgs),
}

impl GrantArgs {
    fn grant(&self) -> anyhow::Result<Grant> {
        self.limits.limit(Grant::new(self.role.into(), self.scope.scope()?, self.export))
    }
}

impl LimitArgs {
    fn limit(&self, grant: Grant) -> anyhow::Result<Grant> {
        let limits = RoleLimits {
            cameras: self.cameras.clone().map(BTreeSet::from_iter),
            last_minutes: self.last_minutes.or(self.live_only.then_some(0)),
        };
        let grant = Grant { limits, ..grant };
        grant.check().map_err(anyhow::Error::msg)?;
        Ok(grant)
    }
}

impl From<RoleName> for Role {
    fn from(name: RoleName) -> Self {
        match name {
            RoleName::Auditor => Self::Auditor,
            RoleName::Viewer => Self::Viewer,
            RoleName::Operator => Self::Operator,
            RoleName::Administrator => Self::Administrator,
        }
    }
}

impl ScopeArgs {
    fn scope(&self) -> anyhow::Result<Scope> {
        Ok(match (&self.label, self.sites.is_empty()) {
            (Some(label), _) => {
                let (name, value) = label.split_once('=').context("--label takes NAME=VALUE")?;
                Scope::Label { name: LabelName::new(name)?, value: value.to_owned() }
            }
            (None, true) => Scope::All,
            (None, false) => {
                let sites = self.sites.iter().map(SiteId::new).collect::<Result<BTreeSet<_>, _>>();
                Scope::Sites(sites.context("--sites")?)
            }
        })
    }
}

impl UserCommand {
    pub fn run(&self) -> anyhow::Result<bool> {
        match self {
            UserCommand::List(common) => common.run(|hub| {
                let list = hub.fetch::<UserList>("/users")?.value;
                let text = describe_users(&list.users);
                Ok((list, text))
            }),
            UserCommand::Add { name, single_sign_on, grant, common } => common.run(|hub| {
                let (user, grants) = (UserName::new(name)?, vec![grant.grant()?]);
                let password = match single_sign_on {
                    true => None,
                    false => Some(read_password(&format!("Password for {name}: "))?),
                };
                let answer = change(hub, Method::POST, "/users", Some(&NewUser { user, password, grants }))?;
                Ok((answer, format!("Created {name}.\n")))
            }),
            UserCommand::Set { name, grant, common } => common.run(|hub| {
                let path = format!("/users/{}/grants", segment(name)?);
                let answer = change(hub, Method::PUT, &path, Some(&[grant.grant()?]))?;
                Ok((answer, format!("Changed {name}; this also applies to active sessions.\n")))
            }),
            UserCommand::Password { name, common } => common.run(|hub| {
                let body = NewPassword { password: read_password(&format!("New password for {name}: "))? };
                let answer =
                    change(hub, Method::PUT, &format!("/users/{}/password", segment(name)?), Some(&body))?;
                Ok((answer, format!("Set the password of {name} and ended its sessions.\n")))
            }),
            UserCommand::Bind { name, subject, common } => common.run(|hub| {
                let path = format!("/users/{}/identity", segment(name)?);
                change(hub, Method::PUT, &path, Some(&NewIdentity { subject: subject.clone() }))
                    .map(with_message)
            }),
            UserCommand::Unbind { name, common } => common.run(|hub| {
                let path = format!("/users/{}/identity", segment(name)?);
                change(hub, Method::DELETE, &path, None::<&()>).map(with_message)
            }),
            UserCommand::MoveIssuer { from, common } => common.run(|hub| {
                let body = FormerIssuer { from: from.clone() };
                hub.call(Method::POST, "/move-issuer", Some(&body)).map(with_message::<MovedIssuer>)
            }),
            UserCommand::ResetSecondFactor { name, common } => common.run(|hub| {
                let path = format!("/users/{}/second-factor", segment(name)?);
                change(hub, Method::DELETE, &path, None::<&()>).map(with_message)
            }),
            UserCommand::Remove { name, removal, common } => common.run(|hub| {
                let path = format!("/users/{}", segment(name)?);
                removal.run::<RemovedUser>(hub, (name, &path), |removed| &removed.made)
            }),
        }
    }
}

impl TokenCommand {
    pub fn run(&self) -> anyhow::Result<bool> {
        match self {
            TokenCommand::List(common) => common.run(|hub| {
                let list = hub.fetch::<TokenList>("/tokens")?.value;
                let text = describe_tokens(&list.tokens);
                Ok((list, text))
            }),
            TokenCommand::Add { name, days, role, events_only, scope, export, limits, common } => {
                common.run(|hub| {
                    let scope = scope.scope()?;
                    let posts_events = events_only.then(|| scope.clone());
                    let grants = Vec::from_iter(
                        role.map(|role| limits.limit(Grant::new(role.into(), scope, *export))).transpose()?,
                    );
                    let body = NewToken { name: UserName::new(name)?, days: *days, grants, posts_events };
                    let answer = hub.call::<Outcome<CreatedToken>>(Method::POST, "/tokens", Some(&body))?;
                    eprintln!("This token is shown only once; it expires in {days} days:");
                    let text = format!("{}\n", answer.result.token);
                    Ok((answer, text))
                })
            }
            TokenCommand::Remove { name, removal, common } => common.run(|hub| {
                let path = format!("/tokens/{}", segment(name)?);
                removal.run::<RemovedToken>(hub, (name, &path), |removed| &removed.made)
            }),
        }
    }
}

impl AdminCommand {
    pub fn run(&self) -> anyhow::Result<bool> {
        let AdminCommand::Link(common) = self;
        common.run(|hub| {
            let answer = hub.call::<Outcome<Link>>(Method::POST, "/admin-link", Some(&Empty {}))?;
            let local = super::local_daemon::find().filter(|local| local.url == hub.base());
            let base = local.and_then(|local| local.public_url).unwrap_or_else(|| hub.base().to_owned());
            let url = format!("{base}/welcome#{}", answer.result.link);
            eprintln!("Open this link within 24 hours to create an administrator. It works once:");
            let text = format!("{url}\n");
            Ok((WelcomeLink { url }, text))
        })
    }
}

/// Arguments of `holdfast access-code`.
#[derive(clap::Args, Clone, Debug)]
#[command(after_help = "\
Sign in at the site with `holdfast login NAME --at https://SITE:8081` and this code.")]
pub struct AccessCodeArgs {
    /// Site ID
    site: String,
    /// Remove your access code instead of creating one
    #[arg(long)]
    remove: bool,
    #[command(flatten)]
    common: CommonArgs,
}

impl AccessCodeArgs {
    pub fn run(&self) -> anyhow::Result<bool> {
        let path = format!("/sites/{}/access-code", self.site);
        if self.remove {
            let text = format!("Your access code for {} is removed.\n", self.site);
            return self.common.run(|hub| Ok((change(hub, Method::DELETE, &path, None::<&()>)?, text)));
        }
        self.common.run(|hub| {
            let answer = hub.call::<Outcome<NewAccessCode>>(Method::POST, &path, Some(&Empty {}))?;
            let NewAccessCode { code, sign_in, .. } = &answer.result;
            if !sign_in.advice.is_empty() {
                eprintln!("{}", crate::client::clean(&sign_in.advice));
            }
            eprintln!(
                "Your access code for {}, for signing in there while it can't reach the hub. It is shown \
                 only once:",
                self.site
            );
            let text = format!("{code}\n");
            Ok((answer, text))
        })
    }
}

fn change(
    hub: &Client,
    method: Method,
    path: &str,
    body: Option<&impl Serialize>,
) -> anyhow::Result<Verbatim<Outcome<Changed>>> {
    hub.call(method, path, body)
}

pub(super) fn with_message<T>(answer: Verbatim<Outcome<T>>) -> (Verbatim<Outcome<T>>, String) {
    let text = format!("Done: {}.\n", answer.message);
    (answer, text)
}

/// A name as a part of a path.
pub(super) fn segment(name: &str) -> anyhow::Result<String> {
    Ok(url::form_urlencoded::byte_serialize(UserName::new(name)?.as_str().as_bytes()).collect())
}

fn describe_users(users: &[UserView]) -> String {
    if users.is_empty() {
        return "No accounts. Create an administrator with `holdfast admin link`.\n".to_owned();
    }
    let mut table = Table::with_heading(&["NAME", "PERMISSIONS", "SIGNS IN WITH"]);
    for UserView { user, grants, has_password, identity, second_factor } in users {
        let password = if second_factor.is_some() { "password and second factor" } else { "password" };
        let ways_in = ways_in(has_password.then_some(password), identity.as_ref());
        table.row([cell(user.as_str()), cell(permissions(grants)), cell(ways_in)]);
    }
    table.render(colours())
}

fn describe_tokens(tokens: &[TokenView]) -> String {
    if tokens.is_empty() {
        return "No API tokens.\n".to_owned();
    }
    let (mut table, clock) = (Table::with_heading(&["NAME", "PERMISSIONS", "EXPIRES"]), Clock::system());
    for TokenView { name, grants, expires_us, posts_events, .. } in tokens {
        let events = posts_events.iter().map(|scope| format!("posts events for {scope}"));
        let permissions: Vec<_> = grants.iter().map(in_words).chain(events).collect();
        table.row([cell(name.as_str()), cell(permissions.join("; ")), cell(clock.full(*expires_us))]);
    }
    table.render(colours())
}

fn permissions(grants: &[Grant]) -> String {
    grants.iter().map(in_words).collect::<Vec<_>>().join("; ")
}

fn ways_in(password: Option<&str>, identity: Option<&ProviderIdentity>) -> String {
    match (password, identity) {
        (Some(password), None) => password.to_owned(),
        (Some(password), Some(identity)) => format!("{password}, or {identity}"),
        (None, Some(identity)) => identity.to_string(),
        (None, None) => "single sign-on, not bound yet".to_owned(),
    }
}

fn in_words(grant: &Grant) -> String {
    let Grant { role, scope, export, limits } = grant;
    format!("{} of {scope}{limits}{}", role.name(), if *export { ", with export" } else { "" })
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn account_lists_describe_grants_in_words() {
        let grants = json!([
            { "role": "operator", "scope": { "sites": ["shop-1", "shop-2"] }, "export": true },
            { "role": "viewer", "scope": "all" },
        ]);
        let text =
            describe_users(&[
                from_value(json!({ "user": "ada", "grants": grants, "has_password": true })).unwrap()
            ]);
        assert!(text.contains("operator of shop-1, shop-2, with export; viewer of all sites"), "{text}");
        assert!(describe_users(&[]).starts_with("No accounts."));
    }

    #[test]
    fn any_name_fits_into_a_path() {
        assert_eq!(segment("Ada+1@x").unwrap(), "ada%2B1%40x");
        assert!(segment("a/b").is_err());
    }
}
