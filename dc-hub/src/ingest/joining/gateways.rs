//! The API with which administrators add and revoke camera gateways.

use std::sync::Arc;

use access::{Caller, Right};
use anyhow::anyhow;
use api::Outcome;
use api::joining::{CreatedJoinToken, GatewayTokenRequest, RemainingGateways};
use axum::extract::{Path, Query, State};
use axum::{Extension, Json};
use decide::control::join::{Invitation, JoinCommand, QualifiedGatewayName};
use serve::{ApiError, Audited, DryRun, ErrorKind, Reach, needs};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;
use wire::transport::GatewayId;

use super::join_service::{App, JoinService, refused};
use super::networks::site_id;
use super::tokens::{Done, Origin, TokenDraft};

pub(super) fn routes() -> OpenApiRouter<Arc<JoinService>> {
    OpenApiRouter::default()
        .routes(needs(Right::Administer, Reach::AllSites, routes!(create_gateway_token)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(revoke_gateway)))
}

/// Create the command with which a machine becomes a site's camera gateway
///
/// The command contains the recorder's key, which the gateway pins. So the recorder must have connected before.
#[utoipa::path(
    post,
    path = "/gateway-tokens",
    tag = "hub",
    request_body = GatewayTokenRequest,
    params(DryRun),
    responses((status = 200, body = CreatedJoinToken)),
)]
async fn create_gateway_token(
    State(registrar): App,
    Extension(caller): Extension<Caller>,
    origin: Origin,
    Query(dry_run): Query<DryRun>,
    Json(request): Json<GatewayTokenRequest>,
) -> Done<CreatedJoinToken> {
    let gateway = gateway_name(&request.site, &request.name)?;
    let QualifiedGatewayName { site, name } = &gateway;
    let state = registrar.log().state();
    let is_trusted = |issued| state.site(site).is_some_and(|known| known.trusts(issued));
    let list = registrar.camera_lists.get(site).filter(|list| is_trusted(list.issued)).ok_or_else(|| {
        refused(anyhow!(
            "the hub has no key for the current recorder of {site}: check the name, and that its site-agent \
             is up to date and connected"
        ))
    })?;
    let mut notes =
        vec![format!("The line must end with the key that `site-agent gateway-key` prints at {site}.")];
    if state.joins().gateways_of(site).any(|joined| joined == name) {
        notes.push(format!("The current gateway {name} is revoked when the new one joins."));
    }
    let draft = TokenDraft::new(&registrar, &request.options, &caller, &origin).await?;
    let (note, mut created) = draft.commit(&registrar, dry_run, Invitation::Gateway(gateway), notes).await?;
    created.command = format!("{} --recorder-key {}", created.command, list.key);
    Ok((note, created))
}

/// Revoke a camera gateway, and cancel its unused join token
///
/// What a standby records through it ends at once.
#[utoipa::path(
    delete,
    path = "/gateways/{site}/{name}",
    tag = "hub",
    params(DryRun),
    responses((status = 200, body = Outcome<RemainingGateways>)),
)]
async fn revoke_gateway(
    State(registrar): App,
    Path((site, name)): Path<(String, String)>,
    Query(dry_run): Query<DryRun>,
) -> Result<Audited<RemainingGateways>, ApiError> {
    let gateway = gateway_name(&site, &name)?;
    if !is_known(&registrar, &gateway) {
        let why = format!("site {site} has no gateway {name}: `holdfast why {site}` lists its gateways");
        return Err(ApiError::new(ErrorKind::NotFound, why));
    }
    let state = registrar.commit_or_dry_run(dry_run, JoinCommand::RevokeGateway(gateway.clone())).await?;
    let gateways = state.joins().gateways_of(&gateway.site).map(str::to_owned).collect();
    Ok(dry_run.outcome(RemainingGateways { gateways }, format!("gateway {name} of site {site} is revoked")))
}

/// Keeps a mistyped name from looking like a revocation.
fn is_known(registrar: &JoinService, gateway: &QualifiedGatewayName) -> bool {
    let (state, invitation) = (registrar.log().state(), Invitation::Gateway(gateway.clone()));
    state.joins().gateway(&gateway.site, &gateway.name).is_some()
        || state.joins().tokens.iter().any(|token| token.invitation == invitation)
        || registrar.gateways.of_site(&gateway.site).iter().any(|link| link.certificate.name == gateway.name)
}

fn gateway_name(site: &str, name: &str) -> Result<QualifiedGatewayName, ApiError> {
    let id = GatewayId::new(site_id(site)?, name).map_err(|error| ApiError::invalid("name", error))?;
    Ok(QualifiedGatewayName { site: id.site, name: id.name })
}
