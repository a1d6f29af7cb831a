//! Removes an account or a token, and names or ends the ways in that it has made.

use std::sync::Arc;

use access::{AccountCommand, AccountRefusal, AdminSetupLink, Caller, Principal, Right, Secret, UserName};
use api::Outcome;
use api::accounts::{Made, MadeLink, MadeToken, RemovedToken, RemovedUser};
use api::footage::Job;
use axum::Extension;
use axum::extract::{Path, Query, State};
use cluster::sharing::{self, ShareError};
use decide::control::join::{JoinCommand, JoinRefusal};
use decide::control::{CommandRefusal, ControlCommand, ControlState};
use serde::Deserialize;
use serve::{ApiError, Audited, DryRun, ErrorKind, Flag, HubCases, Reach, needs};
use utoipa::IntoParams;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;
use wire::UnixMicros;

use super::http::App;
use super::{AccountError, AccountService};

/// A token may make further ones while it is being removed.
const ROUNDS_MAX: usize = 5;
/// In a message. The rest of the answer has them all.
const NAMED_MAX: usize = 20;

pub(super) fn routes() -> OpenApiRouter<Arc<AccountService>> {
    OpenApiRouter::default()
        .routes(needs(Right::Administer, Reach::AllSites, routes!(remove_user)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(remove_token)))
}

#[derive(Clone, Copy, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct Extent {
    /// Also end the tokens and links that it has made, and those that these tokens have made.
    #[param(value_type = Option<bool>)]
    all: Option<Flag>,
}

/// Remove an account. Whoever uses it is signed out
///
/// The answer names the tokens and links that it has made. They go on working, unless `all` is set.
#[utoipa::path(
    delete,
    path = "/users/{user}",
    tag = "accounts",
    params(DryRun, Extent),
    responses((status = 200, body = Outcome<RemovedUser>)),
)]
async fn remove_user(
    State(service): App,
    Query(dry_run): Query<DryRun>,
    Query(extent): Query<Extent>,
    Extension(caller): Extension<Caller>,
    Extension(cases): Extension<Arc<dyn HubCases>>,
    Path(user): Path<UserName>,
) -> Result<Audited<RemovedUser>, ApiError> {
    tracing::info!(%user, by = caller.name(), dry_run = dry_run.is_set(), "removing an account");
    let removal = Removal { service: &service, cases: &*cases, by: caller.name() };
    let command = AccountCommand::RemoveUser { user: user.clone() };
    let made = removal.run(user.as_str(), command, extent, dry_run).await?;
    let message = format!("account {user} is removed, and its sessions end{}", described(&made));
    Ok(dry_run.outcome(RemovedUser { user, made }, message))
}

/// Remove an API token. It stops working at once
///
/// The answer names the tokens and links that it has made. They go on working, unless `all` is set.
#[utoipa::path(
    delete,
    path = "/tokens/{name}",
    tag = "accounts",
    params(DryRun, Extent),
    responses((status = 200, body = Outcome<RemovedToken>)),
)]
async fn remove_token(
    State(service): App,
    Query(dry_run): Query<DryRun>,
    Query(extent): Query<Extent>,
    Extension(caller): Extension<Caller>,
    Extension(cases): Extension<Arc<dyn HubCases>>,
    Path(name): Path<UserName>,
) -> Result<Audited<RemovedToken>, ApiError> {
    tracing::info!(%name, by = caller.name(), dry_run = dry_run.is_set(), "removing an API token");
    let removal = Removal { service: &service, cases: &*cases, by: caller.name() };
    let command = AccountCommand::RemoveToken { name: name.clone() };
    let made = removal.run(&Principal::name_of_token(&name), command, extent, dry_run).await?;
    let message = format!("token {name} stops working{}", described(&made));
    Ok(dry_run.outcome(RemovedToken { name, made }, message))
}

struct Removal<'a> {
    service: &'a AccountService,
    cases: &'a dyn HubCases,
    by: &'a str,
}

