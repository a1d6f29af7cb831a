//! The API for machines that join. Their token is their only credential.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use axum::extract::State;
use axum::{Extension, Json};
use cluster::relay::call;
use cluster::sharing::{self, ShareError};
use decide::control::join::{Invitation, JoinCommand, JoinRefusal, JoinToken};
use decide::control::{self, ControlCommand, NodeRole};
use enroll::address::NodeAddress;
use enroll::authority::CertificateAuthority;
use enroll::certificate::{SubjectPublicKeyInfo, public_key_from_csr};
use enroll::messages::{HubNodeInfo, JoinRequest, JoinResponse, MachineKind, RootCertificate};
use enroll::token::Token;
use input::pem::Pem;
use serde::{Deserialize, Serialize};
use serve::{ApiError, AuditDetails, ErrorKind, RemoteClient};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;
use wire::text::format_error_chain;
use wire::transport::{CertificateChain, CertificateSubject, GatewayId};

use super::handover::Handover;
use super::join_service::{App, JoinService, refused};
use super::tokens::machine_kind;

call!(REDEEM = "joining.redeem": JoinRequest => Result<JoinResponse, RedeemFailure>);

#[derive(Debug, Serialize, Deserialize)]
enum RedeemFailure {
    Token(String),
    NotDecided(String),
    NotSigned(String),
}

/// Operations for which nobody has to be signed in.
pub fn public_routes() -> OpenApiRouter<Arc<JoinService>> {
    OpenApiRouter::default().routes(routes!(get_authority)).routes(routes!(join))
}

/// The root certificate, to be compared with the fingerprint in a join token
#[utoipa::path(get, path = "/authority", tag = "hub", responses((status = 200, body = RootCertificate)))]
async fn get_authority(State(registrar): App) -> Result<Json<RootCertificate>, ApiError> {
    Ok(Json(RootCertificate { certificate: registrar.issuers.signer().await.map_err(refused)?.root }))
}

/// Exchange a join token for certificates
///
/// This is what `site-agent join`, `dc-hub join` and `holdfast-gateway join` call.
#[utoipa::path(post, path = "/join", tag = "hub", request_body = JoinRequest, responses((status = 200, body = JoinResponse)))]
async fn join(
    State(registrar): App,
    Extension(client): Extension<RemoteClient>,
    Json(request): Json<JoinRequest>,
) -> Result<(Extension<AuditDetails>, Json<JoinResponse>), ApiError> {
    let hash = request.token.parse::<Token>().map_err(|error| ApiError::invalid("token", error))?.hash();
    let Some(token) = registrar.log().state().joins().token(hash).cloned() else {
        return Err(registrar.reject(client, JoinRefusal::UnknownToken.to_string()));
    };
    let who = format!("join token for {}", token.invitation.name());
    let reject = |why: String| registrar.reject(client, why).with_user(&who);
    // Before the token is spent, and so that useless requests don't reach the control log.
    check(&token, &request).and_then(|()| registrar.check_inviter_again(&token)).map_err(reject)?;
    public_key_from_csr(&request.signing_request)
        .map_err(|error| ApiError::invalid("signing_request", error))?;
    let (relay, signer) = (registrar.issuers.relay(), registrar.issuers.signer().await.map_err(refused)?);
    let redeemed = relay.ask(signer.node, REDEEM, &request).await.map_err(refused)?;
    let mut joined = redeemed.map_err(|failure| match failure {
        RedeemFailure::Token(why) => reject(why),
        RedeemFailure::NotDecided(why) => ApiError::new(ErrorKind::NotDecided, why),
        RedeemFailure::NotSigned(why) => ApiError::new(ErrorKind::Refused, why),
    })?;
    registrar.vouch_for(&joined);
    // The machine has reached this node, whichever has signed.
    let own = registrar.own_address();
    joined.hub_port = own.as_ref().map_or(registrar.config.now().hub.listen.port(), |own| own.port);
    joined.hub_host = own.map(|own| own.host);
    if let (Invitation::Site(invited), Some(key)) = (&token.invitation, &request.sealing_key)
        && invited.replace
        && let Some(handover) = Handover::load(&registrar, &invited.site)
    {
        joined.cameras = Some(serde_json::to_string(&handover.sealed_to(key)).map_err(ApiError::internal)?);
    }
    tracing::info!(
        name = joined.name, from = %client.address(),
        "a new machine has joined with a join token"
    );
    let note = AuditDetails {
        who: Some(who),
        ..AuditDetails::new(format!("the token was created by {}", token.by))
    };
    Ok((Extension(note), Json(joined)))
}

fn check(token: &JoinToken, request: &JoinRequest) -> Result<(), String> {
    token.check_usable(wire::clock::wall()).map_err(|refusal| refusal.to_string())?;
    let name = token.invitation.name();
    let kind = machine_kind(&token.invitation);
    if kind != request.kind {
        let noun = match kind {
            MachineKind::Site => "site",
            MachineKind::Node => "hub node",
            MachineKind::Gateway => "gateway",
        };
        return Err(format!("the token is for {noun} {name}: use it with `{} join`", kind.program()));
    }
    match &request.name {
        Some(expected) if *expected != name => {
            let expected: String = expected.escape_default().take(64).collect();
            Err(format!(
                "the token is for {name}, but this machine is {expected}: use the token that was created for it"
            ))
        }
        _ => Ok(()),
    }
}

