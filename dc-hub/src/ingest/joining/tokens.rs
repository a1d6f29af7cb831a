//! The API with which administrators create, list and cancel join tokens.

use std::sync::Arc;
use std::time::Duration;

use access::{Caller, Right};
use anyhow::anyhow;
use api::Outcome;
use api::control::{SiteRequest, SiteRequestBody};
use api::joining::{
    CreatedJoinToken, JoinTokenList, JoinTokenOptions, JoinTokenState, JoinTokenSummary, MachineKind,
    NodeTokenRequest, SiteTokenRequest,
};
use axum::extract::{Path, Query, State};
use axum::http::{HeaderMap, Uri, header};
use axum::{Extension, Json};
use decide::HostId;
use decide::control::NodeRole;
use decide::control::join::{
    Invitation, JoinCommand, JoinRefusal, JoinRegistry, JoinToken, NodeInvitation, SiteInvitation,
};
use enroll::address::NodeAddress;
use enroll::authority::check_https_name;
use enroll::client::HubUrl;
use enroll::token::Token;
use serve::{ApiError, AuditDetails, Audited, DryRun, Reach, RemoteClient, needs};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;
use wire::id::check_slug;
use wire::{SiteId, UnixMicros};

use super::handover::Handover;
use super::join_service::{App, JoinService, refused};
use super::networks::{self, site_id};

const VALID_S: u64 = 24 * 3600;
const VALID_S_MAX: u64 = 30 * VALID_S;
const HTTPS_NAMES_MAX: usize = 8;

pub(super) type Done<T> = Result<(Extension<AuditDetails>, Json<T>), ApiError>;

pub(super) fn routes() -> OpenApiRouter<Arc<JoinService>> {
    OpenApiRouter::default()
        .routes(needs(Right::Administer, Reach::AllSites, routes!(list_join_tokens, create_site_token)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(cancel_join_token)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(create_node_token)))
}

/// Recent join tokens, without their secrets
#[utoipa::path(get, path = "/join-tokens", tag = "hub", responses((status = 200, body = JoinTokenList)))]
async fn list_join_tokens(State(registrar): App) -> Json<JoinTokenList> {
    Json(token_list(registrar.log().state().joins()))
}

fn token_list(joins: &JoinRegistry) -> JoinTokenList {
    let now = wire::clock::wall();
    let summary = |token: &JoinToken| JoinTokenSummary {
        name: token.invitation.name().into_owned(),
        kind: machine_kind(&token.invitation),
        state: match token.check_usable(now) {
            Ok(()) => JoinTokenState::Open,
            Err(JoinRefusal::Used(_)) => JoinTokenState::Used,
            Err(JoinRefusal::Expired(_)) => JoinTokenState::Expired,
            Err(_) => JoinTokenState::Cancelled,
        },
        by: token.by.clone(),
        expires_us: token.expires.0,
        used_us: token.used.map(|used| used.0),
    };
    JoinTokenList { tokens: joins.tokens.iter().map(summary).collect() }
}

pub(super) fn machine_kind(invitation: &Invitation) -> MachineKind {
    match invitation {
        Invitation::Site(_) => MachineKind::Site,
        Invitation::Node(_) => MachineKind::Node,
        Invitation::Gateway(_) => MachineKind::Gateway,
    }
}

/// Cancel the unused join token of a site or hub node
#[utoipa::path(
    delete,
    path = "/join-tokens/{name}",
    tag = "hub",
    params(DryRun),
    responses((status = 200, body = Outcome<JoinTokenList>)),
)]
async fn cancel_join_token(
    State(registrar): App,
    Path(name): Path<String>,
    Query(dry_run): Query<DryRun>,
) -> Result<Audited<JoinTokenList>, ApiError> {
    check_slug(&name).map_err(|error| ApiError::invalid("name", error))?;
    let message = format!("the join token of {name} stops working");
    let state = registrar.commit_or_dry_run(dry_run, JoinCommand::CancelToken { name }).await?;
    Ok(dry_run.outcome(token_list(state.joins()), message))
}