impl Removal<'_> {
    async fn run(
        &self,
        name: &str,
        command: AccountCommand,
        extent: Extent,
        dry_run: DryRun,
    ) -> Result<Made, ApiError> {
        let (log, ends_all) = (&self.service.log, extent.all.is_some_and(|flag| flag.0));
        // This node may not know yet what was made at another.
        let state = if dry_run.is_set() {
            self.service.check(&command).await?;
            log.state()
        } else {
            sharing::current(log).await?
        };
        let mut makers = vec![state.accounts().principal(name)];
        let mut made = Made { ended: ends_all, ..self.find(&mut makers) };
        if dry_run.is_set() {
            return Ok(made);
        }
        if !ends_all {
            self.service.change(command).await?;
            return Ok(made);
        }
        // The removal comes last, so that a request that has failed halfway can be repeated.
        self.service.check(&command).await?;
        self.end(&made).await?;
        self.service.change(command).await?;
        for _ in 0..ROUNDS_MAX {
            let late = self.find(&mut makers);
            if late.in_words().is_empty() {
                return Ok(made);
            }
            self.end(&late).await?;
            made.tokens.extend(late.tokens);
            made.links.extend(late.links);
            made.join_tokens.extend(late.join_tokens);
            made.admin_link |= late.admin_link;
        }
        let detail =
            format!("{name} is removed, but its tokens keep making new ones: see `holdfast token list`");
        Err(ApiError::new(ErrorKind::Conflict, detail))
    }

    /// Adds the tokens that go back to `makers` to them.
    fn find(&self, makers: &mut Vec<Principal>) -> Made {
        // In this order, since a case is the hub's before it stops being this node's.
        let own = self.service.exports.own_cases();
        let (mut cases, state) = (self.cases.list(), self.service.log.state());
        cases.extend(own.into_iter().map(|own| own.job).filter(|job| state.cases().get(&job.id).is_none()));
        *makers = state.accounts().with_descendants(makers);
        // What has expired only by a doubted clock would work again once the clock is right.
        let now = wire::clock::trusted().map_or(UnixMicros(0), wire::clock::TrustedTime::get);
        made_by(makers, &state, &cases, now)
    }

    /// What somebody else has ended meanwhile is no error.
    async fn end(&self, made: &Made) -> Result<(), ApiError> {
        for link in &made.links {
            self.withdraw(link).await?;
        }
        for name in &made.join_tokens {
            let cancel = ControlCommand::Join(JoinCommand::CancelToken { name: name.clone() });
            match sharing::commit(&self.service.log, cancel).await {
                Ok(_) | Err(ShareError::Refused(CommandRefusal::Join(JoinRefusal::NoOpenToken(_)))) => {}
                Err(error) => return Err(error.into()),
            }
        }
        if made.admin_link {
            let expired =
                AdminSetupLink { hash: Secret::new("admin").hash(), expires: UnixMicros(0), by: None };
            self.service.change(AccountCommand::OfferAdminLink(expired)).await?;
        }
        for token in made.tokens.iter().rev() {
            match self.service.change(AccountCommand::RemoveToken { name: token.name.clone() }).await {
                Err(AccountError::Refused(CommandRefusal::Account(AccountRefusal::UnknownToken(_)))) => {}
                removed => removed?,
            }
        }
        Ok(())
    }

    async fn withdraw(&self, link: &MadeLink) -> Result<(), ApiError> {
        let (exports, id, number) = (self.service.exports.clone(), link.export.clone(), link.link);
        let _alone = self.service.exports.pause_changes().await;
        if self.cases.get(&id).is_some() {
            return self.cases.withdraw(id, number, self.by.to_owned()).await;
        }
        let withdraw = move || exports.withdraw_link(&id, number, wire::clock::wall());
        tokio::task::spawn_blocking(withdraw).await.map_err(ApiError::internal)?.map_err(ApiError::internal)
    }
}