impl JoinService {
    pub(super) fn answer_joins(self: &Arc<Self>) {
        let relay = self.issuers.relay();
        relay.answer(REDEEM, self, |registrar, request| async move { Ok(registrar.redeem(&request).await) });
    }

    /// The node that signs spends the token itself, so that no other can have it sign more than one key.
    async fn redeem(&self, request: &JoinRequest) -> Result<JoinResponse, RedeemFailure> {
        let not_signed = |error: anyhow::Error| RedeemFailure::NotSigned(format_error_chain(&*error));
        let hash = request.token.parse::<Token>().map_err(not_signed)?.hash();
        let key = public_key_from_csr(&request.signing_request).map_err(not_signed)?;
        let issuer = self.issuers.own().and_then(|own| own.context("the issuer has just been revoked"));
        let issuer = issuer.map_err(not_signed)?;
        let used = sharing::commit(self.log(), ControlCommand::Join(JoinCommand::UseToken(hash))).await;
        let state = used.map_err(|error| match error {
            ShareError::Refused(why) => RedeemFailure::Token(why.to_string()),
            error => RedeemFailure::NotDecided(error.to_string()),
        })?;
        let token = state.joins().token(hash).context(JoinRefusal::UnknownToken);
        let joined =
            token.and_then(|token| self.sign(&issuer.authority, &state, token, &key)).map_err(not_signed)?;
        self.vouch_for(&joined);
        Ok(joined)
    }

    fn vouch_for(&self, joined: &JoinResponse) {
        let certificates = Pem::parse(joined.certificates.identity.as_bytes()).certificates();
        if let Ok(chain) = CertificateChain::parse(&certificates.unwrap_or_default()) {
            self.issuers.vouch_for(&chain);
        }
    }

    /// Only the first few refusals of an address are logged and audited. A valid token always works.
    fn reject(&self, client: RemoteClient, why: String) -> ApiError {
        let (from, now) = ([client.address().to_string()], Duration::from_micros(wire::clock::boot_us()));
        let mut attempts = self.attempts.lock();
        if attempts.wait(&from, now).is_some() {
            return ApiError::new(ErrorKind::TooManyAttempts, why);
        }
        attempts.fail(&from, now);
        tracing::warn!(from = from[0], why, "refused a join token");
        ApiError::new(ErrorKind::Forbidden, why)
    }

    /// `state` is from after the token was used. The hub's address is left to the node that the machine has asked.
    fn sign(
        &self,
        issuer: &CertificateAuthority,
        state: &control::ControlState,
        token: &JoinToken,
        key: &SubjectPublicKeyInfo,
    ) -> anyhow::Result<JoinResponse> {
        let name = token.invitation.name().into_owned();
        let (holder, issued, https_names, nodes) = match &token.invitation {
            Invitation::Site(invited) => {
                let joined =
                    state.joins().sites.get(&invited.site).filter(|joined| joined.token == token.hash);
                let joined =
                    joined.with_context(|| format!("another machine has joined as {name} meanwhile"))?;
                (
                    CertificateSubject::Site(invited.site.clone()),
                    joined.certificate,
                    joined.https_names.clone(),
                    Vec::new(),
                )
            }
            Invitation::Gateway(invited) => {
                let joined = state.joins().gateway(&invited.site, &invited.name);
                let joined = joined
                    .filter(|joined| joined.token == Some(token.hash))
                    .with_context(|| format!("gateway {name} was revoked or replaced meanwhile"))?;
                let id = GatewayId::new(invited.site.clone(), &invited.name)?;
                (CertificateSubject::Gateway(id), joined.certificate, Vec::new(), Vec::new())
            }
            // As old as the authority, for sites whose clock is stuck at the date of their own certificate.
            Invitation::Node(invited) => {
                let host = invited.address.parse::<NodeAddress>()?.host;
                let names = [vec![host], self.hub_names()].concat();
                (CertificateSubject::Hub(name.clone()), issuer.issued()?, names, self.members(state))
            }
        };
        let own_wait = self.config.now().vault.shorten_after.unwrap_or_default();
        Ok(JoinResponse {
            shorten_after_s: if nodes.is_empty() { 0 } else { state.shorten_after().max(own_wait).as_secs() },
            name,
            certificates: issuer.issue((&holder, key), issued, &https_names, wire::clock::wall())?,
            site_keep_days_min: Some(self.config.now().vault.site_keep_days_min),
            hub_port: 0,
            hub_host: None,
            serves_https: !https_names.is_empty(),
            restore: matches!(&token.invitation, Invitation::Site(invited) if invited.restore),
            cameras: None,
            nodes,
        })
    }

    fn members(&self, state: &control::ControlState) -> Vec<HubNodeInfo> {
        let members = self.nodes(state).into_iter().map(|(id, node)| HubNodeInfo {
            id: id.0,
            name: node.name,
            address: node.address,
            witness: node.role == NodeRole::Witness,
        });
        members.collect()
    }
}