/// Create the command with which a machine joins as a new site, or replaces a site's machine
///
/// It cancels the site's unused token, if there is one.
#[utoipa::path(
    post,
    path = "/join-tokens",
    tag = "hub",
    request_body = SiteTokenRequest,
    params(DryRun),
    responses((status = 200, body = CreatedJoinToken)),
)]
async fn create_site_token(
    State(registrar): App,
    Extension(caller): Extension<Caller>,
    origin: Origin,
    Query(dry_run): Query<DryRun>,
    Json(request): Json<SiteTokenRequest>,
) -> Done<CreatedJoinToken> {
    let invitation = site_invitation(&registrar, &request)?;
    let site = invitation.site.clone();
    let invitation = Invitation::Site(invitation);
    registrar.check_inviter(&caller, &invitation)?;
    let set_networks = networks::set_command(site.clone(), &request.camera_networks)?;
    let draft = TokenDraft::new(&registrar, &request.options, &caller, &origin).await?;
    let mut notes = Vec::new();
    if request.stolen {
        notes.push(revoke(&registrar, &site, &draft.by, dry_run).await?);
    } else if request.replace {
        notes.push(format!("The current machine of {site} is revoked when the new one joins."));
        notes.extend(registrar.quorum.only_at_site(&site).await.map(|footage| {
            format!(
                "It has footage that the hub lacks: {footage}. If it still works, run `holdfast reconcile {site} --all` first."
            )
        }));
    }
    if request.replace
        && let Some(handover) = Handover::load(&registrar, &site)
    {
        notes.extend(handover.notes());
    }
    if request.restore {
        notes.push("The new machine may fetch the site's footage from the hub for 7 days.".to_owned());
    }
    let allowed = registrar.log().state().joins().camera_networks.get(&site).map_or(0, Vec::len);
    if !request.camera_networks.is_empty() {
        notes.push(format!("The hub may connect to its cameras in {}.", request.camera_networks.join(", ")));
    } else if allowed == 0 && registrar.config.now().standby.allowed(&site).is_empty() {
        notes.push(format!(
            "For a standby, allow the hub to connect to its cameras: `holdfast site allow {site} RANGE`, or \
             camera_networks in the fleet file."
        ));
    }
    let created = draft.commit(&registrar, dry_run, invitation, notes).await?;
    if !request.camera_networks.is_empty() {
        registrar.commit_or_dry_run(dry_run, set_networks).await?;
    }
    Ok(created)
}

fn site_invitation(registrar: &JoinService, request: &SiteTokenRequest) -> Result<SiteInvitation, ApiError> {
    let site = site_id(&request.site)?;
    if (request.stolen || request.restore) && !request.replace {
        return Err(ApiError::invalid("replace", "must be true if `stolen` or `restore` is set"));
    }
    if request.https_names.len() > HTTPS_NAMES_MAX {
        return Err(ApiError::invalid("https_names", format!("at most {HTTPS_NAMES_MAX} are allowed")));
    }
    let names: Vec<_> = request.https_names.iter().map(|name| input::address::host_and_port(name)).collect();
    for name in &names {
        check_https_name(name).map_err(|error| ApiError::invalid("https_names", error))?;
    }
    let https_names = match registrar.log().state().joins().sites.get(&site) {
        Some(earlier) if request.https_names.is_empty() => earlier.https_names.clone(),
        _ => names,
    };
    Ok(SiteInvitation { site, replace: request.replace, restore: request.restore, https_names })
}

async fn revoke(
    registrar: &JoinService,
    site: &SiteId,
    by: &str,
    dry_run: DryRun,
) -> Result<String, ApiError> {
    let state = registrar.log().state();
    if state.site(site).is_none_or(|known| known.trusts(state.newest_certificate(site))) {
        let body = SiteRequestBody {
            request: SiteRequest::Revoke { for_ever: false },
            by: by.to_owned(),
            dry_run: dry_run.is_set(),
        };
        registrar.quorum.handle_site_request(site, body).await.map_err(refused)?;
    }
    let has_gateway = state.joins().gateways_of(site).next().is_some();
    let gateways = if has_gateway { ", and so are its gateways: add them again afterwards" } else { "" };
    Ok(format!(
        "The stolen machine of {site} is revoked{gateways}. Change the passwords of the site's cameras."
    ))
}

