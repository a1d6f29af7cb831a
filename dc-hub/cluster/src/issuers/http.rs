//! The API with which administrators grant and revoke issuers.

use std::sync::Arc;

use access::Right;
use api::Outcome;
use api::joining::{GrantedIssuer, IssuerRevocation, IssuerSigningRequest, NewIssuer, NewIssuerKey};
use axum::extract::{Path, Query, State};
use axum::{Extension, Json};
use serve::{ApiError, AuditDetails, Audited, DryRun, ErrorKind, Reach, needs};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;
use wire::text::format_error_chain;

use super::Issuers;

type Done<T> = Result<(Extension<AuditDetails>, Json<T>), ApiError>;

pub fn routes() -> OpenApiRouter<Arc<Issuers>> {
    OpenApiRouter::default()
        .routes(needs(Right::Administer, Reach::AllSites, routes!(create_issuer_key)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(grant_issuer)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(revoke_issuer)))
}

/// Have a node make the key of an issuer
///
/// The key stays on that node. It is of no use until the root has signed it and `POST /issuers` has brought the certificate.
#[utoipa::path(
    post,
    path = "/issuer-keys",
    tag = "hub",
    request_body = NewIssuerKey,
    responses((status = 200, body = IssuerSigningRequest)),
)]
async fn create_issuer_key(
    State(issuers): State<Arc<Issuers>>,
    Json(new): Json<NewIssuerKey>,
) -> Done<IssuerSigningRequest> {
    let request = issuers.new_key(&new.node).await.map_err(refused)?;
    Ok((Extension(AuditDetails::new(format!("for {}", new.node))), Json(request)))
}

/// Give a node the certificate of its issuer
#[utoipa::path(
    post,
    path = "/issuers",
    tag = "hub",
    request_body = NewIssuer,
    responses((status = 200, body = GrantedIssuer)),
)]
async fn grant_issuer(
    State(issuers): State<Arc<Issuers>>,
    Json(new): Json<NewIssuer>,
) -> Done<GrantedIssuer> {
    let issuer = issuers.install(&new.node, &new.certificate).await.map_err(refused)?.to_string();
    let message = format!("{} now signs certificates, as issuer {issuer}", new.node);
    Ok((Extension(AuditDetails::new(&message)), Json(GrantedIssuer { issuer, message })))
}

/// Revoke the issuers of a node, or one issuer by its id
///
/// Machines whose keys the hub knows stay trusted, and are renewed by another issuer. Everything else that it has signed or
/// will sign is refused.
#[utoipa::path(
    delete,
    path = "/issuers/{name}",
    tag = "hub",
    params(DryRun),
    responses((status = 200, body = Outcome<IssuerRevocation>)),
)]
async fn revoke_issuer(
    State(issuers): State<Arc<Issuers>>,
    Path(name): Path<String>,
    Query(dry_run): Query<DryRun>,
) -> Result<Audited<IssuerRevocation>, ApiError> {
    let Outcome { result, message } = issuers.revoke_named(&name, dry_run.is_set()).await?;
    Ok(dry_run.outcome(result, message))
}

fn refused(error: anyhow::Error) -> ApiError {
    ApiError::new(ErrorKind::Refused, format_error_chain(&*error))
}