/// What still works at `now`. The first of `makers` is the one that is being removed.
fn made_by(makers: &[Principal], state: &ControlState, cases: &[Job], now: UnixMicros) -> Made {
    let accounts = state.accounts();
    let tokens = makers.iter().skip(1).filter_map(|maker| accounts.token_of(maker));
    let tokens = tokens.filter(|(_, token)| now < token.expires);
    let links =
        cases.iter().flat_map(|job| job.links.iter().map(move |link| (job, link))).filter(|(_, link)| {
            let is_maker = |maker: &Principal| maker.has_made(&link.by, link.by_created_us, link.created_us);
            link.withdrawn_us.is_none() && now < link.until_us && makers.iter().any(is_maker)
        });
    // A join token has only its maker's name, and counts for whoever had that last.
    let has_name = |name: &str| {
        let last = accounts.principal(name);
        makers.iter().any(|maker| maker.name == name && (last.created.is_none() || last == *maker))
    };
    let invitations =
        state.joins().tokens.iter().filter(|token| token.check_usable(now).is_ok() && has_name(&token.by));
    // The log doesn't always know who has made this link. Then it may be any administrator's.
    let administers = |maker: &Principal| {
        let of_user = accounts.users().iter().find(|(user, _)| user.as_str() == maker.name);
        let of_token = accounts.token_of(maker).map(|(_, token)| &token.grants);
        of_user
            .map(|(_, user)| &user.grants)
            .or(of_token)
            .into_iter()
            .flatten()
            .any(access::Grant::administers_all)
    };
    let admin_link =
        accounts.admin_link().filter(|link| now < link.expires).is_some_and(|link| match &link.by {
            Some(by) => makers.contains(by),
            None => accounts.has_administrator() && makers.iter().any(administers),
        });
    Made {
        tokens: tokens
            .map(|(name, token)| MadeToken { name: name.clone(), by: token.created_by.clone() })
            .collect(),
        links: links
            .map(|(job, link)| MadeLink {
                export: job.id.clone(),
                case: job.case.as_ref().map(|case| case.number.clone()).unwrap_or_default(),
                link: link.number,
                recipient: link.recipient.clone(),
                by: link.by.clone(),
                until_us: link.until_us,
            })
            .collect(),
        join_tokens: invitations.map(|token| token.invitation.name().into_owned()).collect(),
        admin_link,
        ..Made::default()
    }
}

/// The end of a message, which also goes into the audit log.
fn described(made: &Made) -> String {
    let mut named = made.in_words();
    if named.len() > NAMED_MAX {
        let more = named.split_off(NAMED_MAX).len();
        named.push(format!("and {more} more"));
    }
    match (named.is_empty(), made.ended) {
        (true, _) => String::new(),
        (false, true) => format!("; what it has made ends too: {}", named.join(", ")),
        (false, false) => format!("; what it has made goes on working: {}", named.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use access::{Grant, Role};
    use decide::Term;
    use decide::control::LogPosition;

    use super::*;

    #[test]
    fn a_link_of_unknown_origin_counts_for_any_administrator() {
        let user = |name: &str, role| {
            let grants = vec![Grant { role, ..Grant::administrator() }];
            AccountCommand::CreateUser { user: UserName::new(name).unwrap(), grants, password: None }
        };
        let link = AdminSetupLink { hash: Secret::new("admin").hash(), expires: UnixMicros(9), by: None };
        let commands = [
            user("eve", Grant::administrator().role),
            user("vic", Role::Viewer),
            AccountCommand::OfferAdminLink(link),
        ];
        let mut state = ControlState::default();
        for (index, command) in (1..).zip(commands) {
            let position = LogPosition { index, term: Term(1), time: UnixMicros(1) };
            state.apply(position, &ControlCommand::Accounts(command)).unwrap();
        }
        let has_made =
            |name| made_by(&[state.accounts().principal(name)], &state, &[], UnixMicros(2)).admin_link;
        assert_eq!(["eve", "vic"].map(has_made), [true, false]);
    }
}