/// Create the command with which a machine joins as a hub node
#[utoipa::path(
    post,
    path = "/node-tokens",
    tag = "hub",
    request_body = NodeTokenRequest,
    params(DryRun),
    responses((status = 200, body = CreatedJoinToken)),
)]
async fn create_node_token(
    State(registrar): App,
    Extension(caller): Extension<Caller>,
    origin: Origin,
    Query(dry_run): Query<DryRun>,
    Json(request): Json<NodeTokenRequest>,
) -> Done<CreatedJoinToken> {
    check_slug(&request.name).map_err(|error| ApiError::invalid("name", error))?;
    let name = HostId::new(&request.name).map_err(|error| ApiError::invalid("name", error))?;
    let address: NodeAddress =
        request.address.parse().map_err(|error| ApiError::invalid("address", error))?;
    for node in registrar.log().members().borrow().values() {
        if node.name == request.name {
            return Err(refused(JoinRefusal::NameTaken(request.name)));
        }
        if node.address.is_empty() {
            return Err(refused(anyhow!(
                "new nodes couldn't reach {}: it was first started without an address in [[control.member]]",
                node.name
            )));
        }
    }
    let role = if request.witness { NodeRole::Witness } else { NodeRole::Full };
    let invitation = Invitation::Node(NodeInvitation { name, address: address.to_string(), role });
    registrar.check_inviter(&caller, &invitation)?;
    let note = (!request.witness).then(|| {
        format!(
            "Once it is a voter, run `holdfast node grant-issuer {} --root-key FILE`, so that machines can join and \
             renew while other nodes are down.",
            request.name
        )
    });
    let draft = TokenDraft::new(&registrar, &request.options, &caller, &origin).await?;
    draft.commit(&registrar, dry_run, invitation, Vec::from_iter(note)).await
}

/// The parts of a request that tell under which address it reached the hub.
pub(super) type Origin = (Extension<RemoteClient>, Uri, HeaderMap);

/// A token that isn't in the control log yet.
pub(super) struct TokenDraft {
    token: Token,
    url: HubUrl,
    expires: UnixMicros,
    by: String,
}

impl TokenDraft {
    pub(super) async fn new(
        registrar: &JoinService,
        options: &JoinTokenOptions,
        caller: &Caller,
        origin: &Origin,
    ) -> Result<Self, ApiError> {
        let valid_s = options.valid_s.unwrap_or(VALID_S);
        if !(1..=VALID_S_MAX).contains(&valid_s) {
            return Err(ApiError::invalid("valid_s", "a token can be valid for 1 second to 30 days"));
        }
        let url = options.url.clone().or_else(|| registrar.public_url()).unwrap_or_else(|| url_of(origin));
        Ok(Self {
            token: registrar
                .issuers
                .signer()
                .await
                .and_then(|signer| Token::new(&signer.root))
                .map_err(refused)?,
            url: url.parse().map_err(|error| ApiError::invalid("url", error))?,
            expires: wire::clock::wall() + Duration::from_secs(valid_s),
            by: caller.name().to_owned(),
        })
    }

    pub(super) async fn commit(
        self,
        registrar: &JoinService,
        dry_run: DryRun,
        invitation: Invitation,
        mut notes: Vec<String>,
    ) -> Done<CreatedJoinToken> {
        let Self { token, url, expires, by } = self;
        let name = invitation.name().into_owned();
        let program = machine_kind(&invitation).program();
        let stored = JoinToken { hash: token.hash(), invitation, expires, by, used: None, cancelled: false };
        registrar.commit_or_dry_run(dry_run, JoinCommand::CreateToken(Box::new(stored))).await?;
        if dry_run.is_set() {
            notes.insert(0, format!("would: create a join token for {name}."));
        }
        if url.is_loopback() {
            notes.push(format!("Other machines can't reach {url}: replace it with the hub's HTTPS address, or set hub.public_url."));
        }
        let token = if dry_run.is_set() { String::new() } else { token.reveal() };
        let message = notes.join(" ");
        let note = AuditDetails::new(format!("For {name}. {message}"));
        let command = format!("{program} join {url} {token}");
        let created =
            CreatedJoinToken { name, token, url: url.to_string(), command, expires_us: expires.0, message };
        Ok((Extension(note), Json(created)))
    }
}

fn url_of((client, uri, headers): &Origin) -> String {
    // HTTP/2 has no Host header.
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok());
    let host = host.or(uri.authority().map(|authority| authority.as_str())).unwrap_or_default();
    format!("{}://{host}", if client.is_https { "https" } else { "http" })
}
